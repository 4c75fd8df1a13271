/* With no option, a lock counts if the replica confirms it, or other masters are in touch. */
#include "tests/engine/cluster/cluster.h"

enum { WAIT = DLOCKI_COMMAND_WAIT, INFO = DLOCKI_COMMAND_ROLE };

/* What HOME has heard from another master. */
enum contact { PONGS, IS_QUIET, OWES_PONG, IS_AWAY, IS_CUT_OFF };

static struct model_replica replica;
static struct model_replication replication;
static struct model_link links[WORLD_SERVERS];
static enum contact contacts[WORLD_SERVERS];

static void bus_run(struct world *world)
{
    const int viewed = world->viewed;
    const int64_t clock_ms = server_now_us(on(HOME)) / 1000;
    for (int i = 0; i < world->server_count; i++) {
        links[i].pong_received_ms = clock_ms - (contacts[i] == PONGS ? 0 : 5000);
        links[i].ping_sent_ms = contacts[i] == OWES_PONG ? clock_ms - 600
                                : contacts[i] >= IS_AWAY ? clock_ms - 4000
                                                         : 0;
        links[i].suspected = contacts[i] == IS_CUT_OFF;
    }
    on(viewed);
}

/* HOME's replica confirms. Its clock is far from the client's. */
static dlock_factory *begin(const char *url, enum contact one, enum contact other)
{
    cluster_build(MASTERS, MASTERS, 2 * MASTERS);
    replica = (struct model_replica){.port = 6379, .offset = 900000};
    replication = (struct model_replication){&replica, 1, 900000};
    world_switches(on(HOME))->replication = &replication;
    world_switches(on(HOME))->replicas = 1;
    world_switches(on(HOME))->links = links;
    server_at(HOME)->ahead_ms = 3600000;

    memset(contacts, 0, sizeof contacts);
    contacts[HOME] = OWES_PONG;   /* its own line means nothing */
    contacts[SEED] = one;
    contacts[TARGET] = other;
    the_world.judge = bus_run;
    return join(url, NULL);
}

static void silence_the_replica(void)
{
    world_switches(on(HOME))->replicas = 0;
}

static void expect(bool counts)
{
    struct call *call = ask_for(0, ONCE);
    if (counts) {
        assert_succeeds(BOUND, call);
        crowd_release(call);
    } else {
        assert_fails(BOUND, call, DLOCK_UNREACHABLE);
        assert_mentions(dlock_why(&call->lock)->text, "may have been replaced");
    }
    run(SETTLE);
}

TEST(a_replica_that_confirms_needs_no_other_master)
{
    dlock_factory *factory = begin(NULL, OWES_PONG, OWES_PONG);
    expect(true);
    assert_int_equal(pair_ms(factory, "k"), 2 * TRIP);
    assert_int_equal(several_seen(HOME, WAIT), 2);
    assert_int_equal(several_seen(HOME, INFO), 1);
    assert_int_equal(several_seen(HOME, REQUEST_NODES), 0);
    servers_end();
}

TEST(half_of_the_masters_must_be_in_touch)
{
    static const struct {
        enum contact one, other;
        bool has_hung_up, counts;
    } rows[] = {
        {PONGS, OWES_PONG, false, true},
        {IS_QUIET, IS_QUIET, false, false},
        {IS_QUIET, OWES_PONG, true, true},
        {OWES_PONG, OWES_PONG, true, false},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        (void)begin(NULL, rows[i].one, rows[i].other);
        expect(true);
        silence_the_replica();
        replication.count = !rows[i].has_hung_up;
        expect(rows[i].counts);
        servers_end();
    }
}

/* HOME pings the other masters only when half of the default node timeout has passed. */
enum { PING_MS = 7500 };
static int64_t last_pong_at;
static bool is_partitioned;

static void slow_bus_run(struct world *world)
{
    const int viewed = world->viewed;
    const int64_t clock_ms = server_now_us(on(HOME)) / 1000;
    const int64_t quiet_ms = world->now - last_pong_at;
    const bool has_pinged = quiet_ms > PING_MS;
    for (int i = 0; i < world->server_count; i++) {
        links[i].pong_received_ms = clock_ms - (has_pinged && !is_partitioned ? 0 : quiet_ms);
        links[i].ping_sent_ms = has_pinged && is_partitioned ? clock_ms - quiet_ms + PING_MS : 0;
    }
    on(viewed);
}

static struct call *holder_before_silence(int64_t lease_ms, bool partitions)
{
    (void)begin(NULL, PONGS, PONGS);
    struct call *holder = holder_in(0, &(dlock_options){.expiry_ms = lease_ms, .auto_renew = true});
    run(3000);

    last_pong_at = the_world.now - 500;
    is_partitioned = partitions;
    the_world.judge = slow_bus_run;
    silence_the_replica();
    return holder;
}

