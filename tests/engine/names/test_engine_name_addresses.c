/* Each address of a name is a candidate: for a vote of sentinels, or to be the server. */
#include "tests/engine/names/pods.h"

enum { S3 = FIRST_SENTINEL, S4, S5, S6, HELLO = 2200 };

#define ONE_NAME "redis+sentinel://all/led"

/* ------------------------------------------------------------------ one name, several sentinels */

/* Any one of them has missed the failover. */
TEST(each_sentinel_of_a_name_has_a_vote)
{
    for (int i = 0; i < 12; i++) {
        sentinels_build(3, "all");
        for (int sentinel = S3; sentinel <= S5; sentinel++) {
            if (sentinel != S3 + i / 4) {
                sentinel_names(sentinel, PROMOTED, 2);
            }
        }
        if ((i & 1) != 0) {
            forbid_epochs();
        }
        ((i & 2) != 0 ? dns_join_without_threads : dns_join)(ONE_NAME);

        locks_at(PROMOTED);
        pods_end();
    }
}

TEST(the_announcement_of_any_sentinel_is_heard)
{
    for (int leader = S3; leader <= S5; leader++) {
        sentinels_build(3, "all");
        dns_join(ONE_NAME);
        warm_up();

        sentinel_announces(leader);
        run(SETTLE);
        locks_at(PROMOTED);
        pods_end();
    }
}

/* The outdated sentinel has two addresses, of one family or of two. */
TEST(a_sentinel_with_two_addresses_has_one_vote)
{
    for (int is_ipv6 = 0; is_ipv6 < 2; is_ipv6++) {
        sentinels_build(3, "all");
        forbid_epochs();
        sentinel_names(S4, PROMOTED, 2);
        sentinel_names(S5, PROMOTED, 2);
        dns.second_family[S3] = AF_INET;
        for (int i = S3; i <= S5 && is_ipv6; i++) {
            dns.second_family[i] = AF_INET6;
        }
        dns_join(ONE_NAME);

        locks_at(PROMOTED);
        pods_end();
    }
}

/* Its own name is in the URL too. These sentinels have no ids. */
TEST(a_sentinel_with_two_names_has_one_vote)
{
    sentinels_build(3, "all");
    forbid_epochs();
    sentinel_names(S4, PROMOTED, 2);
    sentinel_names(S5, PROMOTED, 2);
    server_at(S3)->name = NULL;
    server_at(S3)->port = 26379;
    for (int i = S3; i <= S5; i++) {
        world_switches(on(i))->run_id = NULL;
    }
    dns_join("redis+sentinel://own,all/led");

    locks_at(PROMOTED);
    pods_end();
}

/* Only a denial is an entry in ACL LOG, and a reason to stop asking. */
TEST(a_sentinel_without_an_id_does_not_hide_those_of_others)
{
    sentinels_build(3, "all");
    forbid_epochs();
    dns.second_family[S3] = AF_INET;
    world_switches(on(S4))->run_id = NULL;
    dns_join(ONE_NAME);
    locks_at(MASTER);
    crowd_run(&the_crowd, PAUSE);

    sentinel_names(S4, PROMOTED, 2);
    sentinel_names(S5, PROMOTED, 2);
    world_cut(&the_world, ANY_SIDE, NULL);
    crowd_run(&the_crowd, PAUSE);
    locks_at(PROMOTED);
    pods_end();
}

/* S3 is outdated, and answers at its old address and at its new one. */
TEST(a_sentinel_that_has_moved_has_one_vote_without_ids)
{
    enum { NEW_ADDRESS = S5 + 1 };
    sentinels_build(4, "all");
    forbid_epochs();
    server_at(NEW_ADDRESS)->name = NO_NAME;
    for (int i = S3; i <= NEW_ADDRESS; i++) {
        world_switches(on(i))->run_id = NULL;
    }
    dns_join(ONE_NAME);
    locks_at(MASTER);

    name_moves(S3, NEW_ADDRESS);
    crowd_run(&the_crowd, FOLLOWS);
    locks_at(MASTER);
    crowd_run(&the_crowd, PAUSE);

    sentinel_names(S4, PROMOTED, 2);
    sentinel_names(S5, PROMOTED, 2);
    world_cut_commands(&the_world);
    crowd_run(&the_crowd, PAUSE);
    locks_at(PROMOTED);
    pods_end();
}

