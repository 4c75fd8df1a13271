/* A name in use is looked up again, and a client follows it to a new address. */
#include "tests/engine/names/pods.h"

enum { OLD, NEW, MINUTE = 60000, S3 = FIRST_SENTINEL, S4, S5, S6 };

static dlock_factory *begin(void)
{
    pods_build(2, 1);
    dns_join("redis://db");
    warm_up();
    return the_crowd.factories[0];
}

/* Blocking calls, between which nothing drives the factory. Returns the number of acquires. */
static int works_for(int64_t span_ms, int64_t pause_ms)
{
    int64_t end = the_world.now + span_ms;
    int count = 0;
    for (; the_world.now < end; count++) {
        works_again(the_crowd.factories[0], "k");
        world_sleep(&the_world, pause_ms);
    }
    return count;
}

/* The same, but the release may find that the name has moved to a server without the lock. */
static void moves_within(int64_t span_ms, int64_t pause_ms)
{
    int64_t end = the_world.now + span_ms;
    while (the_world.now < end) {
        dlock_lock lock = DLOCK_INIT;
        assert_yes(dlock_acquire(the_crowd.factories[0], &lock, "j", ONCE), &lock);
        (void)dlock_release(&lock);
        world_sleep(&the_world, pause_ms);
    }
}

/* ----------------------------------------------------------------------------- a name has moved */

TEST(a_busy_client_leaves_an_old_server_that_stays_writable)
{
    for (int64_t takes_ms = 0; takes_ms <= 3000; takes_ms += 1500) {
        begin();
        dns.takes_ms = takes_ms;
        name_moves(OLD, NEW);

        moves_within(FOLLOWS + takes_ms, 100);
        locks_at(NEW);
        assert_int_equal(connections_to(OLD), 0);
        pods_end();
    }
}

/* Its first call starts the lookup, and has ended before the answer comes. */
TEST(a_client_that_seldom_calls_leaves_it_too)
{
    begin();
    dns.takes_ms = 100;
    name_moves(OLD, NEW);
    world_sleep(&the_world, MINUTE);

    works_for(1, MINUTE);
    locks_at(NEW);
    pods_end();
}

/* Its next renewal would be much later. */
TEST(a_holder_learns_whether_the_new_server_has_its_lock)
{
    for (int i = 0; i < 4; i++) {
        const bool has_data = i % 2 == 1;
        const dlock_options options = {.expiry_ms = AGES, .auto_renew = i < 2};
        begin();
        struct call *holder = long_holder_in(0, &options);
        if (has_data) {
            carry_all(-1, OLD, NEW);
        }
        name_moves(OLD, NEW);

        run(FOLLOWS);
        assert_int_equal(dlock_is_acquired(&holder->lock), has_data);
        assert_int_equal(holder->lost, !has_data);
        assert_int_equal(several_seen(NEW, EXTEND), 1);
        pods_end();
    }
}

/* The move waits for a late reply to another call. After that reply there is nothing to send. */
TEST(a_waiter_moves_as_soon_as_the_last_reply_has_arrived)
{
    enum { LATE = 300 };
    begin();
    ghost_hold(on(OLD), "k", AGES);
    struct call *waiter = ask_for(0, PATIENT);
    run(SETTLE);
    name_moves(OLD, NEW);
    dns.takes_ms = 50;
    for (int ms = 0; dns.running == 0; ms++) {
        assert_true(ms < FOLLOWS);
        run(1);
    }

    several_fault(OLD, FAULT_DELAY, ANY_COMMAND)->delay_ms = LATE;
    struct call *call = ask_for(0, ONCE);
    run(LATE / 2);
    assert_int_equal(server_at(NEW)->connects, 1);   /* the scout */
    assert_int_equal(acquires_at(NEW), 0);
    assert_fails(LATE, call, DLOCK_BUSY);

    assert_succeeds(2 * SETTLE, waiter);
    assert_string_equal(world_holder(on(NEW), "k"), dlock_owner(&waiter->lock));
    pods_end();
}

TEST(a_waiter_queues_and_listens_at_the_new_server)
{
    begin();
    ghost_hold(on(OLD), "k", AGES);
    ghost_hold(on(NEW), "k", AGES);
    struct call *waiter = ask_for(0, PATIENT);
    run(SETTLE);
    name_moves(OLD, NEW);

    run(FOLLOWS);
    assert_int_equal(world_ticket_count(on(NEW)), 1);
    assert_int_equal(connections_to(OLD), 0);

    ghost_release(on(NEW));
    assert_succeeds(SETTLE, waiter);
    pods_end();
}

