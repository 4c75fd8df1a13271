/* The rules against harm. A holder whose lock the master still has, and whose connection to that
 * master works, does not lose the lock, whatever the lookups answer. Only a master can say that a
 * lock is gone. And a slow login is no reason to skip an address.
 *
 * The other rules excuse a client that cannot make a new connection. These do not, if the client
 * needs one only because it has itself closed a connection that worked. */
#include "stress/sim/world/cluster.h"
#include "stress/sim/world/fleet.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/world.h"

enum {
    RECOVERS_US = 1000000, /* the longest pause after a failure                       */
    TIMEOUT_US = DLOCK_DEFAULT_COMMAND_TIMEOUT_MS * 980, /* clocks drift              */
    ROOM_US = 200000,      /* a call with less of its lease left may run out of time  */
    LATE_ANSWERS = 2       /* one is collected and scouted, and the next one is begun */
};

/* ------------------------------------------------------------------------ connections that work */

/* Has a fault that is not about names kept the client from this server since then? */
static bool is_disturbed(const struct client *client, int server, int64_t since)
{
    int64_t until = most(client->disturbed_until[server], client->paused_until);
    until = most(until, client->silenced_until[server]);
    return until > 0 && until + RECOVERS_US >= since;
}

static bool leads_to_master(const struct socket *socket)
{
    return socket->model.machine == MODEL_SERVER && socket->server < SERVERS &&
           net_is_sound(socket);
}

/* A connection that the client has closed for no reason still counts. */
static bool has_worked(const struct client *client, int server, int64_t since)
{
    const struct world *world = client->world;
    int64_t works_since = client->works_since[server];
    if (works_since == 0 || works_since > since || is_disturbed(client, server, works_since)) {
        return false;
    }

    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        bool is_its_own = socket->open && socket->client == client->number &&
                          (socket->server == server || socket->server == OLD_MASTER);
        if (is_its_own && socket->route.has_worked && !leads_to_master(socket)) {
            return false;
        }
    }
    return true;
}

/* Could the hand have reached its master, or a majority, at any time since then? */
static bool is_connected(struct world *world, const struct hand *hand, int64_t since)
{
    const struct client *client = hand->client;
    if (client->busy > 0 || client->hurries) {
        return false;
    }

    if (world->quorum.need == 0) {
        return !fleet_is_short(world, client->replicas) &&
               !cluster_has_moved(world, hand->key, hand->asked_at) &&
               has_worked(client, hand->server, since);
    }

    int usable = 0;
    for (int i = 0; i < world->server_count; i++) {
        usable += quorum_can_renew(hand, i) && has_worked(client, i, since);
    }
    return usable >= world->quorum.need;
}

static void note_success(struct world *world, struct socket *socket, const struct order *order)
{
    struct client *client = &world->clients[socket->client];
    int64_t *works_since = &client->works_since[socket->server];
    socket->route.worked_at = socket->route.has_worked ? socket->route.worked_at : world->now;
    socket->route.has_worked = true;
    if (*works_since == 0 || is_disturbed(client, socket->server, *works_since)) {
        *works_since = world->now;
    }

    if (order->command == COMMAND_EXTEND && socket->route.wrong_since > 0) {
        world->counts->harm.extends++;
        world->counts->harm.late_extends += socket->route.late_answers > 0;
    }
}

/* A reply is useless after the lease that its command asks for. So it times out by then. */
static void note_overdue_reply(struct world *world, struct socket *socket,
                               const struct order *order)
{
    const struct hand *hand = hand_of(world, order->owner);
    bool has_waited = socket->route.logs_in_slowly && world->now <= socket->up.held_until + MS;
    if (hand != NULL && has_waited && order->command != COMMAND_GIVE_BACK &&
        world->now - socket->connects_at > hand->options.expiry_ms * MS) {
        socket->route.overdue_at = world->now;
    }
}

