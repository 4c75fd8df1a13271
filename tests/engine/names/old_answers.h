/* An attempt to connect that no call has driven goes on long after its lookup. */
#ifndef NAMES_OLD_ANSWERS
#define NAMES_OLD_ANSWERS

#include "tests/engine/names/wrong_answers.h"
#include "tests/harness/scripted/fake_tls.h"

/* Calls until a scout has dialled this server. Nothing drives it after that. */
static void leave_scout_at(dlock_factory *factory, int server)
{
    world_sleep(&the_world, FOLLOWS);
    for (int call = 0; server_at(server)->connects == 0; call++) {
        assert_true(call < 10);
        (void)dlock_inspect(factory, "k", 0, NULL, NULL);
    }
}

static void name_returns(void)
{
    server_at(NEW)->name = server_at(THIRD)->name = NO_NAME;
    server_at(OLD)->name = "db";
    world_sleep(&the_world, MINUTE);
}

TEST(a_scout_dials_no_address_of_an_old_answer)
{
    for (int flaw = IS_BLACK_HOLE; flaw <= IS_FROZEN; flaw++) {
        dlock_factory *factory = begin("redis://db");
        answers_go_wrong(flaw);
        server_at(THIRD)->name = "db";
        leave_scout_at(factory, NEW);
        (void)dlock_inspect(factory, "k", 0, NULL, NULL);

        name_returns();
        dns.takes_ms = 20;
        locks_at(OLD);
        run(BOUND);
        assert_int_equal(server_at(THIRD)->connects, 0);
        pods_end();
    }
}

/* A socket that is dialled may count on this answer for some seconds more. */
TEST(a_scout_dials_no_address_of_an_answer_that_is_a_few_seconds_old)
{
    dlock_factory *factory = begin("redis://db");
    answers_go_wrong(IS_BLACK_HOLE);
    server_at(THIRD)->name = "db";
    leave_scout_at(factory, NEW);

    dns.fails = true;
    world_sleep(&the_world, DLOCKI_ANSWER_MS / 2);
    locks_at(OLD);
    run(BOUND);
    assert_int_equal(server_at(THIRD)->connects, 0);
    pods_end();
}

/* Each call finds the scout's answer old, and only the last address works. */
TEST(a_scout_goes_on_where_its_old_answer_has_ended)
{
    pods_build(4, 1);
    dlock_factory *factory = dns_join("redis://db");
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "k", &(dlock_options){.expiry_ms = MINUTE}), &lock);
    answers_go_wrong(IS_FROZEN);
    spoil(THIRD, IS_FROZEN);
    server_at(THIRD)->name = server_at(THIRD + 1)->name = "db";
    dns.takes_ms = 20;

    int calls = 0;
    do {
        assert_in_range(calls++, 0, 4);
        world_sleep(&the_world, 10000);
    } while (dlock_extend(&lock, 0));
    assert_int_equal(server_at(NEW)->connects, 1);
    (void)dlock_release(&lock);
    pods_end();
}

/* The kernel has gone on dialling, and has reached the next owner of the address. */
TEST(a_socket_that_connects_late_gets_no_password)
{
    for (int holds = 0; holds < 2; holds++) {
        pods_build(3, 1);
        server_at(OLD)->password = "secret";
        dlock_factory *factory = dns_join("redis://:secret@db");
        warm_up();
        if (holds) {
            crowd_take(&the_crowd, 0, "held", &(dlock_options){.expiry_ms = AGES});
        }
        server_at(NEW)->delay_ms = MISSING;
        name_moves(OLD, NEW);
        leave_scout_at(factory, NEW);

        name_returns();
        dns.takes_ms = 20;
        locks_at(OLD);
        run(BOUND);
        assert_int_equal(several_seen(NEW, ANY_COMMAND), 0);
        pods_end();
    }
}

