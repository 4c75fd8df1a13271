/* A server restarts without its data, and holders put their locks back. */
#include "tests/engine/renewal/crashes.h"

/* --------------------------------------------------------------------------------------- scenes */

static struct world *home(const struct setup *setup)
{
    return on(setup == &masters ? HOME : 0);
}

/* The holder's process sleeps through the crash, until it is continued. */
static struct call *late_holder(const dlock_options *options)
{
    struct call *holder = holder_on(&single, options);
    the_crowd.stopped[HOLDER] = true;
    crash(&single);
    return holder;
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

/* As from a snapshot. */
static void fence_store(uint64_t fence)
{
    char text[32];
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)fence);
    ghost_run(on(0), "return redis.call('ZADD', KEYS[3], ARGV[1], 'f')", "k", text, "");
}

/* The keys of "k", with what was left of the lease. */
static struct {
    char holder[DLOCKI_OWNER_LENGTH + 1];
    int64_t lease_ms;
    char script[2048];
} snapshot;

static void snapshot_add(const char *name, int number)
{
    const struct model_key *set = world_helper(on(0), "k", name);
    for (size_t i = 0; set != NULL && i < set->count; i++) {
        const size_t used = strlen(snapshot.script);
        const struct model_member *member = &set->members[i];
        (void)snprintf(snapshot.script + used, sizeof snapshot.script - used,
                       "redis.call('ZADD', KEYS[%d], '%.0f', '%.*s') ", number, member->score,
                       (int)member->length, member->bytes);
    }
}

static void snapshot_save(void)
{
    (void)snprintf(snapshot.holder, sizeof snapshot.holder, "%s", world_holder(on(0), "k"));
    snapshot.lease_ms = world_lease(on(0), "k");
    snapshot.script[0] = 0;
    snapshot_add("queue", 2);
    snapshot_add("fence", 3);
}

/* The server returns with the snapshot, while the first factory's process sleeps. */
static void crash_to_snapshot(void)
{
    run(5 * SECOND);
    the_crowd.stopped[HOLDER] = true;
    crash(&single);
    ghost_run(on(0), snapshot.script, "k", "", "");
    if (snapshot.holder[0] != 0) {
        model_set(on(0), on(0)->database, "k", 1, snapshot.holder, snapshot.lease_ms);
    }
}

/* The snapshot has an earlier holder, or only its fence. */
static struct call *holder_after(const dlock_options *earlier, const dlock_options *options)
{
    scene_on(&single);
    struct call *first = holder_in(RIVAL, earlier != NULL ? earlier : PLAIN);
    snapshot_save();
    release(first);
    if (earlier == NULL) {
        snapshot_save();
    }

    struct call *holder = holder_in(HOLDER, options);
    crash_to_snapshot();
    return holder;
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

static const int limits_of_holders[] = {0, 2, DLOCK_SHARED};

TEST(a_holder_replaces_an_earlier_holder_of_a_snapshot)
{
    for (size_t i = 0; i < 9; i++) {
        const int holders = limits_of_holders[i % 3];
        struct call *holder =
            holder_after(LONG(.holders = limits_of_holders[i / 3]), LONG(.holders = holders));
        holder_continues();
        assert_int_equal(holder->lost, 0);
        assert_int_equal(world_counter(on(0), "k"), holder->fence);

        release(holder);
        assert_string_equal(world_holder(on(0), "k"), "");
        servers_end();
    }
}

/* The fence stays the same while any seat is taken. */
static struct call *sharer_after_another_on_its_seat(void)
{
    scene_on(&single);
    struct call *first = holder_in(RIVAL, LONG(.holders = 3));
    (void)holder_in(RIVAL, LONG(.holders = 3));
    snapshot_save();
    release(first);

