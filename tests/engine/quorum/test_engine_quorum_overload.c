/* More callers than a key on a quorum can serve: the waiters step out together. */
#include "tests/engine/quorum/quorum.h"

enum { STEP_OUT = DLOCKI_COMMAND_STEP_OUT };
enum { FAR = 20 };   /* a round trip */
enum { FACTORIES = 3, WAIT = 600, CALLERS = 240, GAP = FAR / 4, LONG_LINE = 2 * DLOCKI_LONG_LINE };

#define IMPATIENT WITH(.wait_ms = WAIT)

/* Each factory has its connections, a ghost holds the key, and the log is empty. */
static void line_begin(const char *servers, int64_t trip_ms)
{
    quorum_begin(servers, FACTORIES);
    the_world.latency_ms = trip_ms / 2;
    for (int i = 0; i < the_world.server_count; i++) {
        ghost_hold(on(i), "k", AGES);
    }
    for (int i = 0; i < FACTORIES; i++) {
        ask_for(i, WITH(.wait_ms = 10 * trip_ms));
    }
    run(20 * trip_ms);
    the_world.log_count = 0;
}

static struct call *callers_come(int count, int64_t gap_ms, const dlock_options *options)
{
    struct call *first = &the_crowd.calls[the_crowd.call_count];
    for (int i = 0; i < count; i++) {
        ask_for(i % FACTORIES, options)->on_done = crowd_pass_on;
        run(gap_ms);
    }
    return first;
}

static void ghosts_release(struct world *world)
{
    for (int i = 0; i < world->server_count; i++) {
        ghost_release(on(i));
    }
}

/* The percentage of the capacity that the second half of the callers get. All get it in order. */
static int64_t overload(const dlock_options *options, int64_t trips)
{
    world_at(&the_world, dlocki_most(options->wait_ms, WAIT), ghosts_release);
    struct call *calls = callers_come(CALLERS, GAP, options);
    run(options->wait_ms + 2 * WAIT);

    uint64_t fence = 0;
    int served = 0;
    for (int i = 0; i < CALLERS; i++) {
        assert_int_equal(calls[i].told, 1);
        assert_true(!calls[i].answer || calls[i].fence >= fence);
        fence = calls[i].answer ? calls[i].fence : fence;
        served += calls[i].answer && i >= CALLERS / 2;
    }
    return 100 * served * trips * FAR / (GAP * CALLERS / 2);
}

/* The call has had a late place, and is now the first of a long line. */
static struct call *first_of_long_line(const dlock_options *options)
{
    callers_come(LONG_LINE, 0, WITH(.wait_ms = WAIT / 4));
    run(2 * FAR);
    struct call *call = ask_for(0, options);
    run(2 * FAR);
    callers_come(LONG_LINE, 0, PATIENT);
    run(WAIT / 2);
    the_world.log_count = 0;
    return call;
}

/* Runs until the first factory has sent its next command, which has not arrived yet. */
static void run_until_sent(void)
{
    uint64_t commands = stats_of(the_crowd.factories[0]).commands;
    for (int ms = 0; stats_of(the_crowd.factories[0]).commands == commands; ms++) {
        assert_true(ms < WAIT);
        run(1);
    }
}

static int64_t step_out_time(int n)
{
    return world_nth(&the_world, STEP_OUT, n)->at;
}

/* --- overload */

TEST(a_hot_key_on_a_quorum_serves_its_callers_in_order)
{
    static const struct {
        const char *servers;
        dlock_options options;
        int trips;
    } loads[] = {
        {"...", {.wait_ms = WAIT}, 1},
        {".....", {.wait_ms = WAIT}, 1},
        {"...", {.wait_ms = WAIT, .no_fence = true}, 1},
        {"...", {.retry_count = 2, .retry_delay_ms = WAIT / 2}, 1},
        {"...", {.wait_ms = WAIT, .label = "sale"}, 2},
        {"...", {.wait_ms = 4000}, 2},
    };
    for (size_t i = 0; i < COUNT(loads); i++) {
        line_begin(loads[i].servers, FAR);
        assert_in_range(overload(&loads[i].options, loads[i].trips), 70, 120);
        quorum_end();
    }
}

