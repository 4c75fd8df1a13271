/* Nodes of a cluster fail over, die, leave, and come back at other addresses. */
#include "tests/engine/cluster/cluster.h"

#include "tests/engine/bursts.h"
#include "tests/engine/cluster/healed.h"

/* Its host is gone: neither a command nor a new connection gets a reply. */
static void vanish(int server)
{
    several_stop(server);
    server_at(server)->delay_ms = DLOCKI_NEVER;
}

static void lose_name(int server)
{
    several_kill(server);
    server_at(server)->name = "gone";
}

static void (*const deaths[])(int) = {several_kill, several_stop, vanish, lose_name};

/* The server forgets the cluster. With `serves` it becomes a cluster of its own. */
static void leave(int server, bool serves, const char *id)
{
    static struct model_node self;
    static const struct model_slots all = {0, MODEL_SLOTS - 1, &self, NULL};
    static struct model_cluster alone;
    self = (struct model_node){server_at(server)->model, server_at(server)->name, 6379, id, NULL};
    alone = (struct model_cluster){&self, 1, &all, serves, false};
    world_switches(on(server))->cluster = &alone;
    cluster.nodes[server].model = NULL;
    cluster.nodes[server].master = NULL;
}

/* ------------------------------------------------------------------------------------ failovers */

TEST(a_planned_failover_costs_one_redirect)
{
    cluster_begin(1);
    struct call *holder = holder_in(0, RENEWED);
    struct call *waiter = waiter_in(0, PATIENT);
    fail_over(HOME, HEIR);
    assert_hands_over(SETTLE, holder, waiter);
    fail_over(HEIR, HOME);
    assert_yes(dlock_release(&waiter->lock), &waiter->lock);
    servers_end();
}

static void check_heir_takes_over(const char *url, bool with_map)
{
    for (size_t i = 0; i < COUNT(deaths); i++) {
        cluster_begin(0);
        if (!with_map) {
            hide_the_map();
        }
        join(url, NULL);
        join(url, NULL);
        struct call *holder = holder_in(0, RENEWED);
        struct call *first = waiter_in(1, PATIENT);
        struct call *second = waiter_in(0, PATIENT);
        deaths[i](HOME);
        run(LEASE / 2);
        fail_over(HOME, HEIR);
        run(LEASE);
        assert_int_equal(holder->lost, 0);
        assert_hands_over(SETTLE, holder, first);
        assert_hands_over(SETTLE, first, second);
        servers_end();
    }
}

TEST(holders_and_waiters_find_the_heir_of_a_dead_master)
{
    check_heir_takes_over("redis+cluster://s0", true);
    check_heir_takes_over("redis://s0", true);
}

TEST(the_heir_is_found_if_the_dead_master_is_the_only_host_in_the_url)
{
    check_heir_takes_over("redis+cluster://s1", true);
}

TEST(without_a_map_the_heir_is_found_through_the_hosts_in_the_url)
{
    check_heir_takes_over("redis+cluster://s1,s2", false);
}

TEST(the_replica_of_the_only_master_is_found)
{
    cluster_build(1, 1, 2);
    join(NULL, NULL);
    struct call *call = holder_in(0, RENEWED);
    several_kill(0);
    fail_over(0, 1);
    run(2 * LEASE);
    assert_yes(dlock_release(&call->lock), &call->lock);
    servers_end();
}

TEST(a_lock_that_the_heir_lacks_is_lost_at_the_next_renewal)
{
    cluster_begin(1);
    struct call *call = holder_in(0, RENEWED);
    the_world.judge = NULL;
    several_kill(HOME);
    world_flush(on(HOME));
    fail_over(HOME, HEIR);
    run(LEASE / 4 + PAUSE);
    assert_int_equal(call->lost, 1);
    servers_end();
}

TEST(a_lock_is_checked_as_soon_as_another_call_finds_the_heir)
{
    dlock_factory *factory = cluster_begin(1);
    struct call *call = holder_in(0, RENEWED);
    the_world.judge = NULL;
    world_flush(on(HOME));
    fail_over(HOME, HEIR);
    works_again(factory, "c");
    run(SETTLE);
    assert_int_equal(call->lost, 1);
    servers_end();
}

