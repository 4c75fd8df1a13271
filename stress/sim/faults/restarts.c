/* See restarts.h. A crash closes all connections. The server is back before any failover, with no
 * data or with a snapshot. It may stay hidden for a while: it loads, or a readiness probe refuses
 * connections. Its replicas then copy what it has. */
#include "stress/sim/faults/restarts.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/grace.h"
#include "stress/sim/faults/nemesis.h"
#include "stress/sim/world/cluster.h"
#include "stress/sim/world/fleet.h"
#include "stress/sim/world/replicas.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

enum {
    DOWN_US = 1900000,      /* at most; less than any node timeout                     */
    LONG_DOWN_US = 4500000, /* without a cluster; less than down-after-milliseconds    */
    LOADS_US = 8000000,
    FRESH_AGE_US = 65000000,    /* a fresh server's age at most; it is young for a minute  */
    REJOINS_US = 2000000,   /* a master of a cluster replies CLUSTERDOWN for this time */
    SYNCS_US = 6000000      /* repl-diskless-sync-delay, and the copy                  */
};

/* ------------------------------------------------------------------------------------ processes */

int host_of(const struct world *world, const struct server *server)
{
    if (world->cluster.stands) {
        return world->cluster.masters[server->number];
    }
    return world->fleet.stands ? world->fleet.master : server->number;
}

/* These are drawn aside, so that a seed keeps its clients and faults. A quorum has its own ages. */
void processes_begin(struct world *world)
{
    const uint64_t chance = world->chance;
    world->chance = ~world->seed;
    world->restarts.is_redis_7 = one_in(world, 2);

    const bool is_fresh = world->quorum.need == 0 && one_in(world, world->restarts.stand ? 2 : 4);
    const int64_t age_us = pick(world, one_in(world, 2) ? FRESH_AGE_US : SECOND);
    for (int host = 0; host < NODES && is_fresh; host++) {
        const struct server *server = &world->servers[host % world->server_count];
        world->restarts.started_us[host] = server_clock(server, 0) - age_us;
    }
    world->chance = chance;

    tell(world, "the servers are Redis %s, and %s", world->restarts.is_redis_7 ? "7" : "6.2",
         is_fresh ? "fresh" : "old");
}

/* The calm ends an outage early. */
void process_start(struct world *world, const struct server *server, int host, int64_t at)
{
    at = least(at, most(world->calm_at, world->now));
    world->restarts.started_us[host] = server_clock(server, at);
}

/* A server subtracts two readings of its clock, so a clock that is set back makes it younger. */
int64_t process_started_at(const struct world *world, const struct server *server)
{
    const int64_t started_us = world->restarts.started_us[host_of(world, server)];
    return started_us != 0 ? server_true_time(world, server, started_us) : -NEVER;
}

void reign_begin(struct world *world, struct server *server)
{
    server->reign = ++world->restarts.reigns;
    server->loads_until = 0;
    server->ready_at = 0;
    if (!world->fleet.stands && !world->cluster.stands) {
        world->restarts.started_us[server->number] = 0;
    }
}

void process_show(const struct world *world, struct server *server, const struct socket *socket)
{
    const int host = socket->host >= 0 ? socket->host : server->number % SERVERS;
    struct model_switches *switches = model_switches(server->model);
    switches->started_us = world->restarts.started_us[host];
    switches->checks_rights = world->restarts.is_redis_7;
    switches->lacks_load_count = !world->restarts.is_redis_7;
}

bool is_loading_for(const struct world *world, const struct server *server,
                    const struct request *request)
{
    static const char *const allowed[] = {"AUTH", "HELLO",     "CLIENT",      "INFO",
                                          "TIME", "SUBSCRIBE", "UNSUBSCRIBE", "PUBSUB"};
    bool rejects = world->now < server->loads_until;
    for (size_t i = 0; i < sizeof allowed / sizeof *allowed && rejects; i++) {
        rejects = !word_is(request, 0, allowed[i]);
    }
    return rejects;
}

/* ---------------------------------------------------------------------------------------- lives */

