/* Calls with fail_open while the master and all sentinels are silent. */
#include "tests/engine/sentinel/sentinels.h"

#include "tests/engine/outages.h"

static void sentinels_begin(void)
{
    begin();
}

TEST(a_busy_loop_continues_while_all_sentinels_are_silent)
{
    assert_busy_loop_continues(sentinels_begin);
}

TEST(a_sentinel_that_works_leaves_a_blocked_loop_no_outage)
{
    struct crowd *crowd = begin();
    sentinel(0)->delay_ms = DLOCKI_NEVER;
    sentinel(1)->delay_ms = DLOCKI_NEVER;
    struct call *call =
        crowd_acquire(crowd, 0, "k", &(dlock_options){.wait_ms = 800, .fail_open = true});
    world_sleep(crowd->world, 1000);
    crowd_finish(crowd, call);
    assert_no(call->answer, &call->lock, DLOCK_UNREACHABLE);
    outage_end();
}

static void holder_begin(void)
{
    ghost_hold(begin()->world, "k", 1000000);
}

TEST(a_short_stall_of_the_master_lets_no_waiter_join_the_holder)
{
    assert_short_stall_is_no_outage(holder_begin);
}

int main(void)
{
    watchdog(60);
    return run_suite();
}