/* The inbox is still at the old server when that hands the lock over. A short lease is granted in
 * full, so no extend follows. The new server may fail right after the scout has seen it work. */
TEST(a_waiter_takes_no_lock_from_the_server_that_it_has_left)
{
    for (int i = 0; i < 4; i++) {
        dlock_options options = {.expiry_ms = i % 2 == 0 ? LEASE : 4000, .wait_ms = AGES};
        begin();
        ghost_hold(on(OLD), "k", AGES);
        ghost_hold(on(NEW), "k", AGES);
        server_at(NEW)->latency_ms = 300;
        struct call *waiter = ask_for(0, &options);
        run(SETTLE);
        name_moves(OLD, NEW);
        run_until_connects(NEW, 1);
        server_at(NEW)->now_errno = i < 2 ? 0 : ECONNREFUSED;
        run_until_connects(NEW, 2);

        run(PAUSE);
        ghost_release(on(OLD));
        run(CHECK);
        assert_int_equal(waiter->told, 0);
        pods_end();
    }
}

TEST(a_member_of_a_quorum_is_followed)
{
    pods_build(4, 0);
    dns_join("redis://s0 redis://s1 redis://s2");
    warm_up();
    name_moves(1, 3);

    works_for(FOLLOWS, 100);
    assert_int_not_equal(acquires_at(3), 0);
    assert_int_equal(connections_to(1), 0);
    pods_end();
}

TEST(a_node_of_a_cluster_is_followed)
{
    static struct model_node old_nodes[MASTERS];
    static struct model_slots old_slots[MASTERS];
    static const struct model_cluster old_view = {old_nodes, MASTERS, old_slots, MASTERS, false};
    cluster_begin(0);
    the_world.judge = NULL;
    dns_reset();
    dns_join("redis+cluster://s0");
    warm_up();

    /* Only the name shows the change: the old process still believes that it is the master. */
    memcpy(old_nodes, cluster.nodes, sizeof old_nodes);
    for (int i = 0; i < MASTERS; i++) {
        old_slots[i] = cluster.slots[i];
        old_slots[i].owner = &old_nodes[i];
    }
    cluster.nodes[HOME].model = server_at(HEIR)->model;
    cluster.nodes[HEIR].model = NULL;
    world_switches(on(HOME))->cluster = &old_view;
    name_moves(HOME, HEIR);

    moves_within(FOLLOWS, 100);
    locks_at(HEIR);
    pods_end();
}

TEST(a_sentinel_is_followed)
{
    sentinels_build(4, NULL);
    dns_join("redis+sentinel://s3,s4,s5/led");
    struct call *holder = long_holder_in(0, RENEWED);
    int connects = server_at(MASTER)->connects;
    name_moves(S3, S6);

    run(FOLLOWS);
    assert_int_equal(connections_to(S3), 0);
    assert_int_equal(connections_to(S6), 1);
    assert_int_equal(server_at(MASTER)->connects, connects);
    assert_true(dlock_is_acquired(&holder->lock));
    pods_end();
}

/* A pod that is not ready drops out of a name for several, and may still be the master. */
TEST(an_address_may_be_missing_for_a_while)
{
    pods_build(2, 2);
    dns_join("redis://db");
    warm_up();

    for (int i = 0; i < 2; i++) {
        server_at(OLD)->name = "db";
        works_for(FOLLOWS, 500);
        server_at(OLD)->name = NO_NAME;
        works_for(25000, 500);
        assert_int_equal(the_world.connects, 1);
    }

    moves_within(3 * FOLLOWS, 500);
    locks_at(NEW);
    pods_end();
}

/* ----------------------------------------------------------------------------- what it may cost */

TEST(an_idle_factory_asks_nothing_and_sets_no_timer)
{
    static const char *const urls[] = {"redis://10.0.0.1 redis://10.0.0.2 redis://db", "redis://db",
                                       "redis+sentinel://all/led"};
    for (size_t i = 0; i < 2 * COUNT(urls); i++) {
        sentinels_build(3, "all");
        server_at(FOREIGN)->name = "db";
        dlock_factory *factory = dns_join(urls[i / 2]);
        warm_up();
        if (i % 2 == 1) {   /* its new connections are unconfirmed */
            dns.fails = true;
            several_start(FOREIGN);
            world_cut(&the_world, ANY_SIDE, NULL);
            run(SETTLE);
            (void)dlock_inspect(factory, "k", 0, NULL, NULL);
        }
        run(LEASE);

        int resolves = the_world.resolves;
        assert_true(world_next(&the_world) == DLOCKI_NEVER);
        run(MINUTE);
        dlock_process(factory);
        assert_int_equal(the_world.resolves, resolves);
        pods_end();
    }
}