/* These can remove a lock, replace its server, or make its holder late. */
static bool meets_restarts(int fault)
{
    return fault == FAULT_BREAK || fault == FAULT_DELETE || fault == FAULT_CUT ||
           fault == FAULT_DELAY || fault == FAULT_PAUSE || fault == FAULT_LEAVE ||
           fault == FAULT_FAILOVER || fault == FAULT_SWITCH || fault == FAULT_PLANNED ||
           fault == FAULT_ROLLING || fault == FAULT_RESHARD || fault == FAULT_PROMOTE ||
           fault == FAULT_TAKEOVER;
}

void restarts_begin(struct world *world)
{
    if (!world->restarts.stand || world->one_fault.stands) {
        return;
    }

    for (int i = 0; i < FAULT_COUNT; i++) {
        const bool is_drawn = is_lossy_restart(i) || (meets_restarts(i) && one_in(world, 2));
        if (is_drawn && may_strike(world, i)) {
            world->pace_us[i] = world->calm_at / between(world, 1, 6);
            world->strikes_at[i] = pick(world, world->pace_us[i]);
        } else if (!is_gentle(i)) {
            world->pace_us[i] = 0;
            world->strikes_at[i] = NEVER;
        }
    }
}

void restarts_end(struct world *world)
{
    model_close(world->restarts.snapshot);
    world->restarts.snapshot = NULL;
}

/* -------------------------------------------------------------------------------------- a crash */

int64_t restart_longest_us(int64_t lease_us)
{
    return lease_us + LONG_DOWN_US + most(lease_us, LOADS_US + REJOINS_US + SYNCS_US);
}

void restart_strike(struct world *world, int fault)
{
    struct restarts *restarts = &world->restarts;
    const int lock = (int)pick(world, world->lock_count);
    struct server *server = server_for(world, (int)pick(world, world->server_count), lock);
    if (restarts->crashes_at < NEVER) {
        return;
    }

    restarts->server = server->number;
    restarts->reign = server->reign;
    restarts->saved_at = world->now;
    restarts->crashes_at = world->now;
    if (fault == FAULT_OLD_RESTART) {
        const int64_t lease_us = world->clients[0].expiry_scale_ms * MS;
        tell(world, "server %d saves a snapshot", server->number);
        restarts->snapshot = memory_of(world, server);
        if (!restarts->is_redis_7) {
            model_copy_scripts(restarts->snapshot, server->model);
        }
        restarts->crashes_at += one_in(world, 6) ? 0 : pick(world, lease_us);
    }
}

int64_t restarts_next(const struct world *world)
{
    return world->restarts.crashes_at;
}

/* The simulated servers cannot restore a snapshot of another host, or of other slots. */
static bool can_crash(const struct world *world, const struct server *server)
{
    const struct restarts *restarts = &world->restarts;
    bool has_moved = false;
    for (int i = 0; i < LOCKS && restarts->snapshot != NULL; i++) {
        has_moved = has_moved || cluster_has_moved(world, i, restarts->saved_at);
    }

    const bool is_dead = world->cluster.stands && world->cluster.takes_over_at < NEVER;
    return !world->calm && server->reign == restarts->reign && !has_moved && !is_dead;
}

static int64_t draw_down_us(struct world *world)
{
    const int64_t longest_us = world->cluster.stands ? DOWN_US : LONG_DOWN_US;
    return pick(world, one_in(world, 2) ? longest_us : 300 * MS);
}

static int64_t draw_load_us(struct world *world)
{
    return one_in(world, 2) ? pick(world, one_in(world, 3) ? LOADS_US : SECOND) : 0;
}

/* Only a single server has a probe: sentinels and other nodes would fail over meanwhile. */
static int64_t draw_probe_us(struct world *world)
{
    const bool has_probe = !world->fleet.stands && !world->cluster.stands && one_in(world, 2);
    const int64_t lease_us = world->clients[0].expiry_scale_ms * MS;
    return has_probe ? pick(world, lease_us * 9 / 10) : 0;
}

