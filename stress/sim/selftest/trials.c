/* Tests of the judge itself. Each trial sets up one rare situation, without running the library, in
 * two variants: the judge must excuse the client in one, and blame it in the other. A seed cannot
 * keep such a situation, because every change of the library changes its life. */
#include "stress/sim/clients/adoption.h"
#include "stress/sim/world/cluster.h"
#include "stress/sim/world/fleet.h"
#include "stress/sim/checks/confirmation.h"
#include "stress/sim/checks/follower.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/faults/nemesis.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/server.h"
#include "stress/sim/clients/several.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/selftest/trials.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/world/replicas.h"
#include "stress/sim/world/world.h"

#include <string.h>

static const char question[] =
    "*3\r\n$8\r\nSENTINEL\r\n$6\r\nMASTER\r\n$3\r\nled\r\n"
    "*3\r\n$8\r\nSENTINEL\r\n$23\r\nGET-MASTER-ADDR-BY-NAME\r\n$3\r\nled\r\n"
    "*3\r\n$9\r\nSUBSCRIBE\r\n$14\r\n+switch-master\r\n$15\r\n+promoted-slave\r\n";

/* To a host of the fleet; the sentinels are numbered after the hosts. */
static struct socket *dial(struct world *world, int host)
{
    return &world->sockets[fleet_connect(&world->clients[0], host)];
}

/* The server executes the command, and the client reads all that has been sent to it. */
static void converse(struct world *world, struct socket *socket, const char *command)
{
    char reply[1000];
    (void)net_send(world, socket, command, strlen(command));
    world->now += 20 * MS;
    server_run(world, &world->servers[socket->server]);
    world->now += 20 * MS;
    (void)net_receive(world, socket, reply, sizeof reply);
}

static void fail_over(struct world *world)
{
    world->fleet.switches_at = world->now;
    fleet_run(world);
}

static bool could_renew(const struct world *world, int64_t since)
{
    return !is_hindered(world, &world->clients[0].hands[0], since);
}

/* --------------------------------------------------------------------------------------- trials */

static bool closes_a_connection(struct world *world, bool used, int64_t age_us)
{
    struct socket *socket = dial(world, 0);
    world->strict_at = 0;
    if (used) {
        converse(world, socket, PING);
    }
    world->now += age_us;
    judge_giver_up(world, socket);
    return world->broken;
}

static bool closes_an_old_connection(struct world *world, bool excuse)
{
    return closes_a_connection(world, !excuse, 5 * SECOND);
}

static bool closes_an_unused_connection(struct world *world, bool excuse)
{
    return closes_a_connection(world, false, excuse ? 5 * SECOND : 500 * MS);
}

static bool closes_an_inbox(struct world *world, bool has_new_id, bool has_lost_a_connection)
{
    struct socket *inbox = dial(world, 0);
    world->strict_at = 0;
    converse(world, inbox, PING);

    inbox->route.role = ROLE_MESSAGES;
    inbox->has_old_id = has_new_id;
    world->clients[0].may_change_id = has_lost_a_connection;
    judge_giver_up(world, inbox);
    return world->broken;
}

static bool closes_an_inbox_after_a_loss(struct world *world, bool excuse)
{
    return closes_an_inbox(world, excuse, true);
}

static bool closes_an_inbox_for_a_new_id(struct world *world, bool excuse)
{
    return closes_an_inbox(world, true, excuse);
}

static bool is_delayed_into_the_calm(struct world *world, bool excuse)
{
    pipe_hold(&dial(world, 0)->up, world->now + (excuse ? 2 * SECOND : MS), world->now);
    world->calm_at = world->now;
    nemesis_strike(world);
    return could_renew(world, world->now + SECOND);
}

/* No failover begins while the old master of the last one is still writable. */
static bool has_a_stopped_master(struct world *world, bool excuse)
{
    if (excuse) {
        fail_over(world);
    }
    world->servers[0].stopped_until = world->now + 10 * SECOND;
    fail_over(world);
    return could_renew(world, world->now + 5 * SECOND);
}

