/* A lookup gives an address that does not work. The connection that works is kept. */
#include "tests/engine/names/pods.h"

enum { OLD, NEW, THIRD, MINUTE = 60000, MISSING = 30000 };
enum {
    IS_REPLICA = FLAWS,
    HIDES_REPLICA,
    HAS_OTHER_PASSWORD,
    LACKS_DATABASE,
    DENIES_SCRIPTS,
    LACKS_BACKEND,
    WRONG_ANSWERS,
    NO_FLAW
};

#define BRIEF (&(dlock_options){.expiry_ms = 600, .auto_renew = true})
#define LONG (&(dlock_options){.expiry_ms = AGES, .auto_renew = true})

static dlock_factory *begin(const char *url)
{
    pods_build(3, 1);
    dns_join(url);
    warm_up();
    return the_crowd.factories[0];
}

/* The name leads to NEW, which has this flaw. */
static void answers_go_wrong(int flaw)
{
    spoil(NEW, flaw);
    world_switches(on(NEW))->read_only = flaw == IS_REPLICA || flaw == HIDES_REPLICA;
    world_switches(on(NEW))->no_scripts = flaw == DENIES_SCRIPTS;
    world_switches(on(NEW))->databases = flaw == LACKS_DATABASE ? 1 : 0;
    server_at(NEW)->password = flaw == HAS_OTHER_PASSWORD ? "other" : NULL;

    if (flaw == HIDES_REPLICA || flaw == LACKS_BACKEND) {   /* a proxy answers PING itself */
        several_answer(NEW, DLOCKI_COMMAND_SELF, "-ERR unknown\r\n")->times = 0;
    }
    if (flaw == LACKS_BACKEND) {
        several_answer(NEW, REQUEST_SCOUT_EXTEND, "-ERR Connection refused\r\n")->times = 0;
    }
    name_moves(OLD, NEW);
}

/* The log is finite, and these scenes are long. */
static void run_unlogged(int64_t span_ms)
{
    for (; span_ms > 0; span_ms -= 1000) {
        the_world.log_count = 0;
        run(1000);
    }
}

/* -------------------------------------------------------------------------------------- holders */

TEST(a_holder_keeps_its_lock_for_as_long_as_the_answers_are_wrong)
{
    for (int i = 0; i < 2 * WRONG_ANSWERS; i++) {
        const int flaw = i / 2;
        begin(flaw == LACKS_DATABASE ? "redis://db/3" : "redis://db");
        world_switches(on(NEW))->no_info = i % 2 == 1;
        struct call *holder = holder_in(0, BRIEF);
        answers_go_wrong(flaw);

        run_unlogged(MISSING + 3 * FOLLOWS);
        assert_true(dlock_is_acquired(&holder->lock));
        assert_int_equal(connections_to(OLD), 2);

        crowd_release(holder);
        assert_succeeds(SETTLE, holder);
        pods_end();
    }
}

/* Two caches disagree. */
TEST(answers_that_are_often_wrong_cost_nothing)
{
    dlock_factory *factory = begin("redis://db");
    struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
    spoil(NEW, REFUSES);
    server_at(NEW)->name = "db";
    dns.rotates = true;

    for (int i = 0; i < 100; i++) {
        assert_in_range(pair_ms(factory, "k"), 0, SETTLE);
        run(1000);
    }
    assert_true(dlock_is_acquired(&holder->lock));
    pods_end();
}

/* Without scripts, only the questions show what a server is. */
static dlock_factory *begin_without_scripts(void)
{
    pods_build(2, 1);
    for (int server = OLD; server <= NEW; server++) {
        world_switches(on(server))->lacks_scripts = true;
        world_switches(on(server))->has_set_ifeq = true;
        world_switches(on(server))->has_delifeq = true;
    }
    return dns_join("redis://db");
}

#define PLAIN \
    (&(dlock_options){.expiry_ms = 600, .auto_renew = true, .no_fence = true, .no_queue = true})

TEST(a_holder_without_scripts_keeps_its_lock_too)
{
    static const int flaws[] = {IS_REPLICA, IS_OTHER_KIND, HAS_OTHER_PASSWORD};
    for (size_t i = 0; i < COUNT(flaws); i++) {
        begin_without_scripts();
        struct call *holder = crowd_take(&the_crowd, 0, "k", PLAIN);
        answers_go_wrong(flaws[i]);

        run_unlogged(2 * FOLLOWS);
        assert_true(dlock_is_acquired(&holder->lock));
        pods_end();
    }
}