/* Each replica reconnects, waits for a full copy, and loads it. */
static void replicas_resync(struct world *world, const struct server *server)
{
    struct copy *copies[REPLICAS];
    const int count = replicas_of(world, server->number, copies);
    for (int i = 0; i < count; i++) {
        const int64_t joins_at = server->ready_at + pick(world, SYNCS_US);
        if (copies[i]->joins_at < joins_at) {
            copies[i]->loads_us = pick(world, joins_at - server->loads_until);
            copy_join(copies[i], joins_at);
        }
    }

    if (world->fleet.stands) {
        fleet_hinder_strict(world, server->ready_at + SYNCS_US);
    }
}

static bool holds_a_lock(const struct client *client)
{
    bool holds = false;
    for (int i = 0; i < client->hand_count; i++) {
        holds = holds || client->hands[i].doing == HOLDING;
    }
    return holds;
}

/* New processes come just before the server is ready, ahead of the holders, or with the mark. */
static void newcomers_plan(struct world *world, const struct server *server)
{
    for (int i = 0; i < world->client_count && world->restarts.stand; i++) {
        struct client *client = &world->clients[i];
        if (client->alive && one_in(world, holds_a_lock(client) ? 12 : 3)) {
            const int64_t span_us = one_in(world, 2) ? 2 * SECOND : 50 * MS;
            tell(world, "client %d is to start again", client->number);
            client->leaves = true;
            client->returns_at = server->ready_at - span_us / 8 + pick(world, span_us);
            client->waits_until = least(client->waits_until, world->now);
        }
    }
}

/* The program releases its lock as soon as the server is ready, perhaps before the put-back. */
static void release_plan(struct world *world, const struct server *server, struct hand *hand)
{
    const int64_t at = server->ready_at + pick(world, 20 * MS);
    hand->stays_until = hand->leave_at = hand->acts_at = at;
    hand->client->waits_until = least(hand->client->waits_until, at);
}

/* Renewed locks stay held until they can be put back, and a few other faults strike then. */
static void aim_at(struct world *world, const struct server *server)
{
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        if (hand->doing == HOLDING && world->restarts.stand && one_in(world, 4)) {
            release_plan(world, server, hand);
        } else if (hand->doing != IDLE && !one_in(world, 4)) {
            hand->stays_until = most(hand->stays_until, server->ready_at + pick(world, 2 * SECOND));
        }
    }

    for (int i = 0; i < FAULT_COUNT; i++) {
        if (meets_restarts(i) && world->strikes_at[i] < NEVER && one_in(world, 2)) {
            const int64_t from = one_in(world, 4) ? world->now : server->ready_at;
            world->strikes_at[i] = from + pick(world, one_in(world, 2) ? 20 * MS : SECOND);
        }
    }
}

static void crash(struct world *world, struct server *server)
{
    struct restarts *restarts = &world->restarts;
    server_reboot(world, server, draw_down_us(world));
    const int64_t starts_at = server->down_until;
    server->down_until += draw_probe_us(world);
    server->loads_until = most(starts_at + draw_load_us(world), server->down_until);
    server->loads_until = least(server->loads_until, world->calm_at);
    server->ready_at = server->loads_until + (world->cluster.stands ? REJOINS_US : 0);
    server->ready_at = least(server->ready_at, world->calm_at);
    tell(world, "fault: server %d crashes, starts at %lld ms with %s, and is ready at %lld ms",
         server->number, (long long)(starts_at / MS),
         restarts->snapshot != NULL ? "its snapshot" : "no data",
         (long long)(server->ready_at / MS));

    const bool loses_nothing = restarts->snapshot != NULL && restarts->saved_at == world->now;
    model_switches(server->model)->appendonly = loses_nothing;
    restarts->crashed_at = world->now;
    deferrals_forget(world, server);
    hinder(world, ALL, server->number, server->ready_at);
    server_restore(world, server, restarts->snapshot, restarts->saved_at);
    replicas_resync(world, server);
    aim_at(world, server);
    newcomers_plan(world, server);
}

void restarts_run(struct world *world)
{
    struct server *server = &world->servers[world->restarts.server];
    world->restarts.crashes_at = NEVER;
    if (can_crash(world, server)) {
        crash(world, server);
    }
    restarts_end(world);
}
