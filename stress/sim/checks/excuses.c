/* Records and decides whether a fault has kept a client from reaching a server. */
#include "stress/sim/checks/excuses.h"
#include "stress/sim/world/cluster.h"
#include "stress/sim/world/fleet.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/world.h"

static void hinder_each(struct world *world, int client, int server, int64_t until, bool disturbs)
{
    server = world->cluster.stands ? ALL : server == OLD_MASTER ? 0 : server;
    for (int i = 0; i < CLIENTS * MACHINES; i++) {
        int64_t *hindered = &world->clients[i / MACHINES].hindered_until[i % MACHINES];
        int64_t *disturbed = &world->clients[i / MACHINES].disturbed_until[i % MACHINES];
        if ((client == ALL || client == i / MACHINES) &&
            (server == ALL || server == i % MACHINES)) {
            *hindered = most(*hindered, until);
            *disturbed = disturbs ? most(*disturbed, until) : *disturbed;
        }
    }
}

void hinder(struct world *world, int client, int server, int64_t until)
{
    hinder_each(world, client, server, until, true);
}

void hinder_dial(struct world *world, int client, int server, int64_t until)
{
    hinder_each(world, client, server, until, false);
}

void hinder_by_silence(struct world *world, const struct socket *socket)
{
    int server = socket->server == OLD_MASTER ? 0 : socket->server;
    for (int i = 0; i < MACHINES; i++) {
        if (i == server || world->cluster.stands) {
            world->clients[socket->client].silenced_until[i] = world->now;
        }
    }
}

/* In a cluster, any node may be on the way to a lock. */
static bool is_cut_off(const struct client *client, int server, int64_t since, bool silence_counts)
{
    const struct world *world = client->world;
    if (client->busy > 0 || client->hindered_until[server] >= since ||
        client->dialled_at[server][0] + slewed_most(world, SECOND) >=
            since) { /* it could not connect again */
        return true;
    }
    if (silence_counts && client->silenced_until[server] >= most(since, 1)) {
        return true;
    }

    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        if (socket->open && !socket->is_inbox && socket->client == client->number &&
            (socket->server == server || socket->server == OLD_MASTER || world->cluster.stands) &&
            socket->route.role != ROLE_SCOUT && !net_is_sound(socket) &&
            (silence_counts || !socket->session.is_silenced)) {
            return true;
        }
    }
    return false;
}

/* A single holder needs only one key, so a moving slot is no excuse for it. Nor is a minority of a
 * quorum. */
static bool has_trouble(const struct world *world, const struct hand *hand, int64_t since,
                        bool silence_counts)
{
    if (hand->doing == ASKING && hand->client->knowledge.unproven_until > most(since, 0)) {
        return true;   /* an unlisted connection only extends and releases */
    }
    const struct client *client = hand->client;
    bool needs_one_key = hand->doing == HOLDING && hand->limit == 1;
    int usable = 0;
    if (world->quorum.need == 0) {
        return fleet_is_short(world, client->replicas) ||
               is_cut_off(client, hand->server, since, silence_counts) ||
               (!needs_one_key && hand->key != ROUND_KEY &&
                cluster_has_moved(world, hand->key, since));
    }
    for (int i = 0; i < world->server_count; i++) {
        usable += quorum_can_renew(hand, i) && !is_cut_off(client, i, since, silence_counts);
    }
    return usable < world->quorum.need;
}

bool is_troubled(const struct world *world, const struct hand *hand, int64_t since)
{
    return has_trouble(world, hand, since, true);
}

bool is_troubled_on_new_sockets(const struct world *world, const struct hand *hand, int64_t since)
{
    return has_trouble(world, hand, since, false);
}

bool is_hindered_on(const struct hand *hand, int server, int64_t since)
{
    const struct client *client = hand->client;
    if (client->world->quorum.need == 0) {
        return is_hindered(client->world, hand, since);
    }

    return client->paused_until >= most(since, 1) ||
           client->knowledge.unproven_until > most(since, 0) ||
           is_cut_off(client, server, since, true);
}

/* An ask waits for the slow login of a new inbox, and briefly for each step of a scout. */
static int64_t holds_asks_until(const struct socket *socket)
{
    enum { INBOX_US = 1000000, SCOUT_US = 260000 };
    if (socket->route.role == ROLE_MESSAGES && socket->had_slow_login) {
        return least(socket->up.held_until, socket->dialled_at + INBOX_US);
    }
    if (socket->route.role != ROLE_SCOUT) {
        return 0;
    }

    int64_t step_at = most(socket->dialled_at, socket->used_at);
    int64_t closed_at = socket->open ? NEVER : most(step_at, socket->given_up_at);
    return least(step_at + SCOUT_US, closed_at);
}

int64_t asks_wait_until(const struct client *client, int server)
{
    int64_t until = 0;
    for (int i = 0; i < client->world->socket_count; i++) {
        const struct socket *socket = &client->world->sockets[i];
        if (socket->client == client->number && socket->server == server) {
            until = most(until, holds_asks_until(socket));
        }
    }
    return until;
}

/* A slow callback drives its factory only now and then, and a reply, a message and a timer may each
 * wait for that. A client that connects to a silent sentinel holds back its writes. */
int64_t hold_up_us(const struct client *client, int64_t since)
{
    bool lacks_sentinel = false;
    for (int i = SENTINEL; i < client->world->machine_count; i++) {
        lacks_sentinel = lacks_sentinel || client->hindered_until[i] >= since;
    }

    for (int i = 0; i < client->world->socket_count; i++) {
        const struct socket *socket = &client->world->sockets[i];
        bool is_new = socket->client == client->number && socket->dialled_at + AWAITS_US >= since;
        lacks_sentinel |= is_new && socket->server >= SENTINEL && socket->session.is_silenced;
    }

    int64_t callback_us = client->dawdles_until >= since ? 3 * DAWDLE_STEP_US : 0;
    return callback_us + (lacks_sentinel ? AWAITS_US : 0);
}

/* A resumed socket skips all that arrives ahead of its late replies, and so also messages. */
bool may_miss_messages(const struct client *client, int server, int64_t since)
{
    const struct world *world = client->world;
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        bool is_its_inbox = socket->open && socket->is_inbox && socket->client == client->number &&
                            socket->server == server && socket->model.machine == MODEL_SERVER;
        if (is_its_inbox && socket->subscribed_at <= since && net_is_sound(socket) &&
            socket->down.held_until < since && !socket->session.catches_up) {
            return false;
        }
    }
    return true;
}
