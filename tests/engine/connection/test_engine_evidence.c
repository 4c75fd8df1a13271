/* A call with fail_open continues only if an attempt to reach its server has shown an outage. */
#include "tests/engine/quorum/quorum.h"

#include "tests/engine/bursts.h"
#include "tests/engine/outages.h"
#include "tests/harness/scripted/fake_tls.h"

enum { SHORT = 50, BLOCKED = BOUND + 500 };

#define HURRIED (&(dlock_options){.fail_open = true, .wait_ms = SHORT})
#define SAYS_NO_LOGIN "-ERR Protocol error: unauthenticated multibulk length\r\n"

static const struct {
    const char *reply;
    const char *text;
} refusals[] = {{SAYS_NO_LOGIN, "requires a password"},
                {"-DENIED Redis is running in protected mode\r\n", "protected mode"}};

static dlock_factory *evidence_begin(int64_t latency_ms)
{
    return crowd_begin(1, latency_ms)->factories[0];
}

static void evidence_end(void)
{
    world_close(&the_world, the_crowd.factories[0]);
}

static void server_hangs_up_with(const char *reply)
{
    struct fault *fault = world_fault(&the_world, FAULT_ANSWER_LAST, ANY_COMMAND);
    fault->text = reply;
    fault->times = 0;
}

static void assert_result(const struct call *call, bool continues, const char *text)
{
    crowd_finish(&the_crowd, call);
    assert_int_equal(call->answer, continues);
    assert_int_equal(dlock_is_degraded(&call->lock), continues);
    assert_mentions(dlock_why(&call->lock)->text, text);
}

/* Starts a call, after which the event loop does not run for this time. */
static struct call *ask_and_block(const dlock_options *options, int64_t span)
{
    struct call *call = ask_for(0, options);
    world_sleep(&the_world, span);
    return call;
}

TEST(a_refusal_counts_for_all_calls_of_its_connection)
{
    for (size_t i = 0; i < COUNT(refusals); i++) {
        evidence_begin(LATENCY);
        server_hangs_up_with(refusals[i].reply);
        const struct call *calls = burst_start("k");
        for (int n = 0; n < BURST; n++) {
            assert_result(&calls[n], false, refusals[i].text);
        }
        evidence_end();
    }
}

/* After any other refusal, the server may have run the asks that got no reply. */
TEST(asks_are_not_sent_again_to_a_server_that_has_stopped_reading)
{
    for (size_t i = 0; i < COUNT(refusals); i++) {
        const bool has_stopped = strcmp(refusals[i].reply, SAYS_NO_LOGIN) == 0;
        dlock_factory *factory = evidence_begin(LATENCY);
        server_hangs_up_with(refusals[i].reply);
        const struct call *calls = burst_start("k");
        assert_fails(has_stopped ? SETTLE : 2 * PAUSE, &calls[BURST - 1], DLOCK_REFUSED);

        dlock_stats stats;
        dlock_stats_get(factory, &stats);
        assert_int_equal(stats.connects, has_stopped ? 1 : 2);
        evidence_end();
    }
}

TEST(a_refusal_counts_in_the_pause_after_it)
{
    dlock_factory *factory = evidence_begin(LATENCY);
    server_hangs_up_with(SAYS_NO_LOGIN);
    for (int i = 0; i < 10; i++) {
        assert_result(ask_for(0, HURRIED), false, "requires a password");
    }

    dlock_lock lock = DLOCK_INIT;
    assert_false(dlock_acquire(factory, &lock, "k", &(dlock_options){.wait_ms = SETTLE}));
    assert_mentions(dlock_why(&lock)->text, "requires a password");
    evidence_end();
}

TEST(a_refusal_that_ends_just_before_the_deadline_is_no_outage)
{
    for (int wait_ms = 100; wait_ms < PAUSE; wait_ms++) {
        evidence_begin(LATENCY);
        server_restarts(&the_world);   /* so that the first reply is NOSCRIPT */
        server_hangs_up_with(SAYS_NO_LOGIN);
        assert_result(ask_for(0, HURRIED), false, "requires a password");

        the_world.fault_count = 0;
        struct call *call = ask_for(0, &(dlock_options){.fail_open = true, .wait_ms = wait_ms});
        crowd_finish(&the_crowd, call);
        assert_false(dlock_is_degraded(&call->lock));
        evidence_end();
    }
}

TEST(a_refusal_is_read_even_if_a_send_fails_first)
{
    evidence_begin(LATENCY);
    server_hangs_up_with(SAYS_NO_LOGIN);
    const struct call *first = ask_for(0, HURRIED);
    seen_next(ASK);
    world_sleep(&the_world, TRIP);

    burst_start("k");
    assert_result(first, false, "requires a password");
    evidence_end();
}

TEST(a_server_that_refuses_and_then_fails_has_an_outage)
{
    for (int way = 0; way < 4; way++) {
        evidence_begin(LATENCY);
        server_hangs_up_with(SAYS_NO_LOGIN);
        assert_result(ask_for(0, FAILS_OPEN), false, "requires a password");

        (way % 2 == 0 ? server_dies : server_stops)(&the_world);
        run(way < 2 ? 0 : PAUSE);
        assert_result(ask_for(0, way < 2 ? FAILS_OPEN : HURRIED), true, "");
        evidence_end();
    }
}

