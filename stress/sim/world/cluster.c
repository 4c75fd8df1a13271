/* A Redis Cluster of three shards. Each shard is one server of the world, which two nodes lead to:
 * its master and its replica. A lock's slot moves in three stages: it is opened for migration, its
 * keys move, and the shards learn of its new owner one after the other. */
#include "stress/sim/world/cluster.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/server.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/reconnects.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/faults/one_fault.h"
#include "stress/sim/world/electors.h"
#include "stress/sim/world/replicas.h"
#include "stress/sim/faults/restarts.h"
#include "stress/sim/world/world.h"

#include <errno.h>

enum { PORT = 6379 };

static int64_t draw_span(struct world *world)
{
    return pick(world, one_in(world, 8) ? 3 * SECOND : one_in(world, 2) ? 100 * MS : 5 * MS);
}

/* ---------------------------------------------------------------------------------------- nodes */

/* Node n belongs to shard n % SHARDS. */
int cluster_partner(int node)
{
    return (node + SHARDS) % NODES;
}

static void node_name(struct node *node, int address)
{
    node->address = address;
    (void)snprintf(node->host, sizeof node->host, "node%d", address);
}

int cluster_connect(struct client *client, int address, bool counts)
{
    struct world *world = client->world;
    const struct cluster *cluster = &world->cluster;
    int host = address % NODES;
    const struct node *node = &cluster->nodes[host];
    bool gone = node->address != address || world->now < node->dead_until;
    bool leads = !gone && cluster->masters[host % SHARDS] == host;
    bool is_old = cluster->is_split && host == 0;
    int number = net_connect(client, is_old ? OLD_MASTER : host % SHARDS, leads && counts);
    if (number >= 0) {
        struct socket *socket = &world->sockets[number];
        socket->host = host;
        socket->model.machine = leads || is_old ? MODEL_SERVER : MODEL_REPLICA;
        socket->is_retired = gone && node->address == address && world->now < node->restarts_until;
        if (socket->is_retired) {
            pause_until(client, world->now + 3 * SECOND);
        } else if (gone) {
            hinder(world, client->number, ALL, world->now + 3 * SECOND);
        }
        if (gone) {
            socket->served = false;
            socket->connect_errno = ECONNREFUSED;
            socket->connects_at += node->silent ? 60 * SECOND : 0;
        }
        partition_apply(world, socket, host);
    }
    return number;
}

/* An old master has not heard of its successor. */
static const struct model_node *master_seen(const struct cluster *cluster,
                                            const struct socket *socket, int shard)
{
    bool is_outdated = socket->server == OLD_MASTER && shard == 0;
    return &cluster->seen[is_outdated ? 0 : cluster->masters[shard]];
}

static void nodes_show(struct world *world, const struct socket *socket)
{
    struct cluster *cluster = &world->cluster;
    for (int i = 0; i < NODES; i++) {
        const struct model_node *master = master_seen(cluster, socket, i % SHARDS);
        bool is_master = master == &cluster->seen[i];
        bool is_own_shard = i % SHARDS == socket->host % SHARDS;
        bool acts = is_own_shard ? i == socket->host : is_master && socket->server != OLD_MASTER;
        struct model *model = world->servers[is_own_shard ? socket->server : i % SHARDS].model;
        cluster->seen[i] = (struct model_node){acts ? model : NULL, cluster->nodes[i].host, PORT,
                                               cluster->nodes[i].id, is_master ? NULL : master};
    }
}

/* A master that has lost the majority rejects keys until well after the partition has healed. */
static bool has_timed_out(const struct world *world, const struct socket *socket)
{
    const struct partition *partition = &world->one_fault.partition;
    const int64_t notices_us = world->electors.period_us + world->electors.node_timeout_us;
    bool had_timed_out = socket->server == OLD_MASTER && world->now >= partition->heals_at &&
                         partition->length_us > notices_us;
    return !partition->stays_up && (had_timed_out || electors_are_lost(world, socket->host));
}