TEST(a_short_lease_outlasts_the_wait_for_a_pong)
{
    static const int64_t leases[] = {2000, 5000, 10000};
    for (size_t i = 0; i < COUNT(leases); i++) {
        struct call *holder = holder_before_silence(leases[i], false);
        const int renewals = seen_count(EXTEND);
        run(2 * PING_MS);
        assert_int_equal(holder->lost, 0);
        assert_in_range(seen_count(EXTEND) - renewals, 3, 2 * PING_MS / DLOCKI_ASK_AGAIN_MS);
        servers_end();
    }
}

TEST(in_a_partition_no_renewal_reaches_the_node_timeout)
{
    struct call *holder = holder_before_silence(10000, true);
    const int64_t confirmed_until = the_world.now + dlock_remaining_ms(&holder->lock);
    while (holder->lost == 0) {
        const int64_t least_timeout_ms = 2 * dlocki_least(the_world.now - last_pong_at, PING_MS);
        assert_true(the_world.now + dlock_remaining_ms(&holder->lock) <=
                    dlocki_most(confirmed_until, last_pong_at + least_timeout_ms));
        run(SETTLE);
    }
    servers_end();
}

/* A failover after it would lose the rest of the lease, which the caller relies on. */
TEST(only_a_renewal_counts_in_part)
{
    struct call *holder = holder_before_silence(5000, false);
    run(4000);
    assert_no(dlock_extend(&holder->lock, AGES), &holder->lock, DLOCK_UNREACHABLE);
    servers_end();
}

/* The other masters reply before ours learns that they have replaced it. They cannot have done so
 * if no node has been silent for the node timeout. */
TEST(no_vouching_counts_just_after_a_partition_has_healed)
{
    static const struct {
        enum contact masters, replica;
        bool was_cut;
    } rows[] = {
        {OWES_PONG, IS_CUT_OFF, false},
        {IS_AWAY, IS_AWAY, false},
        {IS_AWAY, IS_CUT_OFF, true},
        {IS_CUT_OFF, IS_AWAY, true},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        (void)begin(NULL, rows[i].masters, rows[i].masters);
        contacts[HOME + MASTERS] = rows[i].replica;
        silence_the_replica();
        expect(false);

        contacts[SEED] = PONGS;
        expect(!rows[i].was_cut);
        run(3500);
        expect(true);
        servers_end();
    }
}

TEST(a_replica_that_only_the_map_knows_is_missing)
{
    (void)begin(NULL, OWES_PONG, OWES_PONG);
    replication.count = 0;
    expect(false);
    servers_end();
}

TEST(masters_that_cannot_be_asked_cost_no_lock)
{
    static const char *const replies[] = {
        "-NOPERM this user has no permissions to run the 'cluster|nodes' command\r\n",
        "*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$1\r\na\r\n:1\r\n",
        "$54\r\na b master - 0 0 1 up 0-9\nc d master - 0 0 1 up 10-99\n\r\n",
    };
    for (size_t i = 0; i < COUNT(replies); i++) {
        (void)begin(NULL, OWES_PONG, OWES_PONG);
        silence_the_replica();
        several_answer(HOME, REQUEST_NODES, replies[i])->times = 0;
        expect(true);
        servers_end();
    }
}

TEST(a_passing_error_is_no_vouching)
{
    static const int kinds[] = {REQUEST_NODES, DLOCKI_COMMAND_QUERY, INFO};
    for (size_t i = 0; i < COUNT(kinds); i++) {
        (void)begin(NULL, OWES_PONG, OWES_PONG);
        silence_the_replica();
        several_answer(HOME, kinds[i], "-BUSY Redis is busy running a script\r\n");
        expect(false);
        servers_end();
    }
}

TEST(the_list_of_a_large_cluster_may_be_long)
{
    static char beginning[DLOCKI_REPLY_MAX + 4096] = "$900000\r\n";
    memset(beginning + strlen(beginning), '\n', sizeof beginning - 16);

    (void)begin(NULL, PONGS, PONGS);
    silence_the_replica();
    several_answer(HOME, REQUEST_NODES, beginning);
    struct call *call = ask_for(0, ONCE);
    run(10 * SETTLE);
    assert_int_equal(several_seen(HOME, REQUEST_NODES), 1);
    assert_int_equal(several_seen(HOME, ASK), 1);
    assert_int_equal(call->told, 0);
    servers_end();
}

TEST(replicas_0_sends_no_further_command)
{
    (void)begin("redis+cluster://s0?replicas=0", OWES_PONG, OWES_PONG);
    silence_the_replica();
    expect(true);
    assert_int_equal(seen_count(WAIT) + seen_count(INFO), 0);
    servers_end();
}

TEST(a_plain_url_of_one_node_waits_for_its_replica_and_asks_no_master)
{
    static const char *const urls[] = {"redis://s1", "redis://s0"};
    for (size_t i = 0; i < COUNT(urls); i++) {
        (void)begin(urls[i], OWES_PONG, OWES_PONG);
        expect(true);
        assert_int_equal(several_seen(HOME, WAIT), 1);

        silence_the_replica();
        expect(true);
        assert_int_equal(seen_count(REQUEST_NODES), 0);
        servers_end();
    }
}

