/* Calls leave their commands to the thread that was woken last. Here that thread never runs. */
#include "tests/engine/calls.h"

enum { FAR = 25, FAR_TRIP = 2 * FAR };

/* A connected factory, whose last woken thread has stalled. */
static dlock_factory *begin_with_stalled_thread(void)
{
    static const dlocki_record stalled;
    dlock_factory *factory = crowd_begin(1, FAR)->factories[0];
    works_again(factory, "k");
    run(2 * FAR_TRIP);

    factory->handles.last_roused = &stalled;
    return factory;
}

static int64_t acquire_ms(dlock_factory *factory, const char *key)
{
    const int64_t began_at = the_world.now;
    dlock_lock *lock = &crowd_call(&the_crowd, 0)->lock;
    assert_yes(dlock_acquire(factory, lock, key, ONCE), lock);
    return the_world.now - began_at;
}

TEST(a_call_waits_for_no_write_unless_a_reply_is_due)
{
    dlock_factory *factory = begin_with_stalled_thread();

    assert_int_equal(acquire_ms(factory, "k"), FAR_TRIP);
    crowd_close(&the_crowd);
}

/* Before each blocking call, another call has just been started. */
TEST(a_stalled_thread_costs_one_call_one_round_trip)
{
    dlock_factory *factory = begin_with_stalled_thread();

    crowd_acquire(&the_crowd, 0, "a", ONCE);
    assert_int_equal(acquire_ms(factory, "b"), 2 * FAR_TRIP);

    crowd_acquire(&the_crowd, 0, "c", ONCE);
    assert_int_equal(acquire_ms(factory, "d"), FAR_TRIP);
    run(FAR_TRIP);
    crowd_close(&the_crowd);
}

TEST(one_of_many_calls_in_a_row_writes_at_once)
{
    dlock_factory *factory = begin_with_stalled_thread();
    crowd_acquire(&the_crowd, 0, "a", ONCE);
    factory->handles.arrivals = DLOCKI_WRITE_SHARERS - 1;

    assert_int_equal(acquire_ms(factory, "b"), FAR_TRIP);
    run(FAR_TRIP);
    crowd_close(&the_crowd);
}

int main(void)
{
    return run_suite();
}
