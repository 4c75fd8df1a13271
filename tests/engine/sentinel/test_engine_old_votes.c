/* What a factory knows about its sentinels grows old. It must not lead to a replaced master. */
#include "tests/engine/names/pods.h"

enum { S3 = FIRST_SENTINEL, S4, S5, S6, SEEK = DLOCKI_COMMAND_SEEK };

#define ONE_NAME "redis+sentinel://all/led"
#define THREE_NAMES "redis+sentinel://s3,s4,s5/led"

static void assert_follows(int master)
{
    assert_string_equal(the_crowd.factories[0]->node.place.host, server_at(master)->name);
}

/* A renewed lock keeps the factory in use. */
static void holder_joins(const char *url)
{
    dns_join(url);
    crowd_take(&the_crowd, 0, "held", RENEWED);
    run(2 * PAUSE);   /* a younger connection is not replaced at once */
}

/* The sentinel has learned of the failover, and says so only on its next connection. */
static void comes_back_with_news(int sentinel)
{
    sentinel_names(sentinel, PROMOTED, 2);
    several_cut(sentinel, ANY_SIDE);
}

/* ------------------------------------------------------------------------------------ addresses */

/* S3 has two addresses, and is frozen. One other voter is no reason to leave a master. */
TEST(silent_addresses_do_not_hold_up_two_voters)
{
    for (int voters = 1; voters <= 2; voters++) {
        sentinels_build(3, "all");
        forbid_epochs();
        dns.second_family[S3] = AF_INET;
        holder_joins(ONE_NAME);

        for (int i = S3; i <= S5; i++) {
            comes_back_with_news(i);
            server_at(i)->stopped = i <= S5 - voters;
        }
        run(SETTLE);
        int before = acquires_at(MASTER);
        locks_at(voters == 2 ? PROMOTED : MASTER);
        assert_int_equal(acquires_at(MASTER) > before, voters == 1);
        pods_end();
    }
}

/* The pod of S3 vanishes without closing its connection, and S6 replaces it. S5 is outdated. */
TEST(the_vote_of_a_vanished_pod_does_not_count)
{
    sentinels_build(4, "all");
    forbid_epochs();
    server_at(S6)->name = NO_NAME;
    holder_joins(ONE_NAME);

    several_stop(S3);
    name_moves(S3, S6);
    sentinel_names(S6, PROMOTED, 2);
    comes_back_with_news(S4);
    run(SETTLE);
    locks_at(PROMOTED);
    pods_end();
}

/* S6 stands for the new address of S3, which has announced one failover and missed the next. */
TEST(a_witness_that_has_moved_has_one_vote)
{
    sentinels_build(4, "all");
    forbid_epochs();
    for (int i = S3; i <= S6; i++) {
        world_switches(on(i))->run_id = NULL;
    }
    server_at(S6)->name = NO_NAME;
    holder_joins(ONE_NAME);
    model_publish(server_at(S3)->model, "+switch-master", "led 10.0.0.3 6379 10.0.0.1 6379");
    run(SETTLE);

    name_moves(S3, S6);
    comes_back_with_news(S4);
    comes_back_with_news(S5);
    run(PAUSE);
    locks_at(PROMOTED);
    pods_end();
}

/* All the room is taken, and the old address stays up. */
TEST(an_address_that_has_left_the_name_makes_room_for_a_new_one)
{
    enum { NEWCOMER = S3 + DLOCKI_PLACES_MAX };
    sentinels_build(DLOCKI_PLACES_MAX + 1, "all");
    server_at(NEWCOMER)->name = NO_NAME;
    holder_joins(ONE_NAME);

    name_moves(S4, NEWCOMER);
    run(FOLLOWS);
    for (int i = S3; i <= NEWCOMER; i++) {
        assert_int_equal(connections_to(i), i != S4);
    }
    pods_end();
}

/* S5 has joined the name since its last lookup, and alone knows of the failover. */
TEST(a_search_looks_for_sentinels_that_the_name_had_lacked)
{
    sentinels_build(3, "all");
    server_at(S5)->name = NO_NAME;
    dns.takes_ms = 50;
    holder_joins(ONE_NAME);
    for (int i = 0; i < 30; i++) {   /* a factory that was idle would wait for the lookup anyway */
        warm_up();
        run(50);
    }

    server_at(S5)->name = "all";
    sentinel_names(S5, PROMOTED, 2);
    several_cut(MASTER, ANY_SIDE);
    locks_at(PROMOTED);
    pods_end();
}

/* ---------------------------------------------------------------------------------------- twins */

/* S3 and S4 stand for two addresses of one process. It learns of the failover between its two
 * replies, while neither connection is subscribed. */