static bool is_moved_to_a_replica(struct world *world, bool excuse)
{
    struct socket *socket = dial(world, 0);
    if (!excuse) {
        converse(world, socket, "*3\r\n$3\r\nSET\r\n$5\r\nlock0\r\n$1\r\nx\r\n");
    }
    server_move(world, &world->servers[0]);
    return could_renew(world, world->now);
}

/* All sentinels learn of a failover, and the old master stays writable. */
static void announce_a_failover(struct world *world)
{
    fail_over(world);
    world->fleet.old_until = NEVER;
    world->now += 2 * SECOND;
    fleet_run(world);
}

/* Returns the client's connection to the old master. */
static struct socket *read_an_announcement(struct world *world)
{
    struct socket *commands = dial(world, 0);
    struct socket *sentinel = dial(world, HOSTS);
    converse(world, sentinel, question);
    announce_a_failover(world);
    converse(world, sentinel, PING);
    return commands;
}

static bool sends(struct world *world, struct socket *socket)
{
    judge_sender(world, socket, false);
    judge_follower(&world->clients[0]);
    return world->broken;
}

static bool ignores_a_sentinel(struct world *world, bool excuse)
{
    if (excuse) {
        world->fleet.sentinels[0].master.name = NULL;
    }
    return sends(world, read_an_announcement(world));
}

static bool stays_with_its_host(struct world *world, bool excuse)
{
    struct socket *commands = read_an_announcement(world);
    if (excuse) {
        world->fleet.old = world->fleet.master;
        world->fleet.master = 0;
    }
    return sends(world, commands);
}

static bool ignores_an_announcement(struct world *world, bool excuse)
{
    struct socket *commands = read_an_announcement(world);
    world->now += SECOND;
    if (excuse) {
        world->fleet.sentinels[0].learned_at = world->now;
    }
    return sends(world, commands);
}

static bool ignores_a_vote(struct world *world, bool excuse)
{
    struct socket *commands = dial(world, 0);
    struct socket *sentinel = dial(world, HOSTS);
    announce_a_failover(world);
    converse(world, sentinel, question);
    if (excuse) {
        (void)net_send(world, sentinel, question, strlen(question));
    }
    world->now += SECOND;
    return sends(world, commands);
}

static bool believes_an_outvoted_sentinel(struct world *world, bool excuse)
{
    announce_a_failover(world);
    world->fleet.sentinels[0].master.epoch--;
    world->now += SECOND;
    for (int i = 1; i < SENTINELS && excuse; i++) {
        hinder(world, 0, SENTINEL + i, world->now);
    }
    return sends(world, dial(world, 0));
}

static bool greets_an_outvoted_master(struct world *world, bool excuse)
{
    announce_a_failover(world);
    world->now += SECOND;

    const char *command = excuse ? PING : "*2\r\n$3\r\nDEL\r\n$5\r\nlock0\r\n";
    (void)net_send(world, dial(world, 0), command, strlen(command));
    judge_follower(&world->clients[0]);
    return world->broken;
}

static bool opens_a_second_connection(struct world *world, bool excuse)
{
    struct socket *first = dial(world, 0);
    if (excuse) {
        converse(world, first, PING);
    }
    return believes_an_outvoted_sentinel(world, false);
}

static bool misses_a_loss(struct world *world, bool excuse)
{
    struct hand *hand = &world->clients[0].hands[0];
    hand->doing = HOLDING;
    fail_over(world);
    if (excuse) {
        judge_strike(world, &world->servers[0]);
    }
    return hand->forgotten;
}

static bool misses_a_loss_after_a_repair(struct world *world, bool excuse)
{
    struct hand *hand = &world->clients[0].hands[0];
    hand->doing = HOLDING;
    fleet_run(world);
    judge_strike(world, &world->servers[0]);
    for (int i = 0; i < HOSTS && excuse; i++) {
        fleet_lag(world, i, world->now + 2 * SECOND);
    }
    replicas_written(world, &world->servers[0]);
    judge_repair_hand(hand);

    world->now += SECOND;
    fleet_run(world);
    fail_over(world);
    return hand->forgotten;
}

