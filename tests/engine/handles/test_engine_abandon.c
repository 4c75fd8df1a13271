/* dlock_abandon ends whatever a handle is doing. The tests then free the handle, and check that no
 * callback runs and that the servers keep nothing. */
#include "tests/engine/quorum/quorum.h"

static int callbacks;

static void count_done(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)answer;
    (void)user;
    callbacks++;
}

static void count_lost(dlock_lock *lock, void *user)
{
    count_done(lock, false, user);
}

static const dlock_options waits = {
    .expiry_ms = LEASE, .wait_ms = AGES, .auto_renew = true, .on_lost = count_lost};

static dlock_lock *started(dlock_factory *factory)
{
    dlock_lock *lock = (dlock_lock *)calloc(1, sizeof *lock);
    assert_non_null(lock);
    assert_true(dlock_acquire_start(factory, lock, "k", &waits, count_done, NULL));
    return lock;
}

static void abandon_and_free(dlock_lock *lock)
{
    dlock_abandon(lock);
    assert_false(dlock_is_pending(lock) || dlock_is_acquired(lock));
    assert_code(lock, DLOCK_OK);
    memset(lock, 0xAA, sizeof *lock);
    free(lock);
    callbacks = 0;
}

static void check_nothing_is_left(const dlock_factory *factory)
{
    dlock_stats stats;
    run(PAUSE);
    dlock_stats_get(factory, &stats);
    assert_int_equal(stats.held + stats.pending + stats.debts, 0);
    assert_int_equal(callbacks, 0);
}

static dlock_factory *one_server(void)
{
    return crowd_begin(1, LATENCY)->factories[0];
}

/* The holder releases after SETTLE, so this covers the ask, the queue, the hand-off and more. */
TEST(an_acquire_leaves_nothing_at_any_moment)
{
    for (int64_t at = 0; at <= 2 * SETTLE; at++) {
        dlock_factory *factory = one_server();
        ghost_hold(&the_world, "k", AGES);
        dlock_lock *lock = started(factory);
        run(dlocki_least(at, SETTLE));
        if (at >= SETTLE) {
            ghost_release(&the_world);
            run(at - SETTLE);
        }
        abandon_and_free(lock);
        check_nothing_is_left(factory);
        assert_int_equal(world_ticket_count(&the_world), 0);
        assert_string_equal(world_holder(&the_world, "k"), at < SETTLE ? GHOST : "");
        scene_end();
    }
}

/* Another call has read the reply. The release is sent at once, without a turn of the loop. */
TEST(a_grant_that_is_not_yet_delivered_is_released)
{
    dlock_factory *factory = one_server();
    dlock_lock *lock = started(factory);
    works_again(factory, "other");
    assert_true(dlock_is_acquired(lock) && dlock_is_pending(lock));
    abandon_and_free(lock);
    world_sleep(&the_world, SETTLE);
    assert_string_equal(world_holder(&the_world, "k"), "");
    check_nothing_is_left(factory);
    scene_end();
}

TEST(an_extend_a_release_and_a_watch_end_too)
{
    dlock_info info = DLOCK_INIT;
    for (int round = 0; round < 3 * (TRIP + 1); round++) {
        dlock_factory *factory = one_server();
        dlock_lock *lock = started(factory);
        run(SETTLE);
        if (round % 3 == 0) {
            assert_true(dlock_extend_start(lock, 2 * LEASE, count_done, NULL));
        } else if (round % 3 == 1) {
            assert_true(dlock_release_start(lock, count_done, NULL));
        } else {
            assert_true(dlock_release(lock));
            assert_true(dlock_watch_start(factory, lock, "k", &info, NULL, count_done, NULL));
        }
        run(round / 3);
        abandon_and_free(lock);
        check_nothing_is_left(factory);
        assert_string_equal(world_holder(&the_world, "k"), "");
        scene_end();
    }
}

TEST(a_quorum_keeps_nothing_either)
{
    for (int64_t at = 0; at <= 2 * SETTLE; at += at < 12 ? 1 : 7) {
        dlock_factory *factory = quorum_begin("...", 1);
        dlock_lock *lock = started(factory);
        run(at);
        if (at % 2 == 1) {
            (void)dlock_extend_start(lock, 0, count_done, NULL);
        }
        abandon_and_free(lock);
        check_nothing_is_left(factory);
        assert_stored("...");
        assert_queued("000");
        quorum_end();
    }
}

static void abandon_in_done(struct call *call)
{
    dlock_abandon(&call->lock);
}

/* The second `done` is due in the same turn as the first. */
static void abandon_the_next(struct call *call)
{
    dlock_abandon(&call[1].lock);
}

TEST(a_callback_may_abandon_its_own_handle_or_another)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    struct call *own = crowd_acquire(crowd, 0, "own", &waits);
    struct call *first = crowd_acquire(crowd, 0, "first", &waits);
    struct call *second = crowd_acquire(crowd, 0, "second", &waits);
    own->on_done = abandon_in_done;
    first->on_done = abandon_the_next;
    works_again(own->factory, "other");
    run(SETTLE);
    assert_int_equal(own->told + first->told, 2);
    assert_int_equal(second->told, 0);
    assert_string_equal(world_holder(&the_world, "own"), "");
    assert_string_equal(world_holder(&the_world, "second"), "");
    scene_end();
}

TEST(any_handle_may_be_abandoned_and_used_again)
{
    dlock_factory *factory = one_server();
    dlock_lock lock = DLOCK_INIT;
    dlock_abandon(NULL);
    dlock_abandon(&lock);
    assert_true(dlock_acquire_start(factory, &lock, "k", &waits, count_done, NULL));
    dlock_abandon(&lock);
    assert_yes(dlock_acquire(factory, &lock, "k", &(dlock_options){.wait_ms = AGES}), &lock);
    scene_end();
    dlock_abandon(&lock);
    assert_code(&lock, DLOCK_OK);
}

/* A copy that has a call keeps the lock. */
TEST(a_copy_does_not_end_the_call_of_another_handle)
{
    struct call *call = scene_holder(&(dlock_options){.expiry_ms = LEASE});
    dlock_lock copy = call->lock;
    assert_true(dlock_extend_start(&call->lock, 0, crowd_done, call));
    dlock_abandon(&copy);
    run(SETTLE);
    assert_int_equal(call->told, 2);
    assert_true(dlock_is_acquired(&call->lock));
    scene_end();
}

TEST(the_end_of_a_scope_abandons_a_started_call)
{
    dlock_factory *factory = one_server();
    {
        DLOCK_SCOPED(lock);
        assert_true(dlock_acquire_start(factory, &lock, "k", &waits, count_done, NULL));
    }
    callbacks = 0;
    check_nothing_is_left(factory);
    scene_end();
}

int main(void)
{
    return run_suite();
}