TEST(a_wrong_server_that_fails_shows_no_outage_of_the_right_one)
{
    static const char *const replies[] = {"HTTP/1.1 400 Bad Request\r\n", "-READONLY replica\r\n"};
    for (size_t i = 0; i < COUNT(replies); i++) {
        evidence_begin(LATENCY);
        world_answer(&the_world, ASK, replies[i]);
        world_at(&the_world, SETTLE, server_dies);
        assert_result(ask_for(0, &(dlock_options){.fail_open = true, .wait_ms = BOUND}), false, "");
        evidence_end();
    }
}

TEST(an_invalid_reply_ends_an_outage)
{
    evidence_begin(LATENCY);
    server_dies(&the_world);
    assert_result(ask_for(0, FAILS_OPEN), true, "refuses connections");

    server_revives(&the_world);
    server_hangs_up_with("nonsense\r\n");
    assert_result(ask_for(0, ONCE), false, "invalid");
    assert_result(ask_for(0, FAILS_OPEN), false, "invalid");
    evidence_end();
}

TEST(a_loop_that_is_blocked_before_the_request_finds_no_outage)
{
    for (int way = 0; way < 4; way++) {
        dlock_factory *factory = evidence_begin(LATENCY);
        if (way % 2 == 1) {
            with_fake_tls(factory);
        }

        assert_result(ask_and_block(way < 2 ? FAILS_OPEN : HURRIED, BLOCKED), false, "");
        assert_int_equal(burst_degraded("other"), 0);
        evidence_end();
    }
}

TEST(a_handshake_that_begins_too_late_starts_no_outage)
{
    with_fake_tls(evidence_begin(LATENCY));
    assert_result(ask_and_block(FAILS_OPEN, DLOCK_DEFAULT_CONNECT_TIMEOUT_MS + SHORT), false, "");
    assert_int_equal(burst_degraded("other"), 0);
    evidence_end();
}

TEST(a_loop_that_wakes_at_the_deadline_finds_no_outage)
{
    evidence_begin(LATENCY);
    assert_result(ask_and_block(HURRIED, SHORT + 1), false, "was blocked");
    evidence_end();
}

TEST(a_loop_that_leaves_no_time_for_a_reply_finds_no_outage)
{
    evidence_begin(SHORT);
    assert_result(ask_and_block(FAILS_OPEN, BOUND - SHORT), false, "was blocked");
    evidence_end();
}

TEST(an_address_that_a_blocked_loop_has_not_tried_has_no_outage)
{
    evidence_begin(LATENCY);
    the_world.address_count = 2;
    the_world.addresses[0].later_errno = ECONNREFUSED;
    assert_result(ask_and_block(FAILS_OPEN, BLOCKED), false, "");
    evidence_end();
}

TEST(a_silent_address_says_nothing_of_one_that_is_dialled_too_late)
{
    evidence_begin(LATENCY);
    the_world.address_count = 2;
    the_world.addresses[0].delay_ms = DLOCKI_NEVER;
    const dlock_options options = {.fail_open = true, .wait_ms = 800};
    assert_result(ask_and_block(&options, options.wait_ms + SHORT), false, "was blocked");
    evidence_end();
}

TEST(an_address_that_refuses_at_once_has_not_used_the_time_of_a_blocked_loop)
{
    evidence_begin(SHORT);
    the_world.address_count = 2;
    the_world.addresses[0].later_errno = ECONNREFUSED;
    the_world.addresses[1].delay_ms = SHORT;
    const dlock_options options = {.fail_open = true, .wait_ms = 800};
    assert_result(ask_and_block(&options, options.wait_ms - SETTLE), false, "was blocked");
    evidence_end();
}

TEST(an_attempt_to_connect_that_no_poll_has_followed_is_no_outage)
{
    evidence_begin(LATENCY);
    const dlock_options options = {.fail_open = true, .wait_ms = BOUND};
    const struct call *call = ask_and_block(&options, BLOCKED);
    ask_for(0, ONCE);   /* this drops that attempt */
    assert_result(call, false, "");
    evidence_end();
}

static void server_begin(void)
{
    evidence_begin(LATENCY);
}

static void addresses_begin(void)
{
    server_begin();
    the_world.address_count = 3;
}

static void three_begin(void)
{
    quorum_begin("...", 1);
}

TEST(a_busy_loop_continues_while_all_addresses_are_silent)
{
    assert_busy_loop_continues(server_begin);
    assert_busy_loop_continues(addresses_begin);
    assert_busy_loop_continues(three_begin);
}

static void holder_begin(void)
{
    server_begin();
    ghost_hold(&the_world, "k", AGES);
}

static void quorum_holder_begin(void)
{
    quorum_begin("hhh", 1);
}

TEST(a_short_stall_lets_no_waiter_join_the_holder)
{
    assert_short_stall_is_no_outage(holder_begin);
    assert_short_stall_is_no_outage(quorum_holder_begin);
}