/* With a server down, or with different clocks, an extend may have to raise the fence. */
TEST(a_hot_key_is_served_whatever_the_servers_clocks_distances_and_faults)
{
    for (int i = 0; i < 4; i++) {
        line_begin("...", FAR);
        server_at(0)->ahead_ms = i == 0 ? HOUR + 37 : 0;
        server_at(1)->ahead_ms = i == 0 ? 11 : 0;
        set_distances(i == 1 ? "012" : "000", 2);
        strike(i == 2 ? ".k." : i == 3 ? "y.." : "...");

        assert_in_range(overload(IMPATIENT, 2), 70, 240);
        quorum_end();
    }
}

/* --- the ticks */

TEST(waiters_step_out_in_groups_on_all_servers_at_once)
{
    line_begin("...", FAR);
    callers_come(LONG_LINE, 0, PATIENT);
    run(2 * FAR);
    callers_come(LONG_LINE, GAP, IMPATIENT);
    run(2 * WAIT);

    int ticks = 1;
    assert_int_equal(seen_count(STEP_OUT), 3 * LONG_LINE);
    for (int i = 1; i < 3 * LONG_LINE; i++) {
        bool is_new = step_out_time(i) != step_out_time(i - 1);
        assert_true(!is_new || i % 3 == 0);
        ticks += is_new;
    }
    assert_in_range(ticks, 1, 1 + LONG_LINE * GAP / 32 + 1);   /* at least 32 ms apart */
    assert_int_equal(seen_count(RELEASE), 0);
    quorum_end();
}

TEST(a_tick_is_a_round_time_on_the_middle_clock)
{
    line_begin("...", FAR);
    server_at(0)->ahead_ms = HOUR + 5;
    server_at(1)->ahead_ms = 11;
    first_of_long_line(IMPATIENT);
    seen_next(STEP_OUT);

    assert_int_equal(server_now_us(on(1)) / 1000 % 32, 0);
    run(WAIT);
    quorum_end();
}

TEST(a_quorums_waiter_gives_up_at_most_an_eighth_of_its_wait_or_a_few_round_trips)
{
    static const struct {
        const char *servers;
        dlock_options options;
        int trips;
        int most_ms;
    } waits[] = {
        {"...", {.wait_ms = WAIT}, 1, WAIT / 8},
        {"...", {.wait_ms = WAIT, .label = "sale"}, 2, WAIT / 8},
        {".k.", {.wait_ms = WAIT}, 2, WAIT / 8},
        {"....", {.wait_ms = WAIT}, 2, WAIT / 8},
        {"...", {.wait_ms = 2400}, 1, 11 * FAR},
        {"...", {.wait_ms = 8000}, 2, 11 * FAR},
    };
    for (size_t i = 0; i < COUNT(waits); i++) {
        line_begin(waits[i].servers, FAR);
        callers_come(LONG_LINE, 0, PATIENT);
        run(2 * FAR);
        for (int turn = 0; turn < 8; turn++) {
            run((turn * 25 - the_world.now % 256 + 256) % 256);   /* anywhere between two ticks */
            int64_t deadline = the_world.now + waits[i].options.wait_ms;
            struct call *call = ask_for(0, &waits[i].options);
            assert_fails(AGES, call, DLOCK_TIMEOUT);
            assert_in_range(the_world.now, deadline, deadline + 1);

            int64_t sent_at = seen_last(STEP_OUT)->at - FAR / 2;
            assert_in_range(deadline - waits[i].trips * FAR - sent_at, 8, waits[i].most_ms);
            the_world.log_count = 0;
        }
        quorum_end();
    }
}

