/* A renewed lock has followed its name to another master, and is lost. The factory is idle since,
 * and so has not seen whether the name is back. */
#ifndef NAMES_BRIEF_MOVES
#define NAMES_BRIEF_MOVES

#include "tests/engine/names/wrong_answers.h"

enum { LOOKUP = 20, IDLE = 8000 };

static void release_lost(struct call *holder)
{
    (void)dlock_release(&holder->lock);
}

static struct call *lose_lock_in_move(int from, int to)
{
    struct call *holder = crowd_take(&the_crowd, 0, "held", LONG);
    dns.takes_ms = LOOKUP;
    name_moves(from, to);
    run(FOLLOWS);
    assert_int_equal(holder->lost, 1);
    return holder;
}

static dlock_factory *begin_after_move(void)
{
    dlock_factory *factory = begin("redis://db");
    release_lost(lose_lock_in_move(OLD, NEW));
    run(SETTLE);
    return factory;
}

/* A call just before the acquire makes the program look like a busy one. */
TEST(an_acquire_after_a_brief_move_goes_to_the_right_server)
{
    static const int64_t pauses_ms[] = {1500, IDLE, MINUTE};
    for (size_t i = 0; i < 4 * COUNT(pauses_ms); i++) {
        const bool has_password = i % 2 == 1;
        const bool inspects = i / 2 % 2 == 1;
        pods_build(2, 1);
        server_at(OLD)->password = server_at(NEW)->password = has_password ? "secret" : NULL;
        dlock_factory *factory = dns_join(has_password ? "redis://:secret@db" : "redis://db");
        struct call *holder = lose_lock_in_move(OLD, NEW);

        name_moves(NEW, OLD);
        run_unlogged(pauses_ms[i / 4]);
        release_lost(holder);
        if (inspects) {
            (void)dlock_inspect(factory, "k", 0, NULL, NULL);
        }
        locks_at(OLD);
        assert_int_equal(acquires_at(NEW), 0);
        pods_end();
    }
}

TEST(an_acquire_after_a_brief_move_goes_to_the_master_of_the_sentinels)
{
    sentinels_build(3, NULL);
    server_at(MASTER)->name = "db";
    for (int i = FIRST_SENTINEL; i < FIRST_SENTINEL + 3; i++) {
        sentinel_names(i, MASTER, 1);
    }
    dns_join("redis+sentinel://s3,s4,s5/led");
    release_lost(lose_lock_in_move(MASTER, FOREIGN));

    name_moves(FOREIGN, MASTER);
    run_unlogged(IDLE);
    locks_at(MASTER);
    pods_end();
}

TEST(a_lasting_move_costs_one_acquire_one_lookup)
{
    dlock_factory *factory = begin_after_move();
    world_sleep(&the_world, IDLE);
    assert_in_range(pair_ms(factory, "k"), 0, 2 * LOOKUP + SETTLE);

    for (int i = 0; i < 10; i++) {
        world_sleep(&the_world, IDLE);
        assert_int_equal(pair_ms(factory, "k"), 2 * TRIP);
    }
    locks_at(NEW);
    pods_end();
}

TEST(a_move_that_keeps_the_lock_costs_no_acquire_a_lookup)
{
    dlock_factory *factory = begin("redis://db");
    struct call *holder = crowd_take(&the_crowd, 0, "held", LONG);
    outlast_short_hold();
    carry_all(-1, OLD, NEW);
    name_moves(OLD, NEW);
    run(FOLLOWS);
    crowd_release(holder);
    assert_succeeds(BOUND, holder);

    dns.takes_ms = HANGS;
    world_sleep(&the_world, IDLE);
    assert_in_range(pair_ms(factory, "k"), 0, 4 * TRIP);
    pods_end();
}

