/* Calls and checks for scenes with several servers: a cluster, or a quorum. */
#ifndef CALLS_H
#define CALLS_H

#include "tests/harness/scripted/several.h"

#include "tests/engine/scene.h"

enum {
    PAUSE = 250 + SETTLE,                 /* covers the longest pause between two attempts */
    CHECK = DLOCKI_LOOK_MS + 2 * PAUSE,   /* covers a waiter's periodic check              */
    BOUND = DLOCK_DEFAULT_CONNECT_TIMEOUT_MS + DLOCK_DEFAULT_COMMAND_TIMEOUT_MS
};

#define ONCE (&(dlock_options){.expiry_ms = LEASE})
#define RENEWED (&(dlock_options){.expiry_ms = LEASE, .auto_renew = true})
#define PATIENT (&(dlock_options){.expiry_ms = LEASE, .wait_ms = AGES})

static inline dlock_factory *join(const char *url, const dlock_config *config)
{
    the_world.url = url != NULL ? url : the_world.url;
    return crowd_join(&the_crowd, &fake_kernel, config);
}

/* Runs until the call ends, for `span` at most. Returns its answer, or false if it is pending. */
static inline bool within(int64_t span, const struct call *call)
{
    int64_t end = the_world.now + span;
    run(0);
    while (call->told == 0 && the_world.now < end) {
        run(dlocki_least(end, world_next(&the_world)) - the_world.now);
    }
    return call->told == 1 && call->answer;
}

#define assert_succeeds(span, call) assert_yes(within((span), (call)), &(call)->lock)
#define assert_fails(span, call, code) \
    do { \
        assert_no(within((span), (call)), &(call)->lock, (code)); \
        assert_int_equal((call)->told, 1); \
    } while (0)
#define assert_mentions(text, part) \
    assert_string_equal(strstr((text), (part)) != NULL ? (part) : (text), (part))

static inline struct call *ask_for(int factory, const dlock_options *options)
{
    return crowd_acquire(&the_crowd, factory, "k", options);
}

static inline struct call *holder_in(int factory, const dlock_options *options)
{
    struct call *call = ask_for(factory, options);
    assert_succeeds(2 * SETTLE, call);
    run(SETTLE);
    return call;
}

/* A holder of a renewed lock, whose inbox is open. */
static inline struct call *long_holder_in(int factory, const dlock_options *options)
{
    struct call *call = holder_in(factory, options);
    outlast_short_hold();
    return call;
}

/* The holder releases, and the waiter gets the lock with a larger fence. */
#define assert_hands_over(span, holder, waiter) \
    do { \
        assert_int_equal((waiter)->told, 0); \
        crowd_release(holder); \
        assert_succeeds((span), (waiter)); \
        assert_succeeds(SETTLE, (holder)); \
        assert_true((waiter)->fence > (holder)->fence); \
    } while (0)

/* Acquires and releases with blocking calls, and returns the time that both took. */
static inline int64_t pair_ms(dlock_factory *factory, const char *key)
{
    int64_t began = the_world.now;
    works_again(factory, key);
    return the_world.now - began;
}

/* Closes the factories, and checks that no server is left with "k" or a ticket. */
static inline void servers_end(void)
{
    the_world.fault_count = 0;
    for (int i = the_crowd.factory_count - 1; i > 0; i--) {
        dlock_close(the_crowd.factories[i]);
    }
    world_close(&the_world, the_crowd.factories[0]);
    world_sleep(&the_world, SETTLE);
    for (int i = 0; i < the_world.server_count; i++) {
        assert_string_equal(world_holder(on(i), "k"), "");
        assert_int_equal(world_ticket_count(on(i)), 0);
    }
}

#endif /* CALLS_H */
