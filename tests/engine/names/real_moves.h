/* A client follows a name that really has moved, after it has tried the new address. */
#ifndef NAMES_REAL_MOVES
#define NAMES_REAL_MOVES

#include "tests/engine/names/wrong_answers.h"
#include "tests/harness/scripted/fake_tls.h"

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
    } cases[] = {{2000, 20, 0, 10000},   {3000, 20, 0, 10000},  {10000, 20, 0, 20100},
                 {10000, 400, 0, 30500}, {5000, 700, 0, 15800}, {10000, 20, 500, 60000}};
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

/* Each call has returned before the scout is connected, so the next one begins the handshake. */
TEST(a_handshake_that_no_call_has_driven_does_not_time_out)
{
    dlock_factory *factory = with_fake_tls(begin("redis://db"));
    works_again(factory, "k");
    dns.takes_ms = 20;
    server_at(NEW)->delay_ms = 500;
    name_moves(OLD, NEW);
    for (int i = 0; server_at(NEW)->connects == 0; i++) {
        assert_in_range(i, 0, 3);
        world_sleep(&the_world, 10000);
        works_again(factory, "k");
    }

    world_sleep(&the_world, MINUTE);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "k", NULL), &lock);
    (void)dlock_release(&lock);
    assert_false(factory->node.scout->met_silence);
    pods_end();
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
        assert_int_equal(server_at(NEW)->connects, !is_slow);   /* only the scout's */
        pods_end();
    }
}

/* The move uses the last connection that the limit allows. The release must follow the login. */
TEST(a_release_waits_for_the_new_connection)
{
    pods_build(2, 1);
    server_at(OLD)->password = server_at(NEW)->password = "right";
    dlock_factory *factory = dns_join("redis://:right@db");
    struct call *holder = long_holder_in(0, LONG);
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
        struct call *holder = long_holder_in(0, LONG);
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

#endif /* NAMES_REAL_MOVES */