TEST(the_newer_vote_of_one_process_counts)
{
    for (int newer = S3; newer <= S4; newer++) {
        sentinels_build(3, "all");
        world_switches(on(S4))->run_id = world_switches(on(S3))->run_id;
        holder_joins(ONE_NAME);

        sentinel_names(newer, PROMOTED, 2);
        several_cut(MASTER, ANY_SIDE);
        run(PAUSE);
        locks_at(PROMOTED);
        pods_end();
    }
}

/* -------------------------------------------------------------------------------- announcements */

/* S3 announces the failover to MASTER, and misses the one back. S4 announces that, and dies. */
TEST(a_later_announcement_ends_an_earlier_one_for_good)
{
    sentinels_build(3, NULL);
    forbid_epochs();
    holder_joins(THREE_NAMES);
    model_publish(server_at(S3)->model, "+switch-master", "led 10.0.0.2 6379 10.0.0.1 6379");
    run(PAUSE);

    sentinel_names(S5, PROMOTED, 2);
    sentinel_announces(S4);
    run(PAUSE);
    several_kill(S4);
    run(PAUSE);
    locks_at(PROMOTED);
    pods_end();
}

/* Two failovers have led to FOREIGN and on to PROMOTED. S3 knows only of the first. */
TEST(a_higher_epoch_does_not_lead_to_a_master_whose_end_was_announced)
{
    sentinels_build(3, NULL);
    holder_joins(THREE_NAMES);

    several_fault(S4, FAULT_DELAY, SEEK)->delay_ms = PAUSE;
    sentinel_names(S4, PROMOTED, 3);
    model_publish(server_at(S4)->model, "+switch-master", "led 10.0.0.3 6379 10.0.0.2 6379");
    sentinel_names(S3, FOREIGN, 2);
    several_cut(S3, ANY_SIDE);
    run(SETTLE);

    locks_at(PROMOTED);
    pods_end();
}

TEST(an_announcement_outlives_the_connection_that_has_brought_it)
{
    sentinels_build(3, NULL);
    forbid_epochs();
    holder_joins(THREE_NAMES);

    several_fault(S3, FAULT_CLOSE_BEFORE, SEEK);
    sentinel_announces(S3);
    run(PAUSE);
    locks_at(PROMOTED);
    pods_end();
}

/* ------------------------------------------------------------------------------------- searches */

/* The master refuses connections, so the pauses between them grow. No announcement arrives. */
TEST(sentinels_are_asked_again_after_a_long_backoff)
{
    sentinels_build(3, NULL);
    dns_join(THREE_NAMES);
    server_at(MASTER)->now_errno = ECONNREFUSED;
    struct call *waiter = ask_for(0, PATIENT);
    while (server_at(MASTER)->connects < 5) {
        run(1);
    }
    run(300);

    server_at(MASTER)->now_errno = 0;
    for (int i = S3; i <= S5; i++) {
        sentinel_names(i, PROMOTED, 2);
    }
    assert_succeeds(BOUND, waiter);
    assert_int_equal(acquires_at(MASTER), 0);
    pods_end();
}

/* The inbox could bring a grant from the old master, while the search waits for more votes. */
TEST(an_inbox_is_closed_at_the_first_higher_epoch)
{
    sentinels_build(3, NULL);
    holder_joins(THREE_NAMES);
    crowd_acquire(&the_crowd, 0, "held", PATIENT);
    run(PAUSE);
    assert_int_equal(connections_to(MASTER), 2);

    sentinel_names(S3, PROMOTED, 2);
    several_stop(S4);
    several_stop(S5);
    several_cut(MASTER, ON_COMMANDS);
    run(DLOCKI_MINORITY_MS / 2);
    assert_follows(PROMOTED);
    assert_int_equal(connections_to(MASTER), 0);
    pods_end();
}

/* ------------------------------------------------------------------------------------- releases */

TEST(a_release_that_the_old_master_has_refused_is_repeated)
{
    sentinels_build(3, NULL);
    dns_join(THREE_NAMES);
    struct call *holder = holder_in(0, ONCE);
    several_answer(MASTER, DLOCKI_COMMAND_RELEASE, "-WRONGTYPE not a string\r\n")->times = 0;
    crowd_release(holder);
    run(PAUSE);

    sentinel_announces(S3);
    locks_within(LEASE / 2, PATIENT);
    pods_end();
}

/* Two failovers lead back to the same address, and no epoch shows that. */
TEST(without_epochs_any_new_connection_may_follow_a_failover)
{
    sentinels_build(3, NULL);
    forbid_epochs();
    dns_join(THREE_NAMES);
    struct call *holder = holder_in(0, ONCE);
    several_answer(MASTER, DLOCKI_COMMAND_RELEASE, ":1\r\n");
    crowd_release(holder);
    run(PAUSE);

    several_cut(MASTER, ANY_SIDE);
    locks_within(LEASE / 2, PATIENT);
    pods_end();
}

int main(void)
{
    return run_suite();
}
