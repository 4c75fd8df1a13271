/* When a waiter asks again, how often, and what it reports in the end. */
#include "tests/engine/scene.h"

/* The time from the next reply to the ask after it. */
static int64_t next_pause(void)
{
    int64_t from = seen_next(ASK)->at;
    return seen_next(ASK)->at - from - TRIP;
}

/* Only this test has the number. The others derive their times from the constant. */
TEST(a_waiter_checks_as_often_as_the_manual_says)
{
    enum { DOCUMENTED_MS = 2500 };
    ghost_hold(crowd_begin(1, LATENCY)->world, "k", AGES);
    start(&(dlock_options){.wait_ms = AGES});
    int pause = (int)next_pause();
    scene_end();
    if (pause != DOCUMENTED_MS) {
        fail_msg("A waiter checks every %d ms, not %d. If you have changed DLOCKI_LOOK_MS, update "
                 "this test, docs/reference.md, docs/contributing/protocol.md, and docs/servers.md "
                 "with its figures from bench/idle.sh.",
                 pause, DOCUMENTED_MS);
    }
}

/* Its asks carry no ticket, so it does not learn that the waiters ahead have left. */
TEST(a_waiter_without_an_inbox_does_not_pause_for_its_old_place)
{
    struct world *world = crowd_begin(1, LATENCY)->world;
    ghost_hold(world, "k", AGES);
    ghost_line_up(world, "k", 1, 1);
    start(&(dlock_options){.wait_ms = AGES, .retry_delay_ms = 30000});
    world_fault(world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SUBSCRIBE)->times = 0;
    world_cut_inbox(world);

    assert_int_equal(next_pause(), DLOCKI_LOOK_MS);
    scene_end();
}

TEST(the_pause_follows_the_options_the_place_and_the_holder)
{
    enum { THIRD_PLACE = DLOCKI_LOOK_MS + 40 };
    static const struct {
        dlock_options options;
        int ahead;
        bool foreign;
        int64_t least, most;
    } cases[] = {
        {{.wait_ms = AGES}, 0, false, DLOCKI_LOOK_MS, DLOCKI_LOOK_MS},
        {{.wait_ms = AGES}, 2, false, THIRD_PLACE, THIRD_PLACE},
        {{.wait_ms = AGES, .expiry_ms = 700}, 2, false, 740, 740},
        {{.wait_ms = AGES, .retry_jitter_ms = 1000}, 0, false, DLOCKI_LOOK_MS, DLOCKI_LOOK_MS},
        {{.wait_ms = AGES, .retry_delay_ms = 300}, 0, false, 300, 300},
        {{.wait_ms = AGES, .retry_delay_ms = 300, .retry_jitter_ms = 50}, 0, false, 300, 350},
        {{.wait_ms = AGES, .retry_delay_ms = 30000}, 2, false, THIRD_PLACE, THIRD_PLACE},
        {{.wait_ms = AGES, .no_queue = true}, 0, false, 50, 250},
        {{.retry_count = 1000}, 0, false, 50, 250},
        {{.retry_count = DLOCK_FOREVER}, 0, false, DLOCKI_LOOK_MS, DLOCKI_LOOK_MS},
        {{.wait_ms = AGES}, 0, true, 50, 250},
        {{.wait_ms = AGES}, 10, true, 250, 450},
        {{.wait_ms = AGES, .retry_delay_ms = 300}, 2, true, 300, 300},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct world *world = crowd_begin(1, LATENCY)->world;
        int64_t spread = cases[i].most - cases[i].least;
        int64_t least = INT64_MAX;
        int64_t most = 0;
        (cases[i].foreign ? world_hold : ghost_hold)(world, "k", AGES);
        for (int n = 1; n <= cases[i].ahead; n++) {
            ghost_line_up(world, "k", n, n);
        }
        start(&cases[i].options);
        for (int n = 0; n < (spread > 0 ? 30 : 2); n++) {
            int64_t pause = next_pause();
            least = dlocki_least(least, pause);
            most = dlocki_most(most, pause);
        }
        assert_in_range(least, cases[i].least, cases[i].least + spread / 3);
        assert_in_range(most, cases[i].most - spread / 3, cases[i].most);
        ghost_hold(world, "k", AGES);
        scene_end();
    }
}