TEST(no_waiter_of_a_quorum_steps_out_of_a_short_line_or_without_a_limit)
{
    line_begin("...", FAR);
    for (int i = 0; i < LONG_LINE; i++) {
        ghost_line_up(on(0), "k", i, i + 1);   /* one long line is no majority */
    }
    callers_come(DLOCKI_LONG_LINE, 1, IMPATIENT);
    callers_come(LONG_LINE, 1, WITH(.wait_ms = DLOCK_FOREVER));
    run(CHECK);

    assert_int_equal(seen_count(STEP_OUT), 0);
    quorum_end();
}

TEST(a_waiter_of_a_quorum_returns_if_a_stall_has_made_it_step_out_early)
{
    line_begin("...", 2);
    callers_come(LONG_LINE, 0, PATIENT);
    run(FAR);
    the_world.latency_ms = 4 * FAR;
    struct call *call = ask_for(0, WITH(.wait_ms = 3 * WAIT));
    run(WAIT);
    the_world.latency_ms = 1;
    struct call *later = ask_for(1, PATIENT);

    seen_next(STEP_OUT);
    run(FAR);
    assert_int_equal(world_ticket_count(on(0)), LONG_LINE + 2);
    ghosts_release(&the_world);
    assert_succeeds(WAIT, call);
    assert_int_equal(later->told, 0);
    quorum_end();
}

/* --- a grant that races with the step-out */

TEST(a_waiter_that_has_left_a_majority_passes_a_grant_on)
{
    line_begin("...", FAR);
    struct call *call = first_of_long_line(IMPATIENT);
    run_until_sent();
    strike("f..");

    run(FAR + FAR / 2 + 1);
    assert_int_equal(seen_count(RELEASE), 1);
    assert_int_equal(call->told, 0);
    assert_fails(WAIT, call, DLOCK_TIMEOUT);
    quorum_end();
}

TEST(a_waiter_that_has_left_a_minority_can_win_and_renew)
{
    line_begin("...", FAR);
    struct call *call = first_of_long_line(WITH(.wait_ms = WAIT, .auto_renew = true));
    run_until_sent();
    strike("ff.");

    assert_succeeds(3 * FAR, call);
    run(LEASE / 2);
    strike("..f");
    assert_stored("000");
    quorum_end();
}

/* --- the result */

TEST(the_last_attempt_on_a_quorum_asks_without_a_ticket)
{
    line_begin("...", FAR);
    struct call *call = first_of_long_line(WITH(.retry_count = 1, .retry_delay_ms = WAIT));
    assert_fails(WAIT, call, DLOCK_BUSY);
    run(FAR);

    assert_int_equal(seen_count(STEP_OUT), 3);
    assert_int_equal(seen_count(ASK), 3);
    assert_int_equal(seen_last(ASK)->letter, 0);
    assert_int_equal(seen_count(RELEASE), 0);
    quorum_end();
}

TEST(a_last_attempt_that_comes_before_the_tick_brings_the_step_out_forward)
{
    line_begin("...", FAR);
    struct call *call = first_of_long_line(
        WITH(.wait_ms = 3 * WAIT, .retry_count = 2, .retry_delay_ms = WAIT / 2 + 4 * FAR));
    assert_fails(2 * WAIT, call, DLOCK_BUSY);
    run(FAR);

    assert_int_equal(seen_count(STEP_OUT), 3);
    assert_int_equal(seen_count(RELEASE), 0);
    quorum_end();
}

TEST(far_servers_that_reply_to_a_step_out_do_not_count_as_silent)
{
    enum { VERY_FAR = 400, LONG_WAIT = 3200 };
    line_begin("...", VERY_FAR);
    callers_come(LONG_LINE, 0, PATIENT);
    run(2 * VERY_FAR);

    for (int delay_ms = 1400; delay_ms < 2400; delay_ms += 100) {
        the_world.log_count = 0;
        struct call *call = ask_for(0, WITH(.wait_ms = LONG_WAIT, .retry_delay_ms = delay_ms));
        assert_fails(LONG_WAIT + 1, call, DLOCK_TIMEOUT);
    }
    quorum_end();
}

