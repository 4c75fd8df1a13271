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

/* Returns the time that a call with this many retries takes to fail. */
static int64_t retries_ms(const dlock_config *config, int32_t retry_count, int64_t connect_ms)
{
    cluster_build(MASTERS, 0, MASTERS);
    dlock_factory *factory = join("redis+cluster://s0,s1,s2", config);
    works_again(factory, "k");
    server_stops(&the_world);
    for (int i = 0; i < MASTERS; i++) {
        server_at(i)->delay_ms = connect_ms;
    }

    int64_t began = the_world.now;
    dlock_lock lock = DLOCK_INIT;
    const dlock_options options = {.retry_count = retry_count};
    assert_no(dlock_acquire(factory, &lock, "k", &options), &lock, DLOCK_UNREACHABLE);
    int64_t took = the_world.now - began;
    outage_end();
    return took;
}

/* The numbers are those of the reference. A node may accept a connection at once, late or never. */
TEST(an_attempt_with_retries_visits_at_most_twelve_silent_nodes)
{
    enum { VISITS = 12, BACKOFF = 1000, RETRIES = 8 };
    static const dlock_config configs[] = {{.connect_timeout_ms = 1500, .command_timeout_ms = 1000},
                                           {.connect_timeout_ms = 150, .command_timeout_ms = 100}};
    for (size_t i = 0; i < COUNT(configs); i++) {
        const int64_t delays[] = {0, configs[i].connect_timeout_ms - SETTLE, DLOCKI_NEVER};
        int64_t visit_ms = configs[i].connect_timeout_ms + configs[i].command_timeout_ms;
        for (size_t n = 0; n < COUNT(delays); n++) {
            assert_in_range(retries_ms(&configs[i], 0, delays[n]), 0, visit_ms);
            assert_in_range(retries_ms(&configs[i], RETRIES, delays[n]), visit_ms,
                            (RETRIES + 1) * VISITS * visit_ms + RETRIES * BACKOFF);
        }
    }
}

int main(void)
{
    watchdog(60);
    return run_suite();
}