TEST(a_holder_looks_its_name_up_every_five_seconds)
{
    for (int fails = 0; fails < 2; fails++) {
        begin();
        long_holder_in(0, &(dlock_options){.expiry_ms = AGES, .auto_renew = true});
        run(SETTLE);
        dns.fails = fails;
        int resolves = the_world.resolves;
        int waits = the_world.waits;

        run(MINUTE + SETTLE);
        assert_int_equal(the_world.resolves - resolves, 12);
        assert_in_range(the_world.waits - waits, 0, 12 * 4);
        pods_end();
    }
}

TEST(a_failed_lookup_causes_no_busy_loop)
{
    begin();
    dns.fails = true;
    pod_moves(OLD, NEW);
    run(SETTLE);
    ask_for(0, PATIENT);
    int waits = the_world.waits;

    run(10000);
    assert_in_range(the_world.resolves, 10, 60);
    assert_in_range(the_world.waits - waits, 0, 400);
    assert_int_equal(the_world.connects, 1);
    pods_end();
}

/* The lookups fail, are slow, or hang. */
TEST(no_acquire_on_an_open_connection_waits_for_a_lookup)
{
    static const int64_t takes_ms[] = {0, 3000, HANGS};
    for (size_t i = 0; i < COUNT(takes_ms); i++) {
        pods_build(1, 1);
        world_switches(on(OLD))->no_info = true;
        dlock_factory *factory = dns_join("redis://db");
        warm_up();
        dns.takes_ms = takes_ms[i];
        dns.fails = i == 0;

        for (int call = 0; call < 30; call++) {
            assert_int_equal(pair_ms(factory, "k"), 2 * TRIP);
            world_sleep(&the_world, 100 * call);
        }
        assert_int_equal(the_world.connects, 1);
        assert_true(the_world.resolves > 1);
        pods_end();
    }
}

TEST(an_address_and_localhost_are_not_looked_up_again)
{
    static const char *const urls[] = {"redis://10.0.0.1", "redis://[fd00::1]", "redis://localhost",
                                       "redis://LocalHost"};
    for (size_t i = 0; i < COUNT(urls); i++) {
        pods_build(1, 0);
        server_at(OLD)->name = NULL;
        dns_join(urls[i]);
        holder_in(0, RENEWED);

        run(MINUTE);
        assert_int_equal(the_world.resolves, the_world.connects);
        pods_end();
    }
}

/* Such a lookup would block a call or a renewal. */
TEST(without_threads_a_name_is_not_looked_up_again)
{
    pods_build(1, 1);
    dns_join_without_threads("redis://db");
    long_holder_in(0, &(dlock_options){.expiry_ms = AGES, .auto_renew = true});
    int waits = the_world.waits;

    run(MINUTE);
    assert_int_equal(the_world.resolves, the_world.connects);
    assert_in_range(the_world.waits - waits, 0, 2);
    pods_end();
}

/* ------------------------------------------------------------------------------ a load balancer */

/* Each answer has another address, and all lead to one server, which hides its run id. */
static void balancer_begin(int factories, int64_t latency_ms)
{
    pods_build(1, 1);
    the_world.latency_ms = latency_ms;
    server_at(OLD)->delay_ms = 2 * latency_ms;
    world_switches(on(OLD))->no_info = true;
    dns.second_family[OLD] = AF_INET;
    dns.rotates = true;

    for (int i = 0; i < factories; i++) {
        dns_join("redis://db");
    }
}

TEST(a_rotating_name_costs_no_lock)
{
    for (int64_t latency_ms = 1; latency_ms < 100; latency_ms *= 7) {
        balancer_begin(1, latency_ms);
        dlock_options brief = {.expiry_ms = 1000, .auto_renew = true};
        struct call *holder = crowd_take(&the_crowd, 0, "k", &brief);

        run(MINUTE / 2);
        assert_true(dlock_is_acquired(&holder->lock));
        pods_end();
    }
}

/* The factory may begin no connection for a second. */
static void dials_are_used_up(void)
{
    for (int i = 0; i < DLOCKI_DIALS_MAX; i++) {
        the_crowd.factories[0]->node.dials[i] = the_world.now + 1000;
    }
}

