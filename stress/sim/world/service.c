/* A master hangs, and a replica may take over its address. The kernel of a hung master still
 * accepts connections, so each socket that was dialled before the move leads to the old master. */
#include "stress/sim/checks/excuses.h"
#include "stress/sim/clients/jobs.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

void service_begin(struct world *world)
{
    for (int i = 1; i <= OLD_MASTER; i++) {
        world->servers[i] = (struct server){.number = i};
    }
    world->machine_count = OLD_MASTER + 1;

    world->service.replicas = (int)between(world, 1, 3);
    tell(world, "one address leads to a master with %d replicas", world->service.replicas);
}

bool service_has_old_master(const struct world *world)
{
    return world->service.stands && world->servers[OLD_MASTER].model != NULL;
}

static int replicas_listed(const struct world *world, const struct server *server)
{
    const struct service *service = &world->service;
    if (server->number == OLD_MASTER) {
        return world->now < service->lists_all_until ? service->replicas : service->keeps_replica;
    }

    int missing = service_has_old_master(world) ? 1 + service->keeps_replica : 0;
    return service->replicas - missing;
}

int service_confirming(const struct world *world, const struct server *server)
{
    return server->number == OLD_MASTER ? world->service.keeps_replica
                                        : replicas_listed(world, server);
}

void service_show(const struct world *world, struct server *server)
{
    struct model_switches *switches = model_switches(server->model);
    switches->replicas = replicas_listed(world, server);
    switches->run_id = server->run_id[0] != 0 ? server->run_id : NULL;
}

/* ---------------------------------------------------------------------- the steps of a failover */

static void hang(struct world *world, struct server *server, int64_t until)
{
    server->stopped_until = most(server->stopped_until, least(until, world->calm_at));
    hinder(world, ALL, 0, server->stopped_until);
    tell(world, "fault: the %s hangs until %lld ms", server->number == 0 ? "master" : "old master",
         (long long)(server->stopped_until / MS));
}

void service_move(struct world *world)
{
    const struct service *service = &world->service;
    tell(world, "the address moves to a replica; %d stay with the old master, %d until %lld ms",
         service->keeps_replica, service->replicas, (long long)(service->lists_all_until / MS));
    world->counts->service.failovers++;

    struct server *master = &world->servers[0];
    service_note_move(world);
    server_part(world, master->memory);
    (void)snprintf(master->run_id, sizeof master->run_id, "%040lld", (long long)world->now);

    jobs_strike(world, master);
    hinder(world, ALL, 0, service->steps_at[SERVICE_HANG_UP]);
}

static void demote(struct world *world)
{
    tell(world, "the old master is a replica now");
    world->servers[OLD_MASTER].replica_until = NEVER;
}

static void hang_up(struct world *world)
{
    tell(world, "the old master closes its connections");
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->server == OLD_MASTER && socket->served) {
            net_hang_up(world, socket, one_in(world, 2));
        }
    }

    server_end(&world->servers[OLD_MASTER]);
}

int64_t service_next(const struct world *world)
{
    const struct service *service = &world->service;
    return service->steps_left > 0 ? service->steps_at[SERVICE_STEPS - service->steps_left] : NEVER;
}

void service_run(struct world *world)
{
    switch (SERVICE_STEPS - world->service.steps_left--) {
    case SERVICE_HANG:
        hang(world, &world->servers[0], world->service.wakes_at);
        break;
    case SERVICE_MOVE:
        service_move(world);
        break;
    case SERVICE_DEMOTE:
        demote(world);
        break;
    default:
        hang_up(world);
        break;
    }
}

/* ------------------------------------------------------------------------------------ the fault */

static int64_t draw_hang_us(struct world *world)
{
    static const int longest_seconds[] = {5, 15, 15, 45};
    return between(world, SECOND / 2, longest_seconds[pick(world, 4)] * SECOND);
}

static int64_t draw_delay_us(struct world *world, int64_t longest_us)
{
    return one_in(world, 2) ? pick(world, longest_us) : 0;
}

/* The replica lacks all writes from now on. Sentinel closes the connections of a master that it
 * demotes, while a plain REPLICAOF leaves them open. False: the calm begins too soon. */
static bool failover_plan(struct world *world)
{
    struct service *service = &world->service;
    int64_t *at = service->steps_at;
    at[SERVICE_HANG] = world->now + draw_delay_us(world, 500 * MS);
    service->wakes_at = at[SERVICE_HANG] + draw_hang_us(world);
    at[SERVICE_MOVE] = between(world, at[SERVICE_HANG], service->wakes_at);
    at[SERVICE_DEMOTE] = service->wakes_at + between(world, SECOND, 15 * SECOND);
    at[SERVICE_HANG_UP] = at[SERVICE_DEMOTE] + draw_delay_us(world, 5 * SECOND);
    if (at[SERVICE_HANG_UP] >= world->calm_at) {
        return false;
    }

    service->keeps_replica = service->replicas > 1 && one_in(world, 2);
    service->lists_all_until = service->wakes_at + draw_delay_us(world, SECOND);
    service->steps_left = SERVICE_STEPS;
    server_remember(world, &world->servers[0]);
    return true;
}

/* A second hang often follows while the clients are still dialling again. */
static void hang_without_failover(struct world *world)
{
    bool hits_old_master = service_has_old_master(world) && one_in(world, 2);
    struct server *server = &world->servers[hits_old_master ? OLD_MASTER : 0];
    hang(world, server, world->now + draw_hang_us(world));

    if (one_in(world, 2)) {
        int64_t awake_us = pick(world, one_in(world, 2) ? 10 * server->latency_us : 5 * SECOND);
        world->strikes_at[FAULT_HANG] = server->stopped_until + awake_us;
    }
}

void service_strike(struct world *world)
{
    if (world->now < world->servers[0].stopped_until) {
        return;
    }

    bool may_fail_over = world->service.steps_left == 0 && !one_in(world, 3);
    if (!may_fail_over || !failover_plan(world)) {
        hang_without_failover(world);
    }
}
