/* See electors.h. A sentinel pings each host and each other sentinel once a second. A node of a
 * cluster pings one other node a second, and each one at the latest after half of the node timeout.
 *
 * Pings are no events of the world, which would multiply its steps. A fault that silences a process
 * has its end from the start, so the last ping before each step tells all. */
#include "stress/sim/world/electors.h"
#include "stress/sim/faults/one_fault.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

enum {
    QUORUM = 2,
    SENTINEL_PORT = 26379,
    SHORT_NODE_TIMEOUT_US = 2000000,
    DEFAULT_NODE_TIMEOUT_US = 15000000
};

static int64_t draw_node_timeout_us(struct world *world)
{
    if (world->one_fault.stands && one_in(world, 4)) {
        return SHORT_NODE_TIMEOUT_US;
    }
    return one_in(world, 2) ? DEFAULT_NODE_TIMEOUT_US
                            : between(world, SHORT_NODE_TIMEOUT_US, DEFAULT_NODE_TIMEOUT_US);
}

void electors_begin(struct world *world)
{
    struct electors *electors = &world->electors;
    *electors = (struct electors){.period_us = SECOND};
    if (world->cluster.stands) {
        int64_t timeout_us = draw_node_timeout_us(world);
        bool is_large = one_in(world, 4);   /* a ping at random then rarely reaches a node */
        tell(world, "the node timeout is %lld ms%s", (long long)(timeout_us / MS),
             world->cluster.is_young ? ", and the cluster is young" : "");
        electors->node_timeout_us = timeout_us;
        electors->period_us = least(timeout_us / 2, is_large ? NEVER : (NODES - 1) * SECOND);
    }

    for (int i = 0; i < NODES * NODES && (world->fleet.stands || world->cluster.stands); i++) {
        struct pulse *pulse = &electors->pulses[i / NODES][i % NODES];
        pulse->heard_at = -pick(world, electors->period_us);
        pulse->due_at = pulse->heard_at + electors->period_us;
    }
}

/* ---------------------------------------------------------------------------------------- pings */

static int64_t server_runs_from(const struct server *server)
{
    return most(server->down_until, server->stopped_until);
}

static int64_t fleet_process_runs_from(const struct world *world, int host)
{
    const struct fleet *fleet = &world->fleet;
    if (host >= HOSTS) {
        return server_runs_from(&world->servers[SENTINEL + host - HOSTS]);
    }
    if (host == fleet->master || host == fleet->old) {
        return server_runs_from(&world->servers[host == fleet->old ? OLD_MASTER : 0]);
    }
    return fleet->copies[host].down_until;
}

/* A CLUSTER FAILOVER holds back only the commands of clients. */
static int64_t node_runs_from(const struct world *world, int node)
{
    const struct cluster *cluster = &world->cluster;
    const struct swap *swap = &world->maintenance.swap;
    const int shard = node % SHARDS;
    bool is_swapping = swap->ends_at < NEVER && swap->shard == shard;
    bool is_server = cluster->masters[shard] == node && !is_swapping;
    return most(cluster->nodes[node].dead_until,
                is_server ? server_runs_from(&world->servers[shard]) : 0);
}

static int64_t runs_from(const struct world *world, int host)
{
    return world->fleet.stands ? fleet_process_runs_from(world, host) : node_runs_from(world, host);
}

static void pulse_update(struct world *world, int from, int to)
{
    struct pulse *pulse = &world->electors.pulses[from][to];
    const int64_t period_us = world->electors.period_us;
    int64_t answers_from = most(runs_from(world, from), runs_from(world, to));
    answers_from = most(answers_from, partition_separates_until(world, from, to));
    if (world->now < answers_from) {
        pulse->is_silent = true;
        return;
    }

    /* The calm ends a fault early, and so erases the time of its end. */
    int64_t last_ping_at = world->now - (world->now - pulse->due_at) % period_us;
    pulse->heard_at = most(last_ping_at, answers_from);
    pulse->due_at = last_ping_at + period_us;
    pulse->is_silent = false;
}

/* The sentinels of a fleet are numbered after its hosts. */
void electors_listen(struct world *world)
{
    int first = world->cluster.stands ? 0 : world->fleet.stands ? HOSTS : NODES;
    for (int from = first; from < NODES; from++) {
        for (int to = 0; to < NODES; to++) {
            if (world->now >= world->electors.pulses[from][to].due_at) {
                pulse_update(world, from, to);
            }
        }
    }
}

/* ------------------------------------------------------------------------------------ sentinels */

static int64_t silent_ms(const struct world *world, int sentinel, int host)
{
    return (world->now - world->electors.pulses[HOSTS + sentinel][host].heard_at) / MS;
}