    struct call *holder = holder_in(HOLDER, LONG(.holders = 3));
    assert_int_equal(dlock_seat(&holder->lock), 0);
    crash_to_snapshot();
    return holder;
}

TEST(a_sharer_takes_its_seat_from_an_earlier_holder_of_a_snapshot)
{
    struct call *holder = sharer_after_another_on_its_seat();
    holder_continues();
    assert_int_equal(holder->lost, 0);
    crowd_check_sharer(on(0), &holder->lock, "k");
    assert_int_equal(dlock_seat(&newcomer_takes(LONG(.holders = 3))->lock), 2);
    servers_end();
}

TEST(a_sharer_returns_although_another_seat_was_taken)
{
    struct call *first = holder_on(&single, LONG(.holders = 3));
    struct call *second = holder_in(HOLDER, LONG(.holders = 3));
    (void)holder_in(RIVAL, LONG(.holders = 3));
    release(first);
    the_crowd.stopped[HOLDER] = true;
    crash(&single);
    run(PAUSE);

    assert_int_equal(dlock_seat(&newcomer_takes(LONG(.holders = 3))->lock), 0);
    holder_continues();
    assert_int_equal(second->lost, 0);
    servers_end();
}

/* As HAProxy does while it waits for its next try: it accepts a connection, and stays silent. */
TEST(a_holder_is_back_within_a_second_although_its_renewals_time_out)
{
    struct call *holder = late_holder(PLAIN);
    several_fault(0, FAULT_DEAF, EXTEND)->times = 2;
    the_crowd.stopped[HOLDER] = false;
    (void)seen_next(EXTEND);
    (void)seen_next(EXTEND);
    run(GRACE + 2 * SETTLE);
    assert_is_back(on(0), holder);
    servers_end();
}

TEST(a_full_server_gets_its_locks_back)
{
    for (size_t i = 0; i < COUNT(limits_of_holders); i++) {
        struct call *holder = late_holder(LONG(.holders = limits_of_holders[i]));
        world_switches(on(0))->out_of_memory = true;
        holder_continues();
        assert_int_equal(holder->lost, 0);
        assert_int_equal(world_counter(on(0), "k"), holder->fence);
        servers_end();
    }
}

TEST(a_server_that_was_hidden_for_long_gets_its_locks_back)
{
    struct call *holder = late_holder(PLAIN);
    run(DLOCKI_YOUNG_MS - SECOND);
    struct call *rival = newcomer_asks(WITH(.wait_ms = 100));
    run(GRACE - 2 * PAUSE);
    holder_continues();
    assert_is_back(on(0), holder);
    assert_fails(GRACE, rival, DLOCK_TIMEOUT);
    servers_end();
}

TEST(a_delayed_release_with_default_options_puts_the_lock_back)
{
    scene_on(&single);
    struct call *holder = holder_in(HOLDER, &(dlock_options){.wait_ms = 0});
    strike("k");
    assert_no(dlock_release_after(&holder->lock, MINUTE), &holder->lock, DLOCK_UNREACHABLE);
    strike("y");
    run(SECOND);
    assert_yes(dlock_release_after(&holder->lock, MINUTE), &holder->lock);
    assert_in_range(world_lease(on(0), "k"), MINUTE - SETTLE, MINUTE);
    run(MINUTE);
    servers_end();
}

TEST(only_the_first_renewal_of_a_connection_has_an_age)
{
    scene_on(&single);
    crowd_open_inbox(HOLDER, "k");
    struct call *holder = holder_in(HOLDER, PLAIN);
    run(5 * SECOND);
    assert_int_equal(seen_count(EXTEND), 0);
    several_cut(0, ANY_SIDE);
    assert_true(seen_next(EXTEND)->age_ms > 0);

    run(SETTLE);
    assert_true(dlock_extend(&holder->lock, 0));
    assert_int_equal(seen_last(EXTEND)->age_ms, 0);
    servers_end();
}

/* ------------------------------------------------------------------------------------- releases */

TEST(a_release_of_a_lock_that_could_be_put_back_succeeds)
{
    for (size_t i = 0; i < COUNT(limits_of_holders); i++) {
        struct call *holder = late_holder(LONG(.holders = limits_of_holders[i]));
        assert_yes(dlock_release(&holder->lock), &holder->lock);
        assert_int_equal(world_key_count(on(0)), 0);
        servers_end();
    }
}

TEST(a_release_reports_a_rival_that_has_come_and_gone)
{
    for (size_t i = 0; i < COUNT(limits_of_holders); i++) {
        struct call *holder = late_holder(LONG(.holders = limits_of_holders[i]));
        release(newcomer_takes(WITH(.no_fence = true)));
        assert_no(dlock_release(&holder->lock), &holder->lock, DLOCK_LOST);
        servers_end();
    }
}

TEST(a_release_frees_the_key_of_a_snapshot_for_the_next_waiter)
{
    struct call *holder = holder_after(PLAIN, PLAIN);
    struct call *waiter = ask_for(RIVAL, PATIENT);
    run(GRACE + PAUSE);
    assert_int_equal(world_ticket_count(on(0)), 1);

    assert_yes(dlock_release(&holder->lock), &holder->lock);
    assert_succeeds(SETTLE, waiter);
    servers_end();
}

/* The snapshot has the first reader and the writer's ticket, but no longer the late reader. */
TEST(a_release_in_the_grace_period_hands_no_lock_over)
{
    scene_on(&single);
    struct call *early = newcomer_takes(LONG(.holders = DLOCK_SHARED));
    struct call *late = holder_in(HOLDER, LONG(.holders = DLOCK_SHARED));
    struct call *writer = ask_for(RIVAL, PATIENT);
    run(SECOND);
    snapshot_save();
    crash_to_snapshot();
    ghost_run(on(0), "redis.call('ZREM', KEYS[3], ARGV[1])", "k", dlock_owner(&late->lock), "");
    (void)seen_next(ASK);
    run(PAUSE);

    assert_writer_waits_for_late_reader(early, late, writer);
    servers_end();
}

/* ------------------------------------------------------------------------------ what stays lost */

TEST(a_rival_without_a_fence_is_not_taken_for_the_holder_of_a_snapshot)
{
    struct call *holder = holder_after(NULL, PLAIN);
    struct call *rival = newcomer_takes(WITH(.no_fence = true));
    holder_continues();
    assert_int_equal(holder->lost, 1);
    assert_string_equal(world_holder(on(0), "k"), dlock_owner(&rival->lock));
    servers_end();
}

TEST(a_reader_that_has_joined_the_reader_of_a_snapshot_stays)
{
    struct call *holder = holder_after(LONG(.holders = DLOCK_SHARED), PLAIN);
    struct call *reader = newcomer_takes(LONG(.holders = DLOCK_SHARED));
    holder_continues();
    assert_int_equal(holder->lost, 1);
    crowd_check_sharer(on(0), &reader->lock, "k");
    strike("d");
    servers_end();
}

TEST(the_key_of_another_library_stays)
{
    struct call *holder = holder_after(NULL, PLAIN);
    model_set(on(0), on(0)->database, "k", 1, "a token", MINUTE);
    holder_continues();
    assert_int_equal(holder->lost, 1);
    assert_string_equal(world_holder(on(0), "k"), "a token");
    strike("d");
    servers_end();
}

TEST(a_rival_on_the_seat_is_reported_although_it_has_left)
{
    struct call *first;
    struct call *second;
    one_sharer_returns(&first, &second);
    release(newcomer_takes(LONG(.holders = 2)));
    holder_continues();
    assert_int_equal(first->lost, 1);
    servers_end();
}

TEST(the_lock_of_a_client_without_traces_stays)
{
    for (int holders = 0; holders <= 2; holders += 2) {
        struct call *holder = late_holder(LONG(.holders = holders));
        join(NULL, &(dlock_config){.abstain_ms = DLOCK_NO_ABSTAIN});
        struct call *rival = holder_in(the_crowd.factory_count - 1, WITH(.no_fence = true));
        holder_continues();
        assert_int_equal(holder->lost, 1);
        assert_string_equal(world_holder(on(0), "k"), dlock_owner(&rival->lock));
        servers_end();
    }
}

TEST(a_client_without_traces_keeps_the_seat_that_it_got_after_a_put_back)
{
    struct call *first;
    struct call *second;
    one_sharer_returns(&first, &second);
    join(NULL, &(dlock_config){.abstain_ms = DLOCK_NO_ABSTAIN});
    struct call *rival = holder_in(the_crowd.factory_count - 1, LONG(.holders = 2));
    holder_continues();
    assert_int_equal(first->lost, 1);
    crowd_check_sharer(on(0), &rival->lock, "k");
    servers_end();
}

TEST(a_hand_off_without_a_fence_leaves_a_trace)
{
    struct call *first;
    struct call *second;
    one_sharer_returns(&first, &second);
    struct call *writer = ask_for(RIVAL, WITH(.wait_ms = MINUTE, .no_fence = true));
    run(GRACE + PAUSE);
    const int asks = seen_count(ASK);
    release(second);
    assert_succeeds(SETTLE, writer);
    assert_int_equal(seen_count(ASK), asks);

    release(writer);
    holder_continues();
    assert_stays_lost(on(0), first);
    servers_end();
}

TEST(a_trace_outlasts_the_first_minute_whatever_the_config_keeps)
{
    struct call *holder = late_holder(PLAIN);
    join(NULL, &(dlock_config){.fence_keep_ms = SECOND});
    works_again(the_crowd.factories[the_crowd.factory_count - 1], "k");
    run(DLOCKI_YOUNG_MS - 2 * SECOND);
    holder_continues();
    assert_stays_lost(on(0), holder);
    servers_end();
}

TEST(a_release_on_a_new_connection_does_not_cut_a_trace_short)
{
    struct call *holder = late_holder(PLAIN);
    join(NULL, &(dlock_config){.fence_keep_ms = SECOND});
    struct call *rival = ask_for(the_crowd.factory_count - 1, ONCE);
    assert_succeeds(GRACE + 2 * SETTLE, rival);
    several_cut(0, ANY_SIDE);
    run(SETTLE);
    release(rival);

    run(10 * SECOND);
    holder_continues();
    assert_stays_lost(on(0), holder);
    servers_end();
}

/* Another key has expired, so only the time shows that the lock cannot have. */
TEST(a_del_within_the_first_lease_is_final)
{
    struct call *holder = holder_on(&single, PLAIN);
    the_crowd.stopped[HOLDER] = true;
    several_kill(0);
    several_start(0);
    world_hold(on(0), "other", 1);
    run(SETTLE);
    assert_string_equal(world_holder(on(0), "other"), "");

    world_delete(on(0), "k");
    holder_continues();
    assert_stays_lost(on(0), holder);
    servers_end();
}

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

static void break_after_restart(bool is_full)
{
    struct call *holder = late_holder(PLAIN);
    world_switches(on(0))->out_of_memory = is_full;
    ghost_run(on(0), SCRIPT_TEXT(BREAK), "k", "", "");
    holder_continues();
    assert_stays_lost(on(0), holder);
    servers_end();
}

TEST(a_break_after_the_restart_is_final)
{
    break_after_restart(false);
}

TEST(a_break_on_a_full_server_after_the_restart_is_final)
{
    break_after_restart(true);
}

static void break_before_restart(bool is_full)
{
    struct call *holder = holder_on(&single, WITH(.auto_renew = true));
    run(LEASE);   /* during its first lease, a missing key is always taken for a DEL */
    the_crowd.stopped[HOLDER] = true;
    several_cut(0, ANY_SIDE);
    world_switches(on(0))->out_of_memory = is_full;
    ghost_run(on(0), SCRIPT_TEXT(BREAK), "k", "", "");
    world_switches(on(0))->out_of_memory = false;

    several_kill(0);
    several_start(0);
    world_hold(on(0), "other", 1);   /* once a key has expired, the lock may have done so too */
    run(SETTLE);
    assert_string_equal(world_holder(on(0), "other"), "");
    holder_continues();
    assert_stays_lost(on(0), holder);
    servers_end();
}

TEST(a_break_before_a_restart_that_keeps_the_data_is_final)
{
    break_before_restart(false);
}

TEST(a_break_on_a_full_server_before_a_restart_is_final)
{
    break_before_restart(true);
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

TEST(a_holder_that_comes_after_the_first_minute_has_lost)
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

int main(void)
{
    return run_suite();
}
