/* While lookups fail, a password without TLS goes to a last address only for a held lock. */
#include "tests/engine/names/outage.h"
#include "tests/harness/scripted/fake_tls.h"

#define LASTING (&(dlock_options){.expiry_ms = 6 * LEASE})
#define NAMES_THE_CAUSE "gets no password without TLS"

static int logins_at(int server)
{
    return several_seen(server, DLOCKI_COMMAND_AUTH);
}

static void demand_passwords(void)
{
    for (int i = 0; i < the_world.server_count; i++) {
        server_at(i)->password = "secret";
    }
}

/* The factory has used "db" at OLD. */
static dlock_factory *begin(int outage)
{
    pods_build(2, 1);
    demand_passwords();
    if (outage == FAILS_WITHOUT_THREADS) {
        dns_join_without_threads("redis://:secret@db");
    } else {
        dns_join("redis://:secret@db");
    }

    warm_up();
    outage_begins(outage);
    return the_crowd.factories[0];
}

/* ------------------------------------------------------------------------------- without a lock */

/* The server there may want a password, or none. */
TEST(a_last_address_gets_no_password_for_an_acquire)
{
    for (int i = 0; i < 2 * OUTAGES; i++) {
        begin(i / 2);
        pod_moves(OLD, NEW);
        server_at(OLD)->password = i % 2 ? "another" : NULL;
        run(SETTLE);

        for (int attempt = 0; attempt < 3; attempt++) {
            assert_mentions(locks_nowhere(), NAMES_THE_CAUSE);
            run(attempt * 1000);
        }
        assert_int_equal(logins_at(OLD), 1);

        outage_ends();
        run(1000);
        locks_at(NEW);
        assert_int_equal(logins_at(OLD), 1);
        pods_end();
    }
}

static void log_in(char *username, char *password, size_t size, void *user)
{
    (void)username;
    (void)user;
    (void)snprintf(password, size, "secret");
}

/* It has given none so far. */
TEST(a_login_callback_counts_as_a_password)
{
    pods_build(2, 1);
    dlock_factory *factory = dns_join("redis://db");
    warm_up();
    factory->login = log_in;
    outage_begins(FAILS);
    reconnects();

    assert_mentions(locks_nowhere(), NAMES_THE_CAUSE);
    assert_int_equal(logins_at(OLD), 0);
    pods_end();
}

TEST(with_tls_a_program_goes_on_at_the_last_address)
{
    pods_build(2, 1);
    demand_passwords();
    with_fake_tls(dns_join("redis://:secret@db"));
    warm_up();
    outage_begins(FAILS);
    reconnects();

    locks_at(OLD);
    pods_end();
}

TEST(the_login_follows_a_slow_lookup_on_the_same_connection)
{
    begin(FAILS);
    dns.fails = false;
    dns.takes_ms = 1200;
    reconnects();

    const int64_t began_at = the_world.now;
    const int connects = the_world.connects;
    locks_at(OLD);
    assert_in_range(the_world.now - began_at, 1200, 1200 + PAUSE);
    assert_int_equal(the_world.connects, connects + 1);
    pods_end();
}

/* Each answer is old when the program calls again. */
TEST(a_lookup_that_outlasts_a_call_serves_the_next_one)
{
    dlock_factory *factory = begin(FAILS);
    dns.fails = false;
    dns.takes_ms = 2 * BOUND;
    reconnects();

    dlock_lock lock = DLOCK_INIT;
    assert_no(dlock_acquire(factory, &lock, "k", ONCE), &lock, DLOCK_UNREACHABLE);
    world_sleep(&the_world, 6 * LEASE);
    works_again(factory, "k");
    pods_end();
}

/* The server has demanded a password, but has not refused ours. */
TEST(a_hang_up_before_the_login_is_no_refusal)
{
    for (int64_t ms = 1190; ms <= 1230; ms++) {
        begin(FAILS);
        dns.fails = false;
        dns.takes_ms = 1200;
        reconnects();

        struct call *waiter = ask_for(0, PATIENT);
        run(ms - SETTLE * 30);
        world_sleep(&the_world, SETTLE * 30);
        world_cut(&the_world, ANY_SIDE, NULL);
        assert_succeeds(2 * BOUND, waiter);
        pods_end();
    }
}

TEST(a_waiter_without_a_connection_waits_for_the_lookup)
{
    for (int outage = 0; outage < OUTAGES; outage++) {
        begin(outage);
        ghost_hold(on(OLD), "k", AGES);
        struct call *waiter = ask_for(0, PATIENT);
        run(1000);
        reconnects();
        const int logins = logins_at(OLD);
        const int connects = the_world.connects;

        run(LEASE);
        ghost_release(on(OLD));
        assert_int_equal(waiter->told, 0);
        assert_int_equal(logins_at(OLD), logins);
        assert_in_range(the_world.connects - connects, 1, 4 * LEASE / 1000);

        const int64_t takes_ms = dns.takes_ms;
        dns.fails = false;
        dns.takes_ms = 0;
        assert_succeeds(takes_ms + BOUND, waiter);
        pods_end();
    }
}

