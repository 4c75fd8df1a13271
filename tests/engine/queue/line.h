/* Scenes with a long line for the key "k", which a ghost holds. */
#ifndef ENGINE_LINE_H
#define ENGINE_LINE_H

#include "tests/engine/calls.h"

enum { STEP_OUT = DLOCKI_COMMAND_STEP_OUT };
enum { FAR = 20 };   /* a round trip */
enum { FACTORIES = 4, WAIT = 400, CALLERS = 300, LONG_LINE = 2 * DLOCKI_LONG_LINE };

#define IMPATIENT (&(dlock_options){.expiry_ms = LEASE, .wait_ms = WAIT})

/* Each factory has both of its connections, and the log is empty. */
static inline void line_begin(int64_t trip_ms)
{
    crowd_begin(FACTORIES, trip_ms / 2);
    for (int i = 0; i < FACTORIES; i++) {
        crowd_open_inbox(i, "k");
        run(dlocki_most(WAIT, 10 * trip_ms));
    }
    ghost_hold(&the_world, "k", AGES);
    the_world.log_count = 0;
}

static inline struct call *callers_come(int count, int64_t gap_ms, const dlock_options *options)
{
    struct call *first = &the_crowd.calls[the_crowd.call_count];
    for (int i = 0; i < count; i++) {
        ask_for(i % FACTORIES, options)->on_done = crowd_pass_on;
        run(gap_ms);
    }
    return first;
}

static inline int served(const struct call *calls, int count)
{
    int sum = 0;
    for (int i = 0; i < count; i++) {
        sum += calls[i].answer;
    }
    return sum;
}

/* The waiter has had a late place, and is now the first. */
static inline struct call *first_of_long_line(int32_t holders, const dlock_options *others)
{
    callers_come(LONG_LINE, 0, &(dlock_options){.wait_ms = WAIT / 4});
    run(FAR);
    struct call *call =
        ask_for(0, &(dlock_options){.expiry_ms = LEASE, .wait_ms = WAIT, .holders = holders});
    run(FAR);
    callers_come(LONG_LINE, 0, others);
    run(WAIT / 2);
    return call;
}

#endif /* ENGINE_LINE_H */
