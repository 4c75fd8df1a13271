/* A renewed lock opens the inbox only after a short hold, and still notices an earlier break. */
#include "tests/engine/renewal/working.h"

static void check_no_inbox(void)
{
    assert_int_equal(the_world.connects, 1);
    assert_int_equal(seen_count(SUBSCRIBE), 0);
    assert_int_equal(seen_count(EXTEND), 0);
}

TEST(short_holds_use_one_connection, SCENE)
{
    for (int i = 0; i < 20; i++) {
        dlock_lock *lock = take("k", NULL);
        work(SHORT_HOLD - 1 - TRIP);
        assert_yes(dlock_release(lock), lock);
    }
    work(DEFAULT);
    check_no_inbox();
}

TEST(a_slow_release_does_not_open_the_inbox, SCENE)
{
    dlock_lock *lock = take("k", NULL);
    reply_late(RELEASE, 3 * SHORT_HOLD);
    assert_yes(dlock_release(lock), lock);
    check_no_inbox();
}

TEST(the_hold_of_acquire_all_begins_when_the_call_returns, SCENE)
{
    static const char *const keys[] = {"k", "other"};
    static dlock_lock locks[2];
    the_world.latency_ms = SHORT_HOLD;
    assert_yes(dlock_acquire_all(first_factory(), locks, keys, 2, NULL), locks);
    int64_t held_since = the_world.now;
    work(2 * SHORT_HOLD);
    assert_int_equal(the_world.connected_at[1], held_since + SHORT_HOLD);
    assert_true(dlock_release_all(locks, 2));
}

TEST(short_holds_that_overlap_use_one_connection, SCENE)
{
    dlock_lock *older = take("k", NULL);
    for (int i = 0; i < 20; i++) {
        work(SHORT_HOLD / 3);
        dlock_lock *newer = take(i % 2 == 0 ? "other" : "k", NULL);
        assert_yes(dlock_release(older), older);
        older = newer;
    }
    check_no_inbox();
}

TEST(the_inbox_opens_when_the_oldest_lock_has_been_held_for_100_ms, SCENE)
{
    dlock_lock *first = take("first", NULL);
    work(30);
    take("k", NULL);
    int64_t held_since = the_world.now;
    assert_yes(dlock_release(first), first);
    work(30);
    take("last", NULL);

    work(SHORT_HOLD);
    assert_int_equal(the_world.connects, 2);
    assert_int_equal(the_world.connected_at[1], held_since + SHORT_HOLD);
    assert_int_equal(seen_count(EXTEND), 1);   /* the last hold is still short */
    work(SETTLE);
    assert_int_equal(seen_count(EXTEND), 2);
}

TEST(a_long_hold_with_a_named_lease_does_not_open_the_inbox_for_short_holds, SCENE)
{
    take("named", ONCE);
    dlock_lock *first = take("first", NULL);
    work(SHORT_HOLD - 10);
    dlock_lock *second = take("k", NULL);
    assert_yes(dlock_release(first), first);
    work(SHORT_HOLD - 10);
    assert_yes(dlock_release(second), second);
    check_no_inbox();
}

TEST(a_short_hold_with_auto_renew_and_on_lost_uses_one_connection, SCENE)
{
    struct call *call = start(RENEWED);
    run(SHORT_HOLD - 1 - SETTLE);
    leave(call);
    run(DEFAULT);
    check_no_inbox();
}

TEST(a_waiter_opens_the_inbox_at_once_during_a_short_hold, SCENE)
{
    take("other", NULL);
    ghost_hold(&the_world, "k", AGES);
    int64_t refused_at = the_world.now + TRIP;
    struct call *waiter = start(OPTIONS(.wait_ms = AGES));
    assert_int_equal(the_world.connected_at[1], refused_at);

    ghost_release(&the_world);
    assert_succeeds(LATENCY, waiter);
}

static void check_early_break(const dlock_options *options)
{
    struct call *call = start(options);
    the_crowd.meddled = true;
    break_lock();
    run(SHORT_HOLD);
    assert_int_equal(the_world.connected_at[1], call->told_at + SHORT_HOLD);
    assert_int_equal(call->lost, 1);
    assert_int_equal(call->lost_at, seen_last(SUBSCRIBE)->at + LATENCY + TRIP);
}

TEST(a_break_during_the_first_100_ms_is_noticed_after_the_subscription, SCENE)
{
    check_early_break(NO_LEASE);
}

TEST(an_early_break_is_noticed_with_auto_renew_too, SCENE)
{
    check_early_break(RENEWED);
}

/* The lock "k" is broken after its last command has run, but before the inbox subscribes. */
static void break_and_subscribe(void)
{
    the_crowd.meddled = true;
    break_lock();
    assert_int_equal(seen_count(SUBSCRIBE), 0);
    ghost_hold(&the_world, "busy", AGES);
    struct call *waiter = crowd_acquire(&the_crowd, 0, "busy", OPTIONS(.wait_ms = SETTLE));
    run(3 * SETTLE);
    assert_int_equal(waiter->told, 1);
    world_delete(&the_world, "busy");
    assert_int_equal(seen_count(SUBSCRIBE), 1);
}

