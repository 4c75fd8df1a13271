/* Clients that compete for a lock on a quorum: the queues, partial grants, and the fence. */
#include "tests/engine/quorum/quorum.h"

static int seen_granted(int server)
{
    int count = 0;
    for (int i = 0; i < the_world.log_count; i++) {
        const struct seen *seen = &the_world.log[i];
        count += seen->server == server && seen->kind == ASK && seen->result;
    }
    return count;
}

/* --------------------------------------------------------------------------------------- queues */

TEST(a_waiter_asks_without_a_ticket_and_then_queues_with_one_score)
{
    quorum_begin(".....", 2);
    set_clocks("01200");
    holder_in(0, ONCE);
    waiting_in(1, PATIENT);
    the_world.log_count = 0;
    int64_t newest = server_now_us(on(2));
    waiting_in(1, PATIENT);
    assert_queued("22222");
    assert_int_equal(seen_count(ASK), 10);
    for (int i = 0; i < 5; i++) {
        assert_int_equal(world_nth(&the_world, ASK, i)->letter, 0);
        assert_int_equal((int64_t)world_ticket(on(i), "k", 2)->score, newest + 1000 * LATENCY);
    }
    quorum_end();
}

TEST(a_release_hands_the_lock_to_the_first_waiter_without_another_command)
{
    struct call *calls[5];
    quorum_begin(".....", 5);
    for (int i = 0; i < 5; i++) {
        calls[i] = i == 0 ? holder_in(0, ONCE) : waiting_in(i, PATIENT);
    }
    the_world.log_count = 0;
    for (int i = 1; i < 5; i++) {
        assert_hands_over(TRIP, calls[i - 1], calls[i]);
        assert_int_equal(stats_of(calls[i]->factory).handed_over, 1);
    }
    assert_stored("44444");
    assert_int_equal(seen_count(RELEASE), 4 * 5);
    assert_int_equal(seen_count(ASK) + seen_count(EXTEND), 0);
    quorum_end();
}

TEST(waiters_keep_their_order_when_a_minority_fails)
{
    static const char *const faults[] = {"kk...", ".s.s.", "b...k", "..yy.", "d...d"};
    for (size_t i = 0; i < 2 * COUNT(faults); i++) {
        quorum_begin(".....", 3);
        struct call *holder = holder_in(0, RENEWED);
        struct call *first = waiting_in(1, PATIENT);
        strike(faults[i / 2]);
        struct call *second = waiting_in(2, PATIENT);
        /* After a long wait, the first lease is short. */
        run(i % 2 == 0 ? 0 : 2 * DLOCKI_LONG_WAIT_US / 1000);
        assert_hands_over(SETTLE, holder, first);
        assert_true(dlock_remaining_ms(&first->lock) > LEASE / 2);
        assert_hands_over(SETTLE, first, second);
        quorum_end();
    }
}

TEST(a_waiter_gets_a_lock_that_expires)
{
    quorum_begin(".....", 1);
    for (int i = 0; i < 5; i++) {
        world_hold(on(i), "k", 1000 + i);   /* as another library would */
    }
    struct call *call = waiting_in(0, PATIENT);
    assert_succeeds(1000, call);
    call = waiting_in(0, PATIENT);
    assert_succeeds(LEASE, call);
    quorum_end();
}

TEST(a_dead_waiter_is_skipped)
{
    quorum_begin(".....", 3);
    struct call *holder = holder_in(0, ONCE);
    waiting_in(1, PATIENT);
    struct call *waiter = waiting_in(2, PATIENT);
    the_crowd.stopped[1] = true;
    world_cut(&the_world, ANY_SIDE, the_crowd.factories[1]);
    assert_hands_over(TRIP, holder, waiter);
    quorum_end();
}