/* It waits for all replicas, so the failover alone is no excuse. */
static bool is_denied_by_the_old_master(struct world *world, bool excuse)
{
    struct hand *hand = &world->clients[0].hands[0];
    struct order order = {.command = COMMAND_EXTEND,
                          .owner = "dl1-0123456789abcdef0123456789abcdef"};
    hand->client->alive = true;
    hand->client->replicas = HOSTS - 1;
    hand->doing = HOLDING;
    lock_pretend(hand, order.owner);

    judge_strike_hand(hand);
    if (!excuse) {
        judge_repair_hand(hand);
    }
    world->now += SECOND;
    fail_over(world);
    judge_repair_hand(hand);

    judge_astray(world, &world->servers[OLD_MASTER], &order);
    return !hand->struck;
}

/* Client 0 holds a lock. */
static void begin_a_failover(struct world *world)
{
    world->clients[0].hands[0].doing = HOLDING;
    (void)leader_plan(world);
    world->now = world->maintenance.attempt.steps_at;
    leader_step(world);
    world->maintenance.attempt.stuck_until = 0;
    world->maintenance.attempt.aborts = false;
}

/* Client 0 has asked all sentinels, too. */
static void plan_a_failover(struct world *world)
{
    for (int i = 0; i < SENTINELS; i++) {
        converse(world, dial(world, HOSTS + i), question);
    }
    begin_a_failover(world);
}

/* Takes the leader's steps up to the promotion, and lets this time pass. */
static bool must_keep_its_lock(struct world *world, int64_t span_us)
{
    while (world->maintenance.attempt.steps_at < NEVER) {
        world->now = world->maintenance.attempt.steps_at;
        leader_step(world);
    }
    fleet_run(world);
    world->now += span_us;
    return is_promised(&world->clients[0].hands[0]);
}

static bool lacks_the_channel(struct world *world, bool excuse)
{
    world->clients[0].no_warnings = excuse;
    plan_a_failover(world);
    return must_keep_its_lock(world, 0);
}

static void sentinels_were_down(struct world *world, int64_t ago_us)
{
    for (int i = 0; i < SENTINELS; i++) {
        world->servers[SENTINEL + i].down_until = world->now - ago_us;
    }
}

static bool has_not_reconnected(struct world *world, bool excuse)
{
    sentinels_were_down(world, excuse ? 4 * SECOND : 6 * SECOND);
    begin_a_failover(world);
    return must_keep_its_lock(world, 0);
}

static bool starts_in_a_failover(struct world *world, bool excuse)
{
    sentinels_were_down(world, SECOND);
    begin_a_failover(world);
    if (!excuse) {
        promise_open(&world->clients[0]);
    }
    return must_keep_its_lock(world, 0);
}

/* A program starts in a failover, and looks up the leader or another sentinel. */
static bool is_warned_despite(struct world *world, struct resolver fault, bool of_leader)
{
    struct lookups lookups = {0};
    struct client *client = &world->clients[0];
    begin_a_failover(world);
    promise_open(client);

    int name = HOSTS + (world->maintenance.attempt.leader + !of_leader) % SENTINELS;
    world->calm_at = world->now + SECOND;
    client->resolver = fault;
    client->resolver.until = NEVER;
    client->resolver.hosts = UINT32_MAX;
    resolver_drop(&lookups, resolver_begin(client, &lookups, name));
    return client->warned_at > 0;
}

static bool cannot_find_a_sentinel(struct world *world, bool excuse)
{
    return is_warned_despite(world, (struct resolver){.fails = true}, excuse);
}

static bool finds_the_leader_late(struct world *world, bool excuse)
{
    int64_t takes_us = excuse ? AWAITS_US + MS : AWAITS_US / 4;
    return is_warned_despite(world, (struct resolver){.takes_us = takes_us}, true);
}

static bool lacks_a_replica(struct world *world, bool excuse)
{
    world->clients[0].replicas = excuse ? 2 : 1;
    fleet_lag(world, 1, world->now + SECOND);
    return could_renew(world, world->now);
}