/* Only one of the two connections to S3 brings the announcement. The others are outdated. */
TEST(an_announcement_counts_whichever_connection_has_brought_it)
{
    for (int deaf = 0; deaf < 2; deaf++) {
        sentinels_build(3, "all");
        forbid_epochs();
        dns.second_family[S3] = AF_INET;
        dns_join(ONE_NAME);
        warm_up();

        world_fault(&the_world, FAULT_DROP_REPLY, A_MESSAGE)->skip = deaf;
        sentinel_announces(S3);
        locks_within(BOUND, ONCE);
        crowd_run(&the_crowd, PAUSE);
        assert_string_equal(the_crowd.factories[0]->node.place.host, server_at(PROMOTED)->name);
        pods_end();
    }
}

/* S3 votes alone, and leaves the name before the master's address accepts the connection. The
 * server there is one that no sentinel watches. */
TEST(a_master_is_checked_although_its_only_voter_has_gone)
{
    sentinels_build(2, "all");
    forbid_epochs();
    world_switches(on(MASTER))->watched = false;
    server_at(MASTER)->delay_ms = 700;
    server_at(S4)->delay_ms = 900;
    dns_join(ONE_NAME);
    struct call *call = ask_for(0, ONCE);
    crowd_run(&the_crowd, 300);

    server_at(S3)->name = NO_NAME;
    several_cut(S3, ANY_SIDE);
    crowd_finish(&the_crowd, call);
    assert_int_equal(acquires_at(MASTER), 0);
    pods_end();
}

/* The same, but the voter's connection ends while lookups fail. */
TEST(a_master_is_checked_although_its_only_voter_has_failed)
{
    sentinels_build(1, "all");
    forbid_epochs();
    world_switches(on(MASTER))->watched = false;
    server_at(MASTER)->delay_ms = 700;
    dns_join(ONE_NAME);
    struct call *call = ask_for(0, ONCE);
    crowd_run(&the_crowd, 100);

    dns.fails = true;
    several_kill(S3);
    crowd_finish(&the_crowd, call);
    assert_int_equal(acquires_at(MASTER), 0);
    pods_end();
}

/* S4 learns of the failover after it has voted, and its announcement does not reach us. S5 is
 * outdated. */
TEST(old_votes_do_not_lead_back_to_a_replaced_master)
{
    sentinels_build(3, "all");
    forbid_epochs();
    dns_join(ONE_NAME);
    locks_within(BOUND, RENEWED);

    sentinel_announces(S3);
    crowd_run(&the_crowd, PAUSE);
    sentinel_names(S4, PROMOTED, 2);

    crowd_run(&the_crowd, 2 * HELLO);
    assert_int_equal(server_at(MASTER)->connects, 1);
    pods_end();
}

/* The old address of S3 accepts connections, and never replies. S4 and S5 are the majority. */
TEST(a_silent_address_that_has_left_the_name_is_not_counted)
{
    enum { NEW_ADDRESS = S5 + 1 };
    sentinels_build(4, "all");
    forbid_epochs();
    server_at(NEW_ADDRESS)->name = NO_NAME;
    several_stop(S3);
    dns_join(ONE_NAME);
    locks_within(BOUND, RENEWED);

    name_moves(S3, NEW_ADDRESS);
    for (int i = S4; i <= S5; i++) {
        sentinel_names(i, PROMOTED, 2);
        several_cut(i, ANY_SIDE);
    }
    crowd_run(&the_crowd, 400);
    assert_int_equal(the_crowd.factories[0]->node.sentinels->count, 3);
    assert_string_equal(the_crowd.factories[0]->node.place.host, server_at(PROMOTED)->name);
    pods_end();
}

