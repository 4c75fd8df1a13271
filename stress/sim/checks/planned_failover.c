/* Decides for which clients a planned failover of a fleet must lose no lock. The conditions are:
 * - the client's user may run SENTINEL MASTER, and subscribe to "+try-failover";
 * - it listens to the leader, or could reach the leader for the last 5 s, or since its own start;
 * - no fault strikes the leader, the client's connection to it, or the lookup that this needs;
 * - the promoted replica has all that was written until the warning reached the client;
 * - the leader announces the promotion within 2 s.
 * They do not depend on the channels that the client has subscribed to, or on the other clients.
 * They also hold for a client that stands still, is idle, or starts during the failover. */
#include "stress/sim/world/net.h"
#include "stress/sim/faults/quorum_restart.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/world.h"

enum { ANNOUNCES_US = 1950000 };   /* clocks drift, and the announcement has to travel */

/* ----------------------------------------------------------------------------------- conditions */

static bool leads_to_leader(const struct client *client, const struct socket *socket)
{
    return socket->open && socket->client == client->number &&
           socket->server == SENTINEL + client->world->maintenance.promise.leader;
}

/* Until when has a fault kept all clients from the leader? */
static int64_t leader_absent_until(const struct world *world)
{
    int leader = world->maintenance.promise.leader;
    const struct server *server = &world->servers[SENTINEL + leader];
    return most(world->fleet.sentinels[leader].lies_until,
                most(server->down_until, server->stopped_until));
}

/* The network may split a question, and a warning between the parts is not sent. The client cannot
 * always see that, so it is outside the conditions until the rest arrives, or it asks again. */
static bool reaches_leader(const struct client *client)
{
    const struct world *world = client->world;
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        if (!leads_to_leader(client, socket)) {
            continue;
        }

        bool awaits_rest = socket->up.stream.to > socket->up.stream.from;
        if (socket->warnings.has_given_flags && awaits_rest) {
            return false;
        }
        if (socket->is_inbox && !socket->discredited && net_is_sound(socket)) {
            return true;
        }
    }

    int leader = SENTINEL + world->maintenance.promise.leader;
    int64_t cut_off_until = most(client->hindered_until[leader], client->silenced_until[leader]);
    return most(cut_off_until, leader_absent_until(world)) <=
           most(client->opened_at, world->now - RECONNECTS_US);
}

/* A connection that had visibly ended before the failover is no excuse. */
static bool is_undisturbed(const struct client *client)
{
    const struct world *world = client->world;
    int64_t began_at = world->maintenance.promise.began_at;
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        if (!leads_to_leader(client, socket)) {
            continue;
        }

        bool fails = !net_is_sound(socket) && socket->ends_at > began_at;
        if (fails || most(socket->up.held_until, socket->down.held_until) > began_at) {
            return false;
        }
    }
    return true;
}

static bool leader_has_failed(const struct world *world)
{
    const struct promise *promise = &world->maintenance.promise;
    return leader_absent_until(world) > promise->began_at ||
           (promise->announced_at == 0 &&
            world->now > promise->began_at + slewed_least(world, ANNOUNCES_US));
}

/* ---------------------------------------------------------------------------------- the promise */

/* After a promotion the client is now as badly off as one that was never warned. */
static void client_withdraw(struct client *client)
{
    struct world *world = client->world;
    if (client->warned_at == 0) {
        return;
    }
    tell(world, "client %d is outside the conditions now", client->number);
    client->warned_at = 0;
    for (int i = 0; i < client->hand_count; i++) {
        client->hands[i].promised = false;
    }
    if (world->fleet.old >= 0) {
        hinder(world, client->number, 0, client->paused_until);
    }
}

void promise_withdraw(struct world *world)
{
    world->maintenance.promise.stands = false;
    for (int i = 0; i < world->client_count; i++) {
        client_withdraw(&world->clients[i]);
    }
}

void promise_watch(struct world *world)
{
    for (int i = 0; i < world->client_count && world->maintenance.promise.stands; i++) {
        struct client *client = &world->clients[i];
        if (client->warned_at > 0 && (leader_has_failed(world) || !is_undisturbed(client))) {
            client_withdraw(client);
        }
    }
}

void promise_miss_name(struct client *client, int name)
{
    const struct world *world = client->world;
    bool is_of_all = world->names.headless && name == HEADLESS;
    bool is_of_leader = is_of_all || name == HOSTS + world->maintenance.promise.leader;
    if (world->maintenance.promise.stands && is_of_leader && !reaches_leader(client)) {
        client_withdraw(client);
    }
}

