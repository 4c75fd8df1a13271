/* The end of a wait on a healthy server: its result, and what it costs the factory. */
#include "tests/engine/queue/line.h"

enum { DISTANT = 300, STALL = 40, LONG_WAIT = 4500 };

/* The waiters in this line belong to other factories than the first, which stays quiet. */
static void quiet_line_begin(int64_t trip_ms)
{
    line_begin(trip_ms);
    for (int i = 0; i < LONG_LINE; i++) {
        ask_for(1 + i % (FACTORIES - 1), PATIENT);
    }
    run(WAIT + trip_ms);
}

static int64_t commands_sent(void)
{
    dlock_stats stats;
    dlock_stats_get(the_crowd.factories[0], &stats);
    return (int64_t)stats.commands;
}

/* --- the result */

/* Each call has a poll or a last look under way at some distance from its deadline. */
TEST(a_distant_server_that_answers_lets_no_waiter_fail_open)
{
    static const int32_t kinds[] = {0, 2, DLOCK_SHARED};
    for (size_t i = 0; i < 2 * COUNT(kinds); i++) {
        quiet_line_begin(DISTANT);
        struct call *calls = &the_crowd.calls[the_crowd.call_count];
        for (int j = 0; j < LONG_LINE; j++) {
            ask_for(0, &(dlock_options){.wait_ms = LONG_WAIT + j * FAR,
                                        .retry_delay_ms = i % 2 == 0 ? 0 : FAR,
                                        .holders = kinds[i / 2],
                                        .fail_open = true});
        }

        run(LONG_WAIT - 2 * DISTANT);
        the_world.latency_ms += STALL;
        for (int j = 0; j < LONG_LINE; j++) {
            assert_fails(LONG_WAIT, &calls[j], DLOCK_TIMEOUT);
        }
        run(2 * DISTANT);
        the_world.latency_ms = LATENCY;
        scene_end();
    }
}

TEST(a_poll_that_is_not_yet_due_back_is_no_silence)
{
    line_begin(DISTANT);
    const dlock_options options = {.wait_ms = WAIT + 2 * DISTANT - FAR, .retry_delay_ms = WAIT};

    struct call *call = ask_for(0, &options);
    assert_fails(LONG_WAIT, call, DLOCK_TIMEOUT);
    run(2 * DISTANT);
    scene_end();
}

/* The command that meets the silence is a poll, or the step-out that begins a last attempt. */
TEST(a_silent_server_is_reported_at_any_distance)
{
    for (int i = 0; i < 4; i++) {
        int64_t trip_ms = i / 2 == 0 ? TRIP : DISTANT;
        quiet_line_begin(trip_ms);
        const dlock_options options = {.wait_ms = 2 * trip_ms + WAIT + DLOCKI_SILENCE_MS + FAR,
                                       .retry_count = i % 2,
                                       .retry_delay_ms = WAIT / 4};
        struct call *call = ask_for(0, &options);
        run(trip_ms);
        the_world.stopped = true;

        assert_fails(options.wait_ms, call, DLOCK_UNREACHABLE);
        the_world.stopped = false;
        run(BOUND);
        scene_end();
    }
}

/* A waiter that only rests would not have noticed that stall. */
TEST(a_stall_during_a_step_out_is_no_silence)
{
    quiet_line_begin(DISTANT);
    world_fault(&the_world, FAULT_STOP, STEP_OUT)->delay_ms = 3 * DISTANT;
    struct call *call = ask_for(0, &(dlock_options){.wait_ms = LONG_WAIT});

    assert_fails(LONG_WAIT + 1, call, DLOCK_TIMEOUT);
    run(BOUND);
    scene_end();
}

TEST(a_last_retry_takes_a_seat_whose_lease_has_ended)
{
    const dlock_options waits = {.wait_ms = AGES, .holders = 2};
    line_begin(FAR);
    ghost_release(&the_world);
    crowd_take(&the_crowd, 0, "k", &(dlock_options){.holders = 2});
    dlock_forget(
        &crowd_take(&the_crowd, 0, "k", &(dlock_options){.holders = 2, .expiry_ms = WAIT})->lock);
    int64_t ends_at = the_world.now + WAIT;

    callers_come(LONG_LINE, 0, &(dlock_options){.wait_ms = WAIT / 4, .holders = 2});
    run(FAR);

    /* The retry is due when the lease ends, so its step-out replaces the waiter's check. */
    int32_t delay_ms = (int32_t)(ends_at - the_world.now - FAR);
    struct call *first =
        ask_for(0, &(dlock_options){.retry_count = 1, .retry_delay_ms = delay_ms, .holders = 2});
    run(FAR);
    callers_come(LONG_LINE, 0, &waits);

    assert_succeeds(2 * WAIT, first);
    assert_int_equal(served(first + 1, LONG_LINE), 0);
    scene_end();
}