/* It might lack the right, so it asks only when more addresses have voted than sentinels exist. */
TEST(a_user_with_a_name_asks_for_ids_only_with_a_reason)
{
    for (int has_twin = 0; has_twin < 2; has_twin++) {
        sentinels_build(3, "all");
        the_world.user = "app";
        for (int i = S3; i <= S5; i++) {
            server_at(i)->password = "secret";
        }
        dns.second_family[S3] = has_twin ? AF_INET : 0;
        dns_join(ONE_NAME "?sentinel_username=app&sentinel_password=secret");

        warm_up();
        assert_int_equal(several_seen(S4, DLOCKI_COMMAND_SELF), has_twin);
        pods_end();
    }
}

/* The sentinels listen on both families, or on IPv4 alone. */
TEST(only_one_family_of_a_name_is_used)
{
    for (int refuses = 0; refuses < 2; refuses++) {
        sentinels_build(3, "all");
        for (int i = S3; i <= S5; i++) {
            dns.second_family[i] = AF_INET6;
        }
        dns.refuses_ipv6 = refuses;
        dns_join(ONE_NAME);
        holder_in(0, RENEWED);

        run(FOLLOWS);
        for (int i = S3; i <= S5; i++) {
            assert_int_equal(connections_to(i), 1);
            assert_int_equal(server_at(i)->connects, 1);
        }
        pods_end();
    }
}

TEST(the_other_family_is_tried_when_the_first_fails)
{
    sentinels_build(3, "all");
    for (int i = S3; i <= S5; i++) {
        dns.second_family[i] = AF_INET6;
    }
    dns_join(ONE_NAME);
    struct call *holder = holder_in(0, RENEWED);

    dns.refuses_ipv6 = true;
    world_cut(&the_world, ANY_SIDE, NULL);
    run(LEASE);
    assert_true(dlock_is_acquired(&holder->lock));
    assert_int_equal(connections_to(S3) + connections_to(S4) + connections_to(S5), 3);
    pods_end();
}

TEST(a_sentinel_that_joins_the_name_is_heard)
{
    for (int before = 1; before <= 3; before++) {
        sentinels_build(before + 1, "all");
        int newcomer = S3 + before;
        server_at(newcomer)->name = NO_NAME;
        dns_join(ONE_NAME);
        crowd_take(&the_crowd, 0, "held", RENEWED);

        server_at(newcomer)->name = "all";
        run(FOLLOWS);
        sentinel_announces(newcomer);
        run(SETTLE);
        locks_at(PROMOTED);
        pods_end();
    }
}

/* More pods come and go than the factory has room for. Their old addresses are not dialled. */
/* Its pod was being replaced when the program made its last call. */
TEST(an_idle_program_hears_a_sentinel_that_has_joined_the_name)
{
    sentinels_build(3, "all");
    server_at(S5)->name = NO_NAME;
    dns.takes_ms = 50;
    dns_join(ONE_NAME);
    warm_up();

    server_at(S5)->name = "all";
    world_sleep(&the_world, FOLLOWS);
    sentinel_announces(S5);
    locks_at(PROMOTED);
    pods_end();
}

TEST(no_call_waits_for_the_name_of_sentinels_that_are_all_heard)
{
    sentinels_build(3, "all");
    dns_join(ONE_NAME);
    warm_up();

    dns.takes_ms = HANGS;
    world_sleep(&the_world, FOLLOWS);
    locks_within(4 * LATENCY, ONCE);
    pods_end();
}

TEST(sentinels_are_replaced_one_by_one)
{
    sentinels_build(9, NO_NAME);
    server_at(S3)->name = server_at(S4)->name = server_at(S5)->name = "all";
    dns_join(ONE_NAME);
    struct call *holder = holder_in(0, RENEWED);

    for (int i = 0; i < 12; i++) {
        int gone = S3 + i % 9;
        int added = S3 + (i + 3) % 9;
        several_kill(gone);
        several_start(added);
        name_moves(gone, added);

        run(FOLLOWS);
        int connects = server_at(gone)->connects;
        run(FOLLOWS);
        assert_int_equal(connections_to(added), 1);
        assert_int_equal(server_at(gone)->connects, connects);
    }
    assert_true(dlock_is_acquired(&holder->lock));
    pods_end();
}