/* Its command connection works, and the subscription would need a login. */
TEST(a_waiter_polls_while_lookups_fail)
{
    for (int outage = 0; outage < OUTAGES; outage++) {
        begin(outage);
        run(FOLLOWS + 1000);
        ghost_hold(on(OLD), "k", AGES);
        struct call *waiter = ask_for(0, PATIENT);

        run(LEASE);
        ghost_release(on(OLD));
        assert_int_equal(the_crowd.factories[0]->node.is_mute, outage != IS_SILENT);
        assert_succeeds(outage == IS_SILENT ? 1000 + PAUSE : PAUSE, waiter);
        assert_int_equal(logins_at(OLD), 1);
        pods_end();
    }
}

/* The address refuses, is a black hole, or has a frozen server. */
TEST(fail_open_needs_no_login_to_see_an_outage)
{
    for (int i = 0; i < 3 * OUTAGES; i++) {
        begin(i / 3);
        spoil(OLD, i % 3);
        reconnects();

        struct call *call = ask_for(0, OPEN);
        assert_succeeds(2 * BOUND, call);
        assert_true(dlock_is_degraded(&call->lock));
        pods_end();
    }
}

TEST(a_lock_from_fail_open_is_worth_no_password)
{
    begin(FAILS);
    spoil(OLD, REFUSES);
    reconnects();
    struct call *call = crowd_acquire(&the_crowd, 0, "other", OPEN);
    assert_succeeds(BOUND, call);

    spoil(OLD, FLAWS);
    run(3000);
    locks_nowhere();
    assert_int_equal(logins_at(OLD), 1);
    pods_end();
}

TEST(an_undo_is_worth_no_password)
{
    begin(FAILS);
    several_fault(OLD, FAULT_CLOSE_BEFORE, ASK);

    locks_nowhere();
    run(LEASE);
    assert_int_equal(logins_at(OLD), 1);
    pods_end();
}

/* ---------------------------------------------------------------------------------- with a lock */

TEST(a_holder_logs_in_at_the_last_address)
{
    for (int outage = 0; outage < OUTAGES; outage++) {
        begin(outage);
        struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
        reconnects();
        run(2 * LEASE);
        assert_true(dlock_is_acquired(&holder->lock));
        locks_at(OLD);

        reconnects();
        crowd_release(holder);
        assert_succeeds(BOUND, holder);
        assert_string_equal(world_holder(on(OLD), "held"), "");
        pods_end();
    }
}

TEST(an_adoption_logs_in_at_the_last_address)
{
    dlock_factory *factory = begin(FAILS);
    ghost_hold(on(OLD), "k", AGES);
    reconnects();

    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_adopt(factory, &lock, "k", world_holder(on(OLD), "k"), ONCE), &lock);
    assert_yes(dlock_release(&lock), &lock);
    pods_end();
}

/* The server is back before the lease ends, or after it. */
TEST(an_owed_release_logs_in_until_its_lease_ends)
{
    for (int is_late = 0; is_late < 2; is_late++) {
        begin(FAILS);
        struct call *holder = holder_in(0, LASTING);
        spoil(OLD, REFUSES);
        reconnects();
        crowd_release(holder);
        assert_fails(2 * BOUND, holder, DLOCK_UNREACHABLE);

        run(is_late ? 7 * LEASE : LEASE);
        spoil(OLD, FLAWS);
        run(LEASE);
        assert_string_equal(world_holder(on(OLD), "k"), "");
        assert_int_equal(logins_at(OLD), is_late ? 1 : 2);
        pods_end();
    }
}

/* The program has forgotten its handle. */
TEST(an_expired_lock_is_worth_no_password)
{
    dlock_factory *factory = begin(FAILS);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "held", ONCE), &lock);
    reconnects();
    run(2 * LEASE);

    locks_nowhere();
    assert_int_equal(logins_at(OLD), 1);
    (void)dlock_release(&lock);
    pods_end();
}

/* -------------------------------------------------------------------------------- other set-ups */

enum { S3 = FIRST_SENTINEL, S4, S5 };

static void sentinels_begin(bool have_password, int outage)
{
    sentinels_build(3, NULL);
    for (int i = 0; i < (have_password ? S5 + 1 : S3); i++) {
        server_at(i)->password = "secret";
    }

    dns_join(have_password ? "redis+sentinel://:secret@s3,s4,s5/led?sentinel_password=secret"
                           : "redis+sentinel://:secret@s3,s4,s5/led");
    warm_up();
    outage_begins(outage);
}

TEST(a_sentinels_last_address_gets_no_password_for_an_acquire)
{
    for (int outage = 0; outage < FAILS_WITHOUT_THREADS; outage++) {
        sentinels_begin(true, outage);
        reconnects();

        assert_mentions(locks_nowhere(), NAMES_THE_CAUSE);
        struct call *timed = ask_for(0, &(dlock_options){.wait_ms = BOUND, .fail_open = true});
        assert_fails(2 * BOUND, timed, DLOCK_UNREACHABLE);
        assert_int_equal(logins_at(S3) + logins_at(S4) + logins_at(S5), 3);
        outage_ends();
        run(BOUND);
        locks_at(MASTER);
        pods_end();
    }
}