TEST(a_wait_ends_at_wait_ms_with_the_reason)
{
    static const struct {
        const char *before, *meanwhile;
        int code;
    } scenes[] = {
        {"hhhhh", ".....", DLOCK_TIMEOUT},     {"hhh..", ".....", DLOCK_TIMEOUT},
        {"kshhh", ".....", DLOCK_TIMEOUT},     {"kkh..", ".....", DLOCK_TIMEOUT},
        {"ssh..", ".....", DLOCK_TIMEOUT},     {"rrhhh", ".....", DLOCK_TIMEOUT},
        {"kkk..", ".....", DLOCK_UNREACHABLE}, {"..sss", ".....", DLOCK_UNREACHABLE},
        {"hhhhh", "kkk..", DLOCK_UNREACHABLE}, {"hhhhh", "sssss", DLOCK_UNREACHABLE},
    };
    for (size_t i = 0; i < COUNT(scenes); i++) {
        quorum_begin(scenes[i].before, 1);
        struct call *call = waiting_in(0, WITH(.wait_ms = 4000));
        strike(scenes[i].meanwhile);
        assert_fails(4000, call, scenes[i].code);
        assert_int_equal(call->told_at, WORLD_START + 4000);
        quorum_end();
    }
}

TEST(a_wait_ends_when_a_majority_refuses)
{
    quorum_begin("hhhhh", 1);
    struct call *call = waiting_in(0, PATIENT);
    for (int i = 0; i < 3; i++) {
        several_answer(i, ASK, "-NOPERM no permissions to access a key\r\n")->times = 0;
    }
    assert_fails(CHECK, call, DLOCK_REFUSED);
    call = ask_for(0, PATIENT);
    assert_fails(SETTLE, call, DLOCK_REFUSED);
    quorum_end();
}

TEST(a_waiter_polls_the_servers_that_cannot_notify_it)
{
    struct call *holder = quorum_holder("...", ONCE);
    world_switches(on(0))->no_subscribe = true;
    struct call *waiter = waiting_in(1, PATIENT);
    assert_hands_over(SETTLE, holder, waiter);
    assert_stored(".11");
    world_switches(on(1))->no_subscribe = true;
    world_switches(on(2))->no_subscribe = true;
    struct call *poller = ask_for(0, PATIENT);
    run(CHECK);
    assert_hands_over(PAUSE, waiter, poller);
    quorum_end();
}

TEST(a_waiter_outlasts_an_outage)
{
    static const char *const outages[] = {"kkkkk", "kkk..", "sss..", "bbbbb", "rrk.."};
    for (size_t i = 0; i < 2 * COUNT(outages); i++) {
        quorum_begin(outages[i / 2], 1);
        struct call *call = waiting_in(0, WITH(.wait_ms = DLOCK_FOREVER, .no_queue = i % 2));
        run(LEASE);
        assert_in_range(server_at(0)->connects, 1, 5 * LEASE / 1000);
        assert_in_range(several_seen(4, ASK), 0, LEASE / DLOCK_DEFAULT_RETRY_MIN_MS);
        strike("+++..");
        assert_succeeds(BOUND + RECONNECT, call);
        quorum_end();
    }
}

TEST(retry_count_limits_the_attempts)
{
    static const char *const scenes[] = {"hhhhh", "hhh..", "hkk..", "hhhss", "kkk.."};
    for (size_t i = 0; i < 2 * COUNT(scenes); i++) {
        quorum_begin(scenes[i / 2], 1);
        struct call *call =
            waiting_in(0, WITH(.retry_count = 3, .retry_delay_ms = 400, .no_queue = i % 2));
        assert_int_equal(world_ticket_count(on(0)), i % 2 == 0 && scenes[i / 2][0] == 'h');
        assert_fails(1200, call, scenes[i / 2][0] == 'h' ? DLOCK_BUSY : DLOCK_UNREACHABLE);
        assert_true(call->told_at >= WORLD_START + 1200);
        assert_null(strstr(dlock_why(&call->lock)->text, "Only one attempt"));
        quorum_end();
    }
}

TEST(no_queue_holds_nothing_between_its_attempts)
{
    quorum_begin("hhh..", 1);
    struct call *call =
        waiting_in(0, WITH(.wait_ms = AGES, .no_queue = true, .retry_delay_ms = 200));
    assert_stored("hhh..");
    assert_int_equal(world_inbox_count(&the_world), 0);
    strike("f....");
    assert_succeeds(200, call);
    quorum_end();
}

static void free_everywhere(struct world *world)
{
    (void)world;
    strike("fffff");
}