/* The scout ends when the limit on connections allows no new one for longer than the lease. */
TEST(a_holder_stays_at_the_old_address_until_it_may_connect)
{
    const dlock_options brief = {.expiry_ms = 300, .auto_renew = true};
    pods_build(2, 1);
    dns_join("redis://db");
    struct call *holder = crowd_take(&the_crowd, 0, "k", &brief);
    name_moves(OLD, NEW);
    run_until_connects(NEW, 1);
    dials_are_used_up();

    int connects = the_world.connects;
    run(999);
    assert_true(dlock_is_acquired(&holder->lock));
    assert_int_equal(the_world.connects, connects);
    pods_end();
}

/* This call has no timer of its own that would wake the factory. */
TEST(an_acquire_goes_to_the_new_address_as_soon_as_it_may_connect)
{
    const dlock_options endless = {.expiry_ms = LEASE, .wait_ms = DLOCK_FOREVER};
    pods_build(2, 1);
    dns_join("redis://db");
    warm_up();

    name_moves(OLD, NEW);
    server_at(NEW)->latency_ms = 50;
    run(FOLLOWS);
    warm_up();
    run_until_connects(NEW, 1);
    dials_are_used_up();
    run(500);

    locks_within(500 + 200 + SETTLE, &endless);
    assert_true(acquires_at(NEW) > 0);
    pods_end();
}

/* Some command is under way whenever an answer comes. */
TEST(a_rotating_name_fails_no_call)
{
    for (int64_t takes_ms = 0; takes_ms < 200; takes_ms += 45) {
        balancer_begin(1, 40);
        dns.takes_ms = takes_ms;

        int acquires = works_for(3 * FOLLOWS, 0);
        assert_true(the_world.connects > 1);
        assert_int_equal(seen_count(ASK), acquires);
        assert_int_equal(seen_count(ASK), seen_count(RELEASE));
        pods_end();
    }
}

/* The holder releases at each moment around the lookups of three waiters. */
TEST(a_rotating_name_costs_no_place_in_the_queue)
{
    for (int64_t held_ms = 4700; held_ms < 5200; held_ms += 13) {
        struct call *waiters[3];
        balancer_begin(3, 10);
        ghost_hold(on(OLD), "k", AGES);
        for (int i = 0; i < 3; i++) {
            waiters[i] = ask_for(i, PATIENT);
            waiters[i]->on_done = crowd_pass_on;
            run(100);
        }

        run(held_ms - 100);
        ghost_release(on(OLD));
        for (int i = 0; i < 3; i++) {
            assert_succeeds(PAUSE, waiters[i]);
            assert_int_equal(waiters[i]->order, i + 1);
        }
        pods_end();
    }
}

/* Its command connection is at the new address already, and that leads to the same server. */
TEST(a_waiter_keeps_its_inbox_at_an_address_that_the_name_has_left)
{
    balancer_begin(1, 1);
    dns.rotates = false;
    dns.has_only_second = true;
    ghost_hold(on(OLD), "k", AGES);
    ask_for(0, PATIENT);
    run(SETTLE);

    dns.second_family[OLD] = 0;
    dns.has_only_second = false;
    several_cut(OLD, ON_COMMANDS);
    run(2 * FOLLOWS);
    assert_int_equal(seen_count(DLOCKI_COMMAND_SUBSCRIBE), 1);
    pods_end();
}

/* A Service in front of three sentinels. */
TEST(a_rotating_name_of_sentinels_costs_no_lock)
{
    sentinels_build(3, "all");
    dns.rotates = true;
    dns_join("redis+sentinel://all/led");
    struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
    outlast_short_hold();
    int connects = server_at(MASTER)->connects;

    for (int i = 0; i < 40; i++) {
        run(500);
        assert_in_range(pair_ms(the_crowd.factories[0], "k"), 0, SETTLE);
    }
    assert_true(dlock_is_acquired(&holder->lock));
    assert_int_equal(server_at(MASTER)->connects, connects);
    pods_end();
}

/* One member has a rotating name, and another one is down. */
TEST(a_rotating_name_in_a_quorum_fails_no_call)
{
    pods_build(3, 0);
    the_world.latency_ms = 20;
    dns.second_family[0] = AF_INET;
    dns.rotates = true;
    several_kill(2);
    dns_join("redis://s0 redis://s1 redis://s2");
    struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);

    works_for(4 * FOLLOWS, 50);
    assert_true(dlock_is_acquired(&holder->lock));
    pods_end();
}

int main(void)
{
    return run_suite();
}
