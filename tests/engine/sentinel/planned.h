/* The steps of a planned failover. The first sentinel leads it, from host0 to host1. */
#ifndef ENGINE_PLANNED_H
#define ENGINE_PLANNED_H

#include "tests/engine/sentinel/sentinels.h"

#define PLANNED "master,failover_in_progress"
#define SAYS_PLANNED "planned failover"

enum { SETTLE = 10 * LATENCY, ANNOUNCED_AFTER = 1200 };

static inline void leader_reports(const char *flags, const char *state)
{
    model_switches(sentinel(0)->model)->failover_flags = flags;
    model_switches(sentinel(0)->model)->failover_state = state;
}

static inline void warn_with(const char *flags)
{
    leader_reports(flags, "wait_promotion");
    model_publish(sentinel(0)->model, "+try-failover", "master led host0 6379");
}

static inline void promote(void)
{
    names(0, 1, 1);
    leader_reports(PLANNED, "reconf_slaves");
    model_publish(sentinel(0)->model, "+promoted-slave",
                  "slave host1:6379 host1 6379 @ led host0 6379");
}

static inline int writes(struct world *world)
{
    return world_seen(world, DLOCKI_COMMAND_ASK) + world_seen(world, DLOCKI_COMMAND_SET) +
           world_seen(world, DLOCKI_COMMAND_EXTEND) + world_seen(world, DLOCKI_COMMAND_RELEASE);
}

/* A program that has used the old master, and listens to all sentinels. */
static inline struct crowd *begin_in_use(void)
{
    struct crowd *crowd = begin();
    world_load_scripts(crowd->world);
    works_again(crowd->factories[0], "j");
    crowd_run(crowd, SETTLE);
    return crowd;
}

/* How long does it take to get a free lock? */
static inline int64_t acquire_ms(struct crowd *crowd)
{
    int64_t began = crowd->world->now;
    struct call *call = crowd_take(crowd, 0, "free", &waits);
    int64_t took = call->told_at - began;
    crowd_release(call);
    crowd_finish(crowd, call);
    return took;
}

#endif /* ENGINE_PLANNED_H */