/* Only in a life with one fault do the sentinels wait that long. In others they do not name it. */
static const char *down_after_text(struct world *world)
{
    char *text = world->electors.down_after;
    if (!world->one_fault.stands) {
        return NULL;
    }
    (void)snprintf(text, sizeof world->electors.down_after, "%lld",
                   (long long)(partition_down_after_us(world) / MS));
    return text;
}

void electors_show_sentinel(struct world *world, const struct socket *socket)
{
    static const char *const names[SENTINELS] = {"sentinel0", "sentinel1", "sentinel2"};
    struct electors *electors = &world->electors;
    const int number = socket->server - SENTINEL;
    const int named = (int)most(0, world->fleet.sentinels[number].names);

    for (int i = 0; i < SENTINELS - 1; i++) {
        int peer = (number + 1 + i) % SENTINELS;
        electors->peers[i] =
            (struct model_peer){names[peer], SENTINEL_PORT, names_pod_id(world, HOSTS + peer),
                                silent_ms(world, number, HOSTS + peer)};
    }
    electors->watch = (struct model_watch){silent_ms(world, number, named), QUORUM, REPLICAS,
                                           electors->peers, SENTINELS - 1};
    model_switches(world->servers[socket->server].model)->watch = &electors->watch;
    model_switches(world->servers[socket->server].model)->down_after = down_after_text(world);
}

/* ---------------------------------------------------------------------------------------- nodes */

static bool owes_pong(const struct world *world, int from, int to, int64_t for_us)
{
    const struct pulse *pulse = &world->electors.pulses[from][to];
    return pulse->is_silent && world->now - pulse->due_at > for_us;
}

bool electors_owe_pongs(const struct world *world, int node, int64_t for_us)
{
    int owing = 0;
    for (int shard = 0; shard < SHARDS; shard++) {
        int master = world->cluster.masters[shard];
        owing += shard != node % SHARDS && owes_pong(world, node, master, for_us);
    }
    return 2 * owing > SHARDS;
}

bool electors_are_lost(const struct world *world, int node)
{
    return electors_owe_pongs(world, node, world->electors.node_timeout_us);
}

/* In its first second, a node that is cut off sends its ping of that second in vain. The pulses
 * have no such ping, so here it goes to the last node. */
static bool suspects(const struct world *world, int from, int to)
{
    const int64_t timeout_us = world->electors.node_timeout_us;
    const bool is_first_ping = to == NODES - 1 - (from == NODES - 1) &&
                               world->now < partition_separates_until(world, from, to);
    return owes_pong(world, from, to, timeout_us) ||
           (is_first_ping &&
            world->now > world->one_fault.partition.began_at + SECOND + timeout_us);
}

bool electors_have_suspect(const struct world *world, int node)
{
    bool has_suspect = false;
    for (int i = 0; i < NODES; i++) {
        has_suspect = has_suspect || (i != node && suspects(world, node, i));
    }
    return has_suspect;
}

/* A node flags another one as failed only if most masters tell it so. */
static bool has_majority(const struct world *world, int node)
{
    const bool is_cut_off = world->now < partition_separates_until(world, node, NODES - 1);
    return !is_cut_off && !electors_are_lost(world, node);
}

/* CLUSTER SLOTS omits a replica until its pings have shown an offset. A partition keeps it so. */
static bool is_young(const struct world *world)
{
    const struct partition *partition = &world->one_fault.partition;
    const bool may_be_cut = world->one_fault.fault == FAULT_PARTITION ||
                            world->one_fault.fault == FAULT_RESET_PARTITION;
    return world->cluster.is_young && may_be_cut &&
           (partition->stage == PARTITION_NONE || world->now < partition->heals_at);
}

static struct model_link link_of(const struct world *world, const struct socket *socket, int to)
{
    const struct server *server = &world->servers[socket->server];
    const struct pulse *pulse = &world->electors.pulses[socket->host][to];
    const struct node *node = &world->cluster.nodes[to];
    const bool is_dead = world->now < node->dead_until;
    const bool is_reset = world->one_fault.partition.resets &&
                          world->now < partition_separates_until(world, socket->host, to);
    const bool is_suspected = suspects(world, socket->host, to);
    return (struct model_link){.ping_sent_ms =
                                   pulse->is_silent ? server_clock(server, pulse->due_at) / MS : 0,
                               .pong_received_ms = server_clock(server, pulse->heard_at) / MS,
                               .suspected = is_suspected,
                               .failed = is_suspected && has_majority(world, socket->host),
                               .is_young = is_young(world),
                               .disconnected = is_reset || (is_dead && !node->silent)};
}

void electors_show_node(struct world *world, const struct socket *socket)
{
    for (int i = 0; i < NODES; i++) {
        world->electors.links[i] = link_of(world, socket, i);
    }
    model_switches(world->servers[socket->server].model)->links = world->electors.links;
}
