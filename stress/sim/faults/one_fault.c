/* See one_fault.h. This file chooses the fault, and has the harmless ones. */
#include "stress/sim/faults/one_fault.h"
#include "stress/sim/faults/nemesis.h"
#include "stress/sim/world/cluster.h"
#include "stress/sim/world/fleet.h"
#include "stress/sim/world/replicas.h"
#include "stress/sim/world/server.h"
#include "stress/sim/faults/restarts.h"
#include "stress/sim/world/world.h"

bool one_fault_is_harmless(const struct world *world)
{
    const int fault = world->one_fault.fault;
    return world->one_fault.stands && fault >= FAULT_REPLICA_RESTART && !is_lossy_restart(fault) &&
           fault != FAULT_SWITCHOVER;
}

static bool fits_setup(const struct world *world, int fault)
{
    switch (fault) {
    case FAULT_PARTITION:
    case FAULT_RESET_PARTITION:
        return !world->managed.stands;   /* without electors, nothing can tell */
    case FAULT_SENTINEL_DEATH:
        return world->fleet.stands;
    case FAULT_SWITCHOVER:
        return world->managed.stands;
    default:
        return true;
    }
}

static bool may_choose(const struct world *world, int fault)
{
    return world->is_allowed[fault] && is_lossy_restart(fault) == world->restarts.stand &&
           fits_setup(world, fault);
}

/* FAULT_COUNT: none is allowed. A fault that replaces the master is three times as likely. */
static int draw_fault(struct world *world)
{
    int chosen = FAULT_COUNT;
    int weights = 0;
    for (int fault = FAULT_PARTITION; fault < FAULT_COUNT; fault++) {
        int weight = fault < FAULT_REPLICA_RESTART || fault == FAULT_SWITCHOVER ? 3 : 1;
        if (may_choose(world, fault)) {
            weights += weight;
            chosen = pick(world, weights) < weight ? fault : chosen;
        }
    }
    return chosen;
}

/* From the fault to the end of its effects. */
static int64_t draw_length_us(struct world *world, int64_t lease_us)
{
    if (one_fault_is_harmless(world)) {
        return between(world, SECOND, SECOND + 6 * lease_us);
    }
    if (world->managed.stands) {
        return managed_plan(world);
    }
    return world->restarts.stand ? restart_longest_us(lease_us) : partition_plan(world, lease_us);
}

void one_fault_begin(struct world *world, int scale_ms)
{
    struct one_fault *one = &world->one_fault;
    const int64_t lease_us = scale_ms * MS;
    const int64_t longest_us = LONGEST * lease_us;
    for (int i = 0; i < FAULT_COUNT; i++) {
        if (!is_gentle(i)) {
            world->pace_us[i] = 0;
            world->strikes_at[i] = NEVER;
        }
    }

    one->fault = draw_fault(world);
    one->aims_from = between(world, SECOND, SECOND + 3 * lease_us);
    one->strikes_at = one->aims_from + (one_in(world, 4) ? 0 : lease_us);
    one->lasts_us = draw_length_us(world, lease_us);

    world->calm_at = one->strikes_at + one->lasts_us + 2 * SECOND;
    world->strict_at = world->calm_at + 5 * SECOND + longest_us;
    world->ends_at = world->strict_at + least(5 * SECOND, longest_us);
    if (one->fault == FAULT_COUNT) {
        one->strikes_at = NEVER;
    }
}

/* ------------------------------------------------------------------------------ harmless faults */

static void replica_stop(struct world *world, int host, int64_t until)
{
    if (world->fleet.stands) {
        (void)fleet_restart(world, host, until);
    } else if (world->cluster.stands) {
        (void)cluster_restart(world, host, until);
    } else {
        copy_join(&world->managed.copy, until);
    }
}

