/* Asks on a young server wait for the holders to put their locks back: see src/net/restart.h. */
#include "tests/engine/renewal/crashes.h"

#define SAYS_RESTARTED "has just restarted"

/* --------------------------------------------------------------------------------------- scenes */

/* The server is a Redis 7, whose mark counts, and has just started with no script. */
static void redis_7_starts(void)
{
    world_switches(on(0))->checks_rights = true;
    strike("y");
    model_forget_scripts(on(0)->model);
}

/* Ends a call while it waits for the holders. */
static void give_up(struct call *call)
{
    dlock_cancel(&call->lock);
    assert_fails(SETTLE, call, DLOCK_CANCELLED);
}

/* ------------------------------------------------------------------------------------- acquires */

TEST(a_single_attempt_waits_a_second_for_a_free_lock)
{
    static const dlock_options kinds[] = {
        {.expiry_ms = LEASE},
        {.expiry_ms = LEASE, .no_fence = true},
        {.expiry_ms = LEASE, .holders = 2},
        {.expiry_ms = LEASE, .label = "backup"},
        {.expiry_ms = LEASE, .fail_open = true},
    };
    for (size_t i = 0; i < COUNT(kinds); i++) {
        scene_on(&single);
        crash(&single);
        struct call *first = ask_for(RIVAL, &kinds[i]);
        assert_false(within(GRACE / 2, first));
        struct call *second = crowd_acquire(&the_crowd, RIVAL, "other", &kinds[i]);
        assert_false(within(GRACE / 2 - SETTLE, second));

        assert_succeeds(2 * SETTLE, first);
        assert_succeeds(SETTLE, second);
        assert_false(dlock_is_degraded(&first->lock));
        servers_end();
    }
}

TEST(a_new_process_with_a_short_wait_outlasts_the_second)
{
    for (int fail_open = 0; fail_open < 2; fail_open++) {
        single_build();
        strike("y");
        struct call *call = ask_for(0, WITH(.wait_ms = 100, .fail_open = fail_open));
        assert_false(within(GRACE, call));
        assert_mentions(dlock_why(&call->lock)->text, SAYS_RESTARTED);
        assert_succeeds(2 * SETTLE, call);
        assert_false(dlock_is_degraded(&call->lock));
        assert_in_range(seen_count(ASK), 3, 4);
        servers_end();
    }
}

/* The time is not derived from GRACE: TCP and proxies retry a connection after one second. */
TEST(an_ask_waits_for_a_holder_whose_proxy_retries_after_a_second)
{
    struct call *holder = holder_on(&single, PLAIN);
    the_crowd.stopped[HOLDER] = true;
    crash(&single);
    struct call *rival = ask_for(RIVAL, ONCE);
    run(SECOND + 2 * SETTLE);

    holder_continues();
    assert_int_equal(holder->lost, 0);
    assert_fails(GRACE, rival, DLOCK_BUSY);
    servers_end();
}

TEST(a_short_wait_ends_although_the_server_keeps_restarting)
{
    scene_on(&single);
    strike("y");
    struct call *call = ask_for(RIVAL, WITH(.wait_ms = 100));
    run(GRACE - 100);
    strike("y");
    assert_fails(100 + DLOCKI_DEFERRED_MS + 2 * SETTLE, call, DLOCK_UNREACHABLE);
    servers_end();
}

TEST(a_short_wait_for_a_lock_that_is_back_ends_soon_after_the_second)
{
    holder_on(&single, PLAIN);
    crash(&single);
    struct call *call = ask_for(RIVAL, WITH(.wait_ms = 100));
    assert_false(within(GRACE, call));
    assert_fails(DLOCKI_DEFERRED_MS + 2 * SETTLE, call, DLOCK_TIMEOUT);
    servers_end();
}

