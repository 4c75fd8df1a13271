/* A program that holds its locks by blocking calls, and works in between. */
#ifndef RENEWAL_WORKING_H
#define RENEWAL_WORKING_H

#include "tests/engine/features/clients.h"

enum { DEFAULT = 30000, SUBSCRIBE = DLOCKI_COMMAND_SUBSCRIBE };

#define NO_LEASE OPTIONS(.expiry_ms = 0)

static dlock_factory *working;

static inline void wake_renewer(struct world *world)
{
    (void)world;
    dlocki_wake(working->waker.write_fd);
}

/* The program works and makes no call, so only the factory's renewal thread runs. */
static inline void work_in(dlock_factory *factory, int64_t span)
{
    int64_t end = the_world.now + span;
    working = factory;
    world_at(&the_world, span, wake_renewer);

    dlocki_factory_lock(factory);
    factory->now = the_world.now;
    while (the_world.now < end) {
        dlocki_renewer_turn(factory, factory->waker);
    }
    dlocki_factory_unlock(factory);
    crowd_check(&the_crowd);
}

static inline void work(int64_t span)
{
    work_in(first_factory(), span);
}

/* A blocking acquire. Unlike the crowd's calls, it sets no on_lost. */
static inline dlock_lock *take(const char *key, const dlock_options *options)
{
    dlock_lock *lock = new_handle();
    assert_yes(dlock_acquire(first_factory(), lock, key, options), lock);
    return lock;
}

#endif /* RENEWAL_WORKING_H */
