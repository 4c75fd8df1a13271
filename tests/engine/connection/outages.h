/* A factory remembers an outage, so that most calls with fail_open need not wait. */
#ifndef CONNECTION_OUTAGES
#define CONNECTION_OUTAGES

#include "tests/engine/connection/troubles.h"
#include "tests/engine/bursts.h"

static const dlock_options open_anyway = {.expiry_ms = 10000, .fail_open = true};

/* Why nobody can tell. */
enum outage { FROZEN, GONE, FROZEN_LATER, GONE_LATER, OUTAGES };

static dlock_factory *outage_begins(struct world *world, enum outage outage)
{
    dlock_factory *factory = world_open(world, NULL);
    if (outage >= FROZEN_LATER) {
        works_again(factory, "before");
        world_sleep(world, 100);
    }
    if (outage == FROZEN || outage == FROZEN_LATER) {
        server_stops(world);
    } else {
        server_dies(world);
    }
    return factory;
}

static void outage_ends(struct world *world)
{
    world->stopped = false;
    world->down = false;
    world_load_scripts(world);
}

/* One call in an outage; how long it took. */
static int64_t degraded(dlock_factory *factory, const dlock_options *options)
{
    dlock_lock lock = DLOCK_INIT;
    int64_t began = the_world.now;
    assert_yes(dlock_acquire(factory, &lock, "k", options), &lock);
    assert_true(dlock_is_degraded(&lock));
    assert_int_equal(dlock_fence(&lock), 0);
    assert_yes(dlock_release(&lock), &lock);
    return the_world.now - began;
}

TEST(a_hundred_calls_in_an_outage_cost_one_second, PLAIN)
{
    for (int outage = 0; outage < OUTAGES; outage++) {
        struct world *world = world_begin();
        dlock_factory *factory = outage_begins(world, (enum outage)outage);
        assert_in_range(degraded(factory, &open_anyway), 0, 1000);
        for (int i = 0; i < 99; i++) {
            assert_int_equal(degraded(factory, &open_anyway), 0);
        }
        outage_ends(world);
        world_sleep(world, 1001);
        works_again(factory, "k");
        world_close_clean(world, factory);
    }
}

/* Requests come every 20 ms, as long as none has to wait. */
TEST(one_call_a_second_still_asks, PLAIN)
{
    for (int outage = 0; outage < OUTAGES; outage++) {
        struct world *world = world_begin();
        dlock_factory *factory = outage_begins(world, (enum outage)outage);
        bool frozen = outage == FROZEN || outage == FROZEN_LATER;
        int64_t began = world->now;
        int connects = world->connects;
        int slow = 0;
        int calls = 0;
        while (world->now - began < 20000) {
            int64_t took = degraded(factory, &open_anyway);
            assert_in_range(took, 0, 1000);
            slow += took > 0;
            calls++;
            world_sleep(world, 20);
        }
        assert_true(calls >= slow * 1000 / 25);
        if (frozen) { /* up to a second in which one asks, and then one in which nobody does */
            assert_in_range(slow, 9, 20);
        } else {
            assert_int_equal(slow, 0);
            assert_in_range(world->connects - connects, 18, 21);
        }
        outage_ends(world);
        world_sleep(world, 1001);
        works_again(factory, "k");
        world_close_clean(world, factory);
    }
}

/* While one asks, which may take a second, the others go on without. */
TEST(only_one_of_many_asks, PLAIN)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    struct world *world = crowd->world;
    crowd_release(crowd_take(crowd, 0, "before", &no_wait));
    crowd_run(crowd, 100);
    server_stops(world);
    crowd_finish(crowd, crowd_acquire(crowd, 0, "k", &open_anyway));
    for (int second = 0; second < 4; second++) {
        int told;
        crowd_run(crowd, 1001);
        told = crowd->told;
        for (int i = 0; i < 30; i++) {
            crowd_acquire(crowd, 0, "k", &open_anyway);
            crowd_run(crowd, 10);
        }
        assert_in_range(crowd->told - told, 29, 30); /* it may be told soon, too */
        crowd_run(crowd, 1000);
        assert_int_equal(crowd->told - told, 30);
    }
    for (int i = 1; i < crowd->call_count; i++) {
        assert_true(crowd->calls[i].answer && dlock_is_degraded(&crowd->calls[i].lock));
        crowd_release(&crowd->calls[i]);
    }
    world->stopped = false;
    crowd_run(crowd, 1000);
    crowd_close(crowd);
}

