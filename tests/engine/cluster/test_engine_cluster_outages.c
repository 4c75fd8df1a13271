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

static void confirming_begin(void)
{
    cluster_build(MASTERS, 0, MASTERS);
    join("redis+cluster://s0,s1,s2", &(dlock_config){.replicas = 1, .replicas_timeout_ms = 1000});
    for (int i = 0; i < MASTERS; i++) {
        world_switches(on(i))->replicas = 1;
    }
    works_again(the_crowd.factories[0], "a");
    works_again(the_crowd.factories[0], "b");
    works_again(the_crowd.factories[0], "k");
}

/* The WAIT of a call for this key will block the connection to its master for a second. */
static void block_master_of(const char *key)
{
    world_fault(&the_world, FAULT_DELAY, DLOCKI_COMMAND_WAIT)->delay_ms = 1000;
    crowd_acquire(&the_crowd, 0, key, ONCE);
    run(0);
}

static void blocked_wait_begin(void)
{
    confirming_begin();
    block_master_of("{k}2");
    run(SETTLE);
}

static void move_to_distant_target(int64_t latency_ms)
{
    range_of("k")->owner = &cluster.nodes[TARGET];
    carry_all(SLOT, HOME, TARGET);
    server_at(TARGET)->latency_ms = latency_ms;
}

static void assert_no_outage(struct call *call)
{
    assert_fails(2000, call, DLOCK_UNREACHABLE);
    run(2000);
    outage_end();
}

#define HASTY (&(dlock_options){.wait_ms = 150, .fail_open = true})

TEST(a_blocked_wait_is_no_outage_of_a_master)
{
    blocked_wait_begin();
    assert_no_outage(ask_for(0, HASTY));
}

/* The WAIT leaves too little time for the master that the redirection names. */
TEST(a_blocked_wait_is_no_outage_after_a_redirection)
{
    blocked_wait_begin();
    run(850);
    works_again(the_crowd.factories[0], "a");   /* an idle connection would get even less time */
    struct call *call = ask_for(0, HASTY);
    move_to_distant_target(2 * SETTLE);
    assert_no_outage(call);
}

/* The reply to the other call corrects the map, while this one has not been sent. */
TEST(a_blocked_wait_is_no_outage_after_a_change_of_the_map)
{
    confirming_begin();
    server_at(HOME)->latency_ms = 60;
    block_master_of("{k}2");
    struct call *call = ask_for(0, HASTY);
    move_to_distant_target(60);
    assert_no_outage(call);
}

TEST(a_blocked_wait_hides_no_outage_of_another_master)
{
    blocked_wait_begin();
    world_fault(&the_world, FAULT_DEAF, DLOCKI_COMMAND_ASK);
    struct call *call = crowd_acquire(&the_crowd, 0, "a", HASTY);
    crowd_finish(&the_crowd, call);
    assert_true(dlock_is_degraded(&call->lock));
    run(1000);
    outage_end();
}

int main(void)
{
    watchdog(60);
    return run_suite();
}
