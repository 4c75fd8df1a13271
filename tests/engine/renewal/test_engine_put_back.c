/* A server restarts without its data. Holders put their locks back, and acquires wait for that. */
#include "tests/engine/renewal/setups.h"

enum { GRACE = DLOCKI_PUT_BACK_MS, HOLDER = 0, RIVAL = 1 };

/* No regular renewal falls into a test. */
#define LONG(...) (&(dlock_options){.expiry_ms = HOUR, .auto_renew = true, __VA_ARGS__})
#define PLAIN LONG(.holders = 0)

#define SAYS_RESTARTED "has just restarted"

/* --------------------------------------------------------------------------------------- scenes */

static struct world *home(const struct setup *setup)
{
    return on(setup == &masters ? HOME : 0);
}

/* Two factories, which have both used the server of "k". */
static void scene_on(const struct setup *setup)
{
    setup->build();
    dismiss_judge();
    join(NULL, NULL);
    works_again(the_crowd.factories[HOLDER], "k");
    works_again(the_crowd.factories[RIVAL], "k");
}

static struct call *holder_on(const struct setup *setup, const dlock_options *options)
{
    scene_on(setup);
    struct call *holder = holder_in(HOLDER, options);
    run(5 * SECOND);
    return holder;
}

static void crash(const struct setup *setup)
{
    strike(setup->dies);
    run(2 * SECOND);
    strike(setup->returns);
}

/* The holder's process sleeps through the crash, until it is continued. */
static struct call *late_holder(const dlock_options *options)
{
    struct call *holder = holder_on(&single, options);
    the_crowd.stopped[HOLDER] = true;
    crash(&single);
    return holder;
}

static void holder_continues(void)
{
    the_crowd.stopped[HOLDER] = false;
    run(PAUSE);
}

static void assert_is_back(struct world *server, const struct call *holder)
{
    assert_int_equal(holder->lost, 0);
    assert_string_equal(world_holder(server, "k"), dlock_owner(&holder->lock));
    assert_true(world_lease(server, "k") >= dlock_remaining_ms(&holder->lock));
    assert_int_equal(world_counter(server, "k"), holder->fence);
    assert_true(world_helper(server, "k", "fence")->ends < DLOCKI_NEVER);
}

static void assert_stays_lost(struct world *server, const struct call *holder)
{
    assert_int_equal(holder->lost, 1);
    assert_string_equal(world_holder(server, "k"), "");
}

/* A new process acquires "k", at once. */
static struct call *newcomer_takes(const dlock_options *options)
{
    join(NULL, NULL);
    return holder_in(the_crowd.factory_count - 1, options);
}

static void release(struct call *call)
{
    crowd_release(call);
    assert_succeeds(SETTLE, call);
}

/* As from a snapshot. */
static void fence_store(uint64_t fence)
{
    char text[32];
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)fence);
    ghost_run(on(0), "return redis.call('ZADD', KEYS[3], ARGV[1], 'f')", "k", text, "");
}

/* -------------------------------------------------------------------------------------- holders */

static void holder_beats_waiter(const struct setup *setup)
{
    struct call *holder = holder_on(setup, PLAIN);
    struct call *waiter = ask_for(RIVAL, PATIENT);
    run(5 * SECOND);

    the_crowd.stopped[HOLDER] = true;
    crash(setup);
    (void)seen_next(ASK);
    run(GRACE - PAUSE);
    holder_continues();
    assert_is_back(home(setup), holder);

    run(5 * SECOND);
    assert_hands_over(SETTLE, holder, waiter);
    servers_end();
}

TEST(a_holder_keeps_its_lock_on_one_server)
{
    holder_beats_waiter(&single);
}

TEST(a_holder_keeps_its_lock_under_sentinel)
{
    holder_beats_waiter(&sentinels);
}

TEST(a_holder_keeps_its_lock_in_a_cluster)
{
    holder_beats_waiter(&masters);
}

TEST(a_quorum_puts_no_lock_back)
{
    struct call *holder = holder_on(&quorum, PLAIN);
    strike("yyy");
    run(SECOND);
    assert_int_equal(holder->lost, 1);
    servers_end();
}

