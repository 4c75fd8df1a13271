/* While lookups fail or hang, open connections stay, and no address is dialled. */
#include "tests/engine/names/pods.h"
#include "tests/harness/scripted/fake_tls.h"

enum { OLD, NEW, SELF = DLOCKI_COMMAND_SELF, S3 = FIRST_SENTINEL, S4, S5 };
enum { FAILS, IS_SILENT, FAILS_LATE, FAILS_WITHOUT_THREADS, OUTAGES };
enum { ONE_SERVER, ONE_TLS_SERVER, SENTINELS, QUORUM, CLUSTER, SET_UPS };

static void outage_begins(int outage)
{
    static const int64_t takes_ms[OUTAGES] = {0, 40000, 700, 0};
    dns.fails = true;
    dns.takes_ms = takes_ms[outage];
}

/* Also lets a lookup end that is still running. */
static void outage_ends(void)
{
    int64_t rest_ms = dns.takes_ms;
    dns.fails = false;
    dns.takes_ms = 0;
    run(rest_ms + PAUSE);
}

static void reconnects(void)
{
    world_cut(&the_world, ANY_SIDE, NULL);
    run(SETTLE);
}

/* Returns the URL of its servers, which all have names. */
static const char *set_up_build(int set_up)
{
    switch (set_up) {
    case SENTINELS:
        sentinels_build(3, NULL);
        return "redis+sentinel://s3,s4,s5/led";
    case QUORUM:
        pods_build(3, 0);
        return "redis://s0 redis://s1 redis://s2";
    case CLUSTER:
        cluster_build(MASTERS, MASTERS, 2 * MASTERS);
        the_world.judge = NULL;
        dns_reset();
        return "redis+cluster://s0";
    default:
        pods_build(2, 1);
        return "redis://db";
    }
}

/* The factory has worked for a lock. A single server is at OLD. */
static dlock_factory *begin_with(int set_up, bool has_threads)
{
    const char *url = set_up_build(set_up);
    dlock_factory *factory = has_threads ? dns_join(url) : dns_join_without_threads(url);
    if (set_up == ONE_TLS_SERVER) {
        with_fake_tls(factory);
    }

    warm_up();
    return factory;
}

static dlock_factory *begin(int outage)
{
    dlock_factory *factory = begin_with(ONE_SERVER, outage != FAILS_WITHOUT_THREADS);
    outage_begins(outage);
    return factory;
}

/* -------------------------------------------------------------------------------------- holders */

/* No new connection means no password for a server that has got an old address. */
TEST(a_holder_dials_nothing_and_is_told_of_its_loss)
{
    for (int i = 0; i < SET_UPS * OUTAGES; i++) {
        begin_with(i / OUTAGES, i % OUTAGES != FAILS_WITHOUT_THREADS);
        struct call *holder = holder_in(0, RENEWED);
        run(FOLLOWS);
        outage_begins(i % OUTAGES);
        int connects = the_world.connects;

        reconnects();
        run(LEASE);
        assert_int_equal(the_world.connects, connects);
        assert_false(dlock_is_acquired(&holder->lock));
        assert_int_equal(holder->lost, 1);
        pods_end();
    }
}

TEST(open_connections_outlast_the_outage)
{
    for (int i = 0; i < SET_UPS * OUTAGES; i++) {
        begin_with(i / OUTAGES, i % OUTAGES != FAILS_WITHOUT_THREADS);
        struct call *holder = crowd_take(&the_crowd, 0, "{k}held", RENEWED);
        run(FOLLOWS);
        outage_begins(i % OUTAGES);

        run(DLOCKI_MISSING_MS + LEASE);
        assert_true(dlock_is_acquired(&holder->lock));
        locks_within(SETTLE, ONCE);
        pods_end();
    }
}

/* Only its subscription or one sentinel is cut off, and each lookup blocks for half a lease. */
TEST(lookups_that_block_leave_time_to_renew)
{
    for (int has_sentinels = 0; has_sentinels < 2; has_sentinels++) {
        dlock_factory *factory = begin_with(has_sentinels ? SENTINELS : ONE_SERVER, false);
        struct call *holder = holder_in(0, RENEWED);
        run(FOLLOWS);
        dns.fails = true;
        dns.takes_ms = LEASE / 2;
        several_cut(has_sentinels ? S3 : OLD, has_sentinels ? ANY_SIDE : ON_INBOX);

        run(10 * LEASE);
        assert_true(dlock_is_acquired(&holder->lock));

        outage_ends();
        run(DLOCKI_LOOKUP_RESTS * LEASE);
        assert_int_not_equal(factory->node.subscription, 0);
        assert_int_equal(has_sentinels ? connections_to(S3) : 1, 1);
        pods_end();
    }
}

TEST(a_holder_finds_its_server_when_the_name_is_back)
{
    for (int has_threads = 0; has_threads < 2; has_threads++) {
        begin_with(ONE_SERVER, has_threads);
        struct call *holder = holder_in(0, RENEWED);
        outage_begins(FAILS);
        pod_moves(OLD, NEW);

        run(LEASE - 2000);
        outage_ends();
        run(LEASE);
        assert_true(dlock_is_acquired(&holder->lock));
        pods_end();
    }
}