void cluster_show(struct world *world, const struct socket *socket)
{
    struct cluster *cluster = &world->cluster;
    nodes_show(world, socket);
    for (int i = 0; i < SHARDS; i++) {
        cluster->ranges[i] =
            (struct model_slots){i * MODEL_SLOTS / SHARDS, (i + 1) * MODEL_SLOTS / SHARDS - 1,
                                 master_seen(cluster, socket, i), NULL};
    }
    for (int i = 0; i < LOCKS; i++) {
        const struct slot *slot = &cluster->slots[i];
        int owner = slot->owners[socket->host % SHARDS];
        cluster->ranges[SHARDS + i] = (struct model_slots){
            slot->number, slot->number, master_seen(cluster, socket, owner),
            owner != slot->target ? master_seen(cluster, socket, slot->target) : NULL};
    }

    bool rejoins = socket->model.machine == MODEL_SERVER &&
                   world->now < world->servers[socket->server].ready_at;
    bool is_down = world->now < cluster->down_until || rejoins || has_timed_out(world, socket);
    cluster->view =
        (struct model_cluster){cluster->seen, NODES, cluster->ranges, SHARDS + LOCKS, is_down};
    model_switches(world->servers[socket->server].model)->cluster = &cluster->view;
}

/* ---------------------------------------------------------------------------------------- slots */

void cluster_settle(struct world *world, int lock, int shard)
{
    struct slot *slot = &world->cluster.slots[lock];
    if (slot->home == shard) {
        return;
    }
    world->servers[shard].places[lock] = world->servers[slot->home].places[lock];
    world->servers[shard].haunted |= world->servers[slot->home].haunted;
    slot->home = shard;
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        hand->server = hand->key == lock ? shard : hand->server;
    }
    judge_fences(world, &world->servers[shard]);
}

/* Moves any one of the slot's keys; false: none was left. MIGRATE sends the time that a key has
 * left, and takes a millisecond. */
static bool move_key(struct world *world, int lock)
{
    static const char *const names[] = {NULL,   "queue",  "fence", "label",
                                        "once", "once:a", "once:b"};
    int count = world->jobs.run ? 5 + JOBS : 4;
    const struct slot *slot = &world->cluster.slots[lock];
    struct server *from = &world->servers[slot->source];
    struct server *to = &world->servers[slot->target];
    int64_t ahead_us = server_clock(to, world->now) - server_clock(from, world->now);
    int first = (int)pick(world, count);
    for (int i = first; i < first + count; i++) {
        struct model_key *key = server_own_key(world, from, lock, names[i % count]);
        if (key != NULL) {
            tell(world, "%s moves to server %d", key->key, to->number);
            key = model_key_move(from->model, to->model, key);
            key->ends += key->ends != MODEL_NEVER && ahead_us != 0 ? ahead_us / MS + 1 : 0;
            cluster_settle(world, lock, names[i % count] == NULL ? to->number : slot->home);
            return true;
        }
    }
    return false;
}

static void slot_step(struct world *world, int lock)
{
    struct slot *slot = &world->cluster.slots[lock];
    int shard = slot->target;
    slot->moved_at = world->now;
    slot->steps_at = world->now + (world->calm || one_in(world, 2) ? 0 : draw_span(world));
    if (move_key(world, lock)) {
        int64_t lease_us = world->clients[0].expiry_scale_ms * MS;
        slot->steps_at += one_in(world, 4) ? pick(world, 4 * lease_us) : 0;   /* it stalls */
        return;
    }
    cluster_settle(world, lock, slot->target);
    for (int i = 0; i < SHARDS; i++, shard = (shard + 1) % SHARDS) {
        if (slot->owners[shard] != slot->target) {
            tell(world, "server %d learns that lock%d belongs to server %d", shard, lock,
                 slot->target);
            slot->owners[shard] = slot->target;
            return;
        }
    }
    slot->steps_at = NEVER;
}

static void slot_open(struct world *world)
{
    int lock = (int)pick(world, world->lock_count);
    struct slot *slot = &world->cluster.slots[lock];
    if (slot->steps_at == NEVER && world->cluster.takes_over_at == NEVER) {
        slot->source = slot->target;
        slot->target = (slot->source + (int)between(world, 1, SHARDS - 1)) % SHARDS;
        slot->steps_at = world->now + draw_span(world);
        tell(world, "fault: the slot of lock%d migrates to server %d", lock, slot->target);
    }
}