static void strike_replica(struct world *world, int64_t until)
{
    const int host = world->fleet.stands ? (int)between(world, 1, REPLICAS) : cluster_partner(0);
    struct copy *copy = world->fleet.stands     ? &world->fleet.copies[host]
                        : world->cluster.stands ? world->cluster.copies
                                                : &world->managed.copy;
    switch (world->one_fault.fault) {
    case FAULT_REPLICA_RESTART:
        copy->loads_us = pick(world, until - world->now);
        replica_stop(world, host, until - copy->loads_us);
        copy_join(copy, until);
        break;
    case FAULT_REPLICA_LAG:
        copy->behind_us = between(world, 50 * MS, SECOND);
        copy->behind_until = until;
        break;
    case FAULT_REPLICA_STALL:
        copy_stall(world, copy, until, !one_in(world, 4));
        break;
    default:
        replica_stop(world, host, world->calm_at);
        break;
    }
}

/* No sentinel has to vouch while all replicas work, so one of them often dies too. */
static void strike_sentinel(struct world *world)
{
    struct server *server = &world->servers[SENTINEL + pick(world, SENTINELS)];
    tell(world, "sentinel %d dies", server->number - SENTINEL);
    server_reboot(world, server, world->calm_at - world->now);
    if (one_in(world, 2)) {
        strike_replica(world, world->calm_at);
    }
}

/* ----------------------------------------------------------------------------------------- time */

/* Half of the renewed locks stay held for much of the fault, so that it can cost them. */
static void holders_stay(struct world *world)
{
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        if (hand->doing != IDLE && one_in(world, 2)) {
            hand->stays_until = world->now + pick(world, world->one_fault.lasts_us);
        }
    }
}

static void strike(struct world *world)
{
#define FAULT(name, text, means) text,
    static const char *const names[] = {FAULTS(FAULT)};
#undef FAULT
    struct one_fault *one = &world->one_fault;
    one->strikes_at = NEVER;
    world->counts->faults[one->fault]++;
    tell(world, "fault: %s, for %lld ms", names[one->fault], (long long)(one->lasts_us / MS));

    holders_stay(world);
    if (is_lossy_restart(one->fault)) {
        restart_strike(world, one->fault);
    } else if (!one_fault_is_harmless(world) && world->managed.stands) {
        managed_strike(world);
    } else if (!one_fault_is_harmless(world)) {
        partition_strike(world);
    } else if (one->fault == FAULT_SENTINEL_DEATH) {
        strike_sentinel(world);
    } else {
        strike_replica(world, world->now + one->lasts_us);
    }
}

bool one_fault_aims_at_proof(const struct world *world)
{
    return world->one_fault.stands && world->seed % 3 == 0;
}

void one_fault_sees_promise(struct world *world, struct server *server, int key)
{
    struct one_fault *one = &world->one_fault;
    const struct model_key *holder = server_own_key(world, server, key, NULL);
    if (holder == NULL) {
        return;
    }

    world->counts->confirmations.promises++;
    if (one_fault_aims_at_proof(world) && server->number == 0 && one->strikes_at < NEVER &&
        world->now >= SECOND) {
        one->strikes_at = world->now;
        one->promised_offset = server->offset;
        (void)snprintf(one->promised, sizeof one->promised, "%s", holder->bytes);
    }
}

/* A fault does most harm between a write and its replication. */
void one_fault_sees_write(struct world *world)
{
    struct one_fault *one = &world->one_fault;
    if (one->stands && one->strikes_at < NEVER && world->now >= one->aims_from &&
        !one_fault_aims_at_proof(world)) {
        one->strikes_at = world->now;
    }
}

int64_t one_fault_next(const struct world *world)
{
    const struct one_fault *one = &world->one_fault;
    const int64_t steps_at = least(partition_next(world), managed_next(world));
    return one->stands ? least(one->strikes_at, steps_at) : NEVER;
}

void one_fault_run(struct world *world)
{
    if (world->now >= world->one_fault.strikes_at) {
        strike(world);
    } else if (world->managed.stands) {
        managed_run(world);
    } else {
        partition_run(world);
    }
}
