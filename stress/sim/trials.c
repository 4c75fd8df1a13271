/* Tests of the judge itself. Each trial sets up one rare situation, without running the library, in
 * two variants: the judge must excuse the client in one, and blame it in the other. A seed cannot
 * keep such a situation, because every change of the library changes its life. */
#include "stress/sim/world.h"

#include <string.h>

/* To a host of the fleet; the sentinels are numbered after the hosts. */
static struct socket *dial(struct world *world, int host)
{
    return &world->sockets[fleet_connect(&world->clients[0], 1 + host)];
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
        converse(world, socket, "*1\r\n$4\r\nPING\r\n");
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

/* Every sentinel announces a failover, and the client then sends to the host that it knew. */
static bool ignores_a_failover(struct world *world, bool discredited, bool fails_back)
{
    struct socket *commands = dial(world, 0);
    struct socket *sockets[SENTINELS];
    for (int i = 0; i < SENTINELS; i++) {
        sockets[i] = dial(world, HOSTS + i);
        world->fleet.sentinels[i].master.name = discredited ? NULL : "led";
        converse(world, sockets[i],
                 "*3\r\n$8\r\nSENTINEL\r\n$23\r\nGET-MASTER-ADDR-BY-NAME\r\n$3\r\nled\r\n"
                 "*3\r\n$9\r\nSUBSCRIBE\r\n$14\r\n+switch-master\r\n$15\r\n+promoted-slave\r\n");
    }
    fail_over(world);
    world->fleet.old_until = NEVER;
    world->now += 2 * SECOND;
    fleet_run(world);
    for (int i = 0; i < SENTINELS; i++) {
        converse(world, sockets[i], "*1\r\n$4\r\nPING\r\n");
    }
    if (fails_back) {
        world->fleet.old = world->fleet.master;
        world->fleet.master = 0;
    }
    judge_sender(world, commands);
    judge_client(&world->clients[0]);
    return world->broken;
}

static bool ignores_a_sentinel(struct world *world, bool excuse)
{
    return ignores_a_failover(world, excuse, false);
}

static bool stays_with_its_host(struct world *world, bool excuse)
{
    return ignores_a_failover(world, false, excuse);
}

static const struct {
    bool (*is_blamed)(struct world *world, bool excuse);
    const char *excuse;
} trials[] = {
    {closes_an_old_connection, "the old connection that it closes was never used"},
    {closes_an_unused_connection, "the unused connection that it closes has timed out"},
    {is_delayed_into_the_calm, "a delay outlasts the faults"},
    {has_a_stopped_master, "a stopped master is not replaced"},
    {is_moved_to_a_replica, "a new connection leads to a replica"},
    {ignores_a_sentinel, "the announcement follows a reply without a master"},
    {stays_with_its_host, "the old master's host is the master again"},
};

bool trials_run(struct world *world, FILE *out)
{
    bool all = true;
    for (size_t i = 0; i < sizeof trials / sizeof *trials; i++) {
        bool right = true;
        for (int excuse = 0; excuse < 2; excuse++) {
            life_begin(world, 1, true);
            world->now = 10 * SECOND;
            world->clients[0].replicas = 0;
            right = trials[i].is_blamed(world, excuse) != excuse && right;
            life_end(world);
        }
        fprintf(out, "%s a client is excused only if %s\n", right ? "ok    " : "FAILED",
                trials[i].excuse);
        all = all && right;
    }
    return all;
}