/* A sentinel that cannot vote while writes wait for it counts as down. After the lookup it needs a
 * connection and a question. A name for all sentinels delays the start of that wait too. */
void promise_await_name(struct client *client, int name, int64_t takes_us)
{
    const struct world *world = client->world;
    int leader = world->maintenance.promise.leader;
    int64_t trip_us = 4 * world->servers[SENTINEL + leader].latency_us;
    if (name == HOSTS + leader && takes_us + 2 * trip_us > AWAITS_US) {
        promise_miss_name(client, name);
    }
}

static void client_admit(struct client *client)
{
    struct world *world = client->world;
    const struct promise *promise = &world->maintenance.promise;
    int64_t travels_us = 4 * world->servers[SENTINEL + promise->leader].latency_us;
    if (client->alive && !client->no_epoch && !client->no_warnings && reaches_leader(client)) {
        tell(world, "client %d is within the conditions", client->number);
        client->warned_at = promise->began_at + travels_us + UNREAD_US;
    }
}

void promise_open(struct client *client)
{
    client->opened_at = client->world->now;
    client->warned_at = 0;
    if (client->world->maintenance.promise.stands) {
        client_admit(client);
    }
}

/* Renewed locks stay held for a while, so that the failover can cost them. */
void promise_begin(struct world *world, int leader)
{
    world->maintenance.promise = (struct promise){true, leader, world->now, 0};
    for (int i = 0; i < world->client_count; i++) {
        struct client *client = &world->clients[i];
        client_admit(client);
        for (int j = 0; j < client->hand_count; j++) {
            struct hand *hand = &client->hands[j];
            if (must_survive(hand)) {
                hand->stays_until = world->now + hand->options.expiry_ms * MS;
            }
        }
    }
    promise_watch(world);
}

void promise_promote(struct world *world, int64_t lacks_since)
{
    promise_watch(world);
    for (int i = 0; i < world->client_count; i++) {
        if (least(lacks_since, world->now) <= world->clients[i].warned_at) {
            client_withdraw(&world->clients[i]);
        }
    }
}

void promise_announce(struct world *world)
{
    int clients = 0;
    int covered = 0;
    promise_watch(world);
    world->maintenance.promise.announced_at = world->now;
    for (int i = 0; i < world->client_count; i++) {
        const struct client *client = &world->clients[i];
        int locks = 0;
        for (int j = 0; j < client->hand_count; j++) {
            locks += client->hands[j].doing != IDLE;
        }
        clients += locks > 0;
        covered += locks > 0 && client->warned_at > 0;
        world->counts->maintenance.guarded += client->warned_at > 0 ? (uint64_t)locks : 0;
    }
    maintenance_count(world, covered, clients);
}

/* What the hands were promised stays: a client that stands still reads old replies later. */
void promise_end(struct world *world)
{
    promise_watch(world);
    world->maintenance.promise.stands = false;
    for (int i = 0; i < world->client_count; i++) {
        world->clients[i].warned_at = 0;
    }
}

void promise_hinder(struct world *world, int64_t until)
{
    for (int i = 0; i < world->client_count; i++) {
        struct client *client = &world->clients[i];
        if (client->warned_at > 0) {
            pause_until(client, until);
        } else {
            hinder(world, i, 0, until);
        }
    }
}

void promise_lack(struct client *client, int64_t until)
{
    struct world *world = client->world;
    if (client->warned_at > 0 &&
        until <= world->maintenance.promise.began_at + slewed_least(world, ANNOUNCES_US)) {
        pause_until(client, until);
    } else {
        hinder(world, client->number, 0, until);
    }
}

bool is_promised(const struct hand *hand)
{
    promise_watch(hand->client->world);
    return hand->forgotten && hand->promised;
}

/* A client needs a round trip to learn that a failover is planned. It also remembers a silent
 * server for a while. */
void judge_degraded(struct world *world, const struct hand *hand)
{
    const struct client *client = hand->client;
    int64_t wait_ms = hand->options.wait_ms;
    promise_watch(world);
    if (client->warned_at > 0 && hand->began_at >= client->warned_at &&
        world->maintenance.promise.announced_at == 0 && hand->asks == ASKS_ONE &&
        (wait_ms <= 0 || wait_ms >= QUICK_MS) && !client->hurries &&
        !is_troubled(world, hand, hand->began_at - 2 * SECOND)) {
        find(world, "client %d.%d goes on without the lock, because of a planned failover",
             client->number, hand->number);
    }
}