TEST(cancel_stop_close_and_timeout_leave_nothing_at_any_moment)
{
    for (int i = 0; i < 4 * 36; i++) {
        int at = i / 4;
        quorum_begin(".....", 2);
        set_clocks("01234");
        set_distances("00112", 1);
        strike("hh.hh");
        world_at(&the_world, 22, free_everywhere);
        struct call *call = ask_for(1, WITH(.wait_ms = i % 4 == 3 ? at + 1 : AGES));
        call->on_done = crowd_pass_on;
        run(at);
        bool pending = call->told == 0;
        dlock_cancel(i % 4 == 0 ? &call->lock : NULL);
        dlock_stop(i % 4 == 1 ? call->factory : NULL);
        if (i % 4 == 2) {
            close_factory(1);
        }
        run(1);
        assert_int_equal(call->told, 1);
        assert_int_equal(dlock_why(&call->lock)->code == DLOCK_CANCELLED, pending && i % 4 != 3);
        assert_queued("00000");
        assert_stored(".....");
        quorum_end();
    }
}

TEST(a_holder_leaves_the_queues_that_have_not_served_it)
{
    quorum_begin("hhhhh", 1);
    struct call *call = waiting_in(0, PATIENT);
    strike("fff..");
    assert_succeeds(SETTLE, call);
    crowd_pass_on(call);
    assert_queued("00000");
    strike("...ff");
    assert_stored(".....");
    quorum_end();
}

TEST(acquire_all_renews_its_first_key_while_it_waits)
{
    static const char *const keys[] = {"k", "a"};
    static dlock_lock locks[2];
    dlock_factory *factory = quorum_begin("khhhh", 1);
    assert_no(dlock_acquire_all(factory, locks, keys, 2, WITH(.wait_ms = 100)), locks,
              DLOCK_TIMEOUT);
    run(SETTLE);
    assert_string_equal(stored("a"), ".....");
    the_world.log_count = 0;
    world_at(&the_world, 3 * LEASE, free_everywhere);
    assert_yes(dlock_acquire_all(factory, locks, keys, 2, PATIENT), locks);
    assert_string_equal(stored("a"), ".0000");
    assert_int_equal(seen_granted(1), 1);
    assert_true(dlock_remaining_ms(&locks[1]) > LEASE / 2);
    run(LEASE + SETTLE);
    assert_false(dlock_is_acquired(&locks[1]));
    assert_string_equal(stored("a"), ".....");
    quorum_end();
}

/* ------------------------------------------------------------------------------- partial grants */

TEST(a_partial_grant_makes_the_waiter_ask_the_other_servers)
{
    quorum_begin("hhhhh", 1);
    struct call *call = waiting_in(0, PATIENT);
    strike("fdddd");
    assert_succeeds(SETTLE, call);
    quorum_end();
}

TEST(a_partial_grant_is_released_and_the_other_places_are_kept)
{
    quorum_begin("hhhhh", 1);
    struct call *call = waiting_in(0, PATIENT);
    strike("ff...");
    run(3 * SETTLE);
    assert_true(several_seen(0, RELEASE) > 0);
    assert_int_equal(several_seen(4, RELEASE), 0);
    strike("..f..");
    assert_succeeds(3 * SETTLE, call);
    quorum_end();
}

/* This is the normal state after a server has returned. */
TEST(a_waiter_does_not_flood_the_servers_while_a_minority_is_free)
{
    quorum_begin("hhh..", 1);
    struct call *call = waiting_in(0, PATIENT);
    run(LEASE);
    assert_in_range(the_world.served, 0, 5 * LEASE / 100);
    strike("f....");
    assert_succeeds(3 * SETTLE, call);
    quorum_end();
}

TEST(a_waiter_that_has_had_a_minority_for_long_gets_most_of_its_lease)
{
    for (int i = 0; i < 20; i++) {
        quorum_begin("hh.", 1);
        struct call *call =
            waiting_in(0, &(dlock_options){.expiry_ms = 500, .wait_ms = AGES, .no_fence = true});
        run(2000 + 50 * i);
        strike("f..");
        assert_succeeds(SETTLE, call);
        assert_in_range(dlock_remaining_ms(&call->lock), 250, 500);
        quorum_end();
    }
}