TEST(one_late_reply_does_not_lengthen_a_short_wait)
{
    enum { LATE = 300 };
    holder_on(&single, PLAIN);
    crash(&single);
    struct call *first = crowd_acquire(&the_crowd, RIVAL, "other", ONCE);
    run(2 * SETTLE);
    several_fault(0, FAULT_DELAY, ASK)->delay_ms = LATE;
    struct call *call = ask_for(RIVAL, WITH(.wait_ms = LATE + SETTLE));

    assert_succeeds(GRACE, first);
    assert_fails(DLOCKI_DEFERRED_MS + 2 * SETTLE, call, DLOCK_TIMEOUT);
    servers_end();
}

TEST(a_writer_does_not_queue_until_all_readers_can_be_back)
{
    struct call *late = holder_on(&single, LONG(.holders = DLOCK_SHARED));
    struct call *early = newcomer_takes(LONG(.holders = DLOCK_SHARED));
    struct call *writer = ask_for(RIVAL, PATIENT);
    run(5 * SECOND);
    the_crowd.stopped[HOLDER] = the_crowd.stopped[RIVAL] = true;
    crash(&single);
    run(PAUSE);

    the_crowd.stopped[RIVAL] = false;
    run(PAUSE);
    assert_writer_waits_for_late_reader(early, late, writer);
    servers_end();
}

/* The waiter asks before the holder is back, and so gets the reply RESTARTED. */
static struct call *deferred_waiter(void)
{
    struct call *waiter = ask_for(RIVAL, PATIENT);
    run(5 * SECOND);
    the_crowd.stopped[HOLDER] = true;
    crash(&single);
    (void)seen_next(ASK);
    holder_continues();
    return waiter;
}

/* The crash has erased the first waiter's ticket, so no script warns the second after a cancel. */
TEST(a_hint_passes_a_waiter_that_waits_for_the_holders)
{
    struct call *holder = holder_on(&single, PLAIN);
    struct call *first = deferred_waiter();

    struct call *second = ask_for(RIVAL, PATIENT);
    run(SETTLE);
    assert_yes(dlock_release_after(&holder->lock, 1), &holder->lock);
    run(SETTLE);
    dlock_cancel(&first->lock);
    assert_fails(SETTLE, first, DLOCK_CANCELLED);
    assert_succeeds(GRACE, second);
    servers_end();
}

TEST(a_waiter_gets_hints_again_once_it_is_back_in_line)
{
    struct call *holder = holder_on(&single, PLAIN);
    struct call *waiter = deferred_waiter();
    run(GRACE);

    assert_yes(dlock_release_after(&holder->lock, 1), &holder->lock);
    assert_succeeds(SETTLE, waiter);
    servers_end();
}

/* The two keys are on different masters, and each has its own second. */
TEST(all_keys_of_a_call_outlast_their_seconds)
{
    static const char *const keys[] = {"b", "k"};
    static dlock_lock locks[2];
    masters_build();
    strike("yyy...");
    assert_true(dlock_acquire_all(the_crowd.factories[0], locks, keys, 2, WITH(.wait_ms = 100)));
    assert_string_equal(world_holder(on(HOME), "k"), dlock_owner(&locks[1]));
    servers_end();
}

TEST(many_free_keys_do_not_fail_through_that_second)
{
    enum { KEYS = 1000 };
    static char names[KEYS][8];
    static const char *keys[KEYS];
    static dlock_lock locks[KEYS];
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(names[i], sizeof names[i], "k%03d", i);
        keys[i] = names[i];
    }

    single_build();
    strike("y");
    the_world.latency_ms = SETTLE;
    assert_yes(dlock_acquire_all(the_crowd.factories[0], locks, keys, KEYS, WITH(.wait_ms = 1200)),
               locks);
    assert_true(dlock_release_all(locks, KEYS));
    servers_end();
}