/* The program is idle meanwhile, and the old addresses refuse or are black holes. */
TEST(one_attempt_suffices_after_all_sentinels_were_replaced)
{
    for (int is_silent = 0; is_silent < 2; is_silent++) {
        sentinels_build(6, NO_NAME);
        server_at(S3)->name = server_at(S4)->name = server_at(S5)->name = "all";
        dns_join(ONE_NAME);
        warm_up();

        several_kill(MASTER);
        for (int i = S3; i <= S5; i++) {
            several_kill(i);
            server_at(i)->now_errno = is_silent ? 0 : ECONNREFUSED;
            server_at(i)->delay_ms = DLOCKI_NEVER;
            name_moves(i, i + 3);
            sentinel_names(i + 3, PROMOTED, 2);
        }
        run(LEASE);

        locks_at(PROMOTED);
        pods_end();
    }
}

TEST(a_close_releases_after_all_sentinels_were_replaced)
{
    sentinels_build(6, NO_NAME);
    server_at(S3)->name = server_at(S4)->name = server_at(S5)->name = "all";
    dlock_factory *factory = dns_join(ONE_NAME);
    crowd_take(&the_crowd, 0, "k", ONCE);

    carry_all(-1, MASTER, PROMOTED);
    several_kill(MASTER);
    for (int i = S3; i <= S5; i++) {
        several_kill(i);
        name_moves(i, i + 3);
        sentinel_names(i + 3, PROMOTED, 2);
    }
    sentinel_names(S3 + 3, MASTER, 1);   /* the name's first sentinel has missed the failover */
    world_sleep(&the_world, CHECK);

    assert_string_not_equal(world_holder(on(PROMOTED), "k"), "");
    the_world.judge = NULL;
    world_close(&the_world, factory);
    assert_string_equal(world_holder(on(PROMOTED), "k"), "");
}

/* The second name must not go without a sentinel. */
TEST(names_may_have_more_sentinels_than_there_is_room_for)
{
    sentinels_build(9, "all");
    int last = the_world.server_count - 1;
    server_at(last)->name = "last";
    dns_join("redis+sentinel://all,last/led");
    holder_in(0, RENEWED);

    run(2 * FOLLOWS);
    assert_int_equal(the_world.connects - server_at(MASTER)->connects, DLOCKI_PLACES_MAX);
    assert_int_equal(connections_to(last), 1);
    pods_end();
}

/* ---------------------------------------------------------------------- a useless first address */

TEST(a_useless_first_sentinel_does_not_hide_the_others)
{
    for (int flaw = 0; flaw < FLAWS; flaw++) {
        sentinels_build(3, "all");
        spoil(S3, flaw);
        dns_join(ONE_NAME);

        locks_at(MASTER);
        pods_end();
    }
}

/* One or two addresses are useless. Later connections begin with the one that worked. */
TEST(a_useless_first_server_does_not_hide_the_last)
{
    for (int i = 0; i < 2 * IS_OTHER_KIND; i++) {
        int good = 1 + i % 2;
        pods_build(good + 1, good + 1);
        for (int server = 0; server < good; server++) {
            spoil(server, i / 2);
        }
        dns_join("redis://db");
        locks_at(good);

        int connects = the_world.connects;
        run(1000);
        several_cut(good, ANY_SIDE);
        run(SETTLE);
        locks_at(good);
        assert_int_equal(the_world.connects, connects + 1);
        pods_end();
    }
}

TEST(several_frozen_servers_leave_time_for_the_last)
{
    pods_build(5, 5);
    for (int server = 0; server < 4; server++) {
        several_stop(server);
    }
    dns_join("redis://db");

    locks_at(4);
    pods_end();
}

