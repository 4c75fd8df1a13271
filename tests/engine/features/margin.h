/* options.margin_ms: the validity ends that long before the lease on the server does. */
#include "tests/engine/features/clients.h"

enum { MARGIN = 3000 };

/* A renewed lock allows for this much more drift in LEASE. */
enum { MORE_DRIFT = VALID - RENEWED_VALID };

static void check_margin(const dlock_lock *lock, int64_t margin_ms)
{
    assert_true(dlock_is_acquired(lock));
    assert_in_range(world_lease(&the_world, "k") - dlock_remaining_ms(lock), margin_ms,
                    margin_ms + 300);
}

TEST(the_margin_shortens_the_validity_and_not_the_lease, SCENE)
{
    dlock_lock *lock = new_handle();
    for (int i = 0; i < 6; i++) {
        dlock_options options = {.expiry_ms = LEASE,
                                 .margin_ms = MARGIN,
                                 .holders = i % 2 * 2,
                                 .no_fence = i / 2 == 1,
                                 .label = i / 2 == 2 ? "label" : NULL};
        assert_yes(dlock_acquire(first_factory(), lock, "k", &options), lock);
        assert_int_equal(dlock_remaining_ms(lock), VALID - MARGIN - TRIP);
        assert_int_equal(world_lease(&the_world, "k"), LEASE - LATENCY);
        assert_yes(dlock_extend(lock, 2 * LEASE), lock);
        check_margin(lock, MARGIN);
        assert_yes(dlock_release(lock), lock);
        assert_null(world_find(&the_world, "k"));
    }
}

/* A write that began just before the loss may still be on its way. */
TEST(no_other_client_gets_an_expired_lock_within_the_margin, SCENE)
{
    struct call *holder = arrive_with(NULL, OPTIONS(.expiry_ms = LEASE, .margin_ms = MARGIN));
    struct call *waiter = arrive(WRITER);
    run(LEASE);
    assert_picture("-0");
    assert_int_equal(holder->lost, 1);
    assert_true(waiter->told_at - holder->lost_at >= MARGIN);
}

TEST(the_margin_also_holds_after_renewals_have_failed, SCENE)
{
    struct call *holder =
        arrive_with(NULL, OPTIONS(.expiry_ms = LEASE, .margin_ms = MARGIN, .auto_renew = true));
    world_answer(&the_world, EXTEND, SAYS_LATER)->times = 0;
    run(RENEWED_VALID - MARGIN);
    assert_no(dlock_release(&holder->lock), &holder->lock, DLOCK_LOST);
    run(MARGIN - 2 * SETTLE);
    assert_non_null(world_find(&the_world, "k"));
    run(LEASE);
}

TEST(renewal_comes_after_a_quarter_of_the_lease_minus_the_margin, SCENE)
{
    struct call *call =
        arrive_with(NULL, OPTIONS(.expiry_ms = LEASE, .margin_ms = 4800, .auto_renew = true));
    for (int i = 0; i < 100; i++) {
        run(LEASE / 10);
        check_margin(&call->lock, 4800 + MORE_DRIFT);
    }
    assert_in_range(seen_count(EXTEND), 10 * LEASE / 1300, 10 * LEASE / 1300 + 1);
    assert_int_equal(seen_last(EXTEND)->expiry_ms, LEASE);
}

/* The waits cover a full lease and a short one; the faults, a message and a later check. */
TEST(a_hand_off_has_the_margin_however_it_arrives, SCENE)
{
    static const int64_t margins[] = {500, MARGIN, 9000};
    for (size_t i = 0; i < 4 * COUNT(margins); i++) {
        ghost_hold(&the_world, "k", AGES);
        struct call *call = arrive_with(
            NULL, OPTIONS(.expiry_ms = LEASE, .wait_ms = AGES, .margin_ms = margins[i / 4]));
        run(i % 2 == 0 ? 100 : 4000);
        if (i / 2 % 2 == 1) {
            world_fault(&the_world, FAULT_DROP_REPLY, A_MESSAGE);
        }
        ghost_release(&the_world);
        uint64_t fence = the_world.fence;
        crowd_finish(&the_crowd, call);
        check_margin(&call->lock, margins[i / 4]);
        assert_int_equal(call->fence, fence);
        leave(call);
    }
}

TEST(a_reply_that_comes_within_the_margin_is_too_late, SCENE)
{
    reply_late(ASK, 500);
    struct call *call = arrive_with(NULL, OPTIONS(.expiry_ms = LEASE, .margin_ms = VALID - 400));
    reply_late(EXTEND, 500);
    run(2000);
    assert_true(call->told == 1 && !call->answer);
    assert_null(world_find(&the_world, "k"));
}

TEST(a_failed_release_after_leaves_the_margin, SCENE)
{
    dlock_lock *lock = &arrive_with(NULL, OPTIONS(.margin_ms = MARGIN))->lock;
    world_fault(&the_world, FAULT_ANSWER_AFTER, EXTEND)->text = SAYS_UNKNOWN;
    assert_no(dlock_release_after(lock, LEASE), lock, DLOCK_UNREACHABLE);
    check_margin(lock, MARGIN + MORE_DRIFT);
    assert_yes(dlock_release_after(lock, 10), lock);
}

TEST(an_invalid_margin_is_refused, SCENE)
{
    static const dlock_options invalid[] = {
        {.margin_ms = -1},
        {.margin_ms = INT64_MIN},
        {.margin_ms = INT64_MAX},
        {.margin_ms = DLOCK_DEFAULT_EXPIRY_MS},
        {.expiry_ms = LEASE, .margin_ms = VALID},
        {.expiry_ms = LEASE, .margin_ms = LEASE - LEASE / 3 - 2, .auto_renew = true},
    };
    dlock_lock *lock = new_handle();
    for (size_t i = 0; i < COUNT(invalid); i++) {
        assert_no(dlock_acquire(first_factory(), lock, "k", &invalid[i]), lock, DLOCK_ARGUMENT);
        assert_says(dlock_why(lock), "margin_ms");
    }
    assert_int_equal(the_world.served, 0);
    assert_yes(dlock_acquire(first_factory(), lock, "k", OPTIONS(.margin_ms = VALID)), lock);
    assert_no(dlock_extend(lock, LEASE), lock, DLOCK_ARGUMENT);
    assert_says(dlock_why(lock), "margin_ms");
    assert_true(dlock_is_acquired(lock));
}

TEST(a_lease_just_above_the_margin_is_refused_with_the_whole_rule, SCENE)
{
    dlock_lock *lock = new_handle();
    assert_yes(dlock_acquire(first_factory(), lock, "k", OPTIONS(.margin_ms = 5000)), lock);
    assert_no(dlock_extend(lock, 5000 + 50 + 2), lock, DLOCK_ARGUMENT);
    assert_says(dlock_why(lock), "the lease, minus 1 % and 2 ms for clock drift, must be longer");
}