/* The name is back at our server by then, or its lookups fail. */
TEST(an_old_finding_costs_no_connection)
{
    for (int fails = 0; fails < 2; fails++) {
        dlock_factory *factory = begin("redis://db");
        name_moves(OLD, NEW);
        several_fault(NEW, FAULT_DELAY, DLOCKI_COMMAND_SELF)->delay_ms = 500;
        leave_scout_at(factory, NEW);
        run(SETTLE);
        assert_int_equal(factory->node.scout->state, DLOCKI_LINK_CHECKING);

        name_returns();
        dns.takes_ms = 20;
        dns.fails = fails;
        locks_at(OLD);
        run(BOUND);
        assert_int_equal(server_at(OLD)->connects, 1);
        assert_int_equal(connections_to(NEW), 0);
        pods_end();
    }
}

/* With TLS, only the handshake shows that the connection of a move has ended. */
TEST(a_move_that_is_resumed_dials_no_address_of_an_old_answer)
{
    pods_build(3, 1);
    dlock_factory *factory = with_fake_tls(dns_join("redis://db"));
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "held", &(dlock_options){.expiry_ms = AGES}), &lock);
    carry_all(-1, OLD, NEW);
    name_moves(OLD, NEW);
    server_at(THIRD)->name = "db";
    for (int call = 0; connections_to(OLD) > 0; call++) {
        assert_true(call < 10000);
        (void)dlock_inspect(factory, "k", 0, NULL, NULL);
    }
    spoil(NEW, IS_FROZEN);
    run(SETTLE);
    assert_true(dlocki_has_tls(&factory->node.link));
    assert_int_equal(factory->node.link.state, DLOCKI_LINK_CONNECTING);

    several_cut(NEW, ANY_SIDE);
    name_returns();
    dns.takes_ms = 20;
    locks_at(OLD);
    assert_int_equal(server_at(THIRD)->connects, 0);
    (void)dlock_release(&lock);
    pods_end();
}

/* The attempt has enough time left for its next address. */
TEST(a_long_attempt_acquires_nothing_at_an_address_of_an_old_answer)
{
    pods_build(3, 0);
    server_at(NEW)->name = server_at(THIRD)->name = "db";
    spoil(NEW, IS_BLACK_HOLE);
    dlock_factory *factory = dns_join("redis://db");
    factory->connect_timeout_ms = MINUTE + MISSING;
    dlock_lock lock = DLOCK_INIT;
    const dlock_options hasty = {.expiry_ms = LEASE, .wait_ms = 100};
    assert_no(dlock_acquire(factory, &lock, "k", &hasty), &lock, DLOCK_UNREACHABLE);

    name_returns();
    dns.takes_ms = 20;
    locks_at(OLD);
    assert_int_equal(acquires_at(THIRD), 0);
    pods_end();
}

/* The handshake takes longer than an answer counts, but it is not begun again. */
TEST(a_slow_handshake_goes_on_after_a_new_lookup)
{
    pods_build(1, 1);
    dlock_factory *factory = with_fake_tls(dns_join("redis://db"));
    factory->connect_timeout_ms = MISSING;
    server_stalls(DLOCKI_ANSWER_MS + 1000);

    locks_within(DLOCKI_ANSWER_MS + 1000 + PAUSE, ONCE);
    assert_int_equal(the_world.resolves, 2);
    assert_int_equal(the_tls.handshakes, 1);
    pods_end();
}

/* Its second address is dialled when the answer is old. */
TEST(a_long_attempt_keeps_to_its_timeout)
{
    pods_build(2, 2);
    spoil(OLD, IS_BLACK_HOLE);
    spoil(NEW, IS_BLACK_HOLE);
    dlock_factory *factory = dns_join("redis://db");
    factory->connect_timeout_ms = MISSING;

    struct call *call = ask_for(0, ONCE);
    assert_fails(MISSING + PAUSE, call, DLOCK_UNREACHABLE);
    pods_end();
}

#endif /* NAMES_OLD_ANSWERS */