TEST(a_release_stays_owed_until_the_name_is_back)
{
    begin(FAILS);
    struct call *holder = holder_in(0, &(dlock_options){.expiry_ms = AGES});
    pod_moves(OLD, NEW);
    run(SETTLE);

    crowd_release(holder);
    assert_fails(2 * BOUND, holder, DLOCK_UNREACHABLE);
    run(LEASE);

    outage_ends();
    run(FOLLOWS);
    assert_string_equal(world_holder(on(NEW), "k"), "");
    pods_end();
}

TEST(a_close_waits_for_a_lookup_as_long_as_for_a_reply)
{
    dlock_factory *factory = begin(IS_SILENT);
    struct call *holder = holder_in(0, &(dlock_options){.expiry_ms = AGES});
    reconnects();

    const int64_t began_at = the_world.now;
    world_close(&the_world, factory);
    assert_in_range(the_world.now - began_at, 0, DLOCK_DEFAULT_COMMAND_TIMEOUT_MS + SETTLE);
    assert_false(dlock_is_acquired(&holder->lock));
    assert_int_equal(dns.running, 0);
}

/* ---------------------------------------------------------------------------------- other calls */

TEST(an_acquire_dials_nothing_and_blames_the_lookup)
{
    for (int i = 0; i < SET_UPS * OUTAGES; i++) {
        begin_with(i / OUTAGES, i % OUTAGES != FAILS_WITHOUT_THREADS);
        outage_begins(i % OUTAGES);
        int connects = the_world.connects;
        reconnects();

        struct call *call = ask_for(0, ONCE);
        assert_fails(2 * BOUND, call, DLOCK_UNREACHABLE);
        if (i / OUTAGES != CLUSTER) {   /* its error may be about any node that was tried */
            assert_mentions(dlock_why(&call->lock)->text, "lookup of its name");
        }
        assert_int_equal(the_world.connects, connects);

        outage_ends();
        run(BOUND);
        locks_within(BOUND, ONCE);
        pods_end();
    }
}

/* As in a new process, nothing shows that the server is alive. */
TEST(fail_open_applies_without_an_address)
{
    for (int outage = 0; outage < OUTAGES; outage++) {
        begin(outage);
        reconnects();

        struct call *call = ask_for(0, OPEN);
        assert_succeeds(2 * BOUND, call);
        assert_true(dlock_is_degraded(&call->lock));
        pods_end();
    }
}

TEST(one_attempt_waits_for_a_slow_lookup)
{
    for (int set_up = 0; set_up < SET_UPS; set_up++) {
        begin_with(set_up, true);
        dns.takes_ms = 1200;
        reconnects();

        locks_within(BOUND, ONCE);
        pods_end();
    }
}

TEST(a_waiting_call_outlasts_the_outage)
{
    for (int outage = 0; outage < OUTAGES; outage++) {
        begin(outage);
        ghost_hold(on(OLD), "k", AGES);
        struct call *waiter = ask_for(0, PATIENT);
        run(1000);
        int before = acquires_at(OLD);

        pod_moves(OLD, NEW);
        run(2 * CHECK);
        outage_ends();
        run(FOLLOWS + CHECK);
        assert_int_equal(waiter->told, 0);
        assert_int_equal(acquires_at(OLD), before);

        ghost_release(on(NEW));
        assert_succeeds(SETTLE, waiter);
        pods_end();
    }
}

/* Its command connection works, and the subscription would need a new one. */
TEST(a_waiter_polls_while_lookups_fail)
{
    for (int outage = 0; outage < OUTAGES; outage++) {
        dlock_factory *factory = begin(outage);
        run(FOLLOWS + 1000);
        ghost_hold(on(OLD), "k", AGES);
        struct call *waiter = ask_for(0, PATIENT);

        run(LEASE);
        ghost_release(on(OLD));
        assert_int_equal(factory->node.is_mute, outage != IS_SILENT);
        assert_succeeds(outage == IS_SILENT ? 1000 + PAUSE : PAUSE, waiter);
        assert_int_equal(server_at(OLD)->connects, 1);
        pods_end();
    }
}

TEST(a_tool_waits_for_the_lookup)
{
    dlock_factory *factory = begin(FAILS);
    ghost_hold(on(OLD), "k", AGES);
    pod_moves(OLD, NEW);
    dns.fails = false;
    dns.takes_ms = 800;
    run(SETTLE);

    assert_true(dlock_break(factory, "k", 0, NULL));
    assert_string_equal(world_holder(on(NEW), "k"), "");
    pods_end();
}

TEST(a_sentinel_without_an_address_stops_no_other)
{
    for (int outage = 0; outage < FAILS_WITHOUT_THREADS; outage++) {
        begin_with(SENTINELS, true);
        outage_begins(outage);
        dns.name = "s3";
        reconnects();

        for (int i = 0; i < 5; i++) {
            locks_at(MASTER);
            run(1000);
        }
        assert_int_equal(server_at(S3)->connects, 1);
        pods_end();
    }
}

