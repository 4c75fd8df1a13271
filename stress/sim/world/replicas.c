/* See replicas.h. A replica gets all of its master's data at once, shortly after a write. */
#include "stress/sim/world/replicas.h"
#include "stress/sim/faults/one_fault.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

enum {
    WRITE_BYTES = 100,
    DROPS_US = 60000000   /* repl-timeout: a master disconnects a replica that is silent so long */
};

int replicas_of(struct world *world, int server, struct copy *found[REPLICAS])
{
    int count = 0;
    if (world->cluster.stands && server < SHARDS) {
        found[count++] = &world->cluster.copies[server];
    }
    if (world->managed.stands && server == 0) {
        found[count++] = &world->managed.copy;
    }
    for (int i = 0; i < HOSTS && world->fleet.stands && server == 0; i++) {
        if (i != world->fleet.master && count < REPLICAS) {
            found[count++] = &world->fleet.copies[i];
        }
    }
    return count;
}

void copy_join(struct copy *copy, int64_t at)
{
    copy->joins_at = most(at, copy->down_until);
    copy->due_at = copy->joins_at;
    copy->lacks_since = 0;
}

void copy_stall(struct world *world, struct copy *copy, int64_t until, bool is_silent)
{
    if (world->now >= copy->lags_until) {
        copy->silent_since = is_silent ? world->now : NEVER;
    }
    copy->lags_until = most(copy->lags_until, until);
    copy->due_at = copy->due_at < NEVER ? most(copy->due_at, until) : NEVER;
}

/* In most lives of a cluster, a replica that takes over has all writes, and needs no copy. */
static void copy_take(struct world *world, struct server *server, struct copy *copy)
{
    if (world->fleet.stands || (world->one_fault.stands && server->number == 0)) {
        model_close(copy->memory);
        copy->memory = memory_of(world, server);
    }
    copy->offset = server->offset;
    copy->taken_at = world->now;
    copy->due_at = NEVER;
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        socket->looked = socket->waits_until > 0 ? 0 : socket->looked;   /* a WAIT may end */
    }
}

void replicas_run(struct world *world)
{
    for (int i = 0; i < world->server_count; i++) {
        struct copy *copies[REPLICAS];
        int count = replicas_of(world, i, copies);
        for (int j = 0; j < count; j++) {
            if (world->now >= copies[j]->due_at) {
                copy_take(world, &world->servers[i], copies[j]);
            }
        }
    }
}

void replicas_written(struct world *world, struct server *server)
{
    struct copy *copies[REPLICAS];
    int count = replicas_of(world, server->number, copies);
    for (int i = 0; i < count; i++) {
        struct copy *copy = copies[i];
        if (copy->due_at == NEVER && copy->joins_at < NEVER) {
            int64_t takes_us = server->latency_us + pick(world, server->latency_us);
            takes_us += world->now < copy->behind_until ? copy->behind_us : 0;
            copy->offset = server->offset;
            copy->lacks_since = world->now;
            copy->due_at = most(copy->lags_until, world->now + takes_us);
        }
    }
    server->offset += WRITE_BYTES;
}

bool replicas_are_short(struct world *world, int server)
{
    struct copy *copies[REPLICAS];
    int count = replicas_of(world, server, copies);
    for (int i = 0; i < count; i++) {
        const struct copy *copy = copies[i];
        int64_t behind_until = copy->behind_until + copy->behind_us;
        if (world->now < most(copy->joins_at, most(copy->lags_until, behind_until))) {
            return true;
        }
    }
    return false;
}

/* ----------------------------------------------------------------------------------------- WAIT */

/* One replica of a fleet may follow the old master for a while, and has all of its writes. */
static bool old_master_has_replica(const struct world *world)
{
    return world->fleet.stands && world->now < world->fleet.alone_at;
}

