/* Several single attempts with fail_open that the first factory starts at the same instant. */
#ifndef BURSTS_H
#define BURSTS_H

#include "tests/engine/crowd.h"

enum { BURST = 8 };

#define FAILS_OPEN (&(dlock_options){.fail_open = true})

/* Each call has an unused key, in the slot of `tag`. Returns the first call. */
static inline struct call *burst_start_with(const char *tag, const dlock_options *options)
{
    struct call *first = &the_crowd.calls[the_crowd.call_count];
    for (int i = 0; i < BURST; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "{%s}%d", tag, the_crowd.call_count);
        crowd_acquire(&the_crowd, 0, key, options);
    }
    return first;
}

static inline struct call *burst_start(const char *tag)
{
    return burst_start_with(tag, FAILS_OPEN);
}

/* How many calls wait for the server? No time passes. */
static inline int burst_delayed(const char *tag)
{
    const struct call *calls = burst_start(tag);
    crowd_turn(&the_crowd);

    int delayed = 0;
    for (int i = 0; i < BURST; i++) {
        delayed += calls[i].told == 0;
    }
    return delayed;
}

/* How many calls go on without a lock? None may fail. */
static inline int burst_degraded(const char *tag)
{
    struct call *calls = burst_start(tag);

    int degraded = 0;
    for (int i = 0; i < BURST; i++) {
        crowd_finish(&the_crowd, &calls[i]);
        assert_yes(calls[i].answer, &calls[i].lock);
        degraded += dlock_is_degraded(&calls[i].lock);
    }
    return degraded;
}

#endif /* BURSTS_H */