/* A cut is not taken for a proxy that hangs up on the question. */
TEST(a_replica_that_hangs_up_once_is_asked_again)
{
    begin_without_scripts();
    struct call *holder = crowd_take(&the_crowd, 0, "k", PLAIN);
    answers_go_wrong(IS_REPLICA);
    several_fault(NEW, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SELF);

    run(FOLLOWS + 1000);
    assert_int_equal(several_seen(NEW, DLOCKI_COMMAND_PING), 2);
    assert_true(dlock_is_acquired(&holder->lock));
    pods_end();
}

TEST(a_second_try_keeps_to_the_limit_on_connections)
{
    dlock_factory *factory = begin("redis://db");
    holder_in(0, LONG);
    several_fault(NEW, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SELF);
    name_moves(OLD, NEW);
    run_until_connects(NEW, 1);
    for (int i = 0; i < DLOCKI_DIALS_MAX; i++) {
        factory->node.dials[i] = the_world.now + 1000;
    }

    run(999);
    assert_int_equal(server_at(NEW)->connects, 1);
    pods_end();
}

/* Its command connection was closed as idle, and no renewal is due. */
TEST(an_inbox_alone_stays_too)
{
    for (int is_wrong = 0; is_wrong < 2; is_wrong++) {
        begin("redis://db");
        holder_in(0, LONG);
        for (int i = 0; i < 2; i++) {   /* the second round of renewals is 30 s later */
            several_cut(OLD, ON_COMMANDS);
            run(SETTLE);
        }
        answers_go_wrong(is_wrong ? REFUSES : NO_FLAW);

        run(FOLLOWS);
        assert_int_equal(connections_to(OLD), is_wrong);
        pods_end();
    }
}

TEST(the_program_hears_of_no_connection_of_the_scout)
{
    dlock_stats before;
    dlock_stats after;
    dlock_factory *factory = begin("redis://db");
    holder_in(0, LONG);
    dlock_stats_get(factory, &before);
    answers_go_wrong(IS_REPLICA);

    run(MINUTE);
    dlock_stats_get(factory, &after);
    assert_in_range(server_at(NEW)->connects, 11, 12);
    assert_int_equal(after.connects + after.disconnects, before.connects + before.disconnects);
    pods_end();
}

/* Its lease is shorter than an acquire's wait for the scout. */
TEST(a_renewal_never_waits_for_the_scout)
{
    for (int64_t offset_ms = 0; offset_ms < 120; offset_ms += 10) {
        begin("redis://db");
        run(offset_ms);
        struct call *holder = holder_in(0, &(dlock_options){.expiry_ms = 360, .auto_renew = true});
        answers_go_wrong(IS_FROZEN);

        run_unlogged(2 * FOLLOWS);
        assert_true(dlock_is_acquired(&holder->lock));
        pods_end();
    }
}

/* Here the connection breaks, so the client does meet the wrong server. */
TEST(a_release_outlasts_a_wrong_server_that_wants_a_password)
{
    begin("redis://db");
    struct call *holder = holder_in(0, LONG);
    answers_go_wrong(HAS_OTHER_PASSWORD);
    several_cut(OLD, ANY_SIDE);
    crowd_release(holder);
    run(1000);

    name_moves(NEW, OLD);
    run(FOLLOWS);
    assert_string_equal(world_holder(on(OLD), "k"), "");
    pods_end();
}

/* Only the inbox meets the wrong server, or both connections do. */
TEST(notifications_work_again_when_the_answers_are_right)
{
    static const int flaws[] = {IS_FROZEN, HAS_OTHER_PASSWORD, HAS_OTHER_PASSWORD};
    for (size_t i = 0; i < COUNT(flaws); i++) {
        begin("redis://db");
        holder_in(0, &(dlock_options){.expiry_ms = 3 * MINUTE, .auto_renew = true});
        answers_go_wrong(flaws[i]);
        several_cut(OLD, i < 2 ? ON_INBOX : ANY_SIDE);
        for (int ms = 0; ms < 20000; ms += 1000) {
            (void)dlock_inspect(the_crowd.factories[0], "k", 0, NULL, NULL);
            run(1000);
        }

        int subscriptions = several_seen(OLD, DLOCKI_COMMAND_SUBSCRIBE);
        name_moves(NEW, OLD);
        run(2500);
        assert_int_equal(several_seen(OLD, DLOCKI_COMMAND_SUBSCRIBE), subscriptions + 1);
        pods_end();
    }
}