TEST(far_servers_that_keep_sending_hints_do_not_count_as_silent)
{
    enum { VERY_FAR = 200, LONG_WAIT = 1800 };
    line_begin("...", VERY_FAR);
    for (int i = 0; i < the_world.server_count; i++) {
        ghost_hold(on(i), "k", LONG_WAIT + 2 * VERY_FAR);
    }

    struct call *call = ask_for(0, WITH(.wait_ms = LONG_WAIT, .retry_delay_ms = LONG_WAIT / 2));
    while (call->told == 0) {
        run(VERY_FAR / 2);
        ask_for(1, WITH(.wait_ms = 2 * VERY_FAR));
    }
    assert_no(call->answer, &call->lock, DLOCK_TIMEOUT);
    run(2 * LEASE);
    quorum_end();
}

/* The grants have the short lease, and with a server down the fence must be raised too. */
TEST(far_servers_that_confirm_a_grant_do_not_count_as_silent)
{
    enum { VERY_FAR = 400, LONG_WAIT = 8000 };
    for (int early_ms = VERY_FAR; early_ms < 4 * VERY_FAR; early_ms += VERY_FAR / 2) {
        line_begin(".k.", VERY_FAR);
        struct call *call = ask_for(0, WITH(.wait_ms = LONG_WAIT, .retry_delay_ms = 1));
        run(LONG_WAIT - early_ms);
        strike("f.f");

        if (!within(LONG_WAIT, call)) {
            assert_int_equal(dlock_why(&call->lock)->code, DLOCK_TIMEOUT);
        }
        run(2 * LEASE);
        quorum_end();
    }
}

TEST(a_short_stall_during_a_quorums_step_out_costs_no_connection)
{
    enum { VERY_FAR = 100, LONG_WAIT = 2400 };
    line_begin("...", VERY_FAR);
    for (int i = 0; i < LONG_LINE; i++) {
        ask_for(1, PATIENT);
    }
    run(3 * VERY_FAR);

    for (int turn = 0; turn < 4; turn++) {
        uint64_t connects = stats_of(the_crowd.factories[0]).connects;
        struct fault *stall = world_fault(&the_world, FAULT_STOP, STEP_OUT);
        stall->delay_ms = 6 * VERY_FAR;
        struct call *call = ask_for(0, WITH(.wait_ms = LONG_WAIT, .label = "sale"));
        assert_fails(LONG_WAIT + 1, call, DLOCK_TIMEOUT);
        run(10 * VERY_FAR);
        assert_int_equal(stats_of(the_crowd.factories[0]).connects, connects);
    }
    quorum_end();
}

TEST(a_quorums_step_out_that_times_out_counts_as_the_last_attempt)
{
    line_begin("...", FAR);
    struct call *call = first_of_long_line(WITH(.retry_count = 1, .retry_delay_ms = WAIT));
    run(WAIT / 4);
    world_fault(&the_world, FAULT_STOP, STEP_OUT)->delay_ms = 2 * BOUND;

    assert_fails(WAIT / 4 + REPLY, call, DLOCK_UNREACHABLE);
    run(3 * BOUND);
    quorum_end();
}

/* The first timeout ends the connections, and with them the step-outs of all later callers. */
TEST(a_quorums_step_out_that_is_cut_says_nothing_about_the_lock)
{
    for (int fails_open = 0; fails_open < 2; fails_open++) {
        line_begin("...", FAR);
        callers_come(LONG_LINE, 0, PATIENT);
        struct call *calls = callers_come(
            LONG_LINE, GAP,
            WITH(.retry_count = 1, .retry_delay_ms = WAIT, .fail_open = fails_open != 0));
        run(3 * FAR);
        strike("sss");

        run(WAIT + 2 * BOUND);
        for (int i = 0; i < LONG_LINE; i++) {
            assert_int_equal(calls[i].told, 1);
            assert_int_equal(calls[i].answer, fails_open);
            assert_code(&calls[i].lock, fails_open ? DLOCK_OK : DLOCK_UNREACHABLE);
        }
        strike("+++");
        run(CHECK);
        quorum_end();
    }
}

int main(void)
{
    return run_suite();
}
