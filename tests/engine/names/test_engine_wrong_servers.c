/* A wrong server answers at an address of a cluster, of sentinels or of a quorum. Also silent and
 * very many nodes. */
#include "tests/engine/cluster/cluster.h"

#define OPEN (&(dlock_options){.fail_open = true})
#define OTHER_ID "ffffffffffffffffffffffffffffffffffffffff"
#define HELLO(mode) \
    "*4\r\n$4\r\nmode\r\n" mode "\r\n$7\r\nmodules\r\n*1\r\n*2\r\n$4\r\nargs\r\n*0\r\n"

/* One attempt, the next one at once, one too short to connect, and several. */
static void assert_rejected(int server, int code, const char *cause)
{
    static const int64_t waits[] = {0, 0, 1, 1500};
    int asks = several_seen(server, ASK);
    for (size_t i = 0; i < COUNT(waits); i++) {
        struct call *call = ask_for(0, &(dlock_options){.fail_open = true, .wait_ms = waits[i]});
        assert_fails(BOUND, call, waits[i] == 1 ? DLOCK_UNREACHABLE : code);
        assert_mentions(dlock_why(&call->lock)->text, cause);
    }
    assert_int_equal(several_seen(server, ASK), asks);
}

static void assert_degrades(void)
{
    assert_true(dlock_is_degraded(&crowd_take(&the_crowd, 0, "k", OPEN)->lock));
}

static void make_plain(int server)
{
    world_switches(on(server))->cluster = NULL;
}

static void make_other_cluster(int server)
{
    static struct model_node self;
    static const struct model_slots all = {0, MODEL_SLOTS - 1, &self, NULL};
    static const struct model_cluster alone = {&self, 1, &all, 1, false};
    self = (struct model_node){server_at(server)->model, server_at(server)->name, 6379, OTHER_ID,
                               NULL};
    world_switches(on(server))->cluster = &alone;
}

static void independent_begin(const char *url)
{
    cluster_build(1, 0, 3);
    the_world.judge = NULL;
    for (int i = 0; i < 3; i++) {
        make_plain(i);
    }
    join(url, NULL);
}

/* -------------------------------------------------------------------------------------- cluster */

TEST(independent_servers_are_no_cluster)
{
    independent_begin("redis+cluster://s0,s1,s2");
    assert_rejected(0, DLOCK_REFUSED, "in no cluster");
    assert_int_equal(seen_count(ASK), 0);
    servers_end();
}

TEST(an_announced_stranger_is_rejected_until_the_node_is_back)
{
    for (int i = 0; i < 4; i++) {
        cluster_begin(0);
        server_at(SEED)->latency_ms = 30;   /* the stranger would reply first */
        (i & 1 ? make_plain : make_other_cluster)(HOME);
        join(i & 2 ? "redis://s0" : NULL, NULL);
        assert_rejected(HOME, DLOCK_UNREACHABLE, i & 1 ? "in no cluster" : "this cluster");
        struct call *call = ask_for(0, PATIENT);
        run(1000);
        world_switches(on(HOME))->cluster = &cluster.view;
        assert_succeeds(BOUND, call);
        servers_end();
    }
}

TEST(a_plain_url_trusts_no_other_node_before_it_has_the_map)
{
    cluster_begin(0);
    make_other_cluster(HOME);
    several_fault(SEED, FAULT_CLOSE_BEFORE, REQUEST_SLOTS);
    join("redis://s0", NULL);
    assert_rejected(HOME, DLOCK_UNREACHABLE, "this cluster");
    servers_end();
}

TEST(a_stranger_without_a_map_is_recognized_by_hello)
{
    for (int i = 0; i < 2; i++) {
        cluster_begin(1);
        hide_the_map();
        make_plain(HOME);
        several_answer(HOME, DLOCKI_COMMAND_SELF,
                       i ? HELLO("$8\r\nsentinel") : HELLO("$10\r\nstandalone"))
            ->times = 0;
        assert_rejected(HOME, DLOCK_UNREACHABLE, i ? "is a sentinel" : "in no cluster");
        several_answer(TARGET, DLOCKI_COMMAND_SELF, HELLO("$7\r\ncluster"));
        works_again(the_crowd.factories[0], "a");
        servers_end();
    }
}

TEST(a_stranger_ends_an_outage_and_is_remembered_by_the_call)
{
    cluster_begin(1);
    several_kill(HOME);
    assert_degrades();
    several_start(HOME);
    make_plain(HOME);
    run(BOUND);
    assert_rejected(HOME, DLOCK_UNREACHABLE, "in no cluster");
    struct call *call = ask_for(0, &(dlock_options){.fail_open = true, .wait_ms = BOUND});
    for (const int connects = server_at(HOME)->connects; server_at(HOME)->connects == connects;) {
        assert_int_equal(call->told, 0);
        run(1);
    }
    run(SETTLE);
    several_kill(HOME);
    assert_fails(BOUND, call, DLOCK_UNREACHABLE);
    assert_degrades();
    servers_end();
}