/* How many have all that this server had written before? */
static int count_copies(struct world *world, const struct server *server, int64_t since)
{
    struct copy *copies[REPLICAS];
    int count = replicas_of(world, server->number, copies);
    int confirming = server->number == OLD_MASTER && old_master_has_replica(world);
    for (int i = 0; i < count; i++) {
        const struct copy *copy = copies[i];
        confirming +=
            copy->joins_at <= world->now && (copy->due_at == NEVER || copy->taken_at > since);
    }
    return confirming;
}

bool replicas_end_wait(struct world *world, struct server *server, struct socket *socket,
                       const struct request *request)
{
    if (socket->model.machine != MODEL_SERVER || world->now < server->replica_until) {
        socket->waits_until = 0;
        return true;   /* it is told at once that this is no master */
    }
    if (socket->waits_until == 0) {
        socket->waits_since = world->now;
        socket->waits_until = world->now + word_number(request, 2) * MS;
        if (socket->has_promised && one_fault_aims_at_proof(world)) {
            socket->waits_until = world->now + 3 * server->latency_us;
        }
    }

    int count = world->service.stands ? service_confirming(world, server)
                                      : count_copies(world, server, socket->waits_since);
    model_switches(server->model)->replicas = count;
    if (count < word_number(request, 1) && world->now < socket->waits_until) {
        return false;
    }
    socket->waits_until = 0;
    return true;
}

/* ----------------------------------------------------------------------------------------- INFO */

/* A replica acknowledges once a second, and the master subtracts whole seconds. */
static void list_replica(struct world *world, const char *state, int64_t offset, int64_t heard_at)
{
    struct listing *listing = &world->listing;
    int64_t acked_at = heard_at - (heard_at + SECOND / 3) % SECOND;
    if (world->now - acked_at < DROPS_US && listing->replication.count < REPLICAS) {
        listing->replicas[listing->replication.count++] = (struct model_replica){
            NULL, 6379, state, offset, (int)(world->now / SECOND - acked_at / SECOND)};
    }
}

static void list_copy(struct world *world, const struct server *server, const struct copy *copy)
{
    int64_t offset = copy->due_at == NEVER ? server->offset : copy->offset;
    bool is_stalled = world->now < copy->lags_until;
    if (world->now >= copy->joins_at) {
        list_replica(world, "online", offset,
                     is_stalled ? least(copy->silent_since, world->now) : world->now);
    } else if (copy->joins_at < NEVER && world->now >= copy->joins_at - copy->loads_us) {
        bool has_file = world->now >= copy->joins_at - copy->loads_us / 2;
        list_replica(world, has_file ? "online" : "wait_bgsave", 0, world->now);
    }
}

/* A master does not notice that a silent partition has cut its replicas off. */
static void list_old_replicas(struct world *world, const struct server *server)
{
    const struct partition *partition = &world->one_fault.partition;
    if (old_master_has_replica(world)) {
        list_replica(world, "online", server->offset, world->now);
    }
    for (int i = 0; i < partition->cut_replicas; i++) {
        if (!partition->resets && world->now < partition->heals_at) {
            list_replica(world, "online", partition->offset, partition->began_at);
        }
    }
}

void replicas_show(struct world *world, struct server *server, const struct socket *socket)
{
    struct listing *listing = &world->listing;
    struct copy *copies[REPLICAS];
    bool is_master = socket->model.machine == MODEL_SERVER;
    int count = is_master ? replicas_of(world, server->number, copies) : 0;

    listing->replication = (struct model_replication){listing->replicas, 0, server->offset};
    for (int i = 0; i < count; i++) {
        list_copy(world, server, copies[i]);
    }
    if (server->number == OLD_MASTER) {
        list_old_replicas(world, server);
    }
    (void)snprintf(listing->history, sizeof listing->history, "%08x%032x", (unsigned)server->reign,
                   0u);
    model_switches(server->model)->replication = &listing->replication;
    model_switches(server->model)->history = listing->history;
}