/* All have failed, and one recovers. In half of the rounds, nothing drives the resting factory. */
TEST(a_frozen_server_does_not_hide_one_that_has_failed_long_ago)
{
    for (int i = 0; i < 6; i++) {
        pods_build(3, 3);
        for (int server = 0; server < 3; server++) {
            several_stop(server);
        }
        dns_join("redis://db");
        struct call *waiter = ask_for(0, &(dlock_options){.wait_ms = 5000});
        assert_fails(3 * BOUND, waiter, DLOCK_UNREACHABLE);

        several_continue(i / 2);
        the_crowd.stopped[0] = i % 2 == 0;
        run(10000);
        the_crowd.stopped[0] = false;
        locks_at(i / 2);
        pods_end();
    }
}

/* The wait for the frozen master is no rest, so the second call does not return to it. */
TEST(a_long_timeout_does_not_make_a_replica_news)
{
    pods_build(2, 2);
    several_stop(0);
    world_switches(on(1))->read_only = true;
    join("redis://db", &(dlock_config){.command_timeout_ms = 3000, .connect_timeout_ms = 20000});

    crowd_finish(&the_crowd, ask_for(0, ONCE));
    struct call *call = ask_for(0, ONCE);
    assert_fails(SETTLE + PAUSE, call, DLOCK_UNREACHABLE);
    pods_end();
}

TEST(a_sentinel_at_the_first_address_does_not_hide_the_server)
{
    pods_build(2, 2);
    spoil(0, IS_OTHER_KIND);
    dns_join("redis://db");

    locks_at(1);
    pods_end();
}

TEST(a_name_with_only_useless_addresses_causes_no_busy_loop)
{
    for (int flaw = 0; flaw < IS_NO_REDIS; flaw++) {
        pods_build(3, 3);
        for (int server = 0; server < 3; server++) {
            spoil(server, flaw);
        }
        dns_join("redis://db");
        struct call *waiter = ask_for(0, PATIENT);

        run(10000);
        assert_in_range(the_world.connects, 3, 3 * 5 * 10);
        the_world.fault_count = 0;
        spoil(1, FLAWS);
        assert_succeeds(3 * BOUND, waiter);
        pods_end();
    }
}

/* A real server answers INFO and AUTH while it loads its data. */
TEST(a_first_server_that_only_refuses_locks_is_left)
{
    pods_build(2, 2);
    several_answer(0, DLOCKI_COMMAND_PING, SAYS_LATER)->times = 0;
    several_answer(0, ASK, SAYS_LATER)->times = 0;
    dns_join("redis://db");

    locks_at(1);
    pods_end();
}

TEST(a_first_server_that_refuses_the_login_is_left)
{
    for (int all_refuse = 0; all_refuse < 2; all_refuse++) {
        pods_build(2, 2);
        server_at(0)->password = "another";
        server_at(1)->password = all_refuse ? "another" : "secret";
        dns_join("redis://:secret@db");

        if (all_refuse) {
            struct call *call = ask_for(0, PATIENT);
            assert_fails(BOUND, call, DLOCK_REFUSED);
        } else {
            locks_at(1);
        }
        pods_end();
    }
}

TEST(a_server_that_freezes_later_is_left)
{
    pods_build(2, 2);
    dns_join("redis://db");
    warm_up();
    several_stop(0);

    locks_within(2 * BOUND, PATIENT);
    pods_end();
}

/* The addresses lead to proxies before one server. The lease outlasts one timeout, and not two. */
TEST(a_holder_leaves_a_frozen_proxy_after_one_timeout)
{
    pods_build(3, 3);
    struct model *const own[2] = {server_at(1)->model, server_at(2)->model};
    server_at(1)->model = server_at(2)->model = server_at(0)->model;
    dns_join("redis://db");
    struct call *holder = holder_in(0, &(dlock_options){.expiry_ms = 2700, .auto_renew = true});

    several_stop(0);
    run(5000);
    assert_true(dlock_is_acquired(&holder->lock));

    server_at(1)->model = own[0];
    server_at(2)->model = own[1];
    pods_end();
}