/* The undo frees the lock, and the waiter has no ticket, so only its own timer can wake it. */
TEST(a_failed_confirmation_is_followed_by_one_ordinary_pause)
{
    enum { SHORT_LEASE = 500, LATE = SHORT_LEASE - TRIP - 1 };
    static const struct {
        const char *reply;   /* NULL: it confirms, when less than the drift is left of the lease */
        int32_t retry_count;
        int32_t delay_ms;
        int64_t least, most;
    } cases[] = {
        {SAYS_LATER, 0, 300, 300, 300},
        {SAYS_LATER, 5, 300, 300, 300},
        {SAYS_UNKNOWN, 0, 300, 300, 300},
        {NULL, 0, 300, 300, 300},
        {SAYS_LATER, 0, 0, DLOCK_DEFAULT_RETRY_MIN_MS, DLOCK_DEFAULT_RETRY_MAX_MS},
        {NULL, 0, 0, DLOCK_DEFAULT_RETRY_MIN_MS, DLOCK_DEFAULT_RETRY_MAX_MS},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct call *call = scene_waiter(&(dlock_options){.expiry_ms = SHORT_LEASE,
                                                          .wait_ms = AGES,
                                                          .retry_count = cases[i].retry_count,
                                                          .retry_delay_ms = cases[i].delay_ms,
                                                          .label = "needs a confirmation"});
        int64_t late = cases[i].reply == NULL ? LATE : 0;
        if (late > 0) {
            reply_late(EXTEND, late);
        } else {
            world_answer(&the_world, EXTEND, cases[i].reply);
        }

        int64_t refused_at = world_nth(&the_world, ASK, 0)->at + LATENCY;
        ghost_release(&the_world);
        int64_t failed_at = seen_next(EXTEND)->at + LATENCY + late;
        int64_t asked_at = seen_next(ASK)->at - LATENCY;
        bool keeps_planned_attempt = cases[i].retry_count > 0;
        int64_t pause = asked_at - (keeps_planned_attempt ? refused_at : failed_at);
        assert_in_range(pause, cases[i].least, cases[i].most);

        crowd_finish(&the_crowd, call);
        assert_yes(call->answer, &call->lock);
        assert_true(dlock_release(&call->lock));
        scene_end();
    }
}

TEST(waiters_ask_one_after_the_other_when_the_lease_ends)
{
    for (int ahead = 0; ahead < 3; ahead++) {
        struct world *world = crowd_begin(1, LATENCY)->world;
        ghost_hold(world, "k", 700);
        for (int n = 1; n <= ahead; n++) {
            ghost_line_up(world, "k", n, n);
        }
        start(&(dlock_options){.wait_ms = AGES});
        assert_int_equal(seen_next(ASK)->at - WORLD_START, 701 + TRIP + 20 * ahead);
        scene_end();
    }
}