TEST(the_first_waiter_is_not_overtaken_while_a_minority_is_free)
{
    for (int i = 0; i < 20; i++) {
        quorum_begin("hhh..", 2);
        set_distances("04800", 1);
        struct call *first = waiting_in(0, PATIENT);
        run(PAUSE);
        waiting_in(1, PATIENT);
        run(100 + 7 * i);
        strike("fff..");
        assert_succeeds(2 * SETTLE, first);
        quorum_end();
    }
}

TEST(a_partial_grant_that_was_broken_is_acquired_again)
{
    quorum_begin("hhh", 1);
    struct call *call = waiting_in(0, PATIENT);
    strike("f..");
    run(TRIP);
    ghost_run(on(0), SCRIPT_TEXT(BREAK), "k", "", "");
    run(TRIP);
    strike(".f.");
    assert_succeeds(SETTLE, call);
    quorum_end();
}

TEST(three_waiters_that_split_the_servers_are_all_served)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        quorum_begin("hhhhh", 3);
        the_world.seed = seed;
        for (int i = 0; i < 3; i++) {
            waiting_in(i, PATIENT)->on_done = crowd_pass_on;
        }
        for (int i = 0; i < 5; i++) {   /* the first i / 2 waiters lose their places */
            for (int lost = 0; lost < i / 2; lost++) {
                ghost_run(on(i), "redis.call('ZPOPMIN', KEYS[2])", "k", "", "");
            }
        }
        strike("fffff");
        assert_string_equal(stored("k"), "00112");
        run(PAUSE);
        for (int i = 0; i < 3; i++) {
            assert_succeeds(0, &the_crowd.calls[i]);
        }
        quorum_end();
    }
}

/* `split`: for each server, the client whose request arrives first, or a fault. */
static void split_single_attempts(const char *split)
{
    quorum_begin(".....", 3);
    for (int client = 0; client < 3; client++) {
        works_again(the_crowd.factories[client], "warm");
    }
    run(SETTLE);
    for (int i = 0; i < 5; i++) {
        server_strike(i, split[i] > '9' ? split[i] : '.');
    }
    for (int client = 0; client < 3; client++) {
        for (int i = 0; i < 5; i++) {
            server_at(i)->latency_ms = split[i] == '0' + client ? 0 : 10;
        }
        ask_for(client, ONCE);
        run(0);
    }
}

TEST(one_of_the_single_attempts_that_split_the_servers_succeeds)
{
    static const char *const splits[] = {"00112", "01122", "21100", "k0011",
                                         "s0011", "0112s", "ks012"};
    for (size_t i = 0; i < sizeof splits / sizeof splits[0]; i++) {
        int winner = *strpbrk(splits[i], "012") - '0';
        split_single_attempts(splits[i]);
        assert_succeeds(REPLY / 2, &the_crowd.calls[winner]);
        assert_fails(0, &the_crowd.calls[(winner + 1) % 3], DLOCK_BUSY);
        assert_fails(0, &the_crowd.calls[(winner + 2) % 3], DLOCK_BUSY);
        quorum_end();
    }
}

TEST(a_single_attempt_waits_for_the_server_that_decides_a_split)
{
    quorum_begin(".hhhh", 1);
    set_distances("20000", 10);
    struct call *call = ask_for(0, ONCE);
    run(60);
    strike(".ffff");
    assert_succeeds(PAUSE, call);
    quorum_end();
}

TEST(a_tie_break_against_a_real_holder_ends_with_busy)
{
    quorum_begin(".hhkk", 1);
    join(NULL, &(dlock_config){.connect_timeout_ms = 40, .command_timeout_ms = 40});
    for (int i = 0; i < 3; i++) {   /* the defaults, short time-outs, a short lease */
        struct call *call = ask_for(i % 2, &(dlock_options){.expiry_ms = i < 2 ? LEASE : 80});
        assert_fails(PAUSE, call, DLOCK_BUSY);
        assert_stored(".hh..");
    }
    quorum_end();
}

TEST(a_waiter_gives_distant_servers_time_for_their_grants)
{
    struct call *holder = quorum_holder(".....", ONCE);
    set_distances("00444", 10);
    struct call *waiter = waiting_in(1, PATIENT);
    run(REPLY);
    crowd_release(holder);
    assert_succeeds(2 * (80 + TRIP), waiter);
    assert_int_equal(several_seen(0, RELEASE), 1);
    quorum_end();
}