TEST(only_the_first_process_waits_from_redis_7_on)
{
    for (int is_7 = 0; is_7 < 2; is_7++) {
        single_build();
        redis_7_starts();
        world_switches(on(0))->checks_rights = is_7;
        assert_in_range(pair_ms(the_crowd.factories[0], "k"), GRACE, GRACE + 2 * SETTLE);

        assert_int_equal(within(2 * SETTLE, newcomer_asks(ONCE)), is_7);
        run(GRACE + SETTLE);
        assert_int_equal(seen_count(REQUEST_LEAVE_MARK), is_7 ? 1 : 2);
        servers_end();
    }
}

TEST(calls_keep_their_order_on_a_marked_server)
{
    enum { CALLS = 4 };
    single_build();
    redis_7_starts();
    struct call *holder = newcomer_takes(ONCE);
    struct call *calls[CALLS];
    for (int i = 0; i < CALLS; i++) {
        calls[i] = ask_for(0, PATIENT);
        run(1);
    }
    run(PAUSE);

    for (int i = 0; i < CALLS; holder = calls[i++]) {
        assert_hands_over(SETTLE, holder, calls[i]);
    }
    servers_end();
}

/* The first call makes the factory look for the mark. The second is deferred while the mark's
 * reply is due. An ask of a later call would be deferred earlier, or not at all, and win. */
TEST(no_ask_overtakes_a_deferred_one_while_the_mark_is_sought)
{
    single_build();
    redis_7_starts();
    release(newcomer_takes(ONCE));
    (void)crowd_acquire(&the_crowd, 0, "other", ONCE);
    run(1);
    struct call *first = ask_for(0, ONCE);
    for (int ms = 0; ms < 2 * TRIP; ms++) {
        run(1);
        (void)ask_for(0, ONCE);
    }

    assert_succeeds(SETTLE, first);
    run(SETTLE);
    servers_end();
}

/* The program only starts calls, which fires no timer. But a start reads the mark's reply. */
TEST(no_ask_overtakes_a_deferred_one_while_the_event_loop_is_busy)
{
    single_build();
    redis_7_starts();
    struct call *first = ask_for(0, PATIENT);
    run(SETTLE);

    the_crowd.stopped[0] = true;
    run(GRACE);
    for (int i = 0; i < 3; i++) {
        (void)ask_for(0, ONCE);
        run(SETTLE);
    }
    the_crowd.stopped[0] = false;

    assert_succeeds(SETTLE, first);
    run(SETTLE);
    servers_end();
}

TEST(a_short_wait_stays_short_on_a_marked_server)
{
    single_build();
    redis_7_starts();
    (void)newcomer_takes(ONCE);
    struct call *call = ask_for(0, WITH(.wait_ms = SETTLE));
    assert_fails(3 * SETTLE, call, DLOCK_TIMEOUT);
    servers_end();
}

/* The ask, the search for the mark, and the next ask each take longer than wait_ms allows. */
TEST(a_new_process_outlasts_the_search_for_the_mark_of_a_distant_server)
{
    single_build();
    redis_7_starts();
    release(newcomer_takes(ONCE));
    server_at(0)->latency_ms = 100;
    struct call *call = newcomer_asks(WITH(.wait_ms = 450));
    assert_succeeds(GRACE, call);
    servers_end();
}

TEST(fail_open_applies_if_the_server_freezes_during_the_second)
{
    for (int wait_ms = 100; wait_ms < 3 * SECOND; wait_ms += 600) {
        single_build();
        redis_7_starts();
        struct call *call = ask_for(0, WITH(.wait_ms = wait_ms, .fail_open = true));
        run(GRACE - SETTLE);
        several_stop(0);
        assert_succeeds(3 * SECOND, call);
        assert_true(dlock_is_degraded(&call->lock));
        several_continue(0);
        servers_end();
    }
}

TEST(a_proxy_that_hangs_up_on_the_name_does_not_spoil_the_mark)
{
    single_build();
    redis_7_starts();
    release(newcomer_takes(ONCE));
    several_fault(0, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SETNAME)->times = 0;
    join(NULL, &(dlock_config){.client_name = "billing"});
    struct call *call = ask_for(the_crowd.factory_count - 1, ONCE);
    assert_succeeds(GRACE / 2, call);
    servers_end();
}