TEST(a_wait_is_bounded_by_attempts_by_time_or_by_both)
{
    static const struct {
        int32_t count;
        int64_t wait_ms;
        int attempts;
        int code;   /* OK: it still waits after a second */
    } cases[] = {
        {0, 0, 1, DLOCK_BUSY},
        {1, 0, 2, DLOCK_BUSY},
        {3, 0, 4, DLOCK_BUSY},
        {0, 350, 4, DLOCK_TIMEOUT},
        {3, 250, 3, DLOCK_TIMEOUT},
        {3, 350, 4, DLOCK_BUSY},
        {3, DLOCK_FOREVER, 4, DLOCK_BUSY},
        {DLOCK_FOREVER, 350, 4, DLOCK_TIMEOUT},
        {DLOCK_FOREVER, 0, 10, DLOCK_OK},
        {0, DLOCK_FOREVER, 10, DLOCK_OK},
        {INT32_MAX, INT64_MAX, 10, DLOCK_OK},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        for (int queues = 0; queues < 2; queues++) {
            const dlock_options options = {.retry_count = cases[i].count,
                                           .wait_ms = cases[i].wait_ms,
                                           .retry_delay_ms = 100,
                                           .no_queue = !queues};
            struct call *call = scene_waiter(&options);
            int tickets = queues && cases[i].attempts > 1;   /* the ask for it is no attempt */
            assert_int_equal(world_ticket_count(&the_world), tickets);
            run(1000 - SETTLE);
            assert_int_equal(seen_count(ASK), cases[i].attempts + tickets);
            assert_int_equal(call->told, cases[i].code != DLOCK_OK);
            if (call->told) {
                assert_no(call->answer, &call->lock, cases[i].code);
            }
            scene_end();
        }
    }
}

/* The ghost renews its lease until the call ends, or for `span`. */
static void ghost_renew(const struct call *call, int64_t lease_ms, int64_t span)
{
    int64_t end = the_world.now + span;
    while (!call->told && the_world.now < end) {
        ghost_hold(&the_world, "k", lease_ms);
        run(lease_ms / 3);
    }
}

/* How long does the call take to use up its retries? */
static int64_t retries_last_ms(const dlock_options *options, int64_t lease_ms)
{
    int64_t began_at = the_world.now;
    struct call *call = crowd_acquire(&the_crowd, 0, "k", options);
    ghost_renew(call, lease_ms, AGES);

    assert_no(call->answer, &call->lock, DLOCK_BUSY);
    return call->told_at - began_at;
}

TEST(a_check_at_the_end_of_a_lease_uses_up_no_retry)
{
    static const struct {
        int64_t lease_ms;
        bool no_queue;
        int ahead;
    } cases[] = {
        {300, false, 0},
        {300, true, 0},
        {9, false, 0},
        {9, true, 0},
        {90, false, DLOCKI_LONG_LINE + 1},   /* a step-out precedes the last attempt */
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        const dlock_options options = {
            .retry_count = 3, .retry_delay_ms = 1000, .no_queue = cases[i].no_queue};
        crowd_begin(1, LATENCY);
        for (int n = 1; n <= cases[i].ahead; n++) {
            ghost_line_up(&the_world, "k", n, n);
        }

        assert_in_range(retries_last_ms(&options, cases[i].lease_ms), 3000, 3000 + SETTLE);
        scene_end();
    }
}

TEST(checks_do_not_shorten_the_jitter)
{
    const dlock_options options = {
        .retry_count = 20, .retry_delay_ms = 1, .retry_jitter_ms = 1000, .no_queue = true};
    crowd_begin(1, LATENCY);

    assert_in_range(retries_last_ms(&options, 30), 7000, 13000);
    scene_end();
}

TEST(a_check_acquires_the_lock_of_a_holder_that_stops_renewing)
{
    for (int queues = 0; queues < 2; queues++) {
        const dlock_options options = {
            .retry_count = 1, .retry_delay_ms = 10000, .no_queue = !queues};
        struct call *call = crowd_acquire(crowd_begin(1, LATENCY), 0, "k", &options);
        ghost_renew(call, 300, 1000);

        crowd_finish(&the_crowd, call);
        assert_yes(call->answer, &call->lock);
        assert_in_range(call->told_at - WORLD_START, 1200, 1200 + SETTLE);
        scene_end();
    }
}