TEST(a_short_hold_is_not_renewed_when_a_waiter_opens_the_inbox, SCENE)
{
    struct call *call = start(NO_LEASE);
    break_and_subscribe();
    assert_int_equal(seen_count(EXTEND), 0);

    run(SHORT_HOLD);
    assert_int_equal(call->lost_at, call->told_at + SHORT_HOLD + TRIP);
}

/* Runs until the inbox is about to open for the lock "other". */
static void approach_inbox(void)
{
    take("other", NULL);
    run(SHORT_HOLD - 2 * TRIP);
}

TEST(a_break_is_noticed_if_the_grant_arrives_after_the_subscription, SCENE)
{
    approach_inbox();
    reply_late(ASK, SETTLE);
    struct call *call = crowd_acquire(&the_crowd, 0, "k", NO_LEASE);
    (void)seen_next(ASK);
    the_crowd.meddled = true;
    break_lock();

    run(2 * SHORT_HOLD);
    assert_true(seen_last(SUBSCRIBE)->at + LATENCY < call->told_at);
    assert_int_equal(call->lost_at, call->told_at + SHORT_HOLD + TRIP);
}

TEST(a_break_is_noticed_if_the_reply_to_an_extend_arrives_after_the_subscription, SCENE)
{
    struct call *call = start(NO_LEASE);
    run(SHORT_HOLD - SETTLE);
    reply_late(EXTEND, SETTLE);
    assert_true(dlock_extend_start(&call->lock, 0, crowd_done, call));
    (void)seen_next(EXTEND);
    the_crowd.meddled = true;
    break_lock();

    run(2 * SETTLE);
    assert_true(seen_last(SUBSCRIBE)->at + LATENCY < call->told_at);
    assert_int_equal(call->lost_at, call->told_at + TRIP);
}

TEST(a_new_subscription_renews_only_the_locks_that_were_acquired_without_one, SCENE)
{
    take("other", NULL);
    run(10 * SHORT_HOLD);
    reply_late(SUBSCRIBE, 2 * SHORT_HOLD);
    world_cut_inbox(&the_world);
    (void)seen_next(SUBSCRIBE);
    (void)start(NO_LEASE);

    int before = seen_count(EXTEND);
    run(10 * SHORT_HOLD);
    assert_int_equal(seen_count(EXTEND), before + 1);
}

enum { MANY = 32, WINDOW = 64, KEYS = 300 };

static const char *const *many_keys(void)
{
    static char names[KEYS][8];
    static const char *keys[KEYS];
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(names[i], sizeof names[i], "k%03d", i);
        keys[i] = names[i];
    }
    return keys;
}

TEST(many_locks_open_the_inbox_at_once_so_that_later_ones_need_no_renewal, SCENE)
{
    static dlock_lock locks[KEYS];
    const char *const *keys = many_keys();
    for (int i = 0; i < KEYS; i++) {
        assert_yes(dlock_acquire(first_factory(), &locks[i], keys[i], NULL), &locks[i]);
        assert_int_equal(the_world.connects, i + 1 < MANY ? 1 : 2);
    }
    work(10 * SHORT_HOLD);
    assert_in_range(seen_count(EXTEND), MANY, MANY + 3);
    assert_true(dlock_release_all(locks, KEYS));
}

TEST(a_short_hold_of_many_keys_costs_no_renewal, SCENE)
{
    static dlock_lock locks[KEYS];
    assert_yes(dlock_acquire_all(first_factory(), locks, many_keys(), KEYS, NULL), locks);
    work(SHORT_HOLD / 2);
    assert_true(dlock_release_all(locks, KEYS));
    assert_int_equal(seen_count(SUBSCRIBE), 1);
    assert_int_equal(seen_count(EXTEND), 0);
}

TEST(a_slow_release_of_many_keys_costs_no_renewal, SCENE)
{
    static dlock_lock locks[KEYS];
    the_world.latency_ms = SHORT_HOLD;
    assert_yes(dlock_acquire_all(first_factory(), locks, many_keys(), KEYS, NULL), locks);
    assert_true(dlock_release_all(locks, KEYS));
    assert_int_equal(seen_count(EXTEND), 0);
}

static void break_first_key(struct world *world)
{
    assert_int_equal(seen_count(SUBSCRIBE), 0);
    ghost_run(world, SCRIPT_TEXT(BREAK), "k000", "", "");
}

TEST(acquire_all_renews_only_its_first_keys_and_notices_their_break, SCENE)
{
    static dlock_lock locks[KEYS];
    const char *const *keys = many_keys();
    the_crowd.meddled = true;
    world_at(&the_world, TRIP, break_first_key);
    assert_yes(dlock_acquire_all(first_factory(), locks, keys, KEYS, NULL), locks);
    work(SHORT_HOLD + SETTLE);
    assert_false(dlock_is_acquired(&locks[0]));
    assert_in_range(seen_count(EXTEND), 1, 1 + 2 * WINDOW);
    assert_true(dlock_release_all(locks + 1, KEYS - 1));
}

TEST(an_open_inbox_reports_a_break_at_once_and_costs_no_renewal, SCENE)
{
    take("other", NULL);
    run(2 * SHORT_HOLD);
    struct call *call = start(NO_LEASE);
    run(2 * SHORT_HOLD);
    assert_int_equal(seen_count(EXTEND), 1);

    the_crowd.meddled = true;
    break_lock();
    run(LATENCY);
    assert_int_equal(call->lost, 1);
}

int main(void)
{
    return run_suite();
}