/* The second call ends before another connection may be begun. */
TEST(a_refused_login_is_no_outage)
{
    static const char *const urls[] = {"redis://db", "redis://:wrong@db"};
    const dlock_options hasty = {.expiry_ms = LEASE, .wait_ms = 50, .fail_open = true};
    for (size_t i = 0; i < COUNT(urls); i++) {
        pods_build(1, 1);
        server_at(OLD)->password = "right";
        dlock_factory *factory = dns_join(urls[i]);

        for (int call = 0; call < 10; call++) {
            dlock_lock lock = DLOCK_INIT;
            assert_false(dlock_acquire(factory, &lock, "k", &hasty));
            assert_mentions(dlock_why(&lock)->text, "password");
        }
        pods_end();
    }
}

/* -------------------------------------------------------------------------------------- set-ups */

/* A master with a host name, and three sentinels that know its run id. */
static void sentinels_begin(void)
{
    sentinels_build(3, NULL);
    server_at(MASTER)->name = "db";
    for (int i = FIRST_SENTINEL; i < FIRST_SENTINEL + 3; i++) {
        sentinel_names(i, MASTER, 1);
        world_switches(on(i))->master_id = world_switches(on(MASTER))->run_id;
    }
    dns_join("redis+sentinel://s3,s4,s5/led");
}

TEST(no_busy_loop_while_no_master_is_known)
{
    sentinels_begin();
    ghost_hold(on(MASTER), "k", AGES);
    ask_for(0, PATIENT);
    run(SETTLE);
    spoil(FOREIGN, REFUSES);
    name_moves(MASTER, FOREIGN);
    run_unlogged(MISSING + 2 * FOLLOWS);

    dns.name = "s3";   /* the waiter's calls wait for this lookup */
    dns.takes_ms = HANGS;
    several_cut(FIRST_SENTINEL, ANY_SIDE);
    for (int i = FIRST_SENTINEL; i < FIRST_SENTINEL + 3; i++) {
        several_stop(i);
    }
    int waits = the_world.waits;
    run_unlogged(4 * FOLLOWS);
    assert_in_range(the_world.waits - waits, 0, 2000);
    pods_end();
}

TEST(a_master_that_the_sentinels_do_not_watch_is_no_reason_to_move)
{
    sentinels_begin();
    world_switches(on(FOREIGN))->watched = false;
    world_switches(on(FOREIGN))->no_info = true;
    struct call *holder = holder_in(0, BRIEF);
    name_moves(MASTER, FOREIGN);

    run_unlogged(2 * FOLLOWS);
    assert_true(dlock_is_acquired(&holder->lock));
    assert_int_not_equal(server_at(FOREIGN)->connects, 0);
    pods_end();
}

/* The third member is down, so the lock needs both others. */
TEST(another_member_of_the_quorum_is_no_reason_to_move)
{
    pods_build(3, 0);
    several_kill(THIRD);
    world_switches(on(NEW))->no_pubsub = true;   /* it would show our subscription */
    server_at(NEW)->name = "10.0.0.2";
    dns_join("redis://s0 redis://10.0.0.2 redis://10.0.0.3");
    struct call *holder = crowd_take(&the_crowd, 0, "k", BRIEF);
    dns.name = "s0";
    dns.answers_as = "10.0.0.2";

    run_unlogged(2 * FOLLOWS);
    assert_true(dlock_is_acquired(&holder->lock));
    pods_end();
}

TEST(a_plain_server_is_no_reason_to_leave_a_node_of_a_cluster)
{
    cluster_begin(0);
    the_world.judge = NULL;
    dns_reset();
    dns_join("redis+cluster://s0");
    struct call *holder = crowd_take(&the_crowd, 0, "k", BRIEF);
    world_switches(on(HEIR))->cluster = NULL;
    world_switches(on(HEIR))->read_only = false;
    name_moves(HOME, HEIR);

    run_unlogged(2 * FOLLOWS);
    assert_true(dlock_is_acquired(&holder->lock));
    assert_int_not_equal(server_at(HEIR)->connects, 0);
    pods_end();
}

/* ------------------------------------------------------------------------------------- acquires */

TEST(a_busy_program_never_waits_for_a_wrong_address)
{
    dlock_factory *factory = begin("redis://db");
    answers_go_wrong(IS_FROZEN);

    for (int i = 0; i < 250; i++) {
        assert_int_equal(pair_ms(factory, "k"), 2 * TRIP);
        world_sleep(&the_world, 50);
    }
    assert_int_not_equal(server_at(NEW)->connects, 0);
    pods_end();
}