TEST(one_release_reaches_the_heir_of_a_killed_master)
{
    cluster_begin(1);
    struct call *call = holder_in(0, ONCE);
    several_kill(HOME);
    fail_over(HOME, HEIR);
    assert_yes(dlock_release(&call->lock), &call->lock);
    servers_end();
}

/* Without an event loop, no timeout is noticed between two calls. */
TEST(calls_that_give_up_before_any_timeout_still_find_the_heir)
{
    static const dlock_options hasty = {.wait_ms = 300};
    for (size_t i = 0; i < 4 * COUNT(deaths); i++) {
        dlock_lock lock = DLOCK_INIT;
        cluster_begin(0);
        dlock_factory *factory = world_open(&the_world, NULL);
        works_again(factory, "b");
        works_again(factory, i & 1 ? "k" : "b");
        deaths[i / 4](HOME);
        fail_over(HOME, HEIR);
        (void)dlock_acquire(factory, &lock, "c", &hasty);
        dlock_forget(&lock);
        world_sleep(&the_world, i & 2 ? LEASE : BOUND);
        assert_yes(dlock_acquire(factory, &lock, "k", &hasty), &lock);
        world_close(&the_world, factory);
    }
}

TEST(any_one_system_call_may_fail_during_a_failover)
{
    for (int at = 1; at < 80; at++) {
        cluster_begin(1);
        struct call *holder = holder_in(0, RENEWED);
        struct call *waiter = waiter_in(0, PATIENT);
        the_world.fail_at = the_world.calls + at;
        several_kill(HOME);
        fail_over(HOME, HEIR);
        run(LEASE);
        the_world.fail_at = 0;
        run(CHECK);
        assert_hands_over(SETTLE, holder, waiter);
        servers_end();
    }
}

TEST(close_reaches_the_heir_of_a_killed_master)
{
    cluster_begin(1);
    holder_in(0, ONCE);
    several_kill(HOME);
    fail_over(HOME, HEIR);
    servers_end();
}

TEST(a_debt_to_a_dead_master_is_paid_to_its_heir)
{
    for (size_t i = 0; i < COUNT(deaths); i++) {
        dlock_factory *factory = cluster_begin(1);
        struct call *call = holder_in(0, &(dlock_options){.expiry_ms = AGES});
        deaths[i](HOME);
        crowd_release(call);
        assert_fails(BOUND, call, DLOCK_UNREACHABLE);
        fail_over(HOME, HEIR);
        run(2 * BOUND);
        assert_null(world_find(on(HEIR), "k"));
        assert_int_equal(stats_of(factory).debts, 0);
        servers_end();
    }
}

/* ----------------------------------------------------------------------------------- dead nodes */

TEST(one_attempt_gets_past_a_dead_host_in_the_url)
{
    for (size_t i = 0; i < COUNT(deaths); i++) {
        cluster_begin(0);
        deaths[i](3);
        join("redis+cluster://s3,s0", NULL);
        struct call *call = ask_for(0, ONCE);
        assert_succeeds(BOUND, call);
        servers_end();
    }
}

TEST(a_host_in_the_url_that_cannot_serve_is_passed_over)
{
    static const char *const replies[] = {SAYS_LATER, "-ERR max number of clients reached\r\n",
                                          "HTTP/1.1 400\r\n", "-BUSY Redis is busy\r\n"};
    for (size_t i = 0; i < COUNT(replies); i++) {
        cluster_begin(0);
        several_answer(3, ANY_COMMAND, replies[i])->times = 0;
        works_again(join("redis+cluster://s3,s0", NULL), "k");
        servers_end();
    }
}

TEST(a_node_that_has_just_replied_is_asked_for_the_heir_first)
{
    dlock_factory *factory = cluster_begin(1);
    works_again(factory, "a");
    vanish(SEED);
    several_kill(HOME);
    fail_over(HOME, HEIR);
    assert_in_range(pair_ms(factory, "k"), 0, SETTLE);
    servers_end();
}