bool cluster_has_moved(const struct world *world, int lock, int64_t since)
{
    const struct slot *slot = &world->cluster.slots[lock];
    return world->cluster.stands && (slot->steps_at < NEVER || slot->moved_at >= since);
}

/* ------------------------------------------------------------------------------------- failover */

/* Connections stay open, and lead to a node with the other role. */
void cluster_swap_roles(struct world *world, int shard)
{
    struct cluster *cluster = &world->cluster;
    int master = cluster->masters[shard] = cluster_partner(cluster->masters[shard]);
    tell(world, "%s is the master of server %d", cluster->nodes[master].host, shard);
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->server == shard) {
            socket->model.machine = socket->host == master ? MODEL_SERVER : MODEL_REPLICA;
        }
    }
    for (int i = 0; i < world->client_count; i++) {
        dials_forget(&world->clients[i], shard);
    }
    model_forget_scripts(world->servers[shard].model);
    reign_begin(world, &world->servers[shard]);
    copy_join(&cluster->copies[shard],
              most(world->now, cluster->nodes[cluster_partner(master)].dead_until));
}

void cluster_split(struct world *world)
{
    struct cluster *cluster = &world->cluster;
    cluster->is_split = true;
    cluster->masters[0] = cluster_partner(0);
    tell(world, "%s takes over from node0", cluster->nodes[cluster->masters[0]].host);
    server_part(world, cluster->copies[0].memory);
    copy_join(&cluster->copies[0], NEVER);
    for (int i = 0; i < world->client_count; i++) {
        dials_forget(&world->clients[i], 0);
    }
}

void cluster_reunite(struct world *world)
{
    tell(world, "node0 is a replica now");
    world->cluster.is_split = false;
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->server == OLD_MASTER && socket->served && !socket->is_inbox) {
            socket->server = 0;
            socket->model.machine = MODEL_REPLICA;
            socket->looked = 0;   /* a WAIT ends */
        }
    }
    server_retire_old(world);
    copy_join(&world->cluster.copies[0], world->now + pick(world, SECOND));
}

/* The node comes back as a replica, perhaps at a new address. The first address stays, because it
 * is the only one in some URLs. */
static void master_kill(struct world *world, int shard)
{
    struct cluster *cluster = &world->cluster;
    int host = cluster->masters[shard];
    struct node *node = &cluster->nodes[host];
    cluster->failing = shard;
    cluster->takes_over_at = world->now + between(world, SECOND / 2, 3 * SECOND);
    cluster->down_until = one_in(world, 2) ? cluster->takes_over_at : 0;
    node->dead_until = cluster->takes_over_at + pick(world, 20 * SECOND);
    node->silent = one_in(world, 2);
    process_start(world, &world->servers[shard], host, node->dead_until);
    tell(world, "fault: %s dies%s", node->host, node->silent ? " silently" : "");
    hinder(world, ALL, ALL, cluster->takes_over_at);
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->host == host && socket->served) {
            socket->down.dead = socket->down.dead || node->silent;
            socket->ends_at = least(socket->ends_at, world->now + 11 * SECOND);   /* keepalive */
            net_hang_up(world, socket, one_in(world, 2));
        }
    }
}

static void take_over(struct world *world)
{
    struct cluster *cluster = &world->cluster;
    struct node *dead = &cluster->nodes[cluster->masters[cluster->failing]];
    cluster->takes_over_at = NEVER;
    cluster_swap_roles(world, cluster->failing);
    if (dead->address != 0 && one_in(world, 2) && dead->address + NODES < PODS) {
        node_name(dead, dead->address + NODES);
    }
}

bool cluster_has_replica(const struct world *world, int shard)
{
    const struct cluster *cluster = &world->cluster;
    return cluster->takes_over_at == NEVER &&
           world->now >= cluster->nodes[cluster_partner(cluster->masters[shard])].dead_until;
}

