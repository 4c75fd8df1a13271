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

static struct call *newcomer_asks(const dlock_options *options)
{
    join(NULL, NULL);
    return ask_for(the_crowd.factory_count - 1, options);
}

/* A new process acquires "k", after the grace period if there is one. */
static struct call *newcomer_takes(const dlock_options *options)
{
    struct call *call = newcomer_asks(options);
    assert_succeeds(GRACE + 2 * SETTLE, call);
    run(SETTLE);
    return call;
}

/* The server is a Redis 7, whose mark counts, and has just started with no script. */
static void redis_7_starts(void)
{
    world_switches(on(0))->checks_rights = true;
    strike("y");
    model_forget_scripts(on(0)->model);
}

static void release(struct call *call)
{
    crowd_release(call);
    assert_succeeds(SETTLE, call);
}

/* Ends a call while it waits for the holders. */
static void give_up(struct call *call)
{
    dlock_cancel(&call->lock);
    assert_fails(SETTLE, call, DLOCK_CANCELLED);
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

    release(early);
    holder_continues();
    assert_int_equal(late->lost + writer->told, 0);
    assert_hands_over(2 * GRACE, late, writer);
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
    struct call *holder = holder_on(&single, WITH(.auto_renew = true));
    run(LEASE);   /* during its first lease, a missing key is always taken for a DEL */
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

TEST(a_short_wait_stays_short_on_a_marked_server)
{
    single_build();
    redis_7_starts();
    (void)newcomer_takes(ONCE);
    struct call *call = ask_for(0, WITH(.wait_ms = SETTLE));
    assert_fails(3 * SETTLE, call, DLOCK_TIMEOUT);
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
    several_answer(0, ASK, SAYS_LATER);
    struct call *call = ask_for(0, PATIENT);
    assert_false(within(GRACE, call));
    assert_succeeds(2 * PAUSE, call);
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
