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

TEST(a_loop_renews_and_is_told_of_a_loss)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    struct call *call = crowd_take(crowd, 0, "k", &renewed);
    crowd_run(crowd, 4 * EXPIRY);
    assert_true(dlock_is_acquired(&call->lock));
    assert_in_range(world_seen(crowd->world, DLOCKI_COMMAND_EXTEND), 10, 14);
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