/* ------------------------------------------------------------------------------------ the fence */

static int servers_that_know(uint64_t fence)
{
    int count = 0;
    for (int i = 0; i < the_world.server_count; i++) {
        count += world_counter(on(i), "k") >= fence;
    }
    return count;
}

TEST(the_fence_is_the_median_if_all_servers_reply)
{
    works_again(quorum_begin(".....", 1), "a");
    set_clocks("43012");
    set_distances("00011", 1);   /* waiting for these two is faster than another round trip */
    uint64_t fence = holder_in(0, ONCE)->fence;
    assert_int_equal(fence, world_counter(on(4), "k"));
    assert_int_equal(seen_count(EXTEND), 0);
    quorum_end();
}

TEST(a_majority_stores_the_fence_before_the_caller_gets_it)
{
    static const char *const scenes[][3] = {{"...kk", "90000", "kk.++"},
                                            {"s....", "01234", "+..kk"},
                                            {"....", "0123", "...k"},
                                            {"..", "10", ".."},
                                            {".h.", "001", ".fk"}};
    for (size_t i = 0; i < COUNT(scenes); i++) {
        quorum_begin(scenes[i][0], 2);
        set_clocks(scenes[i][1]);
        struct call *first = ask_for(0, ONCE);
        assert_succeeds(SETTLE, first);
        assert_true(servers_that_know(first->fence) >= majority());
        assert_yes(dlock_release(&first->lock), &first->lock);
        strike(scenes[i][2]);
        run(SETTLE);
        assert_true(holder_in(1, ONCE)->fence > first->fence);
        quorum_end();
    }
}

TEST(a_fence_that_no_majority_confirms_is_not_used)
{
    static const enum fault_kind faults[] = {FAULT_DEAF, FAULT_MUTE, FAULT_CLOSE_BEFORE,
                                             FAULT_ANSWER};
    for (size_t i = 0; i < COUNT(faults); i++) {
        quorum_begin("...kk", 1);
        set_clocks("90000");
        struct fault *fault = several_fault(1, faults[i], EXTEND);
        fault->times = 0;
        fault->text = SAYS_LATER;
        struct call *call = ask_for(0, ONCE);
        assert_fails(BOUND, call, DLOCK_UNREACHABLE);
        assert_in_range(several_seen(1, EXTEND), 1, 20);
        run(BOUND);
        quorum_end();
    }
}

TEST(a_fence_is_stored_only_where_the_lock_is_still_held)
{
    quorum_begin("...kk", 1);
    set_clocks("90000");
    struct call *call = ask_for(0, ONCE);
    seen_next(ASK);
    strike(".h...");
    assert_false(within(BOUND, call));
    assert_true(world_counter(on(1), "k") < world_counter(on(0), "k"));
    quorum_end();
}

TEST(a_fence_survives_a_rolling_restart_under_its_holder)
{
    quorum_begin("...", 2);
    set_clocks("900");
    strike("..k");
    struct call *holder = holder_in(0, RENEWED);
    strike("..+");
    run(LEASE);
    strike(".y.");
    run(DLOCK_DEFAULT_ABSTAIN_MS + LEASE);
    strike("k..");
    struct call *waiter = waiting_in(1, PATIENT);
    assert_hands_over(SETTLE, holder, waiter);
    quorum_end();
}

/* ----------------------------------------------------------------------------------- contention */

static uint64_t last_fence;
static int turns[CROWD_CALLS];

static void take_turn(struct call *call)
{
    assert_yes(call->answer, &call->lock);
    assert_true(call->fence > last_fence);
    last_fence = call->fence;
    judge_holder(call);
    crowd_pass_on(call);
    if (++turns[call - the_crowd.calls] < 4) {
        crowd_start(call, "k", PATIENT);
    }
}