/* A firewall has forgotten the idle connection, so its silence is no reason for haste. */
TEST(a_slow_login_after_a_forgotten_connection_gets_its_time)
{
    pods_build(4, 4);
    dns_join("redis://db");
    several_fault(0, FAULT_DELAY, DLOCKI_COMMAND_PING)->delay_ms = 700;
    locks_at(0);
    run(2 * DLOCKI_IDLE_MS);

    several_fault(0, FAULT_DEAF, ANY_COMMAND);
    several_fault(0, FAULT_DELAY, DLOCKI_COMMAND_PING)->delay_ms = 700;
    locks_at(0);
    assert_int_equal(the_world.connects, 2);
    pods_end();
}

/* The silent server is gone, and its successors have not been silent. */
TEST(a_slow_login_at_a_new_address_gets_its_time_after_a_timeout)
{
    pods_build(4, 1);
    dns_join("redis://db");
    warm_up();

    several_fault(0, FAULT_DEAF, ANY_COMMAND);
    server_at(0)->name = NO_NAME;
    for (int server = 1; server < 4; server++) {
        server_at(server)->name = "db";
        several_fault(server, FAULT_DELAY, DLOCKI_COMMAND_PING)->delay_ms = 700;
    }
    locks_within(2 * BOUND, PATIENT);
    assert_int_equal(server_at(2)->connects, 0);
    pods_end();
}

/* The first attempt meets a frozen address and a closed one. Then the name gets new ones. */
TEST(the_haste_after_a_silent_address_ends_when_the_name_moves)
{
    pods_build(5, 2);
    spoil(0, IS_FROZEN);
    spoil(1, REFUSES);
    dns_join("redis://db");
    struct call *first = ask_for(0, ONCE);
    assert_fails(BOUND, first, DLOCK_UNREACHABLE);

    server_at(0)->name = server_at(1)->name = NO_NAME;
    for (int server = 2; server < 5; server++) {
        server_at(server)->name = "db";
        several_fault(server, FAULT_DELAY, DLOCKI_COMMAND_PING)->delay_ms = 700;
    }
    locks_within(2 * BOUND, PATIENT);
    assert_int_equal(server_at(3)->connects, 0);
    pods_end();
}

/* Each takes longer than its share of the time, and less than the whole. */
TEST(slow_servers_are_not_taken_for_frozen_ones)
{
    for (int addresses = 2; addresses <= 4; addresses++) {
        pods_build(addresses, addresses);
        the_world.latency_ms = 300;
        dns_join("redis://db");

        struct call *call = ask_for(0, ONCE);
        assert_succeeds(2 * BOUND, call);
        pods_end();
    }
}

/* Each server takes most of the timeout for its first reply, as for a check of the login. */
TEST(a_slow_login_is_no_reason_to_skip_an_address)
{
    for (int addresses = 1; addresses <= 8; addresses++) {
        pods_build(addresses, addresses);
        for (int server = 0; server < addresses; server++) {
            several_fault(server, FAULT_DELAY, ANY_COMMAND)->delay_ms = 900;
        }
        dns_join("redis://db");

        locks_within(1000, &(dlock_options){.expiry_ms = LEASE, .wait_ms = 1000});
        pods_end();
    }
}

/* Only silence is a reason for haste, and only for that attempt. */
TEST(a_slow_login_after_a_useless_address_gets_its_time)
{
    for (int is_frozen = 0; is_frozen < 2; is_frozen++) {
        pods_build(4, 4);
        spoil(0, is_frozen ? IS_FROZEN : IS_LOADING);
        dns_join("redis://db");
        if (is_frozen) {
            locks_at(1);
            several_cut(1, ANY_SIDE);
            run(SETTLE);
        }

        several_fault(1, FAULT_DELAY, ANY_COMMAND)->delay_ms = 900;
        locks_at(1);
        pods_end();
    }
}