TEST(a_lock_is_put_back_with_its_label_and_its_job)
{
    struct call *holder = holder_on(&single, LONG(.label = "backup"));
    assert_int_equal(dlock_once_begin(&holder->lock, "today", HOUR), 1);

    crash(&single);
    run(PAUSE);
    assert_is_back(on(0), holder);
    assert_non_null(world_helper(on(0), "k", "label"));
    servers_end();
}

TEST(a_break_reaches_an_adopter_that_has_put_its_lock_back)
{
    for (int holders = 0; holders <= 2; holders += 2) {
        static dlock_lock adopted;
        struct call *giver = holder_on(&single, LONG(.holders = holders));
        assert_true(dlock_adopt(the_crowd.factories[RIVAL], &adopted, "k",
                                dlock_owner(&giver->lock), LONG(.holders = holders)));
        dlock_forget(&giver->lock);
        run(5 * SECOND);

        crash(&single);
        run(3 * SECOND);
        assert_true(dlock_is_acquired(&adopted));
        ghost_run(on(0), SCRIPT_TEXT(BREAK), "k", "", "");
        run(SETTLE);
        assert_false(dlock_is_acquired(&adopted));
        servers_end();
    }
}

TEST(a_delayed_release_puts_the_lock_back_for_its_delay)
{
    struct call *holder = late_holder(PLAIN);
    assert_yes(dlock_release_after(&holder->lock, MINUTE), &holder->lock);
    assert_in_range(world_lease(on(0), "k"), MINUTE - SETTLE, MINUTE);

    holder_continues();
    run(MINUTE);
    servers_end();
}

TEST(sharers_return_to_their_seats)
{
    static const int limits[] = {DLOCK_SHARED, 3};
    for (size_t i = 0; i < COUNT(limits); i++) {
        const dlock_options *options = LONG(.holders = limits[i]);
        struct call *first = holder_on(&single, options);
        struct call *second = holder_in(RIVAL, options);
        run(5 * SECOND);

        the_crowd.stopped[HOLDER] = true;
        crash(&single);
        run(PAUSE);
        holder_continues();
        assert_int_equal(first->lost + second->lost, 0);
        crowd_check_sharer(on(0), &first->lock, "k");
        crowd_check_sharer(on(0), &second->lock, "k");
        assert_int_equal(world_counter(on(0), "k"), first->fence);
        servers_end();
    }
}

/* Two sharers, of which only the second is back after a crash. */
static void one_sharer_returns(struct call **first, struct call **second)
{
    *first = holder_on(&single, LONG(.holders = 2));
    *second = holder_in(RIVAL, LONG(.holders = 2));
    run(5 * SECOND);
    the_crowd.stopped[HOLDER] = true;
    crash(&single);
    run(PAUSE);
}

TEST(a_sharer_returns_after_another_has_come_and_gone)
{
    struct call *first;
    struct call *second;
    one_sharer_returns(&first, &second);
    release(second);

    holder_continues();
    assert_int_equal(first->lost, 0);
    crowd_check_sharer(on(0), &first->lock, "k");
    servers_end();
}

TEST(a_sharer_returns_although_a_snapshot_has_its_expired_lease)
{
    struct call *first;
    struct call *second;
    one_sharer_returns(&first, &second);
    const char *owner = dlock_owner(&first->lock);
    ghost_run(on(0), "return redis.call('ZADD', KEYS[3], -1000, ARGV[1])", "k", owner, "");

    holder_continues();
    assert_int_equal(first->lost, 0);
    crowd_check_sharer(on(0), &first->lock, "k");
    servers_end();
}

TEST(a_shared_lock_that_was_deleted_stays_deleted)
{
    struct call *first;
    struct call *second;
    one_sharer_returns(&first, &second);
    ghost_run(on(0), "return redis.call('DEL', KEYS[1])", "k", "", "");

    holder_continues();
    assert_stays_lost(on(0), first);
    servers_end();
}

TEST(a_ticket_from_a_snapshot_is_not_served_again)
{
    static const char enqueues[] = "return redis.call('ZADD', KEYS[2], 1, ARGV[1] .. ARGV[2])";
    for (int holders = 0; holders <= 2; holders += 2) {
        struct call *holder = late_holder(LONG(.holders = holders));
        ghost_run(on(0), enqueues, "k", dlock_owner(&holder->lock), holders > 0 ? " 9 s2" : " 9 g");
        assert_non_null(world_helper(on(0), "k", "queue"));

        holder_continues();
        assert_int_equal(holder->lost, 0);
        assert_null(world_helper(on(0), "k", "queue"));
        servers_end();
    }
}