TEST(a_dead_master_is_named_and_does_not_delay_the_other_masters)
{
    for (size_t i = 0; i < COUNT(deaths); i++) {
        dlock_factory *factory = cluster_begin_without_replicas(1);
        works_again(factory, "a");
        deaths[i](HOME);
        struct call *call = ask_for(0, ONCE);
        assert_int_equal(pair_ms(factory, "a"), 2 * TRIP);
        assert_fails(BOUND, call, DLOCK_UNREACHABLE);
        assert_mentions(dlock_why(&call->lock)->text, "s1");
        assert_int_equal(pair_ms(factory, "b"), 2 * TRIP);
        servers_end();
    }
}

TEST(the_debts_of_a_dead_master_do_not_block_the_other_masters)
{
    dlock_factory *factory = cluster_begin(1);
    hold_many();
    several_kill(HOME);
    release_all_as_debts();
    for (int i = 0; i < 50; i++) {
        run(100);
        assert_in_range(pair_ms(factory, "a") + pair_ms(factory, "b"), 0, SETTLE);
    }
    fail_over(HOME, HEIR);
    run(BOUND);
    assert_int_equal(world_key_count(on(HEIR)), 0);
    servers_end();
}

TEST(fail_open_applies_only_to_the_keys_of_a_dead_master)
{
    static const dlock_options options = {.fail_open = true};
    for (size_t i = 0; i < COUNT(deaths); i++) {
        cluster_begin(1);
        deaths[i](HOME);
        assert_true(dlock_is_degraded(&crowd_take(&the_crowd, 0, "k", &options)->lock));
        assert_false(dlock_is_degraded(&crowd_take(&the_crowd, 0, "a", &options)->lock));
        assert_true(dlock_is_degraded(&holder_in(0, &options)->lock));
        fail_over(HOME, HEIR);
        run(2 * BOUND);
        assert_false(dlock_is_degraded(&crowd_take(&the_crowd, 0, "k", &options)->lock));
        servers_end();
    }
}

TEST(fail_open_calls_use_a_master_again_once_it_has_replied)
{
    static const dlock_options options = {.fail_open = true};
    dlock_factory *factory = cluster_begin(1);
    cluster.view.down = true;
    assert_true(dlock_is_degraded(&crowd_take(&the_crowd, 0, "k", &options)->lock));
    assert_true(dlock_is_degraded(&holder_in(0, &options)->lock));
    cluster.view.down = false;
    works_again(factory, "c");
    assert_false(dlock_is_degraded(&holder_in(0, &options)->lock));
    servers_end();
}

/* HOME has had an outage, and works again. A ghost holds its key "c". */
static void outage_has_passed(bool is_doubted)
{
    cluster_begin(1);
    works_again(the_crowd.factories[0], "a");
    several_kill(HOME);
    assert_true(dlock_is_degraded(&crowd_take(&the_crowd, 0, "k", FAILS_OPEN)->lock));

    several_start(HOME);
    if (!is_doubted) {   /* a redirection ends the doubt, and an error does not end the outage */
        several_answer(HOME, ASK, SAYS_LATER);
        struct call *call = ask_for(0, ONCE);
        assert_fails(BOUND, call, DLOCK_UNREACHABLE);
    }
    ghost_hold(on(HOME), "c", AGES);
    run(DLOCKI_OUTAGE_MS);
}

static void assert_home_is_asked(void)
{
    struct call *call = crowd_acquire(&the_crowd, 0, "c", FAILS_OPEN);
    assert_fails(BOUND, call, DLOCK_BUSY);
}

/* The call is redirected, or it goes to a guide that is the new master. After that, calls for the
 * slot no longer count as tests of HOME. */
TEST(a_moved_slot_does_not_prolong_the_outage_of_its_former_master)
{
    for (int i = 0; i < 4; i++) {
        outage_has_passed(i % 2 == 0);
        move_slot(i / 2 == 0 ? SEED : TARGET);
        crowd_release(holder_in(0, FAILS_OPEN));
        run(SETTLE);

        struct call *second = ask_for(0, FAILS_OPEN);
        assert_home_is_asked();
        assert_succeeds(SETTLE, second);
        assert_false(dlock_is_degraded(&second->lock));
        servers_end();
    }
}