/* During an outage only the first of two calls would test the master, and the second would fail
 * open. */
TEST(no_call_skips_a_master_after_a_stranger_has_ended_its_outage)
{
    cluster_begin(1);
    several_kill(HOME);
    assert_degrades();
    several_start(HOME);
    make_plain(HOME);
    run(DLOCKI_OUTAGE_MS);
    struct call *test = ask_for(0, OPEN);
    assert_fails(PAUSE, test, DLOCK_UNREACHABLE);
    assert_mentions(dlock_why(&test->lock)->text, "in no cluster");

    struct call *first = ask_for(0, OPEN);
    struct call *second = ask_for(0, OPEN);
    assert_fails(BOUND, first, DLOCK_UNREACHABLE);
    assert_fails(BOUND, second, DLOCK_UNREACHABLE);
    servers_end();
}

TEST(a_node_at_the_address_of_another_is_no_outage)
{
    cluster_begin(1);
    cluster.nodes[HOME].host = "s0";
    assert_rejected(HOME, DLOCK_UNREACHABLE, "to itself");
    servers_end();
}

TEST(hosts_of_two_clusters_grant_nothing_until_they_are_one)
{
    for (int i = 0; i < 2; i++) {
        cluster_begin(0);
        make_other_cluster(3);
        join(i ? "redis+cluster://s1,s3" : "redis+cluster://s3,s1", NULL);
        assert_rejected(3, DLOCK_UNREACHABLE, "different clusters");
        assert_int_equal(seen_count(ASK), 0);
        world_switches(on(3))->cluster = &cluster.view;
        struct call *call = ask_for(0, PATIENT);
        assert_succeeds(LEASE, call);
        servers_end();
    }
}

TEST(a_host_that_never_belonged_does_not_replace_a_dead_cluster)
{
    cluster_build(1, 0, 2);
    make_other_cluster(1);
    several_kill(1);
    works_again(join("redis+cluster://s0,s1", NULL), "k");
    several_start(1);
    several_kill(0);
    run(LEASE);
    assert_false(within(LEASE, ask_for(0, PATIENT)));
    servers_end();
}

TEST(an_empty_node_in_the_url_does_not_hide_an_outage)
{
    for (int announced = 0; announced < 2; announced++) {
        cluster_build(1, announced, 2);
        several_answer(1, REQUEST_SLOTS, "*0\r\n")->times = 0;
        works_again(join("redis+cluster://s0,s1", NULL), "k");
        several_kill(0);
        struct call *call = ask_for(0, &(dlock_options){.fail_open = true, .wait_ms = BOUND});
        run(LEASE);
        assert_int_equal(dlock_is_degraded(&call->lock), !announced);
        assert_int_equal(several_seen(1, ASK), 0);
        servers_end();
    }
}

TEST(the_only_master_may_lose_its_replica)
{
    cluster_build(1, 1, 2);
    dlock_factory *factory = join(NULL, NULL);
    works_again(factory, "k");
    several_kill(1);
    cluster.nodes[1].master = NULL;
    run(LEASE);
    assert_in_range(pair_ms(factory, "k"), 0, SETTLE);
    servers_end();
}

TEST(silent_hosts_cost_a_moment_each)
{
    for (int i = 0; i < 2; i++) {
        cluster_begin(0);
        for (int server = 3; server < 6; server++) {
            several_stop(server);
            server_at(server)->delay_ms = i ? DLOCKI_NEVER : 0;
        }
        assert_in_range(pair_ms(join("redis+cluster://s3,s4,s5,s0", NULL), "k"), 0, 900);
        join("redis+cluster://s0,s3", NULL);
        struct call *call = ask_for(1, &(dlock_options){.wait_ms = 90});
        assert_succeeds(90, call);
        int64_t began = the_world.now;
        servers_end();
        assert_in_range(the_world.now - began, 0, PAUSE);
    }
}

TEST(a_master_is_reached_although_the_table_of_members_is_full)
{
    static char map[32768];
    int length = snprintf(map, sizeof map, "*1\r\n*%d\r\n:0\r\n:0\r\n", DLOCKI_MEMBERS_MAX + 2);
    for (int i = 0; i < DLOCKI_MEMBERS_MAX; i++) {
        length +=
            snprintf(map + length, sizeof map - (size_t)length, "*2\r\n$1\r\nn\r\n:%d\r\n", i + 1);
    }
    dlock_factory *factory = cluster_begin(1);
    world_answer(&the_world, REQUEST_SLOTS, map)->times = 0;
    works_again(factory, "k");
    works_again(factory, "a");
    servers_end();
}

TEST(a_master_that_only_reads_because_its_cluster_is_down_is_left)
{
    dlock_factory *factory = cluster_begin(1);
    works_again(factory, "k");
    several_answer(HOME, ASK,
                   "-ERR Script attempted to execute a write command while the cluster "
                   "is down and readonly\r\n")
        ->times = 0;
    fail_over(HOME, HEIR);
    works_again(factory, "k");
    servers_end();
}