/* A proxy or a server may close a connection that has been idle for a second. */
TEST(the_connection_does_not_idle_through_the_second)
{
    single_build();
    redis_7_starts();
    struct call *call = ask_for(0, ONCE);
    run(SETTLE);
    const int commands = several_seen(0, ANY_COMMAND);
    run(GRACE * 2 / 3);
    assert_int_equal(several_seen(0, ANY_COMMAND), commands + 1);
    assert_succeeds(GRACE / 2, call);
    servers_end();
}

TEST(no_mark_is_left_before_the_second_is_over)
{
    single_build();
    redis_7_starts();
    struct call *first = ask_for(0, ONCE);
    run(GRACE - SETTLE);
    struct call *second = newcomer_asks(WITH(.wait_ms = MINUTE));
    assert_succeeds(3 * SETTLE, first);
    release(first);
    assert_false(within(GRACE / 2, second));
    assert_succeeds(GRACE, second);
    servers_end();
}

TEST(a_process_that_has_just_failed_to_connect_does_not_trust_the_mark)
{
    scene_on(&single);
    strike("k");
    struct call *call = ask_for(RIVAL, PATIENT);
    run(SECOND);
    the_crowd.stopped[RIVAL] = true;
    redis_7_starts();
    works_again(the_crowd.factories[HOLDER], "other");

    the_crowd.stopped[RIVAL] = false;
    assert_false(within(GRACE, call));
    assert_succeeds(PAUSE, call);
    servers_end();
}

TEST(a_factory_leaves_the_mark_although_its_call_was_cancelled)
{
    for (int closes = 0; closes < 2; closes++) {
        masters_build();
        world_switches(on(HOME))->checks_rights = true;
        strike(masters.returns);
        model_forget_scripts(on(HOME)->model);
        join(NULL, &(dlock_config){.command_timeout_ms = GRACE / 10});
        struct call *call = ask_for(1, PATIENT);
        run(PAUSE);
        give_up(call);

        if (closes) {
            dlock_close(the_crowd.factories[1]);
            the_crowd.factories[1] = NULL;
        }
        run(closes ? SETTLE : GRACE);
        struct call *next = newcomer_asks(ONCE);
        assert_succeeds(3 * SETTLE, next);
        servers_end();
    }
}

TEST(no_mark_follows_on_the_next_connection)
{
    single_build();
    redis_7_starts();
    struct call *call = ask_for(0, PATIENT);
    run(PAUSE);
    give_up(call);

    redis_7_starts();
    run(2 * GRACE);
    assert_false(within(GRACE, ask_for(0, PATIENT)));
    servers_end();
}

TEST(abstain_ms_0_turns_the_wait_and_the_traces_off)
{
    single_build();
    strike("y");
    join(NULL, &(dlock_config){.abstain_ms = DLOCK_NO_ABSTAIN});
    release(holder_in(1, WITH(.no_fence = true)));
    assert_int_equal(world_key_count(on(0)), 0);
    servers_end();
}

TEST(a_server_that_rejects_writes_begins_no_second)
{
    single_build();
    redis_7_starts();
    world_switches(on(0))->read_only = true;
    struct call *call = ask_for(0, PATIENT);
    run(3 * GRACE);
    assert_int_equal(seen_count(REQUEST_LEAVE_MARK), 0);
    world_switches(on(0))->read_only = false;
    assert_succeeds(3 * GRACE, call);
    servers_end();
}

static void assert_loading_reply_causes_wait(void)
{
    several_answer(0, ASK, SAYS_LATER);
    struct call *call = ask_for(0, PATIENT);
    assert_false(within(GRACE, call));
    assert_succeeds(2 * PAUSE, call);
}

TEST(a_process_that_finds_the_server_loading_waits)
{
    single_build();
    strike("y");
    run(10 * SECOND);
    assert_loading_reply_causes_wait();
    servers_end();
}

