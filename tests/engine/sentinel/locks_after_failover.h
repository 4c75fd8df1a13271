/* Locks, releases and extends that the new master has missed. */
#ifndef SENTINEL_LOCKS_AFTER_FAILOVER
#define SENTINEL_LOCKS_AFTER_FAILOVER

#include "tests/engine/sentinel/sentinels.h"

TEST(who_holds_what_the_new_master_does_not_know_is_told_at_once)
{
    static const dlock_options renewed = {.expiry_ms = 60000, .auto_renew = true};
    struct crowd *crowd = begin();
    struct call *kept;
    struct call *forgotten;
    kept = crowd_take(crowd, 0, "j", &renewed);
    forgotten = crowd_take(crowd, 0, "k", &renewed);
    crowd->meddled = true;
    world_delete(crowd->world, "k");
    announce(crowd->world);
    crowd_run(crowd, 10 * LATENCY);
    assert_int_equal(forgotten->lost, 1);
    assert_int_equal(kept->lost, 0);
    assert_true(dlock_is_acquired(&kept->lock));
    crowd_release(kept);
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

/* What was given back, or undone, in the last moment of the old master stands on the new one: the
 * program itself waits for it. After a minute there is no such lock any more. */
TEST(who_waits_for_a_lock_that_he_gave_back_gives_it_back_again)
{
    enum { RELEASED, UNDONE, FLUSHED, LATE, WAYS };
    for (int way = 0; way < WAYS; way++) {
        struct crowd *crowd = begin();
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k", &waits);
        char owner[DLOCKI_OWNER_LENGTH + 1];
        memcpy(owner, dlock_owner(&call->lock), sizeof owner);
        crowd_release(call);
        crowd_run(crowd, 2 * LATENCY);
        if (way == UNDONE) {
            ghost_hold(world, "k", 1000000);
            call = crowd_acquire(crowd, 0, "k", &waits);
            crowd_run(crowd, 500);
            memcpy(owner, record_of(&call->lock)->_owner, sizeof owner);
            dlock_cancel(&call->lock);
            crowd_run(crowd, 500);
            assert_int_equal(call->told, 1);
        }
        announce(world);
        crowd_run(crowd, 10 * LATENCY);
        crowd_release(crowd_take(crowd, 0, "j", &try_once));
        crowd_run(crowd, way == LATE ? DLOCKI_MOVED_MS : 10 * LATENCY);
        if (way == FLUSHED) {   /* the connection has sent the inspect script before */
            ghost_hold(world, "j", 1000);
            call = crowd_acquire(crowd, 0, "j", &waits);
            crowd_finish(crowd, call);
            crowd_release(call);
            crowd_run(crowd, 10 * LATENCY);
            memset(world->loaded, 0, sizeof world->loaded);
        }
        model_set(world, 0, "k", 1, owner, 20000);
        call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, 1000);
        assert_int_equal(call->told, way != LATE);
        crowd_run(crowd, 20000);
        assert_int_equal(call->told, 1);
        assert_yes(call->answer, &call->lock);
        crowd_release(call);
        crowd_run(crowd, 2 * LATENCY);
        crowd_close(crowd);
    }
}

/* The step-out is the only undo that such a waiter sends. */
TEST(a_grant_to_a_waiter_that_had_stepped_out_is_released)
{
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    ghost_hold(world, "k", 1000000);
    for (int i = 0; i < 2 * DLOCKI_LONG_LINE; i++) {
        ghost_line_up(world, "k", i, i + 1);
    }
    crowd_finish(crowd, crowd_acquire(crowd, 0, "k", &(dlock_options){.wait_ms = 500}));
    const char *owner = world_nth(world, DLOCKI_COMMAND_STEP_OUT, 0)->owner;

    announce(world);
    crowd_run(crowd, 10 * LATENCY);
    model_set(world, 0, "k", 1, owner, 20000);   /* the new master had the ticket, and served it */

    struct call *call = crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, 1000);
    assert_yes(call->answer, &call->lock);
    crowd_release(call);
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

/* The new master has missed an extend. The check after the failover restores a lease that covers
 * the handle's validity, with the margin for clocks that drift. */
TEST(a_lease_that_a_failover_shortened_is_restored)
{
    for (int renews = 0; renews < 2; renews++) {
        const dlock_options options = {.expiry_ms = 10000, .auto_renew = renews};
        struct crowd *crowd = begin();
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k", &options);
        int64_t lease;
        call->told = 0;
        assert_true(dlock_extend_start(&call->lock, 100000, crowd_done, call));
        crowd_finish(crowd, call);
        crowd->meddled = true;
        world_find(world, "k")->ends -= 90000;
        announce(world);
        crowd_run(crowd, 500);
        lease = world_lease(world, "k");
        assert_in_range(lease, 99000, 100000);
        assert_true(lease - dlocki_drift_ms(lease) >=
                    record_of(&call->lock)->_valid_until - world->now);
        crowd_release(call);
        crowd_run(crowd, 2 * LATENCY);
        crowd_close(crowd);
    }
}

TEST(a_close_after_a_failover_keeps_a_delay)
{
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    dlock_lock *lock = &crowd_take(crowd, 0, "k", &waits)->lock;
    world_fault(world, FAULT_MUTE, DLOCKI_COMMAND_EXTEND)->times = 100;
    world_load_scripts(world);
    assert_no(dlock_release_after(lock, 600000), lock, DLOCK_UNREACHABLE);
    world->fault_count = 0;
    announce(world);
    crowd_run(crowd, 500);

    world_close(world, crowd->factories[0]);
    world_sleep(world, 2 * LATENCY);
    assert_in_range(world_lease(world, "k"), 500000, 600000);
}

#endif /* SENTINEL_LOCKS_AFTER_FAILOVER */