TEST(one_attempt_waits_for_the_slow_lookups_of_sentinels)
{
    sentinels_begin(true, FAILS);
    dns.fails = false;
    dns.takes_ms = 1200;
    reconnects();

    locks_at(MASTER);
    pods_end();
}

TEST(a_sentinel_that_gets_no_password_stops_no_other)
{
    for (int outage = 0; outage < FAILS_WITHOUT_THREADS; outage++) {
        sentinels_begin(true, outage);
        dns.name = "s3";
        reconnects();

        for (int i = 0; i < 5; i++) {
            locks_at(MASTER);
            run(1000);
        }
        assert_int_equal(logins_at(S3), 1);
        pods_end();
    }
}

TEST(a_holder_logs_in_to_follow_a_failover)
{
    for (int i = 0; i < 2 * FAILS_WITHOUT_THREADS; i++) {
        sentinels_begin(i % 2, i / 2);
        struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
        reconnects();
        several_kill(MASTER);
        for (int sentinel = S3; sentinel <= S5; sentinel++) {
            sentinel_announces(sentinel);
        }

        run(2 * LEASE);
        assert_true(dlock_is_acquired(&holder->lock));
        crowd_release(holder);
        assert_succeeds(BOUND, holder);
        reconnects();
        if (i % 2 == 0) {
            locks_at(PROMOTED);
        }
        pods_end();
    }
}

TEST(remembered_sentinels_may_lead_the_password_to_the_same_master)
{
    sentinels_begin(false, FAILS);
    reconnects();

    locks_at(MASTER);
    pods_end();
}

/* That master replies as no Redis does, or the sentinels turn out to be ours. */
TEST(remembered_sentinels_lead_the_password_to_no_other_master)
{
    for (int is_redis = 0; is_redis < 2; is_redis++) {
        sentinels_begin(false, FAILS);
        for (int i = S3; i <= S5; i++) {
            sentinel_names(i, PROMOTED, 2);
        }
        reconnects();
        if (!is_redis) {
            several_answer(PROMOTED, DLOCKI_COMMAND_PING, "?\r\n")->times = 0;
        }
        assert_mentions(locks_nowhere(), "No lookup has confirmed");

        struct call *waiter = ask_for(0, PATIENT);
        run(LEASE);
        assert_int_equal(waiter->told, 0);
        assert_true(server_at(PROMOTED)->connects > 0);
        assert_int_equal(logins_at(PROMOTED), 0);

        if (is_redis) {
            outage_ends();
            assert_succeeds(BOUND, waiter);
        }
        pods_end();
    }
}

static void quorum_begin_known(int outage)
{
    pods_build(3, 0);
    demand_passwords();
    dns_join("redis://:secret@s0 redis://:secret@s1 redis://:secret@s2");
    warm_up();
    outage_begins(outage);
}

static void cluster_begin_known(int outage)
{
    cluster_build(MASTERS, MASTERS, 2 * MASTERS);
    the_world.judge = NULL;
    demand_passwords();
    dns_reset();
    dns_join("redis+cluster://:secret@s0");
    warm_up();
    outage_begins(outage);
}

TEST(a_holder_logs_in_at_the_nodes_of_a_quorum_or_a_cluster)
{
    for (int i = 0; i < 2 * FAILS_WITHOUT_THREADS; i++) {
        (i % 2 ? quorum_begin_known : cluster_begin_known)(i / 2);
        struct call *holder = holder_in(0, RENEWED);
        reconnects();
        run(2 * LEASE);
        assert_true(dlock_is_acquired(&holder->lock));

        reconnects();
        crowd_release(holder);
        assert_succeeds(BOUND, holder);
        pods_end();
    }
}

/* Only one name fails, or all do. */
TEST(a_quorum_does_without_a_member_that_gets_no_password)
{
    for (int i = 0; i < 2 * FAILS_WITHOUT_THREADS; i++) {
        quorum_begin_known(i / 2);
        dns.name = i % 2 ? "s0" : NULL;
        reconnects();

        if (dns.name != NULL) {
            locks_within(SETTLE, ONCE);
        } else {
            assert_mentions(locks_nowhere(), NAMES_THE_CAUSE);
            assert_int_equal(logins_at(0), 1);
        }
        pods_end();
    }
}

/* The name of the URL's node fails, or all names do. The lock is at another node. */
TEST(a_cluster_does_without_a_node_that_gets_no_password)
{
    for (int i = 0; i < 2 * FAILS_WITHOUT_THREADS; i++) {
        cluster_begin_known(i / 2);
        dns.name = i % 2 ? "s0" : NULL;
        reconnects();

        if (dns.name != NULL) {
            locks_at(HOME);
        } else {
            assert_mentions(locks_nowhere(), NAMES_THE_CAUSE);
            assert_int_equal(logins_at(0) + logins_at(HOME), 2);
        }
        outage_ends();
        run(BOUND);
        locks_at(HOME);
        pods_end();
    }
}

int main(void)
{
    return run_suite();
}
