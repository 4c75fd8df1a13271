/* Faults that strike sentinels and the servers behind them. */
#ifndef STRESS_NEMESIS_SENTINELS_H
#define STRESS_NEMESIS_SENTINELS_H

#include "stress/mutex/monitor/stall.h"
#include "stress/shared/servers/detour.h"
#include "stress/shared/servers/proxy.h"
#include "tests/stress/nemesis/proxy.h"
#include "tests/stress/nemesis/world.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

/* Sentinels that speak five times a second soon make a replica of a former master. */
static void open_fleet(struct fleet *fleet)
{
    char said[64];
    if (!fleet_open(fleet, NULL)) {
        fail_msg("%s", fleet->why);
    }
    for (int i = FLEET_SERVERS; i < FLEET_MEMBERS; i++) {
        assert_true(member_ask(fleet, &fleet->members[i], said, sizeof said,
                               "SENTINEL DEBUG PUBLISH-PERIOD 200"));
    }
}

/* Who is not whom he was before? -1: all are; a frozen one counts, too. */
static int struck_member(const struct fleet *fleet, const pid_t *before)
{
    int struck = -1;
    for (int i = 0; i < FLEET_MEMBERS; i++) {
        struck = fleet->members[i].pid != before[i] || fleet->members[i].frozen ? i : struck;
    }
    return struck;
}

static void strike_fleet(struct fleet *fleet, const char *name, int fault)
{
    char why[256];
    pid_t pids[FLEET_MEMBERS];
    int master = fleet_master(fleet);
    struct nemesis_options options = {.url = fleet->url,
                                      .fleet = fleet,
                                      .client_name = ours,
                                      .tape = &world.tape,
                                      .expiry_ms = EXPIRY_MS,
                                      .lasts_ms = 3600000,
                                      .seed = 1};
    for (int i = 0; i < FLEET_MEMBERS; i++) {
        pids[i] = fleet->members[i].pid;
    }
    atomic_store(&world.tape.count, 0);
    assert_true(nemesis_choose(name, ORIGIN_FLEET, options.faults, why, sizeof why));
    world.nemesis = nemesis_open(&options, why, sizeof why);
    assert_non_null(world.nemesis);
    while (struck_member(fleet, pids) < 0 && notes_taken() == 0) {
        step();
    }
    int struck = struck_member(fleet, pids);
    assert_int_equal(drive(1)->fault, fault);
    nemesis_close(world.nemesis);
    world.nemesis = NULL;
    assert_int_equal(notes_taken(), 1);
    assert_true(fleet_settle(fleet, -1, 0) >= 0);
    if (fault == FAULT_FAILOVER) {
        assert_int_equal(struck, -1);
        assert_int_not_equal(fleet_master(fleet), master);
    } else if (fault <= FAULT_STOP_MASTER) {
        assert_int_equal(struck, master);
    } else {
        assert_int_equal(struck >= FLEET_SERVERS, fault == FAULT_KILL_SENTINEL);
        assert_int_equal(fleet_master(fleet), master);
    }
    for (int i = 0; i < FLEET_MEMBERS; i++) {
        assert_true(fleet->members[i].pid > 0 && !fleet->members[i].frozen);
    }
}

TEST(a_stall_is_explained_by_the_state_of_the_fleet, WITH_SERVER)
{
    const int64_t second = 1000000;
    struct fleet *fleet = &world.fleet;
    struct work work = {.witness = witness_open(1, 1)};
    const struct nemesis_options options = {.fleet = fleet, .work = &work, .processes = 1};
    struct stall stall = {0};
    char said[64];
    assert_non_null(work.witness);
    open_fleet(fleet);
    assert_true(member_ask(fleet, &fleet->members[0], said, sizeof said, "REPLICAOF 127.0.0.1 %d",
                           fleet->members[1].port));
    stall_watch(&stall, &options, 1 * second);
    stall_watch(&stall, &options, 9 * second);
    assert_null(stall.worst);
    stall_watch(&stall, &options, 30 * second);
    member_kill(&fleet->members[0]);
    atomic_store(&work.witness->acquired[0], 1);
    stall_watch(&stall, &options, 31 * second);
    stall_watch(&stall, &options, 45 * second);
    assert_string_equal(stall.state, "the master did not reply");
    assert_non_null(strstr(stall.worst, "named a replica as the master"));
}

static redisContext *join_port_by_proxy(int port)
{
    redisContext *link = redisConnect("127.0.0.1", port);
    assert_true(detour_give(proxy.door, link->fd));
    return link;
}

/* The proxy has timed a reply before it reads the next request. */
static void ping_twice(redisContext *link)
{
    char text[64];
    ask(link, text, "PING");
    ask(link, text, "PING");
    assert_string_equal(text, "PONG");
    redisFree(link);
}

TEST(only_the_far_sentinel_is_delayed_and_timed, WITH_PROXY)
{
    enum { FROZEN_US = 200000 };
    const struct member *far = &world.fleet.members[FLEET_SERVERS];
    const struct member *near = far + 1;
    open_fleet(&world.fleet);
    proxy_set_far(&proxy, far->port);

    ping_twice(join_port_by_proxy(near->port));
    assert_int_equal(proxy_far_wait_us(&proxy), 0);

    ping_twice(join_port_by_proxy(far->port));
    assert_true(proxy_far_wait_us(&proxy) >= PROXY_FAR_MS * INT64_C(1000));

    /* A stall of the proxy itself counts too. */
    kill(proxy.pid, SIGSTOP);
    redisContext *link = join_port_by_proxy(far->port);
    usleep(FROZEN_US);
    kill(proxy.pid, SIGCONT);
    ping_twice(link);
    assert_true(proxy_far_wait_us(&proxy) >= FROZEN_US);
}

TEST(a_fleet_is_struck_and_recovers, WITH_SERVER)
{
    struct fleet *fleet = &world.fleet;
    open_fleet(fleet);
    strike_fleet(fleet, "failover", FAULT_FAILOVER);
    strike_fleet(fleet, "kill-master", FAULT_KILL_MASTER);
    strike_fleet(fleet, "stop-master", FAULT_STOP_MASTER);
    strike_fleet(fleet, "kill-replica", FAULT_KILL_REPLICA);
    strike_fleet(fleet, "kill-sentinel", FAULT_KILL_SENTINEL);
}

#endif /* STRESS_NEMESIS_SENTINELS_H */
