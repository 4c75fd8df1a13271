/* Wrong addresses with sentinels, a quorum and a cluster. */
#ifndef NAMES_WRONG_ANSWERS_SETUPS
#define NAMES_WRONG_ANSWERS_SETUPS

#include "tests/engine/names/wrong_answers.h"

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

/* The member is distant, so a question about its role is under way when the 30 s end. */
TEST(a_member_that_gets_no_more_acquires_keeps_its_connection)
{
    enum { USELESS = THIRD + 1, POLLERS = 4 };
    static const dlock_options polls = {.wait_ms = AGES, .no_queue = true, .retry_delay_ms = 20};
    pods_build(4, 0);
    several_kill(THIRD);
    spoil(USELESS, REFUSES);
    server_at(OLD)->latency_ms = 80;
    server_at(NEW)->name = "10.0.0.2";
    dns_join("redis://s0 redis://10.0.0.2 redis://10.0.0.3");
    struct call *holder = crowd_take(&the_crowd, 0, "k", RENEWED);

    name_moves(OLD, USELESS);
    for (int i = 0; i < POLLERS; i++) {
        ask_for(0, &polls);
        run(40);
    }
    run_unlogged(MINUTE);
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

#endif /* NAMES_WRONG_ANSWERS_SETUPS */