/* --- connections */

/* A label makes the step-out leave a round trip earlier, when an ask would hurry the connection. */
TEST(a_stall_at_a_step_out_drops_no_connection)
{
    static const int64_t trips[] = {TRIP, FAR, DISTANT, 4 * DISTANT / 3};
    for (size_t i = 0; i < COUNT(trips); i++) {
        quiet_line_begin(trips[i]);
        int connects = the_world.connects;
        world_fault(&the_world, FAULT_STOP, STEP_OUT)->delay_ms = STALL + trips[i];
        struct call *call =
            ask_for(0, &(dlock_options){.wait_ms = LONG_WAIT + 4 * trips[i], .label = "sale"});

        assert_fails(2 * LONG_WAIT, call, DLOCK_TIMEOUT);
        run(BOUND);
        assert_int_equal(seen_count(STEP_OUT), 1);
        assert_int_equal(the_world.connects, connects);
        scene_end();
    }
}

/* With more time left, silence could let fail_open apply, so a new connection is worth trying. */
TEST(only_a_poll_with_time_left_replaces_a_quiet_connection)
{
    enum { QUIET = 2 * DLOCKI_IDLE_MS };
    for (int has_time = 0; has_time < 2; has_time++) {
        line_begin(TRIP);
        int connects = the_world.connects;
        struct fault *stall = world_fault(&the_world, FAULT_STOP, ASK);
        stall->skip = 1;
        stall->delay_ms = has_time ? 3 * WAIT / 4 : STALL;
        const dlock_options options = {.wait_ms = QUIET + (has_time ? WAIT : STALL),
                                       .retry_delay_ms = QUIET};

        struct call *call = ask_for(0, &options);
        assert_fails(2 * QUIET, call, DLOCK_TIMEOUT);
        run(BOUND);
        assert_int_equal(the_world.connects > connects, has_time);
        scene_end();
    }
}

TEST(a_late_poll_on_a_forgotten_connection_still_gets_a_free_lock)
{
    enum { QUIET = 2 * DLOCKI_IDLE_MS };
    line_begin(TRIP);
    world_fault(&the_world, FAULT_DEAF, ASK)->skip = 1;
    const dlock_options options = {
        .wait_ms = QUIET + 3 * STALL, .retry_delay_ms = QUIET, .no_queue = true};

    struct call *call = ask_for(0, &options);
    run(WAIT);
    ghost_release(&the_world);
    assert_succeeds(2 * QUIET, call);
    scene_end();
}

/* The poll is too late for a new connection, and the program then sleeps past its deadline. */
TEST(a_late_timer_does_not_turn_a_last_poll_into_silence)
{
    enum { QUIET = 2 * DLOCKI_IDLE_MS };
    line_begin(TRIP);
    world_fault(&the_world, FAULT_DEAF, ASK)->skip = 1;
    const dlock_options options = {
        .wait_ms = QUIET + STALL, .retry_delay_ms = QUIET, .no_queue = true};

    struct call *call = ask_for(0, &options);
    run(QUIET + STALL / 2);
    world_sleep(&the_world, DLOCKI_SILENCE_MS + STALL);
    assert_fails(WAIT, call, DLOCK_TIMEOUT);
    run(BOUND);
    scene_end();
}

TEST(a_last_attempt_replaces_a_forgotten_connection_in_time)
{
    enum { QUIET = 2 * DLOCKI_IDLE_MS };
    quiet_line_begin(TRIP);
    world_fault(&the_world, FAULT_DEAF, STEP_OUT);
    const dlock_options options = {
        .wait_ms = QUIET + WAIT, .retry_count = 1, .retry_delay_ms = QUIET};

    struct call *call = ask_for(0, &options);
    assert_fails(2 * QUIET, call, DLOCK_BUSY);
    run(BOUND);
    scene_end();
}