/* The fault hits the n-th message or command of a server that is spare, or that is needed. */
TEST(no_single_fault_breaks_a_hand_off)
{
    static const enum fault_kind faults[] = {FAULT_CLOSE_BEFORE, FAULT_CLOSE_AFTER, FAULT_DEAF,
                                             FAULT_MUTE,         FAULT_DELAY,       FAULT_ANSWER};
    for (size_t i = 0; i < 2 * 20 * COUNT(faults); i++) {
        int nth = (int)(i / 2 % 20);
        quorum_begin(i % 2 == 0 ? "..." : "...kk", 2);
        set_clocks("012");
        struct fault *fault =
            several_fault(i % 3, faults[i / 2 / 20], nth < 2 ? A_MESSAGE : ANY_COMMAND);
        fault->skip = nth < 2 ? nth : nth - 2;
        fault->delay_ms = 300;
        fault->text = SAYS_LATER;
        last_fence = 0;
        for (int j = 0; j < 2; j++) {
            turns[j] = 2;
            ask_for(j, WITH(.wait_ms = AGES, .label = "first"))->on_done = take_turn;
        }
        run(i % 2 == 0 ? PAUSE : CHECK + BOUND);
        assert_int_equal(the_crowd.told, 4);
        run(BOUND);
        quorum_end();
    }
}

/* The servers' clocks tick once a millisecond, and a server orders equal scores by their owners. */
TEST(calls_of_one_factory_that_queue_at_the_same_instant_keep_their_order)
{
    quorum_begin("hhh..", 1);
    for (int i = 0; i < 20; i++) {
        ask_for(0, PATIENT)->on_done = crowd_pass_on;
    }
    run(PAUSE);
    strike("fff..");
    run(PAUSE);
    for (int i = 0; i < 20; i++) {
        assert_int_equal(the_crowd.calls[i].order, i + 1);
    }
    quorum_end();
}

TEST(clients_that_start_together_all_get_their_turns)
{
    static const char *const scenes[] = {".....", "..", "...", "....", "k...k", ".s.s."};
    for (size_t i = 0; i < 4 * COUNT(scenes); i++) {
        quorum_begin(scenes[i / 4], 3);
        the_world.seed = i;
        the_world.any_order = true;
        for (int j = 0; j < the_world.server_count; j++) {
            server_at(j)->latency_ms = i & 1 ? world_pick(&the_world, 4) : 0;
            server_at(j)->ahead_ms = i & 2 ? world_pick(&the_world, HOUR) : 0;
        }
        last_fence = 0;
        for (int j = 0; j < 6; j++) {
            turns[j] = 0;
            ask_for(j % 3, PATIENT)->on_done = take_turn;
        }
        run(REPLY - SETTLE);
        if (the_crowd.told != 6 * 4) {
            fail_msg("scene %zu: %d turns", i, the_crowd.told);
        }
        quorum_end();
    }
}

/* The two near servers have different fences, and an extend raises that of the nearest. */
TEST(the_fence_does_not_wait_for_a_server_that_is_known_to_be_far)
{
    enum { NEAR_TRIP = 2 * (10 + LATENCY) };
    dlock_factory *factory = quorum_begin("...", 1);
    set_distances("016", 10);
    set_clocks("010");
    for (int i = 0; i < 3; i++) {
        works_again(factory, "warm");
        run(REPLY);
    }

    struct call *call = ask_for(0, ONCE);
    assert_succeeds(NEAR_TRIP + NEAR_TRIP / 2, call);
    quorum_end();
}

/* Each call has a poll under way at some distance from its deadline. */
TEST(a_distant_quorum_that_answers_is_not_silent)
{
    enum { DISTANT = 600, STEPS = 12 };
    for (int i = 0; i < STEPS; i++) {
        dlock_factory *factory = quorum_begin("hhh", 1);
        works_again(factory, "warm");
        set_distances("111", DISTANT / 2);
        struct call *call =
            ask_for(0, &(dlock_options){.wait_ms = (5 * STEPS + i) * DISTANT / STEPS,
                                        .retry_delay_ms = 10,
                                        .no_queue = true});
        assert_fails(7 * DISTANT, call, DLOCK_TIMEOUT);
        run(2 * DISTANT);
        quorum_end();
    }
}

TEST(the_wait_for_a_silent_server_does_not_outlast_a_short_lease)
{
    quorum_begin(".k.sh", 1);
    struct call *call = ask_for(0, &(dlock_options){.expiry_ms = 80});
    assert_fails(PAUSE, call, DLOCK_BUSY);
    quorum_end();
}

int main(void)
{
    return run_suite();
}