/* With fail_open, a call whose time ran out would go on without the lock. */
TEST(a_lookup_that_fails_or_hangs_after_a_move_fails_no_acquire)
{
    for (int i = 0; i < 4; i++) {
        const bool hangs = i % 2 == 1;
        const dlock_options options = {
            .expiry_ms = LEASE, .wait_ms = i < 2 ? 0 : 100, .fail_open = true};
        dlock_factory *factory = begin_after_move();
        dns.fails = true;
        dns.takes_ms = hangs ? HANGS : LOOKUP;
        world_sleep(&the_world, IDLE);

        dlock_lock lock = DLOCK_INIT;
        const int64_t began_at = the_world.now;
        assert_yes(dlock_acquire(factory, &lock, "k", &options), &lock);
        assert_string_equal(world_holder(on(NEW), "k"), dlock_owner(&lock));
        assert_in_range(the_world.now - began_at, 0, hangs && i < 2 ? 300 : 100);
        assert_yes(dlock_release(&lock), &lock);
        pods_end();
    }
}

/* The lock is busy, so the new server grants nothing. */
TEST(a_lookup_that_hangs_after_a_move_delays_only_one_acquire)
{
    dlock_factory *factory = begin_after_move();
    ghost_hold(on(NEW), "k", AGES);
    dns.takes_ms = HANGS;
    for (int call = 0; call < 3; call++) {
        dlock_lock lock = DLOCK_INIT;
        world_sleep(&the_world, IDLE);
        const int64_t began_at = the_world.now;
        assert_no(dlock_acquire(factory, &lock, "k", ONCE), &lock, DLOCK_BUSY);
        assert_in_range(the_world.now - began_at, 0, call == 0 ? 300 : 4 * TRIP);
    }
    pods_end();
}

TEST(an_address_that_does_not_work_after_a_move_fails_no_acquire)
{
    for (int flaw = 0; flaw < FLAWS; flaw++) {
        begin_after_move();
        spoil(THIRD, flaw);
        name_moves(NEW, THIRD);
        world_sleep(&the_world, IDLE);
        locks_at(NEW);
        pods_end();
    }
}

/* The third member is down, so the lock needs the one that has moved. */
TEST(a_quorum_acquires_after_the_move_of_a_member)
{
    enum { SPARE = THIRD + 1 };
    for (int i = 0; i < 3; i++) {
        const bool returns = i == 0;
        pods_build(4, 0);
        several_kill(THIRD);
        server_at(NEW)->name = "10.0.0.2";
        dns_join("redis://s0 redis://10.0.0.2 redis://10.0.0.3");
        struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
        name_moves(OLD, SPARE);
        run_unlogged(FOLLOWS);
        release_lost(holder);
        run(BOUND);
        assert_int_equal(connections_to(OLD), 0);

        if (returns) {
            name_moves(SPARE, OLD);
        }
        dns.takes_ms = i == 2 ? HANGS : LOOKUP;
        world_sleep(&the_world, IDLE);
        locks_at(returns ? OLD : SPARE);
        pods_end();
    }
}

TEST(a_cluster_acquires_after_the_move_of_a_node)
{
    for (int hangs = 0; hangs < 2; hangs++) {
        cluster_begin(0);
        the_world.judge = NULL;
        dns_reset();
        dlock_factory *factory = dns_join("redis+cluster://s0");
        works_again(factory, "k");
        const int connects = server_at(HOME)->connects;
        dns.second_family[HOME] = AF_INET;
        dns.name = server_at(HOME)->name;
        dns.has_only_second = true;
        for (int call = 0; call < 50; call++) {
            run_unlogged(1000);
            (void)dlock_inspect(factory, "k", 0, NULL, NULL);
        }
        assert_true(server_at(HOME)->connects >= connects + 2);   /* a scout, and the move */

        dns.takes_ms = hangs ? HANGS : LOOKUP;
        world_sleep(&the_world, IDLE);
        assert_in_range(pair_ms(factory, "k"), 0, 300);
        pods_end();
    }
}

#endif /* NAMES_BRIEF_MOVES */