TEST(a_sharer_whose_seat_was_taken_has_lost)
{
    struct call *first;
    struct call *second;
    one_sharer_returns(&first, &second);

    struct call *newcomer = newcomer_takes(LONG(.holders = 2));
    holder_continues();
    assert_int_equal(first->lost, 1);
    crowd_check_sharer(on(0), &second->lock, "k");
    crowd_check_sharer(on(0), &newcomer->lock, "k");
    servers_end();
}

TEST(a_server_that_loads_for_long_gets_its_locks_back)
{
    struct call *holder = holder_on(&single, PLAIN);
    struct call *waiter = ask_for(RIVAL, PATIENT);
    run(5 * SECOND);
    crash(&single);
    several_answer(0, EXTEND, SAYS_LATER)->times = 0;
    several_answer(0, ASK, SAYS_LATER)->times = 0;
    run(20 * SECOND);

    the_world.fault_count = 0;
    the_crowd.stopped[HOLDER] = true;
    run(GRACE - PAUSE);
    holder_continues();
    assert_is_back(on(0), holder);
    assert_int_equal(waiter->told, 0);
    servers_end();
}

/* ------------------------------------------------------------------------------ what stays lost */

TEST(a_rival_keeps_its_lock)
{
    for (int holders = 0; holders <= 2; holders += 2) {
        struct call *holder = late_holder(LONG(.holders = holders));
        struct call *rival = newcomer_takes(WITH(.no_fence = true));
        holder_continues();
        assert_int_equal(holder->lost, 1);
        assert_string_equal(world_holder(on(0), "k"), dlock_owner(&rival->lock));
        servers_end();
    }
}

TEST(a_rival_that_has_come_and_gone_is_reported)
{
    for (int holders = 0; holders <= 2; holders += 2) {
        struct call *holder = late_holder(LONG(.holders = holders));
        release(newcomer_takes(ONCE));
        holder_continues();
        assert_stays_lost(on(0), holder);
        servers_end();
    }
}

TEST(a_rival_is_reported_although_the_clock_went_back)
{
    struct call *holder = holder_on(&single, PLAIN);
    the_crowd.stopped[HOLDER] = true;
    server_at(0)->ahead_ms -= HOUR;
    crash(&single);

    struct call *rival = newcomer_takes(ONCE);
    assert_true(rival->fence < holder->fence);
    release(rival);
    holder_continues();
    assert_stays_lost(on(0), holder);
    servers_end();
}

TEST(only_an_earlier_fence_of_a_snapshot_is_replaced)
{
    for (int later = 0; later < 2; later++) {
        struct call *holder = late_holder(PLAIN);
        fence_store(later ? holder->fence + 1 : holder->fence - 1);
        holder_continues();
        (later ? assert_stays_lost : assert_is_back)(on(0), holder);
        servers_end();
    }
}

TEST(a_break_after_the_restart_is_final)
{
    struct call *holder = late_holder(PLAIN);
    ghost_run(on(0), SCRIPT_TEXT(BREAK), "k", "", "");
    holder_continues();
    assert_stays_lost(on(0), holder);
    servers_end();
}

TEST(a_break_before_a_restart_that_keeps_the_data_is_final)
{
    struct call *holder = holder_on(&single, PLAIN);
    the_crowd.stopped[HOLDER] = true;
    several_cut(0, ANY_SIDE);
    ghost_run(on(0), SCRIPT_TEXT(BREAK), "k", "", "");

    several_kill(0);
    several_start(0);
    world_hold(on(0), "other", 1);   /* once a key has expired, the lock may have done so too */
    run(SETTLE);
    assert_string_equal(world_holder(on(0), "other"), "");
    holder_continues();
    assert_stays_lost(on(0), holder);
    servers_end();
}

TEST(a_flush_is_no_restart)
{
    struct call *holder = holder_on(&single, PLAIN);
    crash(&single);
    run(GRACE + PAUSE);
    assert_true(dlock_extend(&holder->lock, 0));

    world_flush(on(0));
    several_cut(0, ANY_SIDE);
    run(SECOND);
    assert_stays_lost(on(0), holder);
    servers_end();
}