void judge_harm_reply(struct world *world, struct socket *socket, const struct order *order,
                      const char *reply)
{
    if (order->command == COMMAND_OTHER || !socket->open || socket->server >= SERVERS) {
        return;
    }
    note_overdue_reply(world, socket, order);

    /* A stranger would reply "not held" too. */
    bool acquires = order->command == COMMAND_ASK || order->command == COMMAND_SET;
    bool has_extended = order->command == COMMAND_EXTEND && strncmp(reply, ":0", 2) != 0;
    if (reply[0] == '-' && strncmp(reply, "-NOSCRIPT", 9) != 0) {
        world->clients[socket->client].works_since[socket->server] = 0;
    } else if (reply[0] != '-' && (acquires || has_extended) && leads_to_master(socket)) {
        note_success(world, socket, order);
    }

    /* The server at the new address may be the master for other clients. */
    if (acquires && socket->route.late_answers > LATE_ANSWERS) {
        find(world, "client %d acquires at an address that name %d has lacked for over 30 s",
             socket->client, socket->route.address.pod);
    }
}

/* ---------------------------------------------------------------------------------- slow logins */

/* After a reply has timed out, the addresses share the time of the next attempt. */
static void note_timeout(struct world *world, const struct socket *socket)
{
    struct knowledge *knowledge = &world->clients[socket->client].knowledge;
    int64_t overdue_at = socket->route.overdue_at;
    if (overdue_at != 0 && world->now <= overdue_at + longest_trip_us(world)) {
        knowledge->misled_until = most(knowledge->misled_until, world->now + SECOND);
    }
}

/* Only the addresses after a useless one may get less than the whole timeout. */
static void judge_slow_login(struct world *world, const struct socket *socket)
{
    const struct client *client = &world->clients[socket->client];
    const struct route *route = &socket->route;
    bool logs_in = route->logs_in_slowly && world->now >= socket->connects_at &&
                   socket->heard == 0 && !route->has_lock_commands;
    bool is_given_up = socket->given_up_at != 0 || socket->session.is_parked;
    bool is_early =
        is_given_up && world->now < socket->connects_at + slewed_least(world, TIMEOUT_US);
    bool has_moved = route->address.generation < world->names.pods[route->address.pod].generation;
    bool is_unlisted =
        route->wrong_since > 0 || (route->is_outdated && world->now >= route->vouched_at);
    bool has_reason = has_moved || is_unlisted || route->follows_failure ||
                      is_disturbed(client, socket->server, socket->dialled_at);
    if (logs_in && is_early && !has_reason && leads_to_master(socket)) {
        find(world, "client %d gives up a slow login after %lld ms", socket->client,
             (long long)((world->now - socket->connects_at) / MS));
    }
}

/* The host in the client's latest vote from this sentinel, on an open connection; -1: none. */
static int host_named_by(const struct client *client, int server)
{
    struct news latest = {.host = -1};
    for (int i = 0; i < client->world->socket_count; i++) {
        const struct socket *socket = &client->world->sockets[i];
        bool is_its_own = socket->open && socket->client == client->number;
        if (is_its_own && socket->server == server && socket->vote.read_at > latest.read_at) {
            latest = socket->vote;
        }
    }
    return latest.host;
}

/* A client trusts the sentinels that it reaches, even a minority. If it may not read epochs, it
 * cannot tell that they have missed a failover, and so it leaves the real master. */
static bool reaches_only_outdated_sentinels(const struct client *client)
{
    const struct world *world = client->world;
    if (!world->fleet.stands || !client->no_epoch) {
        return false;
    }

    int outdated = 0;
    int unreachable = 0;
    for (int server = SENTINEL; server < SENTINEL + SENTINELS; server++) {
        int host = host_named_by(client, server);
        outdated += host >= 0 && host != world->fleet.master;
        unreachable += host < 0 && client->hindered_until[server] >= world->now;
    }
    return outdated > 0 && outdated + unreachable == SENTINELS;
}