/* The first call gives up before the next address is tried. */
TEST(a_slow_login_long_after_a_silent_address_gets_its_time)
{
    pods_build(4, 4);
    spoil(0, IS_FROZEN);
    dns_join("redis://db");
    struct call *hasty = ask_for(0, &(dlock_options){.wait_ms = 500});
    assert_fails(BOUND, hasty, DLOCK_UNREACHABLE);
    run(2 * BOUND);

    several_fault(1, FAULT_DELAY, ANY_COMMAND)->delay_ms = 900;
    locks_at(1);
    pods_end();
}

TEST(fail_open_applies_if_all_addresses_are_frozen)
{
    pods_build(3, 3);
    the_world.stopped = true;
    dns_join("redis://db");

    struct call *call = ask_for(0, OPEN);
    assert_succeeds(BOUND + SETTLE, call);
    assert_true(dlock_is_degraded(&call->lock));
    pods_end();
}

TEST(a_useless_first_address_of_a_quorum_member_is_left)
{
    for (int flaw = 0; flaw < FLAWS; flaw++) {
        pods_build(4, 2);
        spoil(0, flaw);
        several_kill(3);
        dns_join("redis://db redis://s2 redis://s3");

        locks_at(1);
        pods_end();
    }
}

TEST(a_member_of_a_quorum_has_one_vote)
{
    pods_build(5, 3);
    several_kill(3);
    several_kill(4);
    dns_join("redis://db redis://s3 redis://s4");

    struct call *call = ask_for(0, ONCE);
    assert_fails(2 * BOUND, call, DLOCK_UNREACHABLE);
    pods_end();
}

/* The only host of the URL has two addresses, SEED and TARGET. */
static void seeds_begin(void)
{
    cluster_begin(0);
    dns_reset();
    server_at(SEED)->name = server_at(TARGET)->name = "db";
    dns_join("redis+cluster://db");
}

TEST(a_useless_first_seed_does_not_hide_the_cluster)
{
    for (int flaw = 0; flaw < IS_OTHER_KIND; flaw++) {
        seeds_begin();
        spoil(SEED, flaw);

        locks_at(HOME);
        pods_end();
    }
}

TEST(a_first_seed_with_an_empty_map_does_not_hide_the_cluster)
{
    static struct model_node lone = {NULL, "lone", 6379, GHOST "0000", NULL};
    static const struct model_cluster empty = {&lone, 1, NULL, 0, true};
    seeds_begin();
    lone.model = server_at(SEED)->model;
    world_switches(on(SEED))->cluster = &empty;

    locks_at(HOME);
    pods_end();
}

/* A client that began with the other address would lock in the cluster. */
TEST(a_plain_server_at_the_first_address_does_not_hide_the_cluster)
{
    seeds_begin();
    world_switches(on(SEED))->cluster = NULL;

    locks_at(HOME);
    pods_end();
}

/* ----------------------------------------------------------- sentinels and nodes that know less */

static void sentinels_forget(void)
{
    for (int i = S3; i <= S5; i++) {
        known_masters[i].name = NULL;
    }
}

TEST(sentinels_that_briefly_know_no_master_do_not_end_a_standby)
{
    sentinels_build(3, NULL);
    ghost_hold(on(MASTER), "k", AGES);
    dns_join("redis+sentinel://s3,s4,s5/led");
    struct call *standby = ask_for(0, PATIENT);
    run(1000);

    sentinels_forget();
    several_cut(MASTER, ANY_SIDE);
    run(4000);
    assert_mentions(locks_nowhere(), "No sentinel knows");
    assert_int_equal(standby->told, 0);

    for (int i = S3; i <= S5; i++) {
        sentinel_names(i, MASTER, 0);
    }
    ghost_release(on(MASTER));
    assert_succeeds(CHECK, standby);
    pods_end();
}