TEST(a_holder_that_comes_seconds_late_has_lost)
{
    struct call *holder = late_holder(PLAIN);
    run(DLOCKI_YOUNG_MS + SECOND + SETTLE);
    holder_continues();
    assert_stays_lost(on(0), holder);
    servers_end();
}

TEST(only_a_renewed_lock_is_put_back)
{
    struct call *holder = late_holder(&(dlock_options){.expiry_ms = HOUR});
    assert_no(dlock_extend(&holder->lock, 0), &holder->lock, DLOCK_LOST);
    assert_string_equal(world_holder(on(0), "k"), "");
    servers_end();
}

TEST(a_young_master_after_a_failover_in_a_cluster_gets_no_lock)
{
    struct call *holder = holder_on(&masters, PLAIN);
    const int heir = HOME + 3;
    several_cut(HOME, ANY_SIDE);   /* so the two masters' connections have different numbers */
    run(5 * SECOND);

    the_crowd.stopped[HOLDER] = true;
    world_flush(on(HOME));
    several_kill(HOME);
    several_start(heir);
    fail_over(HOME, heir);

    holder_continues();
    run(SECOND);
    assert_stays_lost(on(heir), holder);
    servers_end();
}

TEST(a_young_master_after_a_failover_under_sentinel_gets_no_lock)
{
    static const struct model_master first = {"led", "s0", 6379, 0};
    static const struct model_master second = {"led", "s1", 6379, 1};
    quorum_begin("...", 0);
    dismiss_judge();
    world_switches(on(0))->watched = world_switches(on(1))->watched = true;
    server_at(2)->sentinel = true;
    world_switches(on(2))->master = &first;
    join("redis+sentinel://s2:6379/led", NULL);
    struct call *holder = holder_in(HOLDER, PLAIN);
    run(5 * SECOND);

    world_switches(on(2))->master = &second;
    world_flush(on(0));
    strike("ky.");
    run(2 * SECOND);
    assert_stays_lost(on(1), holder);
    servers_end();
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

TEST(a_shorter_wait_names_the_restart)
{
    scene_on(&single);
    crash(&single);
    struct call *call = ask_for(RIVAL, WITH(.wait_ms = GRACE / 2));
    assert_fails(GRACE, call, DLOCK_UNREACHABLE);
    assert_mentions(dlock_why(&call->lock)->text, SAYS_RESTARTED);
    assert_in_range(seen_count(ASK), 3, 6);
    servers_end();
}

TEST(a_lock_that_is_back_is_busy_at_once_and_other_keys_still_wait)
{
    holder_on(&single, PLAIN);
    crash(&single);
    run(PAUSE);
    struct call *call = ask_for(RIVAL, ONCE);
    assert_fails(SETTLE, call, DLOCK_BUSY);
    assert_false(within(GRACE / 2, crowd_acquire(&the_crowd, RIVAL, "other", ONCE)));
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
    release(early);
    holder_continues();
    assert_int_equal(late->lost + writer->told, 0);
    assert_hands_over(2 * GRACE, late, writer);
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

TEST(a_shorter_wait_with_fail_open_gets_the_lock)
{
    scene_on(&single);
    crash(&single);
    holder_in(RIVAL, WITH(.wait_ms = GRACE, .fail_open = true));
    assert_string_not_equal(world_holder(on(0), "k"), "");
    servers_end();
}

TEST(later_keys_follow_the_options_of_their_call)
{
    static const char *const keys[] = {"a", "k"};
    static dlock_lock locks[2];
    scene_on(&single);
    crash(&single);
    assert_true(dlock_acquire_all(the_crowd.factories[RIVAL], locks, keys, 2,
                                  WITH(.wait_ms = GRACE / 2, .fail_open = true)));
    assert_string_equal(world_holder(on(0), "k"), dlock_owner(&locks[1]));
    servers_end();
}

TEST(a_process_that_began_in_the_outage_waits_if_it_has_the_time)
{
    for (int has_time = 0; has_time < 2; has_time++) {
        single_build();
        strike("k");
        struct call *call = ask_for(0, WITH(.wait_ms = has_time ? MINUTE : GRACE));
        run(100);

        strike("y");
        assert_int_equal(within(GRACE - 100 - SETTLE, call), !has_time);
        assert_succeeds(2 * PAUSE, call);
        servers_end();
    }
}

TEST(a_process_that_finds_the_server_loading_waits)
{
    single_build();
    strike("y");
    run(10 * SECOND);
    several_answer(0, ASK, SAYS_LATER);

    struct call *call = ask_for(0, PATIENT);
    assert_false(within(GRACE, call));
    assert_succeeds(2 * PAUSE, call);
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

TEST(a_loading_reply_that_is_read_late_causes_no_wait)
{
    scene_on(&single);
    crash(&single);
    several_answer(0, ASK, SAYS_LATER)->times = 0;
    (void)ask_for(RIVAL, PLAIN);
    run(SECOND);

    const int asks = seen_count(ASK);
    struct call *call = ask_for(RIVAL, PATIENT);
    dlock_process(the_crowd.factories[RIVAL]);
    the_crowd.stopped[RIVAL] = true;
    run(20 * SECOND);
    assert_int_equal(seen_count(ASK), asks + 1);

    the_world.fault_count = 0;
    the_crowd.stopped[RIVAL] = false;
    assert_succeeds(2 * PAUSE, call);
    servers_end();
}

TEST(a_young_server_that_is_busy_once_causes_no_wait)
{
    single_build();
    strike("y");
    pair_ms(the_crowd.factories[0], "k");
    several_answer(0, ASK, SAYS_LATER);
    struct call *call = ask_for(0, PATIENT);
    assert_succeeds(PAUSE, call);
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
    run(DLOCKI_YOUNG_MS + SECOND + DLOCKI_UNDER_WAY_MS + SETTLE);
    holder_in(RIVAL, ONCE);
    servers_end();
}

TEST(a_reconnect_to_a_young_server_that_was_known_costs_one_age)
{
    single_build();
    strike("y");
    run(SECOND + DLOCKI_UNDER_WAY_MS + SETTLE);
    dlock_factory *factory = the_crowd.factories[0];
    pair_ms(factory, "k");
    assert_int_equal(seen_last(ASK)->age_ms, 0);

    several_cut(0, ANY_SIDE);
    run(SETTLE);
    assert_in_range(pair_ms(factory, "k"), 0, SETTLE);
    assert_true(seen_last(ASK)->age_ms > 0);
    pair_ms(factory, "k");
    assert_int_equal(seen_last(ASK)->age_ms, 0);
    servers_end();
}

TEST(only_the_first_renewal_of_a_connection_has_an_age)
{
    struct call *holder = holder_on(&single, PLAIN);
    assert_int_equal(seen_count(EXTEND), 0);
    several_cut(0, ANY_SIDE);
    assert_true(seen_next(EXTEND)->age_ms > 0);

    run(SETTLE);
    assert_true(dlock_extend(&holder->lock, 0));
    assert_int_equal(seen_last(EXTEND)->age_ms, 0);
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

TEST(only_an_ask_with_an_age_may_be_told_of_a_restart)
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
    struct call *first = ask_is_held_up_after_crash(WITH(.wait_ms = GRACE / 4));
    assert_fails(GRACE / 4, first, DLOCK_UNREACHABLE);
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
    struct call *call = ask_is_held_up_after_crash(WITH(.wait_ms = GRACE / 4));
    assert_fails(GRACE / 4, call, DLOCK_UNREACHABLE);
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
    struct call *call = ask_for(RIVAL, WITH(.wait_ms = GRACE / 2));
    memcpy(late_owner, seen_next(ASK)->owner, sizeof late_owner);
    assert_fails(GRACE / 2, call, DLOCK_UNREACHABLE);

    works_again(the_crowd.factories[RIVAL], "b");
    late_ask_arrives(on(HOME));
    run(GRACE);
    assert_string_equal(world_holder(on(HOME), "k"), "");
    servers_end();
}

TEST(a_close_undoes_a_late_ask)
{
    struct call *call = ask_is_held_up_after_crash(WITH(.wait_ms = GRACE / 4));
    assert_fails(GRACE / 4, call, DLOCK_UNREACHABLE);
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