/* --- scripts */

TEST(a_timeout_in_a_long_line_costs_two_scripts_and_a_sharer_three)
{
    static const struct {
        dlock_options options;
        int scripts;
    } waits[] = {
        {{.wait_ms = WAIT}, 2},
        {{.wait_ms = WAIT, .label = "sale"}, 2},
        {{.retry_count = 1, .retry_delay_ms = WAIT}, 3},   /* two of them are attempts */
        {{.wait_ms = WAIT, .holders = 2}, 3},
        {{.wait_ms = WAIT, .holders = DLOCK_SHARED}, 3},
    };
    for (size_t i = 0; i < COUNT(waits); i++) {
        quiet_line_begin(TRIP);
        int64_t before = commands_sent();
        assert_false(within(2 * WAIT, ask_for(0, &waits[i].options)));
        run(WAIT);

        assert_int_equal(commands_sent() - before, waits[i].scripts);
        assert_int_equal(world_ticket_count(&the_world), LONG_LINE);
        scene_end();
    }
}

/* The step-out, the last look, or an ordinary poll has no reply at the deadline. */
TEST(only_an_undo_after_a_step_out_tells_the_script_to_skip_info)
{
    for (int i = 0; i < 3; i++) {
        line_begin(TRIP);
        callers_come(i < 2 ? LONG_LINE : 0, 0, PATIENT);
        run(FAR);
        struct call *call = ask_for(0, &(dlock_options){.wait_ms = WAIT,
                                                        .retry_delay_ms = i < 2 ? 0 : WAIT - FAR,
                                                        .holders = 2});
        run(FAR);
        reply_late(i == 0 ? STEP_OUT : ASK, STALL);

        assert_fails(WAIT, call, DLOCK_TIMEOUT);
        run(2 * STALL);
        assert_int_equal(seen_count(RELEASE), 1);
        assert_int_equal(seen_last(RELEASE)->stepped_out, i < 2);
        scene_end();
    }
}

/* An ask without a reply would need an undo. */
TEST(a_waiter_that_has_stepped_out_leaves_no_ask_without_a_reply)
{
    for (int i = 0; i < 2 * DISTANT / FAR; i++) {
        quiet_line_begin(DISTANT);
        const dlock_options options = {.wait_ms = LONG_WAIT,
                                       .retry_delay_ms =
                                           (LONG_WAIT - 3 * DISTANT + i / 2 * FAR) / 2,
                                       .holders = i % 2 == 0 ? 0 : DLOCK_SHARED};
        struct call *call = ask_for(0, &options);
        run(LONG_WAIT - 3 * DISTANT / 2);
        the_world.latency_ms += DISTANT / 10;

        assert_fails(LONG_WAIT, call, DLOCK_TIMEOUT);
        run(2 * DISTANT);
        assert_int_equal(seen_count(RELEASE), 0);
        the_world.latency_ms = LATENCY;
        scene_end();
    }
}

/* Two scripts for each of these waiters fill four fifths of the connection. */
TEST(timeouts_at_a_busy_key_leave_room_for_free_keys)
{
    enum { SLOW = 200, GAP = 8, PATIENCE = 1000, HANDLES = 2 * PATIENCE / GAP, FREE_EVERY = 25 };
    const dlock_options options = {.wait_ms = PATIENCE, .no_fence = true};
    quiet_line_begin(SLOW);
    struct call *calls = &the_crowd.calls[the_crowd.call_count];
    for (int i = 0; i < HANDLES; i++) {
        crowd_call(&the_crowd, 0);
    }

    for (int i = 0; i < 5 * HANDLES; i++) {
        struct call *call = &calls[i % HANDLES];
        bool is_free = i % FREE_EVERY == 0;
        if (i >= HANDLES) {
            assert_int_equal(dlock_why(&call->lock)->code, is_free ? DLOCK_OK : DLOCK_TIMEOUT);
        }

        char key[16];
        (void)snprintf(key, sizeof key, "free%d", i);
        call->on_done = crowd_pass_on;
        crowd_start(call, is_free ? key : "k", &options);
        run(GAP);
    }
    run(2 * PATIENCE);
    scene_end();
}

int main(void)
{
    return run_suite();
}