/* The client has no option, so two sentinels can stand in for the replica. */
static bool lacks_a_replica_and_sentinels(struct world *world, bool excuse)
{
    world->clients[0].skips_replicas = false;
    fleet_lag(world, 1, world->now + SECOND);
    for (int i = 0; i < (excuse ? 2 : 1); i++) {
        server_reboot(world, &world->servers[SENTINEL + i], SECOND);
    }
    confirmation_watch(world);
    return !is_troubled(world, &world->clients[0].hands[0], world->now);
}

static bool is_cut_off_from_a_sentinel(struct world *world, bool excuse)
{
    plan_a_failover(world);
    clog_up(world, &world->clients[0],
            SENTINEL + (world->maintenance.attempt.leader + !excuse) % SENTINELS,
            world->now + SECOND);
    return must_keep_its_lock(world, 0);
}

static bool has_a_lagging_replica(struct world *world, bool excuse)
{
    plan_a_failover(world);
    world->now += excuse ? 0 : 50 * MS;
    for (int i = 0; i < HOSTS; i++) {
        fleet_lag(world, i, world->now + SECOND);
    }
    replicas_written(world, &world->servers[0]);
    return must_keep_its_lock(world, 0);
}

static bool waits_for_the_announcement(struct world *world, bool excuse)
{
    plan_a_failover(world);
    return must_keep_its_lock(world, excuse ? 2 * SECOND : SECOND);
}

static bool loses_a_lock_in_a_pause(struct world *world, bool excuse)
{
    struct hand *hand = &world->clients[0].hands[0];
    hand->doing = HOLDING;
    hand->renews = true;
    hand->options.expiry_ms = excuse ? 3000 : 4000;
    pause_until(hand->client, world->now);
    judge_paused_loss(world, hand, "");
    return world->broken || could_renew(world, world->now);
}

/* The new master has the lock, whatever an operator has done on the old one. */
static bool gives_up_in_a_pause(struct world *world, bool was_broken, const char *why)
{
    struct hand *hand = &world->clients[0].hands[0];
    hand->doing = HOLDING;
    hand->renews = true;
    hand->options.expiry_ms = 4000;
    hand->ousted = was_broken;

    pause_until(hand->client, world->now);
    judge_paused_loss(world, hand, why);
    return world->broken;
}

static bool reports_a_break(struct world *world, bool excuse)
{
    return gives_up_in_a_pause(world, excuse, "The lock was released by force by an operator.");
}

static bool loses_a_broken_lock(struct world *world, bool excuse)
{
    return gives_up_in_a_pause(world, true, excuse ? "released by force" : "lease expired");
}

static bool waits_for_a_second_key(struct world *world, bool excuse)
{
    struct client *client = &world->clients[0];
    client->hand_count = 2;
    client->hands[0].key = 1;
    client->hands[0].state = STATE_REST;
    client->hands[1] = (struct hand){.doing = ASKING, .state = STATE_HELD, .key = excuse ? 0 : 2};
    judge_key_order(&client->hands[0]);
    return world->broken;
}

static bool fails_to_adopt(struct world *world, bool excuse)
{
    world->strict_at = 0;
    judge_adoption(&world->clients[0].hands[0], &world->clients[0].offer, excuse ? 0 : NEVER,
                   DLOCK_LOST);
    return world->broken;
}

static bool adopts(struct world *world, bool excuse)
{
    judge_adoption(&world->clients[0].hands[0], &(struct offer){.fence = !excuse}, NEVER, DLOCK_OK);
    return world->broken;
}

/* A reader has a lease of a second, and the lock outlasts it. Then the clock is set back. */
static bool has_an_unknown_lease(struct world *world, bool excuse)
{
    static const char owner[] = "dl1-0123456789abcdef0123456789abcdef";
    struct server *server = &world->servers[0];
    char command[300];
    (void)snprintf(command, sizeof command,
                   "*3\r\n$3\r\nSET\r\n$5\r\nlock0\r\n$36\r\ndl1-%032d\r\n"
                   "*4\r\n$4\r\nZADD\r\n$13\r\n{lock0}:fence\r\n$17\r\n-%lld\r\n$36\r\n%s\r\n",
                   1, (long long)server_clock(server, world->now + SECOND), owner);
    converse(world, dial(world, 0), command);
    world->now += excuse ? 2 * SECOND : 0;
    server_set_clock(world, server, -5 * SECOND);
    return kept_until(world, server, 0, owner) > 0 && !was_left(world, owner);
}

