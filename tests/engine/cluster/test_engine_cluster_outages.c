/* Calls end as the reference says while a whole cluster is silent. */
#include "tests/engine/cluster/cluster.h"

#include "tests/engine/outages.h"

static void masters_begin(void)
{
    cluster_build(MASTERS, 0, MASTERS);
    join("redis+cluster://s0,s1,s2", NULL);
}

static void replicas_begin(void)
{
    cluster_build(MASTERS, MASTERS, 2 * MASTERS);
    join("redis+cluster://s0,s1,s2", NULL);
}

TEST(a_busy_loop_continues_while_a_cluster_is_silent)
{
    assert_busy_loop_continues(masters_begin);
    assert_busy_loop_continues(replicas_begin);
}

TEST(a_dead_host_of_the_url_is_no_outage_for_a_blocked_loop)
{
    masters_begin();
    several_kill(SEED);
    struct call *call = ask_for(0, &(dlock_options){.wait_ms = PAUSE, .fail_open = true});
    world_sleep(&the_world, 2 * PAUSE);
    assert_fails(SETTLE, call, DLOCK_UNREACHABLE);
    outage_end();
}

static void holder_begin(void)
{
    replicas_begin();
    ghost_hold(at_key("k"), "k", AGES);
}

TEST(a_short_stall_of_a_cluster_lets_no_waiter_join_the_holder)
{
    assert_short_stall_is_no_outage(holder_begin);
}

int main(void)
{
    watchdog(60);
    return run_suite();
}