/* HOME has not noticed the partition yet, and SEED has replied before it. */
TEST(half_of_the_masters_must_have_replied_to_the_client_since_the_miss)
{
    enum { REFUSE, ARE_SILENT, ONE_REPLIES, SCENES };
    for (int scene = 0; scene < SCENES; scene++) {
        dlock_factory *factory = begin(NULL, PONGS, PONGS);
        works_again(factory, "b");
        expect(true);

        silence_the_replica();
        (scene == REFUSE ? several_kill : several_stop)(SEED);
        if (scene != ONE_REPLIES) {
            (scene == REFUSE ? several_kill : several_stop)(TARGET);
        }
        expect(scene == ONE_REPLIES);
        servers_end();
    }
}

/* The map of a new cluster lacks the replicas, and a partition has reset this one's connection. */
TEST(a_young_master_with_a_backlog_counts_as_having_a_replica)
{
    static const struct {
        bool has_backlog;
        int64_t offset;
        bool counts;
    } rows[] = {{true, 140, false}, {false, 140, true}, {true, 900000, true}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        (void)begin(NULL, OWES_PONG, OWES_PONG);
        cluster.nodes[HEIR].master = &cluster.nodes[SEED];
        replication = (struct model_replication){NULL, 0, rows[i].offset};
        world_switches(on(HOME))->had_replicas = rows[i].has_backlog;
        silence_the_replica();
        expect(rows[i].counts);
        servers_end();
    }
}

/* The masters vouch by pongs from just before the partition. */
TEST(that_replica_is_not_forgotten_when_the_masters_vouch)
{
    (void)begin(NULL, PONGS, PONGS);
    cluster.nodes[HEIR].master = &cluster.nodes[SEED];
    replication = (struct model_replication){NULL, 0, 140};
    world_switches(on(HOME))->had_replicas = true;
    silence_the_replica();
    expect(true);

    contacts[SEED] = contacts[TARGET] = OWES_PONG;
    run(1000);
    expect(false);
    servers_end();
}

static int64_t ping_at;

static void stalled_bus_run(struct world *world)
{
    const int viewed = world->viewed;
    const int64_t offset_ms = server_now_us(on(HOME)) / 1000 - world->now;
    for (int i = 0; i < world->server_count; i++) {
        links[i].pong_received_ms = last_pong_at + offset_ms;
        links[i].ping_sent_ms = world->now >= ping_at ? ping_at + offset_ms : 0;
    }
    on(viewed);
}

/* A master that stalls sends its ping late, which says nothing about the node timeout. */
TEST(a_stall_does_not_add_to_the_patience_of_the_masters)
{
    enum { QUIET_MS = 2800 };
    for (int64_t stall_ms = 0; stall_ms <= 800; stall_ms += 800) {
        (void)begin(NULL, PONGS, PONGS);
        expect(true);
        last_pong_at = the_world.now + stall_ms - QUIET_MS;
        ping_at = the_world.now + stall_ms + 2 * TRIP;
        the_world.judge = stalled_bus_run;
        silence_the_replica();
        if (stall_ms > 0) {
            several_fault(HOME, FAULT_STOP, DLOCKI_COMMAND_QUERY)->delay_ms = stall_ms;
        }

        struct call *call = ask_for(0, &(dlock_options){.expiry_ms = 2000});
        assert_int_equal(within(stall_ms + SETTLE, call), stall_ms == 0);
        servers_end();
    }
}

TEST(a_lock_with_fail_open_is_degraded_until_a_renewal_counts_in_full)
{
    (void)begin(NULL, PONGS, PONGS);
    last_pong_at = the_world.now - 500;
    is_partitioned = false;
    the_world.judge = slow_bus_run;
    silence_the_replica();
    struct call *call =
        ask_for(0, &(dlock_options){.expiry_ms = 4000, .auto_renew = true, .fail_open = true});
    assert_succeeds(500 + 2 * SETTLE, call);
    assert_string_equal(world_holder(on(HOME), "k"), dlock_owner(&call->lock));

    while (the_world.now < last_pong_at + 4000) {
        assert_true(dlock_is_degraded(&call->lock));
        run(SETTLE);
    }
    run(PING_MS);
    assert_true(dlock_is_acquired(&call->lock) && !dlock_is_degraded(&call->lock));
    servers_end();
}

TEST(the_first_grant_has_a_reserve_that_counts_if_the_replica_has_it)
{
    for (int confirms = 0; confirms < 2; confirms++) {
        (void)begin(NULL, PONGS, PONGS);
        world_switches(on(HOME))->replicas = confirms;
        struct call *call = ask_for(0, &(dlock_options){0});
        assert_succeeds(BOUND, call);
        assert_int_equal(seen_last(ASK)->expiry_ms, 60000);

        const int64_t valid_ms = confirms ? 54000 : 27000;
        assert_in_range(dlock_remaining_ms(&call->lock), valid_ms - PAUSE, valid_ms);
        servers_end();
    }
}

int main(void)
{
    return run_suite();
}