/* The queue is a string, and the release of a ticket gets the error reply of this command. */
static void release_at_other_data(struct world *world, const char *owner, const char *command)
{
    struct server *server = &world->servers[0];
    struct order order = {.command = COMMAND_GIVE_BACK, .has_ticket = true};
    struct scene scene;
    (void)snprintf(order.owner, sizeof order.owner, "%s", owner);
    server_obey(world, server, 3, (const char *const[]){"SET", "{lock0}:queue", "other data"});

    judge_before(world, server, &order, &scene);
    server_obey(world, server, 3, (const char *const[]){command, "{lock0}:queue", owner});
    judge_after(world, server, dial(world, 0), &order, &scene);
    server_obey(world, server, 2, (const char *const[]){"DEL", "{lock0}:queue"});
}

/* The client has closed its factory, and the ticket is stored again. */
static bool leaves_a_ticket(struct world *world, const char *command, bool fails_over)
{
    static const char ticket[] = "dl1-0123456789abcdef0123456789abcdef 1000 g";
    char owner[OWNER_LENGTH + 1];
    (void)snprintf(owner, sizeof owner, "%.*s", OWNER_LENGTH, ticket);
    release_at_other_data(world, owner, command);
    if (fails_over) {
        fail_over(world);
    }

    server_obey(world, &world->servers[0], 4,
                (const char *const[]){"ZADD", "{lock0}:queue", "1", ticket});
    world->home_numbers[world->home_count++] = owner_factory(owner);
    judge_end(world);
    return strstr(world->finding, "stands in line") != NULL;
}

static bool leaves_a_replaced_ticket(struct world *world, bool excuse)
{
    return leaves_a_ticket(world, "ZREM", excuse);
}

static bool gives_up_a_release(struct world *world, bool excuse)
{
    return leaves_a_ticket(world, excuse ? "ZREM" : "UNKNOWN", true);
}

static bool loses_a_moving_lock(struct world *world, bool excuse)
{
    struct hand *hand = &world->clients[0].hands[0];
    hand->doing = HOLDING;
    hand->limit = excuse ? 2 : 1;
    world->lock_count = 1;
    cluster_strike(world, FAULT_RESHARD);
    return could_renew(world, world->now);
}

static bool loses_its_master(struct world *world, bool excuse)
{
    cluster_strike(world, excuse ? FAULT_TAKEOVER : FAULT_PROMOTE);
    return could_renew(world, world->now);
}

static const struct trial fleet_trials[] = {
    {closes_an_old_connection, "the old connection that it closes was never used"},
    {closes_an_unused_connection, "the unused connection that it closes has timed out"},
    {closes_an_inbox_after_a_loss, "the inbox that it closes has the factory's old id"},
    {closes_an_inbox_for_a_new_id, "a lost connection has made the new id due"},
    {is_delayed_into_the_calm, "a delay outlasts the faults"},
    {has_a_stopped_master, "a stopped master is not replaced"},
    {is_moved_to_a_replica, "a new connection leads to a replica"},
    {ignores_a_sentinel, "the announcement follows a reply without a master"},
    {stays_with_its_host, "the old master's host is the master again"},
    {ignores_an_announcement, "the sentinel took its announcement back"},
    {ignores_a_vote, "it has asked that sentinel again, and has no reply"},
    {believes_an_outvoted_sentinel, "it can reach only the outvoted sentinel"},
    {greets_an_outvoted_master, "it only greets the master of an outvoted sentinel"},
    {opens_a_second_connection, "it has used the old master since before the failover"},
    {misses_a_loss, "another fault than the failover may have ended its lock"},
    {misses_a_loss_after_a_repair, "the promoted replica lacks the repair of an earlier fault"},
    {is_denied_by_the_old_master, "a fault on the old master was not repaired there"},
    {lacks_the_channel, "it may not subscribe to the warning of a planned failover"},
    {has_not_reconnected, "the leader that it is not connected to was down within the last 5 s"},
    {cannot_find_a_sentinel, "the sentinel whose name it cannot look up is the leader"},
    {finds_the_leader_late, "its first lookup of the leader outlasts the wait for a vote"},
    {starts_in_a_failover, "it was already running when the leader was down"},
    {lacks_a_replica, "it needs the replica that lags"},
    {lacks_a_replica_and_sentinels, "it lacks a replica, and most sentinels too"},
    {is_cut_off_from_a_sentinel, "the sentinel that it cannot reach leads the planned failover"},
    {has_a_lagging_replica, "the promoted replica lacks a write from before the warning"},
    {waits_for_the_announcement, "a planned failover is not announced within 2 s"},
    {loses_a_lock_in_a_pause, "the lease that it loses in a pause is shorter than 4 s"},
    {reports_a_break, "an operator has made the break that it reports in a pause"},
    {loses_a_broken_lock, "it gives up its lock because of the break on the old master"},
    {waits_for_a_second_key, "the key that it holds while it waits is an earlier one"},
    {fails_to_adopt, "the lock that it cannot adopt has expired"},
    {adopts, "the lock that it adopts keeps its fence"},
    {has_an_unknown_lease, "the lease that it does not know of had expired before a clock step"},
    {leaves_a_replaced_ticket, "a failover has brought back the ticket that other data replaced"},
    {gives_up_a_release, "the release of that ticket was refused because of those data"},
    {NULL, NULL},
};

