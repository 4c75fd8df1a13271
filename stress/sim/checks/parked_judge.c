/* What parking must not cost. The other rules excuse a client while it uses a socket that carries
 * nothing, so these rules limit for how long it may do that.
 *
 * - A client resumes no socket that has been silent for 30 s (its first one: 20 s), or whose path
 *   it knows to be dead.
 * - On a parked socket, each abandoned acquire is followed by its release.
 * - A renewed lease of 4 s or more survives a silent socket if a new connection would work.
 *
 * A late reply needs no rule here. If it became a grant, renewal.c would miss the lease on the
 * server. And judge.c finds each lock that its client neither holds nor means to release. */
#include "stress/sim/checks/excuses.h"
#include "stress/sim/faults/quorum_restart.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/world.h"

/* ------------------------------------------------------------------------------------ late asks */

/* Reads the command at *offset, and moves on. False: there is none. */
static bool order_next(const struct stream *stream, size_t *offset, struct order *order)
{
    long size =
        request_read(&order->request, (const char *)stream->bytes + *offset, stream->to - *offset);
    if (size > 0) {
        *offset += (size_t)size;
        order_look(order);
    }
    return size > 0;
}

static bool is_undone_after(const struct stream *stream, size_t offset, const char *owner)
{
    struct order order;
    while (order_next(stream, &offset, &order)) {
        if (order.command == COMMAND_GIVE_BACK && strcmp(order.owner, owner) == 0) {
            return true;
        }
    }
    return false;
}

/* The program may never call again, so an ask that it has given up needs its undo at once. */
void judge_parking(struct world *world, const struct socket *socket)
{
    const struct stream *stream = &socket->up.stream;
    if (!socket->used || !net_is_sound(socket)) {
        return;
    }

    struct order order;
    for (size_t offset = stream->from; order_next(stream, &offset, &order);) {
        bool asks = order.command == COMMAND_ASK || order.command == COMMAND_SET;
        if (asks && is_undone_after(stream, offset, order.owner)) {
            world->counts->tls.late_asks++;
        } else if (asks && !is_asked_for(&world->clients[socket->client], order.owner)) {
            find(world, "client %d parks an ask of %s without its undo", socket->client,
                 owner_tail(order.owner));
        }
    }
}

/* ------------------------------------------------------------------------------- silent sockets */

void judge_resumption(struct world *world, const struct socket *socket)
{
    const struct session *session = &socket->session;
    if (sees_dead_paths(&world->clients[socket->client]) && path_is_dead(world, socket)) {
        find(world, "client %d resumes a socket whose path is dead", socket->client);
    }

    bool is_first = world->clients[socket->client].parkings[socket->route.role] == 1;
    int64_t patience_us = is_first ? PATIENCE_FIRST_US : PATIENCE_MOST_US;
    int64_t silent_us = world->now - most(session->awaits_since, session->read_at);
    if (session->awaits_since > 0 && silent_us > slewed_most(world, patience_us / 50 * 51)) {
        find(world, "client %d resumes a socket that has been silent for %lld s", socket->client,
             (long long)(silent_us / SECOND));
    }
}

void judge_silent_loss(struct world *world, const struct hand *hand)
{
    int64_t since = world->now - hand->options.expiry_ms * MS;
    bool is_stored = !hand->struck && !hand->ousted;
    bool was_paused = hand->client->paused_until > most(since, 0);
    if (world->has_tls && must_survive(hand) && is_stored && !was_paused &&
        !is_troubled_on_new_sockets(world, hand, since)) {
        find(world, "client %d.%d lost its lock, although a new connection would have worked",
             hand->client->number, hand->number);
    }
}