bool cluster_restart(struct world *world, int host, int64_t until)
{
    struct node *node = &world->cluster.nodes[host];
    if (world->cluster.masters[host % SHARDS] == host ||
        !cluster_has_replica(world, host % SHARDS)) {
        return false;
    }
    tell(world, "%s restarts", node->host);
    node->dead_until = until;
    node->restarts_until = until;
    process_start(world, &world->servers[host % SHARDS], host, until);
    node->silent = false;
    net_retire(world, host);
    copy_join(&world->cluster.copies[host % SHARDS], until);
    return true;
}

void cluster_strike(struct world *world, int fault)
{
    int shard = world->cluster.slots[pick(world, LOCKS)].home;
    bool has_replica = cluster_has_replica(world, shard);
    if (fault == FAULT_RESHARD) {
        slot_open(world);
    } else if (has_replica && fault == FAULT_PROMOTE) {
        cluster_swap_roles(world, shard);
    } else if (has_replica) {
        master_kill(world, shard);
    }
}

/* ----------------------------------------------------------------------------------------- time */

/* The leases of sharers are stored as instants, so nodes that keep them need the same clock. */
void cluster_begin(struct world *world)
{
    struct cluster *cluster = &world->cluster;
    cluster->takes_over_at = NEVER;
    for (int i = SHARDS; i < MACHINES; i++) {
        world->servers[i] = (struct server){.number = i};
    }
    for (int i = 0; i < NODES; i++) {
        node_name(&cluster->nodes[i], i);
        (void)snprintf(cluster->nodes[i].id, sizeof cluster->nodes[i].id, "%08x%032d",
                       (unsigned)pick(world, INT32_MAX), i);
    }
    for (int i = 0; i < SHARDS; i++) {
        struct server *server = &world->servers[i];
        cluster->masters[i] = i;
        cluster->copies[i].due_at = NEVER;
        server->clock_us =
            world->servers[0].clock_us + (world->permits != 0 ? 0 : draw_span(world));
        server->drift_ppm = world->servers[world->permits != 0 ? 0 : i].drift_ppm;
    }
    for (int i = 0; i < LOCKS; i++) {
        int shard = world->one_fault.stands && i == 0 ? 0 : (int)pick(world, SHARDS);
        cluster->slots[i] = (struct slot){.number = model_slot(lock_name(i), strlen(lock_name(i))),
                                          .owners = {shard, shard, shard},
                                          .target = shard,
                                          .home = shard,
                                          .steps_at = NEVER,
                                          .moved_at = -NEVER};
    }
}

void cluster_heal(struct world *world)
{
    struct cluster *cluster = &world->cluster;
    cluster->down_until = 0;
    if (cluster->takes_over_at < NEVER) {
        take_over(world);
    }
    for (int i = 0; i < NODES; i++) {
        cluster->nodes[i].dead_until = 0;
        cluster->nodes[i].silent = false;
    }
    for (int i = 0; i < SHARDS; i++) {
        if (world->now < cluster->copies[i].joins_at) {
            copy_join(&cluster->copies[i], world->now);
        }
    }
    for (int i = 0; i < LOCKS; i++) {
        while (cluster->slots[i].steps_at < NEVER) {
            slot_step(world, i);
        }
    }
}

int64_t cluster_next(const struct world *world)
{
    const struct cluster *cluster = &world->cluster;
    int64_t at = cluster->takes_over_at;
    for (int i = 0; i < LOCKS; i++) {
        at = least(at, cluster->slots[i].steps_at);
    }
    for (int i = 0; i < SHARDS; i++) {
        at = least(at, cluster->copies[i].due_at);
    }
    return cluster->stands ? at : NEVER;
}

void cluster_end(struct world *world)
{
    model_close(world->cluster.copies[0].memory);
}

void cluster_run(struct world *world)
{
    replicas_run(world);
    if (world->now >= world->cluster.takes_over_at) {
        take_over(world);
    }
    for (int i = 0; i < LOCKS; i++) {
        if (world->now >= world->cluster.slots[i].steps_at) {
            slot_step(world, i);
        }
    }
}
