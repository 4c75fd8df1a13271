/* Acquires use the old connection for 30 s while the lookups give a wrong address. */
#ifndef NAMES_WRONG_ANSWERS_ACQUIRES
#define NAMES_WRONG_ANSWERS_ACQUIRES

#include "tests/engine/names/wrong_answers.h"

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
            assert_mentions(text, "no longer resolves to the old address");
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

#endif /* NAMES_WRONG_ANSWERS_ACQUIRES */