TEST(a_slot_that_has_moved_to_a_silent_master_leaves_its_former_master_alone)
{
    outage_has_passed(false);
    move_slot(TARGET);
    several_stop(TARGET);
    ask_for(0, FAILS_OPEN);
    run(SETTLE);

    assert_home_is_asked();
    several_continue(TARGET);
    run(BOUND);
    servers_end();
}

TEST(a_refused_key_does_not_prolong_the_outage_of_its_master)
{
    outage_has_passed(false);
    several_answer(HOME, ASK, "-NOPERM no permissions to access one of the keys\r\n");
    struct call *call = ask_for(0, FAILS_OPEN);
    assert_fails(SETTLE, call, DLOCK_REFUSED);

    assert_home_is_asked();
    servers_end();
}

/* The importer says TRYAGAIN, or the master does, because it has the fence of an earlier lock. */
TEST(a_stuck_slot_is_no_outage_of_its_master)
{
    for (int has_fence = 0; has_fence < 2; has_fence++) {
        works_again(cluster_begin(1), has_fence ? "k" : "c");
        move_begin(TARGET);
        for (int64_t wait_ms = 0; wait_ms <= 2 * BOUND; wait_ms += 500) {
            struct call *call = ask_for(0, &(dlock_options){.fail_open = true, .wait_ms = wait_ms});
            assert_fails(3 * BOUND, call, DLOCK_UNREACHABLE);
        }
        assert_int_equal(burst_degraded("c"), 0);
        servers_end();
    }
}

TEST(a_slot_that_moves_to_a_failed_node_has_an_outage)
{
    for (size_t i = 0; i < COUNT(deaths); i++) {
        works_again(cluster_begin(1), "c");
        move_begin(TARGET);
        deaths[i](TARGET);
        for (int n = 0; n < 30; n++) {
            struct call *call = ask_for(0, &(dlock_options){.fail_open = true, .wait_ms = 100});
            assert_succeeds(PAUSE, call);
        }
        servers_end();
    }
}

TEST(a_stuck_slot_ends_the_outage_of_its_master)
{
    works_again(cluster_begin(1), "k");
    several_kill(HOME);
    goes_on_without_lock();
    several_start(HOME);
    move_begin(TARGET);
    run(DLOCKI_OUTAGE_MS);

    struct call *test = ask_for(0, FAILS_OPEN);
    run(PAUSE);
    assert_int_equal(burst_degraded("c"), 0);
    assert_fails(BOUND, test, DLOCK_UNREACHABLE);
    servers_end();
}

TEST(a_busy_loop_finds_an_outage_only_if_several_hosts_fail)
{
    for (int stopped = 1; stopped <= MASTERS; stopped += MASTERS - 1) {
        cluster_begin(0);
        join("redis+cluster://s0,s1,s2", NULL);
        for (int i = 0; i < stopped; i++) {
            several_stop(i);
        }

        struct call *call = ask_for(0, &(dlock_options){.fail_open = true, .wait_ms = 700});
        while (call->told == 0) {
            world_sleep(&the_world, 200);
            dlock_process(call->factory);
        }
        assert_int_equal(dlock_is_degraded(&call->lock), stopped == MASTERS);
        world_close(&the_world, call->factory);
    }
}

TEST(a_cut_connection_does_not_send_a_release_to_a_dead_node)
{
    for (size_t i = 0; i < 2 * COUNT(deaths); i++) {
        dlock_factory *factory = cluster_begin(1);
        works_again(factory, "a");
        works_again(factory, "k");
        deaths[i / 2](i % 2 ? SEED : TARGET);
        for (int round = 0; round < 6; round++) {
            run(1000);
            several_cut(HOME, ANY_SIDE);
            assert_in_range(pair_ms(factory, "k"), 0, SETTLE);
        }
        servers_end();
    }
}

TEST(a_waiter_outlasts_the_whole_cluster_without_a_flood_of_connections)
{
    works_again(cluster_begin(1), "k");
    for (int i = 0; i < 2 * MASTERS; i++) {
        several_kill(i);
    }
    struct call *call = ask_for(0, PATIENT);
    run(60000);
    for (int i = 0; i < 2 * MASTERS; i++) {
        assert_in_range(server_at(i)->connects, 1, 5 * 60);
    }
    several_start(HOME);
    assert_succeeds(BOUND, call);
    servers_end();
}