TEST(a_server_that_is_heard_again_is_asked_again, PLAIN)
{
    for (int outage = 0; outage < OUTAGES; outage++) {
        for (int64_t at = 0; at < 2500; at += 170) {
            struct world *world = world_begin();
            dlock_factory *factory = outage_begins(world, (enum outage)outage);
            dlock_lock lock = DLOCK_INIT;
            int64_t ended;
            while (world->now < WORLD_START + 1500 + at) {
                (void)degraded(factory, &open_anyway);
                world_sleep(world, 10);
            }
            outage_ends(world);
            ended = world->now;
            while (dlock_acquire(factory, &lock, "k", &open_anyway) && dlock_is_degraded(&lock)) {
                assert_yes(dlock_release(&lock), &lock);
                world_sleep(world, 10);
            }
            assert_true(world->now - ended <= 1020);
            assert_yes(dlock_release(&lock), &lock);
            for (int i = 0; i < 20; i++) {
                assert_yes(dlock_acquire(factory, &lock, "k", &open_anyway), &lock);
                assert_false(dlock_is_degraded(&lock));
                assert_yes(dlock_release(&lock), &lock);
            }
            world_close_clean(world, factory);
        }
    }
}

/* Whoever it was that heard it: here one who would not go on without a lock. */
TEST(any_answer_ends_the_outage, PLAIN)
{
    static const char *const says[] = {NULL, "-LOADING Redis is loading the dataset in memory\r\n",
                                       "-NOPERM no\r\n"};
    for (int outage = 0; outage < OUTAGES; outage++) {
        for (size_t i = 0; i < COUNT(says); i++) {
            struct world *world = world_begin();
            dlock_factory *factory = outage_begins(world, (enum outage)outage);
            dlock_lock lock = DLOCK_INIT;
            (void)degraded(factory, &open_anyway);
            outage_ends(world);
            world_sleep(world, 10);
            assert_int_equal(degraded(factory, &open_anyway), 0);
            if (says[i] != NULL) {
                world_answer(world, DLOCKI_COMMAND_ASK, says[i]);
            }
            assert_int_equal(dlock_acquire(factory, &lock, "other", &no_wait), says[i] == NULL);
            (void)dlock_release(&lock);
            assert_yes(dlock_acquire(factory, &lock, "k", &open_anyway), &lock);
            assert_false(dlock_is_degraded(&lock));
            assert_yes(dlock_release(&lock), &lock);
            world_close_clean(world, factory);
        }
    }
}

/* Nobody but who asked for it goes on without; and who may wait or retry does so first. */
TEST(who_may_wait_or_retry_does_so_first, PLAIN)
{
    static const dlock_options waiting = {.expiry_ms = 10000, .wait_ms = 3000, .fail_open = true};
    static const dlock_options retrying = {.expiry_ms = 10000, .retry_count = 3, .fail_open = true};
    for (int outage = 0; outage < OUTAGES; outage++) {
        bool frozen = outage == FROZEN || outage == FROZEN_LATER;
        struct world *world = world_begin();
        dlock_factory *factory = outage_begins(world, (enum outage)outage);
        dlock_lock lock = DLOCK_INIT;
        (void)degraded(factory, &open_anyway);
        for (int i = 0; i < 3; i++) {
            int64_t began = world->now;
            int connects = world->connects;
            assert_int_equal(degraded(factory, &waiting), 3000);
            assert_true(degraded(factory, &retrying) >= (frozen ? 4 * 1000 : 3 * 50));
            assert_true(world->connects > connects);
            began = world->now;
            assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
            assert_true(world->now - began >= (frozen ? 1000 : 0));
            assert_int_equal(degraded(factory, &open_anyway), 0);
        }
        world_at(world, 700, outage_ends);
        assert_yes(dlock_acquire(factory, &lock, "k", &waiting), &lock);
        assert_false(dlock_is_degraded(&lock));
        assert_yes(dlock_release(&lock), &lock);
        assert_patient(world, 0);
        world_close_clean(world, factory);
    }
}