TEST(a_short_stall_lets_no_batch_join_the_holder_that_its_probe_has_seen)
{
    static const char *const keys[] = {"a", "k"};
    dlock_lock locks[2] = {DLOCK_INIT, DLOCK_INIT};
    holder_begin();
    struct fault *stall = world_fault(&the_world, FAULT_STOP, ASK);
    stall->skip = 2;
    stall->delay_ms = 900;

    const dlock_options options = {.wait_ms = 600, .fail_open = true};
    assert_false(dlock_acquire_all(the_crowd.factories[0], locks, keys, 2, &options));
    assert_int_equal(dlock_why(&locks[1])->code, DLOCK_TIMEOUT);
    outage_end();
}

TEST(a_waiter_continues_after_a_check_has_failed)
{
    for (int way = 0; way < 4; way++) {
        (way < 2 ? holder_begin : quorum_holder_begin)();
        const struct call *call = ask_for(0, &(dlock_options){.fail_open = true, .wait_ms = 9000});
        run(PAUSE);
        (way % 2 == 0 ? server_stops : hosts_vanish)(&the_world);
        assert_result(call, true, "");
        outage_end();
    }
}

TEST(the_end_of_an_idle_connection_is_no_outage)
{
    works_again(evidence_begin(LATENCY), "k");
    world_cut_commands(&the_world);
    run(SETTLE);
    assert_result(ask_and_block(HURRIED, 2 * SHORT), false, "was blocked");
    evidence_end();
}

TEST(the_reset_of_an_idle_connection_is_no_outage)
{
    works_again(evidence_begin(LATENCY), "k");
    run(BOUND);
    world_fault(&the_world, FAULT_CLOSE_BEFORE, ASK);
    assert_result(ask_and_block(FAILS_OPEN, BLOCKED), false, "was blocked");
    evidence_end();
}

TEST(a_loop_that_is_blocked_after_the_request_finds_the_outage)
{
    for (int is_hurried = 0; is_hurried < 2; is_hurried++) {
        works_again(evidence_begin(LATENCY), "k");
        server_stops(&the_world);
        assert_result(is_hurried ? ask_and_block(HURRIED, 2 * SHORT)
                                 : ask_and_block(FAILS_OPEN, BLOCKED),
                      true, "reply");
        evidence_end();
    }
}

TEST(a_blocked_loop_needs_the_outage_of_a_majority)
{
    static const char *const servers[] = {"...", "k..", "kk.", "kk.."};
    for (size_t i = 0; i < COUNT(servers); i++) {
        quorum_begin(servers[i], 1);
        dismiss_judge();
        assert_result(ask_and_block(FAILS_OPEN, BLOCKED), i >= 2, "");
        evidence_end();
    }
}

TEST(a_backlog_is_an_outage_only_behind_a_silent_connection)
{
    const dlock_config config = {.connect_timeout_ms = 100, .command_timeout_ms = 230};
    for (int way = 0; way < 4; way++) {
        /* Renewals after the subscription change the backlog, so it is also tried without them. */
        const dlock_options options = {.fail_open = true, .expiry_ms = way < 2 ? 0 : LEASE};
        const bool is_silent = way % 2 != 0;
        crowd_begin(0, SHORT);
        world_load_scripts(&the_world);
        works_again(join(NULL, &config), "k");
        the_world.stopped = is_silent;
        while (the_crowd.call_count < CROWD_CALLS) {
            burst_start_with("k", &options);
        }

        crowd_until(&the_crowd, CROWD_CALLS);
        for (int i = 0; i < CROWD_CALLS; i++) {
            assert_int_equal(dlock_is_degraded(&the_crowd.calls[i].lock), is_silent);
        }
        assert_int_equal(the_crowd.calls[CROWD_CALLS - 1].answer, is_silent);
        evidence_end();
    }
}

TEST(replies_that_are_too_slow_in_sum_are_an_outage)
{
    evidence_begin(450);
    server_restarts(&the_world);   /* so that it lacks the script */
    the_world.addresses[0].delay_ms = 1400;
    assert_result(ask_for(0, FAILS_OPEN), true, "No reply came");
    evidence_end();
}

TEST(a_lack_of_random_numbers_is_no_outage)
{
    evidence_begin(LATENCY);
    the_world.no_random = true;
    assert_result(ask_for(0, FAILS_OPEN), false, "random numbers");
    evidence_end();
}

TEST(a_call_that_continues_says_why)
{
    dlock_factory *factory = evidence_begin(LATENCY);
    world_answer(&the_world, ASK, "-NOREPLICAS Not enough good replicas to write.\r\n");
    dlock_lock lock = DLOCK_INIT;
    assert_true(dlock_acquire(factory, &lock, "k", FAILS_OPEN) && dlock_is_degraded(&lock));
    assert_int_equal(dlock_why(&lock)->code, DLOCK_OK);
    assert_mentions(dlock_why(&lock)->text, "too few replicas");

    assert_true(dlock_release(&lock));
    assert_string_equal(dlock_why(&lock)->text, "");
    evidence_end();
}

int main(void)
{
    watchdog(60);
    return run_suite();
}