TEST(clusterdown_is_retried_within_the_bounds_of_the_call)
{
    cluster_begin(1);
    struct call *holder = crowd_take(&the_crowd, 0, "a", RENEWED);
    cluster.view.down = true;
    struct call *call = ask_for(0, ONCE);
    assert_fails(BOUND, call, DLOCK_UNREACHABLE);
    assert_mentions(dlock_why(&call->lock)->text, "luster");
    assert_in_range(seen_count(ASK), 4, 30);
    run(LEASE / 2);
    call = ask_for(0, ONCE);
    run(500);
    cluster.view.down = false;
    assert_succeeds(PAUSE, call);
    run(LEASE);
    assert_int_equal(holder->lost, 0);
    servers_end();
}

TEST(a_slot_without_a_master_is_served_soon_after_it_gets_one)
{
    dlock_factory *factory = cluster_begin(1);
    assign(SLOT, SLOT, HOME)->owner = NULL;
    struct call *call = ask_for(0, PATIENT);
    run(LEASE);
    assert_in_range(pair_ms(factory, "b"), 0, SETTLE);
    assign(SLOT, SLOT, TARGET);
    assert_succeeds(PAUSE, call);
    servers_end();
}

/* ----------------------------------------------------------------------------- nodes that leave */

TEST(a_removed_node_is_not_asked_again)
{
    for (int in_url = 0; in_url < 2; in_url++) {
        cluster_begin(0);
        dlock_factory *factory = join(in_url ? "redis+cluster://s1" : NULL, NULL);
        works_again(factory, "k");
        fail_over(HOME, HEIR);
        leave(HOME, false, cluster.ids[HOME]);
        assert_in_range(pair_ms(factory, "k"), 0, PAUSE);
        the_world.log_count = 0;
        works_again(factory, "c");
        assert_int_equal(several_seen(HOME, ANY_COMMAND), 0);
        servers_end();
    }
}

static void restart(void)
{
    several_cut(HOME, ANY_SIDE);
    run(LEASE);
}

static void stay_idle(void)
{
    run(LEASE);
}

static void check_health(void)
{
    for (int i = 0; i < 10; i++) {
        run(1000);
        assert_true(dlock_server_command(the_crowd.factories[0], "TIME", NULL, NULL, 0, NULL));
    }
}

static void start_a_release(void)
{
    run(LEASE);
    crowd_release(&the_crowd.calls[0]);
}

static void finish_a_release(void)
{
    start_a_release();
    run(SETTLE);
}

/* The real cluster gives "k" to another client. */
static void check_stranger_is_ignored(const char *id, void (*meanwhile)(void))
{
    cluster_begin(0);
    join("redis+cluster://s1", NULL);
    join("redis+cluster://s0", NULL);
    crowd_take(&the_crowd, 0, "c", &(dlock_options){.expiry_ms = AGES});
    fail_over(HOME, HEIR);
    leave(HOME, true, id);
    holder_in(1, RENEWED);
    meanwhile();
    struct call *call = ask_for(0, ONCE);
    assert_fails(BOUND, call, DLOCK_BUSY);
    works_again(call->factory, "a");
    assert_int_equal(seen_last(ASK)->server, TARGET);
    run(LEASE);
    servers_end();
}

TEST(another_cluster_at_a_known_address_grants_nothing)
{
    check_stranger_is_ignored("ffffffffffffffffffffffffffffffffffffffff", restart);
}

/* redis-cli --cluster del-node sends CLUSTER RESET SOFT, which keeps the id and the clients. */
TEST(a_removed_node_that_became_a_cluster_of_its_own_grants_nothing)
{
    check_stranger_is_ignored(cluster.ids[HOME], restart);
}

TEST(such_a_node_grants_nothing_over_an_idle_connection_either)
{
    check_stranger_is_ignored(cluster.ids[HOME], stay_idle);
}

TEST(health_checks_do_not_vouch_for_such_a_node)
{
    check_stranger_is_ignored(cluster.ids[HOME], check_health);
}