static const struct trial cluster_trials[] = {
    {loses_a_moving_lock, "the lock that it loses while its slot moves is shared"},
    {loses_its_master, "the master of its lost lock died, and did not just swap roles"},
    {NULL, NULL},
};

bool trial_report(FILE *out, bool right, const char *who, const char *excuse)
{
    fprintf(out, "%s a %s is excused only if %s\n", right ? "ok    " : "FAILED", who, excuse);
    return right;
}

static bool trials_try(struct world *world, enum kind kind, const struct trial *trials, FILE *out)
{
    bool all = true;
    for (size_t i = 0; trials[i].excuse != NULL; i++) {
        bool right = true;
        for (int excuse = 0; excuse < 2; excuse++) {
            life_begin(world, 1, kind);
            world->now = 10 * SECOND;
            world->restarts = (struct restarts){.is_redis_7 = true, .crashes_at = NEVER};
            world->clients[0].replicas = 0;
            world->clients[0].skips_replicas = world->fleet.stands || world->cluster.stands;
            world->clients[0].no_epoch = false;
            world->clients[0].no_warnings = false;
            right = trials[i].is_blamed(world, excuse) != excuse && right;
            life_end(world);
        }
        all &= trial_report(out, right, "client", trials[i].excuse);
    }
    return all;
}

bool trials_run(struct world *world, FILE *out)
{
    bool all = usher_trials_run(world, out);
    all &= trials_try(world, KIND_SENTINELS, fleet_trials, out);
    all &= trials_try(world, KIND_CLUSTER, cluster_trials, out);
    all &= trials_try(world, KIND_QUORUM_5, quorum_trials, out);
    all &= trials_try(world, KIND_QUORUM_5, quorum_result_trials, out);
    all &= trials_try(world, KIND_PLAIN, names_trials, out);
    all &= trials_try(world, KIND_SENTINELS, sentinel_names_trials, out);
    all &= trials_try(world, KIND_PLAIN, harm_trials, out);
    all &= trials_try(world, KIND_SENTINELS, sentinel_harm_trials, out);
    all &= trials_try(world, KIND_PLAIN, result_trials, out);
    all &= trials_try(world, KIND_PLAIN, retry_trials, out);
    all &= trials_try(world, KIND_PLAIN, grant_trials, out);
    all &= trials_try(world, KIND_PLAIN, idle_trials, out);
    all &= trials_try(world, KIND_QUORUM_5, quorum_idle_trials, out);
    all &= trials_try(world, KIND_PLAIN, recovery_trials, out);
    all &= trials_try(world, KIND_SENTINELS, sentinel_recovery_trials, out);

    world->has_tls = true;
    all &= trials_try(world, KIND_PLAIN, tls_trials, out);
    all &= trials_try(world, KIND_SERVICE, service_trials, out);
    return all;
}
