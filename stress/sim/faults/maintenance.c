/* Decides in which lives an operator does maintenance, and keeps its schedule. */
#include "stress/sim/faults/nemesis.h"
#include "stress/sim/faults/announced_server.h"
#include "stress/sim/world/world.h"

/* These leave the network and the servers alone. */
static bool goes_with_maintenance(int fault)
{
    return fault == FAULT_PLANNED || fault == FAULT_ROLLING || fault == FAULT_PAUSE ||
           fault == FAULT_KILL || fault == FAULT_LEAVE || fault == FAULT_SLOW_CALLBACK ||
           is_gentle(fault);
}

/* Other faults often break the conditions, so a third of the lives with maintenance have none. */
void maintenance_begin(struct world *world)
{
    struct maintenance *maintenance = &world->maintenance;
    *maintenance = (struct maintenance){
        .attempt.steps_at = NEVER, .swap.ends_at = NEVER, .upgrade.steps_at = NEVER};
    if (world->quorum.need > 0 ||
        world->pace_us[FAULT_PLANNED] + world->pace_us[FAULT_ROLLING] == 0) {
        return;
    }
    maintenance->is_alone = one_in(world, 3);
    for (int i = 0; i < FAULT_COUNT && maintenance->is_alone; i++) {
        world->strikes_at[i] = goes_with_maintenance(i) ? world->strikes_at[i] : NEVER;
    }
    if (world->fleet.stands && world->strikes_at[FAULT_STRANGER] < NEVER &&
        stranger_can_strike(world)) {
        world->strikes_at[FAULT_PLANNED] = NEVER;
        world->strikes_at[FAULT_ROLLING] = NEVER;
    }
}

void maintenance_strike(struct world *world, int fault)
{
    if (world->maintenance.upgrade.steps_at < NEVER) {
        return;   /* the operator does one thing at a time */
    }
    if (fault == FAULT_ROLLING) {
        upgrade_begin(world);
    } else if (world->fleet.stands) {
        (void)leader_plan(world);
    } else {
        (void)swap_begin(world, world->cluster.slots[pick(world, world->lock_count)].home);
    }
}

int64_t maintenance_next(const struct world *world)
{
    const struct maintenance *maintenance = &world->maintenance;
    return least(maintenance->attempt.steps_at,
                 least(maintenance->swap.ends_at, maintenance->upgrade.steps_at));
}

void maintenance_run(struct world *world)
{
    const struct maintenance *maintenance = &world->maintenance;
    if (world->now >= maintenance->attempt.steps_at) {
        leader_step(world);
    } else if (world->now >= maintenance->swap.ends_at) {
        swap_end(world);
    } else {
        upgrade_step(world);
    }
}

void maintenance_heal(struct world *world)
{
    struct maintenance *maintenance = &world->maintenance;
    maintenance->upgrade.steps_at = NEVER;
    promise_withdraw(world);
    leader_abort(world);
    if (maintenance->swap.ends_at < NEVER) {
        swap_end(world);
    }
}

void maintenance_count(struct world *world, int covered, int clients)
{
    struct maintenance_counts *counts = &world->counts->maintenance;
    bool within = covered > 0 && covered == clients;
    counts->completed++;
    counts->within += within;
    counts->partly += covered > 0 && !within;
    world->maintenance.upgrade.within += within;
}