TEST(a_release_does_not_vouch_for_such_a_node)
{
    check_stranger_is_ignored(cluster.ids[HOME], finish_a_release);
    check_stranger_is_ignored(cluster.ids[HOME], start_a_release);
}

/* A cluster node that was restarted as an ordinary server accepts every key. */
TEST(a_server_without_a_map_at_a_known_address_grants_nothing)
{
    works_again(cluster_begin(2), "k");
    fail_over(HOME, HEIR);
    leave(HOME, false, cluster.ids[HOME]);
    world_switches(on(HOME))->cluster = NULL;
    several_answer(HOME, DLOCKI_COMMAND_SELF, "-ERR unknown command 'HELLO'\r\n")->times = 0;
    holder_in(1, RENEWED);
    restart();
    struct call *call = ask_for(0, ONCE);
    assert_fails(BOUND, call, DLOCK_BUSY);
    servers_end();
}

TEST(the_right_to_read_the_map_may_be_withdrawn)
{
    dlock_factory *factory = cluster_begin(1);
    works_again(factory, "k");
    hide_the_map();
    restart();
    assert_in_range(pair_ms(factory, "k") + pair_ms(factory, "a"), 0, 2 * SETTLE);
    servers_end();
}

TEST(a_cluster_that_was_rebuilt_behind_the_url_is_accepted)
{
    dlock_factory *factory = cluster_begin(1);
    works_again(factory, "k");
    for (int i = 0; i < 2 * MASTERS; i++) {
        several_cut(i, ANY_SIDE);
        cluster.ids[i][0] = cluster.ids[i][0] != 'f' ? 'f' : '0';
    }
    run(1000);
    struct call *call = ask_for(0, PATIENT);
    assert_succeeds(BOUND, call);
    works_again(factory, "a");
    servers_end();
}

TEST(the_connection_to_a_removed_node_is_closed)
{
    dlock_factory *factory = cluster_begin(1);
    works_again(factory, "k");
    fail_over(HOME, HEIR);
    leave(HOME, false, cluster.ids[HOME]);
    for (int i = 0; i < 2; i++) {
        run(LEASE);
        works_again(factory, "b");
    }
    assert_int_equal(the_world.open_sockets, 1);
    servers_end();
}

/* The URL has names of services, which are in no map. */
static void check_service_is_tried_within(int64_t span_ms, const char *url)
{
    enum { SERVICE = 2 * MASTERS, NEW };
    cluster_build(MASTERS, MASTERS, NEW + 1);
    dlock_factory *factory = join(url, NULL);
    works_again(factory, "k");
    run(LEASE);
    several_kill(SERVICE);   /* it fails once, so other members have failed less recently */
    several_kill(HOME);
    assert_false(dlock_inspect(factory, "k", 0, NULL, NULL));
    several_start(SERVICE);
    for (int i = 0; i < SERVICE; i++) {
        vanish(i);
    }
    fail_over(HOME, NEW);
    run(LEASE);
    struct call *call = ask_for(0, PATIENT);
    assert_succeeds(span_ms, call);
    servers_end();
}

TEST(the_hosts_of_the_url_are_tried_early_when_all_addresses_have_changed)
{
    check_service_is_tried_within(SETTLE, "redis+cluster://s6");
    check_service_is_tried_within(BOUND, "redis+cluster://gone,s6");
}

TEST(addresses_that_are_gone_are_forgotten)
{
    static char names[2 * MASTERS][16];
    dlock_factory *factory = cluster_begin(1);
    works_again(factory, "k");
    for (int i = 0; i < 1000; i++) {
        int server = i % (2 * MASTERS);
        several_cut(server, ANY_SIDE);
        (void)snprintf(names[server], sizeof names[server], "pod%d", i);
        server_at(server)->name = names[server];
        cluster.nodes[server].host = names[server];
        run(1000);
        int resolves = the_world.resolves;
        assert_in_range(pair_ms(factory, "k") + pair_ms(factory, "a"), 0, PAUSE);
        assert_in_range(the_world.resolves - resolves, 0, 8);
    }
    servers_end();
}

int main(void)
{
    return run_suite();
}