/* The master rejects one write, while no sentinel can say where to connect instead. */
static struct call *holder_after_one_rejection(void)
{
    sentinels_build(1, "all");
    dns_join(ONE_NAME);
    struct call *holder = holder_in(0, RENEWED);

    several_kill(S3);
    several_answer(MASTER, EXTEND, "-READONLY You can't write against a read only replica.\r\n");
    crowd_run(&the_crowd, 2 * LEASE);
    return holder;
}

TEST(a_connection_is_not_given_up_before_a_master_is_found)
{
    assert_true(dlock_is_acquired(&holder_after_one_rejection()->lock));
    pods_end();
}

TEST(a_release_uses_a_connection_that_works_again)
{
    struct call *holder = holder_after_one_rejection();
    crowd_release(holder);
    assert_succeeds(BOUND, holder);

    struct call *next = ask_for(0, ONCE);
    assert_fails(2 * BOUND, next, DLOCK_UNREACHABLE);
    pods_end();
}

/* The old master of a planned failover still accepts writes. */
TEST(a_kept_connection_waits_for_a_sentinel_that_is_back)
{
    holder_after_one_rejection();
    carry_all(-1, MASTER, PROMOTED);
    several_start(S3);
    server_at(S3)->latency_ms = 20;
    sentinel_names(S3, PROMOTED, 2);
    world_sleep(&the_world, CHECK);

    struct call *call = crowd_take(&the_crowd, 0, "other", ONCE);
    assert_string_equal(world_holder(on(PROMOTED), "other"), dlock_owner(&call->lock));
    pods_end();
}

TEST(a_release_waits_for_the_search_if_the_server_is_still_a_replica)
{
    sentinels_build(1, "all");
    dns_join(ONE_NAME);
    struct call *holder = holder_in(0, ONCE);

    server_at(S3)->latency_ms = 50;
    carry_all(-1, MASTER, PROMOTED);
    world_switches(on(MASTER))->read_only = true;
    sentinel_names(S3, PROMOTED, 2);
    crowd_finish(&the_crowd, crowd_acquire(&the_crowd, 0, "other", ONCE));

    crowd_release(holder);
    assert_succeeds(BOUND, holder);
    pods_end();
}

/* Otherwise each attempt would fail at the old master before the distant sentinel has replied. */
TEST(without_a_holder_the_next_attempt_waits_for_the_search)
{
    sentinels_build(1, "all");
    dns_join(ONE_NAME);
    warm_up();

    server_at(S3)->latency_ms = 50;
    world_switches(on(MASTER))->read_only = true;
    sentinel_names(S3, PROMOTED, 2);
    crowd_finish(&the_crowd, crowd_acquire(&the_crowd, 0, "first", ONCE));
    locks_at(PROMOTED);
    pods_end();
}

TEST(a_master_that_no_sentinel_ever_knew_is_refused)
{
    sentinels_build(3, "all");
    sentinels_forget();
    dns_join(ONE_NAME);

    struct call *call = ask_for(0, PATIENT);
    assert_fails(BOUND, call, DLOCK_REFUSED);
    pods_end();
}

/* Node 0 was cut off before it heard of its replica, node 2, which then took over. The maps of the
 * two sides share only the id of node 1. Any of the nodes may reply first. */
TEST(a_node_that_was_cut_off_makes_no_strangers)
{
    static struct model_slots old_slots[2];
    static struct model_cluster old_view;
    for (int first = 0; first < 3; first++) {
        cluster_build(2, 0, 3);
        memcpy(old_slots, cluster.slots, sizeof old_slots);
        old_view = (struct model_cluster){cluster.nodes, 2, old_slots, 2, true};
        world_switches(on(0))->cluster = &old_view;
        cluster.slots[0].owner = &cluster.nodes[2];
        for (int i = 0; i < 3; i++) {
            server_at(i)->latency_ms = i == first ? 0 : 2;
        }
        dns_reset();
        dns_join("redis+cluster://s0,s1,s2");

        locks_within(5000, PATIENT);
        pods_end();
    }
}

int main(void)
{
    return run_suite();
}