/* With fail_open, a call whose time ran out would go on without the lock. */
TEST(a_seldom_call_waits_for_it_only_briefly)
{
    for (int64_t wait_ms = 0; wait_ms <= 100; wait_ms += 100) {
        const dlock_options options = {.expiry_ms = LEASE, .wait_ms = wait_ms, .fail_open = true};
        dlock_factory *factory = begin("redis://db");
        answers_go_wrong(IS_FROZEN);
        dns.takes_ms = 50;

        for (int i = 0; i < 40; i++) {
            dlock_lock lock = DLOCK_INIT;
            int64_t began_at = the_world.now;
            assert_yes(dlock_acquire(factory, &lock, "k", &options), &lock);
            assert_false(dlock_is_degraded(&lock));
            assert_in_range(the_world.now - began_at, 0, 300);

            assert_yes(dlock_release(&lock), &lock);
            world_sleep(&the_world, 500);
        }
        pods_end();
    }
}

/* The name may have moved to a server that works for the other clients. */
TEST(after_30_s_the_old_connection_only_extends_and_releases)
{
    for (int flaw = 0; flaw < LACKS_DATABASE; flaw++) {
        begin("redis://db");
        struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
        answers_go_wrong(flaw);
        run(MISSING);
        locks_at(OLD);

        run(2 * FOLLOWS);
        int acquires = acquires_at(OLD);
        for (int i = 0; i < 3; i++) {
            const char *text = locks_nowhere();
            assert_mentions(text, "has lacked the old address for 30 s");
            run(700);
        }
        assert_int_equal(acquires_at(OLD), acquires);
        assert_true(dlock_is_acquired(&holder->lock));
        pods_end();
    }
}

TEST(the_error_says_what_is_wrong_with_the_new_address)
{
    begin("redis://db");
    holder_in(0, LONG);
    answers_go_wrong(HAS_OTHER_PASSWORD);
    run(MISSING + 2 * FOLLOWS);

    const char *text = locks_nowhere();
    assert_mentions(text, "requires a password");
    pods_end();
}

/* The call's time ends while the scout is still waiting. */
TEST(fail_open_does_not_apply_then)
{
    const dlock_options hasty = {.expiry_ms = LEASE, .wait_ms = 100, .fail_open = true};
    begin("redis://db");
    crowd_take(&the_crowd, 0, "held", LONG);
    answers_go_wrong(IS_FROZEN);
    run(MISSING + 2 * FOLLOWS);

    for (int i = 0; i < 30; i++) {
        struct call *call = ask_for(0, &hasty);
        assert_fails(BOUND, call, DLOCK_UNREACHABLE);
    }
    pods_end();
}

TEST(a_waiter_is_then_handed_no_lock_by_the_old_server)
{
    begin("redis://db");
    ghost_hold(on(OLD), "k", AGES);
    run(1000);   /* so that the waiter's regular asks fall between the lookups */
    struct call *waiter = ask_for(0, &(dlock_options){.expiry_ms = 4000, .wait_ms = AGES});
    run(SETTLE);
    answers_go_wrong(REFUSES);
    run_unlogged(MISSING);
    run_until_connects(NEW, server_at(NEW)->connects + 1);

    run(SETTLE);
    ghost_release(on(OLD));
    run(FOLLOWS);
    assert_int_equal(waiter->told, 0);

    name_moves(NEW, OLD);
    assert_succeeds(FOLLOWS, waiter);
    pods_end();
}

/* The new inbox can subscribe at the replica, again and again. */
TEST(a_waiter_then_causes_no_storm_of_renewals)
{
    begin("redis://db");
    crowd_take(&the_crowd, 0, "held", LONG);
    ghost_hold(on(OLD), "k", AGES);
    ask_for(0, PATIENT);
    answers_go_wrong(IS_REPLICA);
    run_unlogged(MISSING + 2 * FOLLOWS);

    the_world.log_count = 0;
    run(2 * FOLLOWS);
    assert_int_equal(seen_count(EXTEND), 0);
    pods_end();
}

/* The name returns, or its new address begins to work. No call waits for the regular lookup. */
TEST(acquires_work_again_within_a_second)
{
    for (int returns = 0; returns < 2; returns++) {
        begin("redis://db");
        crowd_take(&the_crowd, 0, "held", LONG);
        answers_go_wrong(REFUSES);
        run(MISSING + 2 * FOLLOWS);
        locks_nowhere();

        server_at(NEW)->now_errno = 0;
        if (returns) {
            name_moves(NEW, OLD);
        }
        run(1000);
        locks_at(returns ? OLD : NEW);
        pods_end();
    }
}

