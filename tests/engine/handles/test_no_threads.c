/* The library built for one thread: what needs another one says so, and everything else works, on a
 * scripted server. */
#define DLOCK_NO_THREADS
#include "tests/engine/crowd.h"
#include "tests/harness/scripted/scripted.h"

enum { LATENCY = 5, EXPIRY = 3000 };

static const dlock_options renewed = {.expiry_ms = EXPIRY, .auto_renew = true};
static const dlock_options waits = {.expiry_ms = EXPIRY, .wait_ms = 60000};

TEST(a_blocking_call_cannot_renew_and_says_so)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    assert_no(dlock_acquire(factory, &lock, "k", &renewed), &lock, DLOCK_ARGUMENT);
    assert_non_null(strstr(dlock_why(&lock)->text, "dlock_acquire_start"));
    assert_int_equal(world->connects, 0);
    works_again(factory, "k");
    world_close_clean(world, factory);
}

TEST(a_blocking_call_without_a_lease_is_refused_and_names_expiry_ms)
{
    static const char *const key = "k";
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    assert_no(dlock_acquire(factory, &lock, key, NULL), &lock, DLOCK_ARGUMENT);
    assert_non_null(strstr(dlock_why(&lock)->text, "expiry_ms"));
    assert_no(dlock_acquire_all(factory, &lock, &key, 1, NULL), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_adopt(factory, &lock, key, GHOST, NULL), &lock, DLOCK_ARGUMENT);
    assert_int_equal(world->connects, 0);
    world_close_clean(world, factory);
}

TEST(a_loop_renews_a_lock_without_a_lease)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    struct call *call = crowd_take(crowd, 0, "k", &(dlock_options){0});
    crowd_run(crowd, 4 * DLOCK_DEFAULT_EXPIRY_MS);
    assert_true(dlock_is_acquired(&call->lock));
    crowd_close(crowd);
}

TEST(inspect_watch_and_break_need_no_lease)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock watch = DLOCK_INIT;
    dlock_info info = {0};
    ghost_hold(world, "k", EXPIRY);
    assert_yes(dlock_watch(factory, &watch, "k", &info, NULL), &watch);
    assert_true(dlock_inspect(factory, "k", 0, &info, NULL));
    assert_true(dlock_break(factory, "k", 0, NULL));
    world_close_clean(world, factory);
}

TEST(a_loop_renews_and_is_told_of_a_loss)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    struct call *call = crowd_take(crowd, 0, "k", &renewed);
    crowd_run(crowd, 4 * EXPIRY);
    assert_true(dlock_is_acquired(&call->lock));
    assert_int_equal(world_seen(crowd->world, DLOCKI_COMMAND_EXTEND), 4 * 4);
    assert_int_equal(call->lost, 0);
    crowd->meddled = true;
    world_delete(crowd->world, "k");
    crowd_run(crowd, EXPIRY);
    assert_false(dlock_is_acquired(&call->lock));
    assert_int_equal(call->lost, 1);
    crowd_close(crowd);
}

TEST(a_lock_is_handed_over)
{
    struct crowd *crowd = crowd_begin(2, LATENCY);
    struct call *holder = crowd_take(crowd, 0, "k", &waits);
    struct call *call = crowd_acquire(crowd, 1, "k", &waits);
    crowd_run(crowd, 500);
    assert_int_equal(call->told, 0);
    crowd_release(holder);
    crowd_run(crowd, 2 * LATENCY);
    assert_yes(call->answer, &call->lock);
    assert_true(call->fence > holder->fence);
    crowd_close(crowd);
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
