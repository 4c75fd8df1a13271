/* The rules on names. The other rules hold too, and a name with several addresses, a name that
 * rotates and a name that moves away from a live server excuse nothing in them.
 *
 * - A stranger at an old address gets no command. One that a wrong answer names gets no acquire,
 *   causes no loss, and does not make fail_open apply.
 * - A client in use is connected to each sentinel within 6 s plus the cache's time.
 * - A client in use leaves an address that its name has left. scout.c says when it may stay.
 * - An idle client looks up nothing.
 *
 * A cached answer cannot be told from a true one. So a client finds no stranger at an address for
 * 2.5 s after an answer gave it that address. */
#include "stress/sim/checks/judge.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/world/world.h"

enum {
    IDLE_US = 10000000, /* by then a client has sent what its last call has left to do   */
    LATE_ASKS = 3       /* one begins the lookup, one collects it, one finds no reply due */
};

static bool is_acquire(const struct order *order)
{
    return order->command == COMMAND_SET || order->command == COMMAND_ASK;
}

static bool has_one_server(const struct world *world)
{
    return !world->fleet.stands && !world->cluster.stands && world->quorum.need == 0;
}

/* ------------------------------------------------------------------------------------ strangers */

void judge_squatted_command(struct world *world, const struct socket *socket,
                            const struct order *order)
{
    bool is_old_address = socket->route.address.variant < VARIANT_REFUSING;
    if (is_old_address) {
        find(world, "client %d sends a command to a stranger at an old address", socket->client);
    } else if (is_acquire(order) || order->command == COMMAND_BREAK) {
        find(world, "client %d asks a stranger for lock%d, at an address that no answer gave",
             socket->client, order->key);
    }

    struct hand *hand = order->command == COMMAND_EXTEND ? hand_of(world, order->owner) : NULL;
    if (hand != NULL) {
        hand->denied_until = lock_valid_until(hand);
    }
}

/* A stranger's "not held" must count as no reply. */
void judge_named_loss(struct world *world, const struct hand *hand)
{
    bool may_be_gone = hand->struck || hand->ousted;
    if (world->now < hand->denied_until && !may_be_gone) {
        find(world, "client %d.%d believes a stranger that its lock is lost", hand->client->number,
             hand->number);
    }
}

void judge_named_degraded(struct world *world, const struct hand *hand)
{
    for (int i = 0; i < world->socket_count && has_one_server(world); i++) {
        const struct socket *socket = &world->sockets[i];
        bool is_its_own = socket->client == hand->client->number && socket->server == hand->server;
        bool is_stranger = socket->route.is_squatted && !socket->route.is_replica &&
                           socket->route.address.variant < VARIANT_FROZEN;
        bool answers = socket->open && socket->heard > 0 && net_is_sound(socket);
        if (is_its_own && is_stranger && answers && socket->connects_at < hand->began_at) {
            find(world, "client %d.%d goes on without the lock, while an unproven server answers",
                 hand->client->number, hand->number);
        }
    }
}

/* -------------------------------------------------------------------------------------- lookups */

/* A holder is never excused by this, and neither is a client that has read the run id. */
static bool is_busy(const struct client *client)
{
    bool busy = client->busy > 0;
    for (int i = 0; i < client->hand_count; i++) {
        const struct hand *hand = &client->hands[i];
        busy = busy || hand->doing != IDLE || client->world->now < hand->dropped_until;
    }
    for (int i = 0; i < ROUND_CALLS; i++) {
        busy = busy || client->round_hands[i].doing != IDLE;
    }
    return busy;
}

static bool is_connected(const struct client *client, int pod)
{
    for (int i = 0; i < client->world->socket_count; i++) {
        const struct socket *socket = &client->world->sockets[i];
        bool is_its_own = socket->open && socket->client == client->number;
        if (is_its_own && socket->route.address.pod == pod && socket->route.role != ROLE_SCOUT) {
            return true;
        }
    }
    return false;
}

/* An idle factory may still reconnect, and looks the name up for that. */
void judge_lookup(const struct client *client, int name)
{
    struct world *world = client->world;
    int64_t idle_us = world->now - most(client->knowledge.busy_at, world->strict_at);
    bool is_idle = !client->knowledge.was_busy && !is_busy(client) && idle_us > IDLE_US;
    if (is_idle && is_connected(client, name)) {
        find(world, "client %d looks up name %d, although it is idle", client->number, name);
    }
}

/* Only acquires that are a refresh apart count, because an idle factory learns nothing. A scout
 * that finds a reason to stay begins the count again. */
static void judge_late_ask(struct world *world, struct socket *socket)
{
    struct route *route = &socket->route;
    const struct pod *pod = &world->names.pods[route->address.pod];
    const struct client *client = &world->clients[socket->client];
    int64_t answers_at = most(client->resolver.until, client->wrong_answers.until);
    int64_t known_at = most(pod->missing_until, answers_at);
    bool has_moved = route->address.generation < pod->generation;
    if (!has_moved || socket->given_up_at != 0 || world->fleet.stands) {
        return;
    }

    if (world->now < known_at) {
        route->late_asks = 0;
    } else if (world->now - route->late_ask_at > REFRESH_US) {
        route->late_ask_at = world->now;
        route->late_asks++;
    }

    if (route->late_asks > LATE_ASKS + route->has_slow_scout) {
        find(world, "client %d stays at an address that name %d has left", socket->client,
             route->address.pod);
    }
}

void judge_named_command(struct world *world, struct socket *socket, const struct order *order)
{
    if (is_acquire(order)) {
        judge_late_ask(world, socket);
    }
}

/* ------------------------------------------------------------------------------------ sentinels */

static bool is_in_use(const struct client *client)
{
    bool in_use = false;
    for (int i = 0; i < client->hand_count; i++) {
        const struct hand *hand = &client->hands[i];
        bool renews = hand->doing == HOLDING && hand->renews && hand->options.max_hold_ms == 0 &&
                      hand->state == STATE_HELD;
        in_use = in_use || renews || is_waiting(hand);
    }
    return in_use;
}

static void judge_hearing(const struct client *client)
{
    struct world *world = client->world;
    int64_t since = most(client->knowledge.in_use_since, world->strict_at);
    if (world->now - since <= REFRESH_US + world->names.cache_us) {
        return;
    }

    for (int i = 0; i < SENTINELS; i++) {
        bool is_up = world->servers[SENTINEL + i].down_until <= world->now;
        if (is_up && !is_connected(client, HOSTS + i)) {
            find(world, "client %d does not hear sentinel %d", client->number, i);
        }
    }
}

void judge_named_client(struct client *client)
{
    struct world *world = client->world;
    struct knowledge *knowledge = &client->knowledge;
    if (knowledge->was_busy || is_busy(client)) {
        knowledge->busy_at = world->now;
    }
    knowledge->was_busy = is_busy(client);

    if (!world->names.move || !world->fleet.stands || !is_in_use(client)) {
        knowledge->in_use_since = 0;
    } else if (knowledge->in_use_since == 0) {
        knowledge->in_use_since = world->now;
    } else {
        judge_hearing(client);
    }
}