/* NEW stands for the old server at another address. It has no connection to spare, and says so, or
 * is behind a proxy that hangs up. */
static struct fault *server_is_full(bool hangs_up)
{
    struct fault *full =
        hangs_up ? several_fault(NEW, FAULT_CLOSE_BEFORE, ANY_COMMAND)
                 : several_answer(NEW, ANY_COMMAND, "-ERR max number of clients reached\r\n");
    full->times = 0;
    name_moves(OLD, NEW);
    return full;
}

/* The server has room as soon as our old connection has ended. No call fails. */
TEST(a_full_server_gets_the_connection_that_no_lock_needs)
{
    for (int hangs_up = 0; hangs_up < 2; hangs_up++) {
        begin("redis://db");
        struct fault *full = server_is_full(hangs_up);
        const int64_t moved_at = the_world.now;

        while (acquires_at(NEW) == 0) {
            assert_in_range(the_world.now - moved_at, 0, MISSING + 2 * FOLLOWS);
            struct call *call = ask_for(0, ONCE);
            for (int ms = 0; ms < 1000; ms++) {
                full->skip = connections_to(OLD) == 0 ? INT_MAX : 0;
                run(1);
            }
            assert_succeeds(0, call);
            crowd_release(call);
            assert_succeeds(SETTLE, call);
        }
        assert_true(the_world.now - moved_at > MISSING);
        pods_end();
    }
}

/* Another client might get the free connection first. */
TEST(a_holder_keeps_its_connection_to_a_full_server)
{
    begin("redis://db");
    struct call *holder = crowd_take(&the_crowd, 0, "held", &(dlock_options){.expiry_ms = AGES});
    server_is_full(false);
    for (int ms = 0; ms < MISSING + 2 * FOLLOWS; ms += 1000) {
        assert_yes(dlock_extend(&holder->lock, 0), &holder->lock);
        run(1000);
    }

    const char *text = locks_nowhere();
    assert_mentions(text, "has reached its client limit");
    assert_yes(dlock_release(&holder->lock), &holder->lock);
    pods_end();
}

/* No renewal brings a redirection, so only another node can tell of the new master. */
TEST(a_failover_of_a_cluster_is_still_noticed)
{
    cluster_begin(0);
    the_world.judge = NULL;
    dns_reset();
    dns_join("redis+cluster://s0");
    warm_up();
    dns.name = server_at(HOME)->name;
    dns.answers_as = "nowhere";
    server_at(HEIR + 1)->name = "nowhere";
    server_at(HEIR + 1)->now_errno = ECONNREFUSED;
    for (int ms = 0; ms < MISSING + 2 * FOLLOWS; ms += 1000) {
        (void)dlock_inspect(the_crowd.factories[0], "k", 0, NULL, NULL);
        run(1000);
    }
    locks_nowhere();

    for (int i = 0; i < MASTERS; i++) {
        cluster.slots[i].owner = &cluster.nodes[TARGET];
    }
    locks_within(FOLLOWS, PATIENT);
    assert_int_not_equal(acquires_at(TARGET), 0);
    pods_end();
}

/* ----------------------------------------------------------------- a name that really has moved */

TEST(the_scout_tries_each_address)
{
    for (int flaw = 0; flaw < LACKS_DATABASE; flaw++) {
        begin("redis://db");
        crowd_take(&the_crowd, 0, "held", LONG);
        answers_go_wrong(flaw);
        server_at(THIRD)->name = "db";

        run(FOLLOWS + 1000);
        assert_int_equal(connections_to(OLD), 0);
        locks_at(THIRD);
        pods_end();
    }
}

/* Its timeouts would keep the scout at the wrong address for longer than that. */
TEST(a_silent_wrong_address_does_not_delay_the_right_one)
{
    pods_build(3, 1);
    dns_join("redis://db")->reply_timeout_ms = 20000;
    crowd_take(&the_crowd, 0, "held", LONG);
    answers_go_wrong(IS_FROZEN);
    run_until_connects(NEW, 1);

    name_moves(NEW, THIRD);
    run(FOLLOWS);
    locks_at(THIRD);
    pods_end();
}