/* S3 has led a failover that S4 and S5 have missed, and the new master fails before it has served.
 * The old master is writable, and still has the holder's lock. */
TEST(old_votes_wait_for_a_slow_leader)
{
    begin_with(SENTINELS, true);
    struct call *holder = crowd_take(&the_crowd, 0, "held", &(dlock_options){.expiry_ms = AGES});
    several_stop(PROMOTED);
    sentinel_announces(S3);
    model_set(on(MASTER), 0, "held", 4, dlock_owner(&holder->lock), AGES);
    run(BOUND + LEASE);   /* the announcement no longer counts */

    several_cut(S4, ANY_SIDE);
    several_cut(S5, ANY_SIDE);
    int connects = server_at(MASTER)->connects;
    struct call *waiter = ask_for(0, PATIENT);
    run(PAUSE);
    server_at(S3)->stopped = true;
    several_kill(PROMOTED);
    run(DLOCK_DEFAULT_COMMAND_TIMEOUT_MS / 2);
    assert_int_equal(server_at(MASTER)->connects, connects);

    several_continue(S3);
    several_start(PROMOTED);
    assert_succeeds(2 * BOUND, waiter);
    assert_true(acquires_at(PROMOTED) > 0);
    pods_end();
}

/* -------------------------------------------------------------------------- the ids of servers */

static void locks_on_three_connections(void)
{
    for (int i = 0; i < 3; i++) {
        locks_at(OLD);
        locks_at(OLD);
        run(1000);
        reconnects();
    }
}

TEST(only_a_name_needs_the_run_id_and_once_for_each_connection)
{
    static const char *const urls[] = {"redis://db", "redis://10.0.0.1", "redis://localhost"};
    for (size_t i = 0; i < COUNT(urls); i++) {
        pods_build(1, 0);
        server_at(OLD)->name = urls[i] + strlen("redis://");
        dns_join(urls[i]);

        locks_on_three_connections();
        assert_int_equal(seen_count(SELF), i == 0 ? 3 : 0);
        pods_end();
    }
}

/* INFO is denied, or a proxy hangs up on the question. */
TEST(a_server_that_hides_its_run_id_is_asked_once)
{
    for (int hangs_up = 0; hangs_up < 2; hangs_up++) {
        pods_build(1, 1);
        world_switches(on(OLD))->no_info = true;
        if (hangs_up) {
            several_fault(OLD, FAULT_CLOSE_BEFORE, SELF)->times = 0;
        }
        dns_join("redis://db");
        crowd_take(&the_crowd, 0, "first", ONCE);
        run(1000);

        locks_on_three_connections();
        assert_int_equal(seen_count(SELF), 1);
        pods_end();
    }
}

static int info_calls;

static void count_info(const char *command)
{
    info_calls += strcmp(command, "INFO") == 0;
}

/* The model, like Redis 6.2, cannot tell a script what its user may do. Only the first ask of each
 * connection runs INFO, to look for a restart, and so does the count of the replicas. */
TEST(a_user_with_a_name_is_not_asked_for_the_run_id)
{
    pods_build(1, 1);
    the_world.user = "app";
    server_at(OLD)->password = "secret";
    world_switches(on(OLD))->interrupt = count_info;
    info_calls = 0;
    dns_join("redis://app:secret@db");

    locks_on_three_connections();
    assert_int_equal(seen_count(REQUEST_INFO_SERVER), 0);
    assert_int_equal(world_seen(&the_world, REQUEST_COUNT_REPLICAS), 3);
    assert_int_equal(info_calls, 3 + 3);
    pods_end();
}

/* A hiccup is no denial. */
TEST(a_lost_question_for_the_run_id_is_asked_again)
{
    for (int is_busy = 0; is_busy < 2; is_busy++) {
        pods_build(1, 1);
        several_fault(OLD, is_busy ? FAULT_ANSWER : FAULT_DEAF, SELF)->text = SAYS_LATER;
        dns_join("redis://db");
        crowd_take(&the_crowd, 0, "first", ONCE);
        run(BOUND);
        reconnects();
        locks_at(OLD);
        assert_memory_equal(the_crowd.factories[0]->node.id, world_switches(on(OLD))->run_id,
                            DLOCKI_ID_LENGTH);
        pods_end();
    }
}

TEST(a_sentinel_that_denies_its_id_is_not_asked_again)
{
    sentinels_build(3, NULL);
    struct fault *denial = world_answer(&the_world, SELF, "-NOPERM no permissions\r\n");
    denial->side = ON_SENTINEL;
    denial->times = 0;
    dns_join("redis+sentinel://s3,s4,s5/led");

    for (int i = 0; i < 3; i++) {
        locks_at(MASTER);
        reconnects();
        run(1000);
    }
    assert_int_equal(several_seen(S3, SELF), 1);
    pods_end();
}

int main(void)
{
    return run_suite();
}
