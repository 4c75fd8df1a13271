/* A holder keeps its lock while the lookups give a wrong address. */
#ifndef NAMES_WRONG_ANSWERS_HOLDERS
#define NAMES_WRONG_ANSWERS_HOLDERS

#include "tests/engine/names/wrong_answers.h"

TEST(a_holder_keeps_its_lock_for_as_long_as_the_answers_are_wrong)
{
    for (int i = 0; i < 2 * WRONG_ANSWERS; i++) {
        const int flaw = i / 2;
        begin(flaw == LACKS_DATABASE ? "redis://db/3" : "redis://db");
        world_switches(on(NEW))->no_info = i % 2 == 1;
        struct call *holder = long_holder_in(0, BRIEF);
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
    outlast_short_hold();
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
    long_holder_in(0, LONG);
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
        long_holder_in(0, LONG);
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
    long_holder_in(0, LONG);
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

#endif /* NAMES_WRONG_ANSWERS_HOLDERS */