/* Nothing drives the factory between its calls. The new server may be slow to connect to. */
TEST(a_holder_that_seldom_extends_follows_a_move)
{
    static const struct {
        int64_t pause_ms, lookup_ms, connect_ms, within_ms;
    } cases[] = {{2000, 20, 0, 10000},
                 {3000, 20, 0, 10000},
                 {10000, 20, 0, 20100},
                 {10000, 400, 0, 30500},
                 {10000, 20, 500, 60000}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        dlock_factory *factory = begin("redis://db");
        dlock_lock lock = DLOCK_INIT;
        assert_yes(dlock_acquire(factory, &lock, "k", &(dlock_options){.expiry_ms = MINUTE}),
                   &lock);
        dns.takes_ms = cases[i].lookup_ms;
        server_at(NEW)->delay_ms = cases[i].connect_ms;
        name_moves(OLD, NEW);

        const int64_t moved_at = the_world.now;
        do {
            assert_in_range(the_world.now - moved_at, 0, cases[i].within_ms);
            world_sleep(&the_world, cases[i].pause_ms);
        } while (dlock_extend(&lock, 0));
        assert_int_equal(connections_to(OLD), 0);
        (void)dlock_release(&lock);
        pods_end();
    }
}

/* The new server is slow, and has not worked for the first 30 s. */
TEST(after_30_s_an_extend_waits_for_a_slow_scout)
{
    dlock_factory *factory = begin("redis://db");
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "k", &(dlock_options){.expiry_ms = MINUTE}), &lock);
    answers_go_wrong(REFUSES);
    dns.takes_ms = 20;
    for (int call = 0; call < 6; call++) {
        world_sleep(&the_world, 10000);
        assert_yes(dlock_extend(&lock, 0), &lock);
    }

    server_at(NEW)->now_errno = 0;
    server_at(NEW)->delay_ms = 500;
    bool is_held = true;
    for (int call = 0; call < 2 && is_held; call++) {   /* the first may only begin the lookup */
        world_sleep(&the_world, 10000);
        is_held = dlock_extend(&lock, 0);
    }
    assert_no(is_held, &lock, DLOCK_LOST);
    (void)dlock_release(&lock);
    pods_end();
}

/* In some rounds, a call ends at the moment at which the scout has connected. */
TEST(a_scout_that_a_call_leaves_behind_does_not_time_out)
{
    for (int64_t delay_ms = 0; delay_ms <= 2 * TRIP; delay_ms++) {
        dlock_factory *factory = begin("redis://db");
        server_at(NEW)->delay_ms = delay_ms;
        name_moves(OLD, NEW);
        world_sleep(&the_world, FOLLOWS);
        for (int call = 0; factory->node.scout == NULL || !dlocki_is_up(factory->node.scout);
             call++) {
            assert_true(call < 10);
            (void)dlock_inspect(factory, "k", 0, NULL, NULL);
        }

        world_sleep(&the_world, 2000);
        assert_int_equal(several_seen(NEW, DLOCKI_COMMAND_PING), 1);
        locks_at(NEW);
        pods_end();
    }
}

/* The last call has left a scout at a silent address, and the answers are right again since. */
TEST(an_old_failure_of_the_scout_fails_no_call)
{
    for (int returns = 0; returns < 2; returns++) {
        const dlock_options hasty = {.expiry_ms = LEASE, .wait_ms = 100};
        dlock_factory *factory = begin("redis://db");
        answers_go_wrong(IS_FROZEN);
        dns.takes_ms = 20;
        for (int call = 0; call < 6; call++) {
            dlock_lock lock = DLOCK_INIT;
            world_sleep(&the_world, 10000);
            if (dlock_acquire(factory, &lock, "k", &hasty)) {
                assert_yes(dlock_release(&lock), &lock);
            }
        }

        name_moves(NEW, returns ? OLD : THIRD);
        world_sleep(&the_world, 10000);
        locks_at(returns ? OLD : THIRD);
        pods_end();
    }
}

/* Only one answer has the new address. No command follows until the release. */
TEST(the_address_that_the_scout_has_seen_is_dialled_at_once)
{
    dlock_factory *factory = begin("redis://db");
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "held", &(dlock_options){.expiry_ms = AGES}), &lock);
    carry_all(-1, OLD, NEW);
    name_moves(OLD, NEW);
    run(FOLLOWS);
    (void)dlock_inspect(factory, "k", 0, NULL, NULL);
    run(SETTLE);

    spoil(THIRD, REFUSES);
    name_moves(NEW, THIRD);
    run(FOLLOWS);
    assert_yes(dlock_release(&lock), &lock);
    assert_string_equal(world_holder(on(NEW), "held"), "");
    pods_end();
}

/* A call ends with the move, and nothing drives the new connection until the release. If that
 * connection has ended by then, the release needs a right answer. */
