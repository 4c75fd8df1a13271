/* The library ends a connection when it parks the socket, and begins one when it resumes it. So
 * the rules see a close and a dial, while the server sees neither. */
#include "stress/sim/world/net.h"
#include "stress/sim/world/world.h"

/* What a sentinel has said binds a client only on the connection on which it was said. */
static void news_forget(struct socket *socket)
{
    socket->news_count = 0;
    socket->vote = (struct news){0};
    socket->announcement = (struct news){0};
    socket->warnings = (struct warnings){0};
}

void socket_park(struct world *world, struct socket *socket)
{
    tell(world, "client %d parks socket %d", socket->client, net_number(world, socket));
    world->counts->tls.parked++;
    world->clients[socket->client].parkings[socket->route.role] += !socket->session.catches_up;
    socket->session.is_parked = true;
    socket->session.catches_up = true;

    judge_parking(world, socket);
    waste_note_end(world, socket);
    redial_note_timeout(world, socket);
    net_leave(world, socket);
    news_forget(socket);
}

void socket_resume(struct world *world, struct socket *socket)
{
    tell(world, "client %d resumes socket %d", socket->client, net_number(world, socket));
    world->counts->tls.resumed++;
    judge_resumption(world, socket);

    socket->session.is_parked = false;
    socket->open = true;
    socket->used = false;
    socket->proven = false;
    socket->is_misled = false;
    socket->astray = NULL;
    socket->dialled_at = world->now;
    names_resume(&world->clients[socket->client], socket);
}

/* The late replies are in, so all that follows belongs to the new connection. */
static void catch_up(struct world *world, struct socket *socket)
{
    bool is_replaced = world->service.stands && socket->server == OLD_MASTER;
    bool is_tolerated = redial_note_catch_up(world, socket) && !world->is_strict;
    socket->session.is_stale = is_replaced && !is_tolerated;
    socket->session.is_tolerated = is_replaced && is_tolerated;
    world->counts->service.timed_out += is_replaced;

    socket->session.catches_up = false;
    socket->connects_at = world->now;
    socket->subscribed_at = world->now;
    socket->followed_at = 0;
    socket->is_past = false;
    socket->discredited = socket->route.is_squatted;
}

void session_note_send(struct world *world, struct socket *socket)
{
    if (socket->session.catches_up) {
        catch_up(world, socket);
    }

    socket->session.has_lost_bytes = socket->up.dead;
    socket->session.sent_at = world->now;
    if (socket->session.awaits_since == 0) {
        socket->session.awaits_since = world->now;
    }
}

void session_note_read(struct world *world, struct socket *socket)
{
    bool is_all_delivered =
        !socket->session.has_lost_bytes && stream_last(&socket->up.stream) <= world->now;
    if (is_all_delivered) {
        socket->session.awaits_since = 0;
    }
    socket->session.read_at = world->now;

    if (socket->session.catches_up) {
        news_forget(socket);
    }
    if (world->has_tls) {
        waste_note_read(world, socket);
        redial_note_read(world, socket);
    }
}
