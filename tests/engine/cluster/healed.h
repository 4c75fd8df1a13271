/* Old evidence of a fault keeps no call away from a master that works. */
#ifndef CLUSTER_HEALED_H
#define CLUSTER_HEALED_H

#include "tests/engine/cluster/cluster.h"

#include "tests/engine/bursts.h"

static void goes_on_without_lock(void)
{
    assert_true(dlock_is_degraded(&crowd_take(&the_crowd, 0, "k", FAILS_OPEN)->lock));
}

/* TARGET has just served a lock, so the factory reads no new map from it. */
TEST(one_moved_slot_ends_the_outage_for_the_other_slots)
{
    works_again(cluster_begin(1), "a");
    several_kill(HOME);
    goes_on_without_lock();
    fail_over(HOME, TARGET);
    run(DLOCKI_OUTAGE_MS);

    assert_false(dlock_is_degraded(&holder_in(0, FAILS_OPEN)->lock));
    assert_int_equal(burst_degraded("c"), 0);
    servers_end();
}

/* HOME stays dead, and its key "c" begins a new outage. */
TEST(a_slot_that_has_moved_to_the_guide_escapes_later_outages)
{
    works_again(cluster_begin(1), "a");
    several_kill(HOME);
    goes_on_without_lock();
    move_slot(TARGET);
    run(DLOCKI_OUTAGE_MS);
    assert_false(dlock_is_degraded(&holder_in(0, FAILS_OPEN)->lock));

    assert_int_equal(burst_degraded("c"), BURST);
    assert_int_equal(burst_degraded("k"), 0);
    servers_end();
}

/* The first connection to TARGET brings the new map, while a call still waits for HOME. */
TEST(a_new_master_is_not_blamed_for_the_silence_of_the_old_one)
{
    works_again(cluster_begin(1), "k");
    several_stop(HOME);
    struct call *waiting = ask_for(0, FAILS_OPEN);
    run(SETTLE);
    fail_over(HOME, HEIR);
    crowd_take(&the_crowd, 0, "a", ONCE);
    assert_succeeds(BOUND, waiting);
    assert_true(dlock_is_degraded(&waiting->lock));

    assert_int_equal(burst_degraded("c"), 0);
    several_kill(HOME);
    servers_end();
}

TEST(a_master_is_not_blamed_for_a_dead_importer_of_its_slot)
{
    works_again(cluster_begin(1), "k");
    world_flush(on(HOME));
    move_begin(TARGET);
    several_kill(TARGET);
    goes_on_without_lock();

    assert_int_equal(burst_degraded("c"), 0);
    servers_end();
}

TEST(a_master_that_replies_with_an_error_is_not_skipped)
{
    works_again(cluster_begin(1), "k");
    several_answer(HOME, ASK, SAYS_LATER);
    goes_on_without_lock();

    assert_int_equal(burst_degraded("c"), 0);
    servers_end();
}

/* Calls come for 10 s, and each is cancelled after 300 ms. Returns how many waited that long. */
static int impatient_calls_cancelled(void)
{
    int cancelled = 0;
    for (int64_t end = the_world.now + 10000; the_world.now < end; run(100)) {
        struct call *call = ask_for(0, FAILS_OPEN);
        if (!within(300, call)) {
            dlock_cancel(&call->lock);
            cancelled++;
        }
    }
    return cancelled;
}

TEST(cancelled_tests_keep_the_outage_of_a_hung_master)
{
    works_again(cluster_begin(1), "k");
    several_stop(HOME);
    goes_on_without_lock();
    assert_in_range(impatient_calls_cancelled(), 5, 10);

    several_continue(HOME);
    run(BOUND);
    servers_end();
}

/* The master hangs, or its host is gone. No call waits long enough to fail. */
TEST(a_timeout_resumes_an_old_outage_for_callers_that_cancel)
{
    for (int is_gone = 0; is_gone < 2; is_gone++) {
        works_again(cluster_begin(1), "k");
        several_stop(HOME);
        server_at(HOME)->delay_ms = is_gone ? DLOCKI_NEVER : 0;
        goes_on_without_lock();
        run(3000);
        assert_in_range(impatient_calls_cancelled(), 5, 14);

        several_kill(HOME);
        servers_end();
    }
}

/* SEED is the guide, and the new master. Each test is cancelled before its reply arrives. */
TEST(a_test_that_is_cancelled_at_a_distant_guide_shows_no_silence)
{
    dlock_factory *factory = cluster_begin(1);
    the_world.latency_ms = 20;
    works_again(factory, "b");
    several_kill(HOME);
    goes_on_without_lock();
    fail_over(HOME, SEED);

    for (int i = 0; i < 30; i++) {
        struct call *call = ask_for(0, FAILS_OPEN);
        run(30);
        dlock_cancel(&call->lock);
        run(70);
    }
    assert_int_equal(burst_degraded("c"), 0);
    servers_end();
}

/* While the cluster is down, a call visits more nodes the longer it may wait. */
TEST(an_old_doubt_does_not_make_a_hung_node_the_guide)
{
    for (int64_t wait_ms = 200; wait_ms <= 2400; wait_ms += 200) {
        cluster_build(MASTERS, 0, MASTERS + 1);
        works_again(join("redis+cluster://s0,s1,s2", NULL), "b");
        several_stop(HOME);
        cluster.view.down = true;
        struct call *call = crowd_acquire(&the_crowd, 0, "b", &(dlock_options){.wait_ms = wait_ms});
        assert_fails(2 * BOUND, call, DLOCK_UNREACHABLE);

        cluster.view.down = false;
        fail_over(HOME, MASTERS);
        world_sleep(&the_world, 10000);
        crowd_take(&the_crowd, 0, "b", &(dlock_options){.wait_ms = 800});
        several_kill(HOME);
        servers_end();
    }
}

#endif /* CLUSTER_HEALED_H */
