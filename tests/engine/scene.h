/* Short scenes with one factory and the key "k", seen through public calls and the server's log. */
#ifndef SCENE_H
#define SCENE_H

#include "tests/engine/crowd.h"

enum {
    LATENCY = 1,
    TRIP = 2 * LATENCY,
    SETTLE = 20,     /* enough for a few round trips, and less than any pause */
    LEASE = 10000,
    VALID = 9898,    /* LEASE less the margin for clock drift                 */
    RENEWED_VALID = 8998,   /* the same for a lock that is renewed                */
    AGES = 1000000,
    ASK = DLOCKI_COMMAND_ASK,
    EXTEND = DLOCKI_COMMAND_EXTEND,
    RELEASE = DLOCKI_COMMAND_RELEASE
};

#define SAYS_LATER "-LOADING Redis is loading the dataset in memory\r\n"
#define SAYS_UNKNOWN "-STRANGE no client knows this error\r\n"

static inline void run(int64_t span)
{
    crowd_run(&the_crowd, span);
}

static inline int seen_count(int kind)
{
    return world_seen(&the_world, kind);
}

static inline const struct seen *seen_last(int kind)
{
    return world_nth(&the_world, kind, seen_count(kind) - 1);
}

/* Runs until the server gets the next command of this kind. The reply is still on its way then. */
static inline const struct seen *seen_next(int kind)
{
    int count = seen_count(kind);
    int64_t end = the_world.now + AGES;
    run(0);
    while (seen_count(kind) == count) {
        assert_true(world_next(&the_world) < end);
        run(world_next(&the_world) - the_world.now);
    }
    return world_nth(&the_world, kind, count);
}

static inline void reply_late(int kind, int64_t delay_ms)
{
    world_fault(&the_world, FAULT_DELAY, kind)->delay_ms = delay_ms;
}

static inline void break_lock(void)
{
    ghost_run(&the_world, SCRIPT_TEXT(BREAK), "k", "", "");
}

static inline struct call *start(const dlock_options *options)
{
    struct call *call = crowd_acquire(&the_crowd, 0, "k", options);
    run(SETTLE);
    return call;
}

/* A new scene, in which the call holds the lock. */
static inline struct call *scene_holder(const dlock_options *options)
{
    crowd_begin(1, LATENCY);
    struct call *call = start(options);
    assert_yes(call->answer, &call->lock);
    return call;
}

/* A new scene, in which the call has found that a ghost holds the lock. */
static inline struct call *scene_waiter(const dlock_options *options)
{
    ghost_hold(crowd_begin(1, LATENCY)->world, "k", AGES);
    return start(options);
}

/* Checks that no lock and no ticket is left behind. */
static inline void scene_end(void)
{
    the_world.fault_count = 0;
    ghost_release(&the_world);
    run(SETTLE);
    world_delete(&the_world, "{k}:label");   /* a label is left to expire */
    crowd_close(&the_crowd);
}

#endif /* SCENE_H */