TEST(a_connection_that_ends_while_the_server_loads_spares_no_wait)
{
    single_build();
    strike("y");
    run(10 * SECOND);
    several_answer(0, ASK, SAYS_LATER)->times = 0;
    struct call *call = ask_for(0, PATIENT);
    run(SETTLE);

    several_cut(0, ANY_SIDE);
    run(SETTLE);
    the_world.fault_count = 0;
    assert_false(within(GRACE, call));
    assert_succeeds(2 * PAUSE, call);
    servers_end();
}

TEST(a_marked_server_that_is_busy_once_causes_no_wait)
{
    single_build();
    redis_7_starts();
    pair_ms(the_crowd.factories[0], "k");
    several_answer(0, ASK, SAYS_LATER);
    struct call *call = ask_for(0, PATIENT);
    assert_succeeds(PAUSE + SETTLE, call);
    servers_end();
}

/* A proxy can keep the connection through a restart. */
TEST(a_server_that_is_not_ready_is_checked_again)
{
    scene_on(&single);
    several_start(0);
    assert_loading_reply_causes_wait();
    servers_end();
}

TEST(a_broken_connection_does_not_cut_the_second_short)
{
    scene_on(&single);
    strike("y");
    run(2 * SECOND);
    struct call *call = ask_for(RIVAL, ONCE);
    run(SETTLE);

    several_cut(0, ANY_SIDE);
    run(SETTLE);
    assert_false(within(GRACE / 2, ask_for(RIVAL, ONCE)));
    assert_int_equal(call->told, 0);
    servers_end();
}

TEST(a_late_factory_does_not_wait)
{
    scene_on(&single);
    crash(&single);
    run(DLOCKI_YOUNG_MS + SECOND + SETTLE);
    holder_in(RIVAL, ONCE);
    servers_end();
}

TEST(only_the_first_ask_of_a_connection_checks_a_settled_server)
{
    single_build();
    dlock_factory *factory = the_crowd.factories[0];
    for (int connection = 0; connection < 2; connection++) {
        const int asks = seen_count(ASK);
        pair_ms(factory, "k");
        assert_int_equal(seen_last(ASK)->youth, DLOCKI_YOUTH_CHECK);
        pair_ms(factory, "k");
        assert_int_equal(seen_last(ASK)->youth + seen_last(RELEASE)->youth, DLOCKI_YOUTH_IGNORED);
        assert_int_equal(seen_count(ASK), asks + 2);

        several_cut(0, ANY_SIDE);
        run(SETTLE);
    }
    assert_int_equal(seen_count(REQUEST_SEEK_MARK) + seen_count(REQUEST_LEAVE_MARK), 0);
    servers_end();
}

TEST(a_server_that_keeps_restarting_uses_up_the_attempts)
{
    scene_on(&single);
    strike("y");
    struct call *call = ask_for(RIVAL, WITH(.retry_count = 1));
    for (int i = 0; i < 4 * DLOCKI_AGAIN_MAX; i++) {
        run(GRACE / 2);
        if (call->told == 0) {
            strike("y");
        }
    }
    assert_fails(0, call, DLOCK_UNREACHABLE);
    servers_end();
}

TEST(only_an_ask_that_checks_may_be_told_of_a_restart)
{
    scene_on(&single);
    several_answer(0, ASK, "*1\r\n:7\r\n");
    struct call *call = ask_for(RIVAL, ONCE);
    assert_fails(SETTLE, call, DLOCK_PROTOCOL);
    servers_end();
}

/* --------------------------------------------------------- asks that a proxy delivers too late */

static char late_owner[DLOCKI_OWNER_LENGTH + 1];

/* The call's first ask is held up, and its connection ends. */
static struct call *ask_is_held_up(const dlock_options *options)
{
    several_fault(0, FAULT_CLOSE_BEFORE, ASK);
    struct call *call = ask_for(RIVAL, options);
    memcpy(late_owner, seen_next(ASK)->owner, sizeof late_owner);
    return call;
}