static bool has_reason_to_close(const struct world *world, const struct socket *socket)
{
    return !leads_to_master(socket) ||
           reaches_only_outdated_sentinels(&world->clients[socket->client]);
}

void judge_harm_close(struct world *world, const struct socket *socket)
{
    if (socket->route.has_worked && has_reason_to_close(world, socket)) {
        int server = socket->server == OLD_MASTER ? 0 : socket->server;
        /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): only a master has worked */
        world->clients[socket->client].works_since[server] = 0;
    }

    if (socket->route.role == ROLE_SCOUT) {
        scout_ends(world, socket);
    } else {
        judge_slow_login(world, socket);
        note_timeout(world, socket);
    }
}

/* --------------------------------------------------------------------------------------- losses */

/* A delayed release that may have run ends the validity with its delay, even if the call fails. The
 * client subtracts its margin and 1 % plus 2 ms, counts whole milliseconds, and may be 1 % fast. */
static int64_t capped_by_delay(const struct hand *hand, int64_t valid_until)
{
    const struct release *release = &hand->release;
    if (hand->doing != LEAVING || release->delayed_until == 0) {
        return valid_until;
    }

    int64_t delay_us = release->delayed_until - release->called_at;
    int64_t early_us = hand->options.margin_ms * MS + delay_us / 50 + 4 * MS;
    return least(valid_until, release->delayed_until - early_us);
}

void judge_harm_delay(struct hand *hand)
{
    hand->replica_until = capped_by_delay(hand, hand->replica_until);
}

void judge_replica_command(struct world *world, const struct order *order)
{
    bool continues = order->command == COMMAND_EXTEND || order->command == COMMAND_GIVE_BACK;
    struct hand *hand = continues ? hand_of(world, order->owner) : NULL;
    if (hand == NULL || hand->doing == ASKING) {
        return;
    }

    int64_t valid_until = hand->doing == LEAVING ? hand->valid_before : lock_valid_until(hand);
    hand->replica_until = capped_by_delay(hand, valid_until);
    world->counts->harm.replica_asks += world->now < hand->replica_until;
}

static void judge_replica_denial(struct world *world, const struct hand *hand)
{
    if (world->now < hand->replica_until && !hand->struck && !hand->ousted) {
        find(world, "client %d.%d believes a replica that its lock is lost", hand->client->number,
             hand->number);
    }
}

static bool is_kept(const struct world *world, const struct hand *hand)
{
    return !hand->struck || world->quorum.need > 0; /* quorum_can_renew asks for each server */
}

void judge_harm_loss(struct world *world, const struct hand *hand)
{
    const dlock_options *options = &hand->options;
    judge_replica_denial(world, hand);

    bool is_overdue = options->max_hold_ms > 0 &&
                      world->now >= hand->known_at + slewed_least(world, options->max_hold_ms * MS);
    bool renews = hand->doing == HOLDING && hand->renews && !is_overdue;
    int64_t since = most(hand->known_at, world->now - options->expiry_ms * MS);
    if (renews && is_kept(world, hand) && is_connected(world, hand, since)) {
        find(world, "client %d.%d lost its lock, although its connection to the master worked",
             hand->client->number, hand->number);
    }
}

void judge_harm_failure(struct world *world, const struct hand *hand, int code)
{
    if (code == DLOCK_LOST) {
        judge_replica_denial(world, hand);
    }

    bool had_time = hand->valid_before > hand->began_at + ROOM_US;
    bool is_plain_call = hand->job_stage == JOB_NONE && world->quorum.need == 0;
    if (code == DLOCK_UNREACHABLE && had_time && is_plain_call && !hand->struck &&
        is_connected(world, hand, hand->began_at)) {
        find(world, "client %d.%d cannot reach its lock, although its connection worked",
             hand->client->number, hand->number);
    }
}