/* ------------------------------------------------------------------------------------ sentinels */

/* The sentinel s1 has seen OTHER_ID at s0, 5 s ago. */
static struct model_switches *sentinel_begin(bool subscribed)
{
    static const struct model_master master = {"led", "s0", 6379, 1};
    independent_begin("redis+sentinel://s1:6379/led");
    struct model_switches *sentinel = world_switches(on(1));
    server_at(1)->sentinel = true;
    sentinel->master = &master;
    sentinel->master_id = OTHER_ID;
    sentinel->master_seen_ms = 5000;
    if (subscribed) {
        several_answer(0, DLOCKI_COMMAND_SELF, "*2\r\n$18\r\n__sentinel__:hello\r\n:1\r\n")->times =
            0;
    }
    return sentinel;
}

TEST(a_master_that_the_sentinels_do_not_watch_is_rejected)
{
    enum { OLD, YOUNG, NO_INFO, NODE, REPLICA, KINDS };
    for (int kind = 0; kind < KINDS; kind++) {
        sentinel_begin(kind == OLD)->master_id = kind < NODE ? OTHER_ID : NULL;
        if (kind == YOUNG) {
            several_start(0);
        } else if (kind == NODE) {
            make_other_cluster(0);
        }
        world_switches(on(0))->no_info = kind == NO_INFO;
        world_switches(on(0))->read_only = kind == REPLICA;
        assert_rejected(0, DLOCK_UNREACHABLE, kind == REPLICA ? "replica" : "sentinels watch");
        servers_end();
    }
}

TEST(the_fewest_rights_suffice_to_recognize_an_unwatched_master)
{
    sentinel_begin(false)->no_epoch = true;
    world_switches(on(0))->no_info = true;
    assert_rejected(0, DLOCK_UNREACHABLE, "sentinels watch");
    world_switches(on(0))->watched = true;
    struct call *call = ask_for(0, PATIENT);
    assert_succeeds(BOUND, call);
    servers_end();
}

TEST(the_watched_master_is_accepted)
{
    enum { SAME, RESTARTED, JUST_RESTARTED, NO_INFO, PROMOTED, KINDS };
    for (int kind = 0; kind < KINDS; kind++) {
        sentinel_begin(kind == RESTARTED || kind == NO_INFO)->master_lost = kind == JUST_RESTARTED;
        world_switches(on(0))->no_info = kind == NO_INFO;
        if (kind == SAME) {
            world_switches(on(0))->run_id = OTHER_ID;
        } else if (kind == PROMOTED) {
            several_answer(
                1, DLOCKI_COMMAND_EPOCH,
                "*10\r\n$4\r\nname\r\n$3\r\nled\r\n$2\r\nip\r\n$2\r\ns2\r\n$4\r\nport\r\n"
                "$4\r\n6379\r\n$5\r\nrunid\r\n$40\r\n" OTHER_ID "\r\n"
                "$12\r\ninfo-refresh\r\n$1\r\n0\r\n");
        } else {
            several_start(0);
        }
        works_again(the_crowd.factories[0], "k");
        servers_end();
    }
}

/* --------------------------------------------------------------------------------------- quorum */

TEST(a_replica_has_no_vote)
{
    independent_begin("redis://s0 redis://s1 redis://s2");
    world_switches(on(1))->read_only = true;
    works_again(the_crowd.factories[0], "k");
    several_kill(2);
    assert_rejected(1, DLOCK_UNREACHABLE, "replica");
    servers_end();
}

/* The error of a quorum quotes the first server that has failed. */
TEST(a_quorum_names_the_wrong_server_and_keeps_its_count_if_it_can)
{
    for (int dead = 0; dead <= 2; dead += 2) {
        independent_begin("redis://s0 redis://s1 redis://s2");
        world_switches(on(1))->read_only = true;
        several_kill(dead);
        struct call *call = ask_for(0, OPEN);
        assert_fails(BOUND, call, DLOCK_UNREACHABLE);
        const char *text = dlock_why(&call->lock)->text;
        assert_mentions(text, "replica");
        assert_int_equal(strstr(text, "2 of 3 servers failed") != NULL, dead == 2);
        servers_end();
    }
}

/* The replica has copied its master's grant, or is writable. */
TEST(a_server_that_becomes_a_replica_loses_its_vote)
{
    independent_begin("redis://s0 redis://s1");
    works_again(the_crowd.factories[0], "k");
    run(PAUSE);
    several_answer(1, DLOCKI_COMMAND_ROLE, "$10\r\nrole:slave\r\n")->times = 0;
    several_answer(1, REQUEST_INFO_SERVER, "$10\r\nrole:slave\r\n")->times = 0;
    struct call *call = ask_for(0, OPEN);
    assert_fails(BOUND, call, DLOCK_UNREACHABLE);
    assert_mentions(dlock_why(&call->lock)->text, "replica");
    world_flush(on(1));
    servers_end();
}

int main(void)
{
    return run_suite();
}