TEST(the_last_reply_decides_between_busy_and_unreachable)
{
    static const char *const errors[] = {SAYS_LATER, SAYS_UNKNOWN};
    for (int way = 0; way < 8; way++) {
        bool fails_last = way & 1;
        bool timed = way & 2;
        const dlock_options options = {.retry_count = !timed,
                                       .wait_ms = timed ? 150 : 0,
                                       .retry_delay_ms = 100,
                                       .no_queue = true};
        ghost_hold(crowd_begin(1, LATENCY)->world, "k", AGES);
        world_answer(&the_world, ASK, errors[way / 4])->skip = fails_last;
        struct call *call = start(&options);
        crowd_finish(&the_crowd, call);
        assert_no(call->answer, &call->lock,
                  fails_last ? DLOCK_UNREACHABLE
                  : timed    ? DLOCK_TIMEOUT
                             : DLOCK_BUSY);
        scene_end();
    }
}

TEST(a_wait_that_ends_in_a_long_silence_is_unreachable)
{
    for (int silence = 100; silence <= 400; silence += 300) {
        struct call *call = scene_waiter(&(dlock_options){.wait_ms = DLOCKI_LOOK_MS + silence});
        world_fault(&the_world, FAULT_STOP, ASK)->delay_ms = 500;
        run(DLOCKI_LOOK_MS + 600);
        assert_no(call->answer, &call->lock, silence < 250 ? DLOCK_TIMEOUT : DLOCK_UNREACHABLE);
        scene_end();
    }
}

TEST(a_coarse_clock_does_not_shorten_a_wait)
{
    dlocki_kernel coarse = fake_kernel;
    coarse.grain_ms = 4;
    crowd_join(crowd_begin(0, LATENCY), &coarse, NULL);
    ghost_hold(&the_world, "k", AGES);
    struct call *call = start(&(dlock_options){.wait_ms = 100});
    crowd_finish(&the_crowd, call);
    assert_int_equal(call->told_at, WORLD_START + 104);
    scene_end();
}

TEST(one_attempt_removes_dead_waiters_for_eight_rounds)
{
    for (int rounds = 7; rounds <= 8; rounds++) {
        world_answer(crowd_begin(1, LATENCY)->world, ASK, "*1\r\n:2\r\n")->times = rounds;
        struct call *call = start(&(dlock_options){.expiry_ms = LEASE});
        crowd_finish(&the_crowd, call);
        assert_code(&call->lock, rounds < 8 ? DLOCK_OK : DLOCK_UNREACHABLE);
        assert_int_equal(seen_count(ASK), 8);
        scene_end();
    }
}

TEST(a_waiter_without_an_inbox_polls_ever_more_slowly)
{
    int64_t most = 0;
    scene_waiter(&(dlock_options){.wait_ms = AGES});
    the_world.addresses[0].now_errno = ECONNREFUSED;
    world_cut_inbox(&the_world);
    assert_in_range(seen_next(ASK)->at - WORLD_START - SETTLE, 50, 250 + TRIP);
    for (int i = 0; i < 20; i++) {
        most = dlocki_most(most, next_pause());
    }
    assert_in_range(most, 750, 1000);
    scene_end();
}

TEST(a_waiter_that_fails_open_leaves_the_line)
{
    struct call *call = scene_waiter(&(dlock_options){.wait_ms = 3000, .fail_open = true});
    world_answer(&the_world, ASK, SAYS_LATER)->times = 0;
    run(3000);
    assert_true(dlock_is_degraded(&call->lock));
    assert_int_equal(world_ticket_count(&the_world), 0);
    scene_end();
}

TEST(a_subscription_during_an_ask_leads_to_another_ask_at_once)
{
    ghost_hold(crowd_begin(1, LATENCY)->world, "k", AGES);
    reply_late(DLOCKI_COMMAND_SUBSCRIBE, 100);
    start(&(dlock_options){.wait_ms = AGES, .retry_delay_ms = 2000});
    run(100);
    assert_int_equal(world_ticket_count(&the_world), 1);
    reply_late(ASK, 500);
    int64_t asked_at = seen_next(ASK)->at;
    world_cut_inbox(&the_world);
    assert_int_equal(seen_next(ASK)->at, asked_at + 500 + TRIP);
    scene_end();
}

int main(void)
{
    return run_suite();
}