TEST(a_holder_can_use_the_connection_that_a_move_has_begun)
{
    for (int has_ended = 0; has_ended < 2; has_ended++) {
        dlock_factory *factory = begin("redis://db");
        dlock_lock lock = DLOCK_INIT;
        assert_yes(dlock_acquire(factory, &lock, "held", &(dlock_options){.expiry_ms = AGES}),
                   &lock);
        carry_all(-1, OLD, NEW);
        name_moves(OLD, NEW);
        for (int call = 0; connections_to(OLD) > 0; call++) {
            assert_true(call < 10000);
            (void)dlock_inspect(factory, "k", 0, NULL, NULL);
        }
        assert_int_equal(factory->node.link.state, DLOCKI_LINK_CONNECTING);

        spoil(THIRD, IS_FROZEN);
        world_sleep(&the_world, SETTLE);
        if (has_ended) {
            several_cut(NEW, ANY_SIDE);
        } else {
            name_moves(NEW, THIRD);
        }
        world_sleep(&the_world, 10000);
        const int64_t began_at = the_world.now;
        assert_yes(dlock_release(&lock), &lock);
        assert_in_range(the_world.now - began_at, 0, SETTLE);
        pods_end();
    }
}

/* By the time that the program calls again, the scout's address is another server's. */
TEST(an_old_finding_needs_a_lookup)
{
    for (int is_slow = 0; is_slow < 2; is_slow++) {
        dlock_factory *factory = begin("redis://db");
        name_moves(OLD, NEW);
        world_sleep(&the_world, FOLLOWS);
        dns.takes_ms = 50;
        works_again(factory, "k");   /* it begins the lookup */
        if (!is_slow) {
            reply_late(DLOCKI_COMMAND_SELF, 500);
            world_sleep(&the_world, 200);
            works_again(factory, "k");   /* it leaves the scout's last reply unread */
        }

        name_moves(NEW, THIRD);
        dns.takes_ms = is_slow ? 400 : 0;
        world_sleep(&the_world, 2000);
        locks_at(THIRD);
        assert_int_equal(acquires_at(NEW), 0);
        pods_end();
    }
}

/* The move uses the last connection that the limit allows. The release must follow the login. */
TEST(a_release_waits_for_the_new_connection)
{
    pods_build(2, 1);
    server_at(OLD)->password = server_at(NEW)->password = "right";
    dlock_factory *factory = dns_join("redis://:right@db");
    struct call *holder = holder_in(0, LONG);
    carry_all(-1, OLD, NEW);
    name_moves(OLD, NEW);
    run_until_connects(NEW, 1);
    for (int i = 0; i < DLOCKI_DIALS_MAX; i++) {
        factory->node.dials[i] = the_world.now + 500;
    }
    factory->node.dials[(factory->node.dial_next + 1) % DLOCKI_DIALS_MAX] += 500;

    run(499);
    world_sleep(&the_world, 1);
    crowd_release(holder);
    assert_succeeds(BOUND, holder);
    assert_string_equal(world_holder(on(NEW), "k"), "");
    pods_end();
}

TEST(a_server_without_scripts_is_followed)
{
    begin_without_scripts();
    struct call *holder = crowd_take(&the_crowd, 0, "k", PLAIN);
    name_moves(OLD, NEW);

    run_unlogged(FOLLOWS);
    assert_int_equal(holder->lost, 1);
    pods_end();
}

TEST(a_node_that_redirects_works)
{
    begin("redis://db");
    holder_in(0, LONG);
    several_answer(NEW, REQUEST_SCOUT_EXTEND, "-MOVED 7629 s2:6379\r\n");
    name_moves(OLD, NEW);

    run(FOLLOWS);
    assert_int_equal(connections_to(OLD), 0);
    pods_end();
}

TEST(a_proxy_that_rejects_the_questions_is_followed)
{
    for (int hangs_up = 0; hangs_up < 2; hangs_up++) {
        begin("redis://db");
        crowd_take(&the_crowd, 0, "held", LONG);
        struct fault *fault = hangs_up
                                  ? several_fault(NEW, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SELF)
                                  : several_answer(NEW, DLOCKI_COMMAND_SELF, "-ERR unknown\r\n");
        fault->times = 0;
        name_moves(OLD, NEW);

        run(FOLLOWS);
        assert_int_equal(connections_to(OLD), 0);
        pods_end();
    }
}

