/* The faults of lives with TLS connections. A client cannot tell them apart, although a new
 * connection does harm in the first two, and is the only cure for the others. */
#include "stress/sim/checks/excuses.h"
#include "stress/sim/clients/client.h"
#include "stress/sim/faults/nemesis.h"
#include "stress/sim/faults/quorum_restart.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

/* Other faults excuse much, so a third of the lives have none. */
void outages_begin(struct world *world)
{
    bool is_alone = world->has_tls && one_in(world, 3);
    for (int i = 0; i < FAULT_STALL && is_alone; i++) {
        world->strikes_at[i] = is_gentle(i) ? world->strikes_at[i] : NEVER;
    }
}

static int64_t draw_end(struct world *world, int64_t longest_us)
{
    int64_t span = pick(world, one_in(world, 2) ? longest_us : 5 * SECOND);
    return least(world->calm_at, world->now + span);
}

/* -------------------------------------------------------------------------------------- servers */

static void stall_count(struct world *world, int64_t span)
{
    for (int i = 0; i < AGES; i++) {
        int64_t part = i < AGES - 1 ? least(span, AGE_US) : span;
        world->counts->tls.stall_us[i] += (uint64_t)(part * world->client_count);
        span -= part;
    }
}

static void stall(struct world *world, struct server *server)
{
    if (world->now < server->stopped_until) {
        return;
    }

    server->stalled_at = world->now;
    server->stalled_until = draw_end(world, 120 * SECOND);
    server->stopped_until = server->stalled_until;
    tell(world, "fault: server %d stalls until %lld ms", server->number,
         (long long)(server->stopped_until / MS));

    /* The backlogs of other programs make its first turns slow. */
    int64_t caught_up_at = least(world->calm_at, server->stopped_until + pick(world, SECOND));
    server->slow_until = most(server->slow_until, caught_up_at);
    hinder(world, ALL, server->number, caught_up_at);
    stall_count(world, server->stopped_until - world->now);

    for (int i = 0; i < world->client_count; i++) {
        if (world->clients[i].alive && one_in(world, 2)) {
            client_rush(&world->clients[i]);
        }
    }
}

static void crowd(struct world *world, struct server *server)
{
    if (world->now < server->stopped_until) {
        return;
    }

    server_reboot(world, server, pick(world, SECOND));
    server->crowded_until = draw_end(world, 60 * SECOND);
    server->crowd_us = between(world, 100 * MS, 3 * SECOND);
    tell(world, "fault: server %d restarts, and a handshake takes %lld ms until %lld ms",
         server->number, (long long)(server->crowd_us / MS),
         (long long)(server->crowded_until / MS));
}

/* -------------------------------------------------------------------------------------- sockets */

static void silence(struct world *world, struct socket *socket, bool has_proxy)
{
    tell(world, "fault: socket %d of client %d is silent, %s", net_number(world, socket),
         socket->client, has_proxy ? "and a proxy acknowledges" : "and its path is dead");
    socket->session.is_silenced = true;
    socket->session.has_proxy = has_proxy;
    socket->up.dead = true;
    socket->down.dead = true;
    socket->leaves_at = least(socket->leaves_at, world->now + pick(world, 60 * SECOND));
}

/* Renewed locks stay held for a while, so that the fault can cost them. */
static void keep_holders(struct world *world, struct client *client)
{
    for (int i = 0; i < client->hand_count; i++) {
        struct hand *hand = &client->hands[i];
        if (must_survive(hand)) {
            hand->stays_until = world->now + hand->options.expiry_ms * MS;
            world->counts->tls.silenced_holders++;
        }
    }
}

static void forget_sockets(struct world *world, struct client *client)
{
    bool has_proxy = !one_in(world, 3);
    bool hits_all = one_in(world, 2);
    keep_holders(world, client);

    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        bool works = net_is_kept(socket) && socket->served && net_is_sound(socket);
        if (socket->client != client->number || !works || (!hits_all && one_in(world, 2))) {
            continue;
        }

        silence(world, socket, has_proxy);
        if (!socket->proven && socket->route.role == ROLE_COMMANDS) {
            hinder(world, client->number, socket->server, world->now); /* a new one has failed */
        }
    }
}

void outages_apply(struct world *world, struct socket *socket)
{
    if (socket->served && world->now < world->clients[socket->client].swallowed_until) {
        silence(world, socket, true);
        hinder_dial(world, socket->client, ALL, world->now);
    }
}

void outages_strike(struct world *world, int fault)
{
    struct server *server = &world->servers[pick(world, world->server_count)];
    struct client *client = &world->clients[pick(world, world->client_count)];
    if (fault == FAULT_STALL) {
        stall(world, server);
    } else if (fault == FAULT_CROWD) {
        crowd(world, server);
    } else {
        forget_sockets(world, client);
    }

    if (fault == FAULT_SWALLOW) {
        client->swallowed_until = draw_end(world, 60 * SECOND);
    }
}