/* "Later" is an answer: the next one asks again, and may be luckier. */
TEST(a_server_that_says_later_is_asked_by_everybody, PLAIN)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    world_answer(world, DLOCKI_COMMAND_ASK, "-LOADING Redis is loading the dataset in memory\r\n")
        ->times = 20;
    for (int i = 1; i <= 20; i++) {
        (void)degraded(factory, &open_anyway);
        assert_int_equal(world_seen(world, DLOCKI_COMMAND_ASK), i);
    }
    assert_yes(dlock_acquire(factory, &lock, "k", &open_anyway), &lock);
    assert_false(dlock_is_degraded(&lock));
    assert_yes(dlock_release(&lock), &lock);
    world_close_clean(world, factory);
}

/* ------------------------------------------------------------------------------- old evidence */

/* One call has met the outage. */
static struct crowd *crowd_in_outage(void (*fault)(struct world *), const dlock_config *config)
{
    struct crowd *crowd = crowd_begin(0, LATENCY);
    crowd_join(crowd, &fake_kernel, config);
    fault(crowd->world);
    assert_true(dlock_is_degraded(&crowd_take(crowd, 0, "k", &open_anyway)->lock));
    return crowd;
}

static void crowd_recovers(struct crowd *crowd)
{
    outage_ends(crowd->world);
    crowd_run(crowd, 3000);
    crowd_close(crowd);
}

TEST(a_burst_after_a_rest_asks_the_server, PLAIN)
{
    static const int64_t rests_ms[] = {2000, 10000, 300000};
    for (size_t i = 0; i < 2 * COUNT(rests_ms); i++) {
        struct crowd *crowd = crowd_in_outage(i % 2 == 0 ? server_dies : server_stops, NULL);
        outage_ends(crowd->world);
        world_sleep(crowd->world, rests_ms[i / 2]);

        assert_int_equal(burst_degraded("k"), 0);
        crowd_close(crowd);
    }
}

/* The event loop was blocked, so it finds the timeout only after the rest. */
TEST(a_timeout_that_is_noticed_late_lets_no_call_skip, PLAIN)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    world_fault(crowd->world, FAULT_DEAF, DLOCKI_COMMAND_ASK);
    struct call *first = crowd_acquire(crowd, 0, "k", &open_anyway);
    crowd_run(crowd, 100);
    world_sleep(crowd->world, 10000);
    crowd_finish(crowd, first);

    assert_int_equal(burst_degraded("k"), 0);
    crowd_close(crowd);
}

TEST(the_mere_start_of_a_test_does_not_renew_an_outage, PLAIN)
{
    struct crowd *crowd = crowd_in_outage(server_dies, NULL);
    outage_ends(crowd->world);
    crowd_run(crowd, 1900);
    dlock_cancel(&crowd_acquire(crowd, 0, "k", &open_anyway)->lock);
    crowd_run(crowd, 200);

    assert_int_equal(burst_degraded("k"), 0);
    crowd_close(crowd);
}

/* No test ends within these seconds, and one more is cancelled as soon as it has begun. */
TEST(unanswered_tests_keep_an_outage_with_a_long_timeout, PLAIN)
{
    struct crowd *crowd =
        crowd_in_outage(server_stops, &(dlock_config){.command_timeout_ms = 9000});
    for (int second = 0; second < 6; second++) {
        crowd_run(crowd, 1000);
        dlock_cancel(&crowd_acquire(crowd, 0, "k", &open_anyway)->lock);
        crowd_run(crowd, 0);
        assert_int_equal(burst_delayed("k"), 1);
    }
    crowd_recovers(crowd);
}

TEST(tests_that_are_soon_cancelled_keep_an_outage, PLAIN)
{
    struct crowd *crowd = crowd_in_outage(server_stops, NULL);
    for (int second = 0; second < 6; second++) {
        crowd_run(crowd, 1200);
        struct call *test = crowd_acquire(crowd, 0, "k", &open_anyway);
        crowd_run(crowd, 5);
        dlock_cancel(&test->lock);
        assert_int_equal(burst_delayed("k"), 0);
    }
    crowd_recovers(crowd);
}

TEST(after_a_rest_only_one_burst_waits_for_a_hung_server, PLAIN)
{
    struct crowd *crowd = crowd_in_outage(server_stops, NULL);
    world_sleep(crowd->world, 10000);
    assert_int_equal(burst_delayed("k"), BURST);

    crowd_until(crowd, crowd->call_count);
    assert_int_equal(burst_delayed("k"), 0);
    crowd_recovers(crowd);
}

#endif /* CONNECTION_OUTAGES */