static struct call *ask_is_held_up_after_crash(const dlock_options *options)
{
    scene_on(&single);
    crash(&single);
    struct call *call = ask_is_held_up(options);
    run(PAUSE);
    return call;
}

static void late_ask_arrives(struct world *server)
{
    run(GRACE / 4);
    model_set(server, server->database, "k", 1, late_owner, 30000);
}

TEST(a_late_ask_does_not_make_the_lock_busy)
{
    struct call *call = ask_is_held_up_after_crash(ONCE);
    late_ask_arrives(on(0));
    assert_succeeds(GRACE, call);
    servers_end();
}

TEST(a_late_ask_is_undone_for_the_next_call_too)
{
    give_up(ask_is_held_up_after_crash(PATIENT));
    struct call *next = ask_for(RIVAL, ONCE);
    late_ask_arrives(on(0));
    assert_succeeds(GRACE, next);
    servers_end();
}

TEST(a_late_ask_is_undone_although_a_second_one_got_no_reply)
{
    scene_on(&single);
    crash(&single);
    struct call *call = ask_is_held_up(PATIENT);
    several_fault(0, FAULT_CLOSE_AFTER, ASK);
    run(GRACE / 2);
    late_ask_arrives(on(0));
    assert_succeeds(2 * GRACE, call);
    servers_end();
}

TEST(a_late_ask_is_undone_although_its_call_has_ended)
{
    give_up(ask_is_held_up_after_crash(PATIENT));
    late_ask_arrives(on(0));
    run(GRACE);
    assert_string_equal(world_holder(on(0), "k"), "");
    servers_end();
}

/* A waiter keeps its place by sending its next ask ahead of the undo. */
TEST(a_late_ask_of_a_waiter_is_undone)
{
    (void)holder_on(&single, PLAIN);
    struct call *waiter = ask_for(RIVAL, PATIENT);
    run(SECOND);
    the_crowd.stopped[HOLDER] = true;
    several_fault(0, FAULT_DEAF, ASK);
    memcpy(late_owner, seen_next(ASK)->owner, sizeof late_owner);

    the_crowd.stopped[RIVAL] = true;
    strike("y");
    release(newcomer_takes(ONCE));   /* loads the scripts */
    the_crowd.stopped[RIVAL] = false;

    run(GRACE / 2);
    late_ask_arrives(on(0));
    assert_succeeds(2 * GRACE, waiter);
    servers_end();
}

TEST(a_late_ask_is_undone_while_calls_go_to_another_master)
{
    scene_on(&masters);
    strike(masters.returns);
    several_fault(HOME, FAULT_CLOSE_BEFORE, ASK);
    struct call *call = ask_for(RIVAL, PATIENT);
    memcpy(late_owner, seen_next(ASK)->owner, sizeof late_owner);
    run(GRACE / 2);
    give_up(call);

    works_again(the_crowd.factories[RIVAL], "b");
    late_ask_arrives(on(HOME));
    run(GRACE);
    assert_string_equal(world_holder(on(HOME), "k"), "");
    servers_end();
}

TEST(a_close_undoes_a_late_ask)
{
    give_up(ask_is_held_up_after_crash(PATIENT));
    late_ask_arrives(on(0));
    dlock_close(the_crowd.factories[RIVAL]);
    the_crowd.factories[RIVAL] = NULL;
    assert_string_equal(world_holder(on(0), "k"), "");
    servers_end();
}

TEST(no_undo_is_repeated_without_a_restart)
{
    scene_on(&single);
    run(5 * SECOND);
    struct call *call = ask_is_held_up(PATIENT);
    assert_succeeds(SECOND, call);

    const int releases = seen_count(RELEASE);
    run(5 * SECOND);
    works_again(the_crowd.factories[RIVAL], "other");
    assert_int_equal(seen_count(RELEASE), releases + 1);
    servers_end();
}

int main(void)
{
    return run_suite();
}