/* Neither a subscription nor a run id can show that it is another server. */
TEST(a_user_with_few_rights_follows_as_soon)
{
    pods_build(2, 1);
    for (int server = OLD; server <= NEW; server++) {
        world_switches(on(server))->no_channels = true;
        world_switches(on(server))->no_info = true;
    }
    dns_join("redis://db");
    struct call *holder = holder_in(0, LONG);
    run(MINUTE);
    name_moves(OLD, NEW);

    run(FOLLOWS);
    assert_int_equal(holder->lost, 1);
    pods_end();
}

TEST(a_holder_learns_of_a_second_move_at_once)
{
    for (int no_info = 0; no_info < 2; no_info++) {
        pods_build(3, 1);
        for (int server = OLD; server <= THIRD; server++) {
            world_switches(on(server))->no_info = no_info;
        }
        dns_join("redis://db");
        struct call *holder = holder_in(0, LONG);
        carry_all(-1, OLD, NEW);
        name_moves(OLD, NEW);
        run(FOLLOWS);
        assert_int_equal(holder->lost, 0);

        name_moves(NEW, THIRD);
        run(FOLLOWS);
        assert_int_equal(holder->lost, 1);
        pods_end();
    }
}

/* -------------------------------------------------------------------------- a name that rotates */

enum { CHANNELS = 1, PUBSUB = 2, INFO = 4 };   /* rights that a user may lack */

/* Returns the number of extends of ten locks in a minute. No renewal is due in that time. */
static int extends_under_rotation(int lacks, bool is_busy)
{
    pods_build(1, 1);
    dns.second_family[OLD] = AF_INET;
    dns.rotates = true;
    world_switches(on(OLD))->no_channels = (lacks & CHANNELS) != 0;
    world_switches(on(OLD))->no_pubsub = (lacks & PUBSUB) != 0;
    world_switches(on(OLD))->no_info = (lacks & INFO) != 0;
    dns_join("redis://db");
    for (int i = 0; i < 10; i++) {
        crowd_take(&the_crowd, 0, (char[]){(char)('a' + i), 0}, LONG);
    }
    run(FOLLOWS);   /* the two connections may have begun at different addresses */

    int before = seen_count(EXTEND);
    int connects = the_world.connects;
    for (int64_t end = the_world.now + MINUTE; the_world.now < end; run(500)) {
        if (is_busy) {
            works_again(the_crowd.factories[0], "k");
        }
    }
    int extends = seen_count(EXTEND) - before;
    assert_in_range(the_world.connects - connects, 1, MINUTE / 1000);
    assert_in_range(seen_count(DLOCKI_COMMAND_SUBSCRIBE), 1, 16);
    pods_end();
    return extends;
}

TEST(a_rotating_name_causes_no_renewals)
{
    for (int is_busy = 0; is_busy < 2; is_busy++) {
        assert_int_equal(extends_under_rotation(0, is_busy), 0);
        assert_int_equal(extends_under_rotation(INFO, is_busy), 0);
        assert_int_equal(extends_under_rotation(CHANNELS, is_busy), 0);
    }
}

TEST(it_causes_one_round_in_30_s_if_the_server_cannot_be_recognized)
{
    for (int is_busy = 0; is_busy < 2; is_busy++) {
        assert_int_equal(extends_under_rotation(CHANNELS | INFO, is_busy), 2 * 10);
        assert_int_equal(extends_under_rotation(PUBSUB | INFO, is_busy), 2 * 10);
    }
}

/* Each try would be an entry in ACL LOG. The command connection stays at its address. */
TEST(a_denied_channel_is_seldom_tried_at_any_address)
{
    for (int hangs_up = 0; hangs_up < 2; hangs_up++) {
        begin("redis://db");
        world_switches(on(OLD))->no_channels = true;
        if (hangs_up) {
            world_fault(&the_world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SUBSCRIBE)->times = 0;
        }
        dns.second_family[OLD] = AF_INET;
        dns.has_only_second = true;
        holder_in(0, &(dlock_options){.expiry_ms = 3000, .auto_renew = true});

        run(MINUTE);
        assert_in_range(seen_count(DLOCKI_COMMAND_SUBSCRIBE), 1, 12);
        pods_end();
    }
}

/* The old address has left a pool, and still works. */
TEST(our_server_at_the_new_address_sets_no_limit_of_30_s)
{
    dlock_factory *factory = begin("redis://db");
    crowd_take(&the_crowd, 0, "held", LONG);
    dns.second_family[OLD] = AF_INET;
    dns.has_only_second = true;

    for (int i = 0; i < 1000; i++) {
        the_world.log_count = 0;
        assert_int_equal(pair_ms(factory, "k"), 2 * TRIP);
        run(50);
    }
    pods_end();
}

int main(void)
{
    return run_suite();
}
