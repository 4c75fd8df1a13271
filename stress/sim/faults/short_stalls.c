/* In calm lives with a hot key, all servers may stand still now and then, as during a fork or a
 * slow command. Each reply still comes before its timeout, so the servers count as healthy. */
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/clients/hot.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/world.h"

/* With replicas, a grant waits for the reply to a WAIT too. */
static int64_t longest_stall_us(const struct world *world)
{
    int64_t trip_us = 2 * world->hot.distance_us + 8 * world->hot.latency_us;
    return DLOCK_DEFAULT_COMMAND_TIMEOUT_MS * MS * 9 / 10 - trip_us;
}

int64_t stall_is_over_at(const struct world *world)
{
    int64_t ends_at = world->hot.stalls.ends_at;
    return ends_at > 0 ? ends_at + 4 * longest_trip_us(world) : 0;
}

/* Two stalls in a row would add up. */
static void stall_plan(struct world *world)
{
    struct stalls *stalls = &world->hot.stalls;
    stalls->next_at = stall_is_over_at(world) + pick(world, 4 * world->hot.wait_ms * MS);
}

void stalls_begin(struct world *world)
{
    if (!world->is_allowed[FAULT_STOP_SERVER] || one_in(world, 3)) {
        return;
    }

    struct stalls *stalls = &world->hot.stalls;
    bool has_long_leases = world->hot.lease_ms > DLOCK_DEFAULT_COMMAND_TIMEOUT_MS;
    bool are_long = has_long_leases && one_in(world, 2);
    stalls->most_us = are_long ? longest_stall_us(world) : HARMLESS_STALL_US;
    stalls->next_at = pick(world, 4 * world->hot.wait_ms * MS);
}

/* Only the client that blocks has a quiet connection at the end of its wait. */
void stalls_aim(const struct hand *hand)
{
    struct world *world = hand->client->world;
    struct stalls *stalls = &world->hot.stalls;
    if (stalls->most_us == 0 || !hand->client->blocks || hand->options.wait_ms <= 0) {
        return;
    }

    int64_t at = world->now + hand->options.wait_ms * MS - pick(world, 3 * longest_trip_us(world));
    stalls->next_at = most(stall_is_over_at(world), at);
}

int64_t stalls_next(const struct world *world)
{
    const struct stalls *stalls = &world->hot.stalls;
    return stalls->most_us > 0 && stalls->next_at < world->calm_at - SECOND / 10 ? stalls->next_at
                                                                                 : NEVER;
}

/* The rules that measure time excuse the calls that a stall has delayed. timeout_judge.c does
 * not. */
void stalls_run(struct world *world)
{
    struct stalls *stalls = &world->hot.stalls;
    stalls->began_at = world->now;
    stalls->ends_at = world->now + between(world, stalls->most_us / 2, stalls->most_us);
    stall_plan(world);
    world->counts->hot.stalls++;
    tell(world, "all servers stall until %lld ms", (long long)(stalls->ends_at / MS));

    for (int i = 0; i < world->server_count; i++) {
        world->servers[i].stopped_until = stalls->ends_at;
    }
    for (int i = 0; i < world->client_count; i++) {
        pause_until(&world->clients[i], stall_is_over_at(world));
    }
}
