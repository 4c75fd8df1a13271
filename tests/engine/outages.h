/* Scenes with fail_open that every set-up must pass. The first factory makes the calls. */
#ifndef ENGINE_OUTAGES_H
#define ENGINE_OUTAGES_H

#include "tests/engine/crowd.h"

enum { BUSY_CALLS = 72, BUSY_TURN_MS = 20, BUSY_SEEDS = 8, STALLED_WAITERS = 3 };

/* As server_stops, and no new connection is accepted. */
static inline void hosts_vanish(struct world *world)
{
    server_stops(world);
    for (int i = 0; i < world->address_count; i++) {
        world->addresses[i].delay_ms = DLOCKI_NEVER;
    }
}

static inline void outage_end(void)
{
    server_goes_on(&the_world);
    for (int i = 0; i < the_world.address_count; i++) {
        the_world.addresses[i].delay_ms = 0;
    }
    world_close(&the_world, the_crowd.factories[0]);
}

/* An event loop with other work in each turn starts calls that wait, and notices its timers late.
 * Returns the number of calls that have failed. */
static inline int busy_loop_failures(int seed)
{
    const struct call *calls = &the_crowd.calls[the_crowd.call_count];
    int told = the_crowd.told;
    for (int turn = 0; the_crowd.told < told + BUSY_CALLS; turn++) {
        if (turn % 7 == 0 && turn / 7 < BUSY_CALLS) {
            char key[32];
            (void)snprintf(key, sizeof key, "lock:%d:%d", seed, turn);
            const dlock_options options = {.wait_ms = 800 + (seed + turn) * 7919 % 1600,
                                           .fail_open = true};
            crowd_acquire(&the_crowd, 0, key, &options);
        }
        dlock_process(the_crowd.factories[0]);
        world_sleep(&the_world, BUSY_TURN_MS);
    }

    int failed = 0;
    for (int i = 0; i < BUSY_CALLS; i++) {
        failed += !calls[i].answer;
    }
    return failed;
}

/* All servers fall silent, before or after the factory has used them. `set_up` opens it. */
static inline void assert_busy_loop_continues(void (*set_up)(void))
{
    for (int way = 0; way < 4 * BUSY_SEEDS; way++) {
        set_up();
        for (const char *key = "a\0b\0k\0"; way % 2 == 1 && *key != 0; key += 2) {
            works_again(the_crowd.factories[0], key);   /* one for each master of a cluster */
        }
        (way % 4 < 2 ? server_stops : hosts_vanish)(&the_world);
        world_sleep(&the_world, 200);
        assert_int_equal(busy_loop_failures(way / 4), 0);
        outage_end();
    }
}

/* Calls with fail_open wait for "k", which is held. All servers stall from `lead_ms` before the
 * end of that wait. */
static inline void assert_waiters_time_out(int64_t wait_ms, int64_t lead_ms)
{
    const dlock_options options = {.wait_ms = wait_ms, .fail_open = true};
    const struct call *calls = &the_crowd.calls[the_crowd.call_count];
    int told = the_crowd.told;
    for (int i = 0; i < STALLED_WAITERS; i++) {
        crowd_acquire(&the_crowd, 0, "k", &options);
    }
    crowd_run(&the_crowd, wait_ms - lead_ms);
    server_stops(&the_world);
    crowd_until(&the_crowd, told + STALLED_WAITERS);

    for (int i = 0; i < STALLED_WAITERS; i++) {
        assert_no(calls[i].answer, &calls[i].lock, DLOCK_TIMEOUT);
    }
}

/* The stall is shorter than command_timeout_ms, and meets a waiter's check at any stage. `set_up`
 * opens the factory, and lets a ghost hold "k". */
static inline void assert_short_stall_is_no_outage(void (*set_up)(void))
{
    for (int64_t wait_ms = 1200; wait_ms < 9000; wait_ms += 173) {
        for (int64_t lead_ms = 380; lead_ms < DLOCK_DEFAULT_COMMAND_TIMEOUT_MS; lead_ms += 280) {
            set_up();
            assert_waiters_time_out(wait_ms, lead_ms);
            outage_end();
        }
    }
}

#endif /* ENGINE_OUTAGES_H */
