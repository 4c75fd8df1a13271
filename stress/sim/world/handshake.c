/* A handshake is one byte in each direction, so every fault of the network can hit it. The server
 * pays for it with time, also if the client has left. */
#include "stress/sim/checks/excuses.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/world.h"

#include <errno.h>

enum {
    SIGNS_COMMANDS = 20,      /* a handshake takes as long as this number of commands */
    RETRANSMITS_US = 200000
};

/* For the other rules, the connection exists from now on. */
static void handshake_complete(struct world *world, struct socket *socket)
{
    socket->session.shake = SHAKE_DONE;
    socket->connects_at = world->now;
    session_note_read(world, socket);

    if (!socket->route.is_squatted) {
        slow_login_apply(world, socket);
    }
}

int handshake_advance(struct world *world, struct socket *socket)
{
    if (socket->session.shake == SHAKE_NONE) {
        tell(world, "client %d begins a handshake with server %d on socket %d", socket->client,
             socket->server, net_number(world, socket));
        socket->session.shake = SHAKE_ASKED;
        socket->session.awaits_since = world->now;
        net_signal(world, socket, &socket->up, world->now);
    }

    if (stream_arrived(&socket->down.stream, world->now) == 0) {
        return world->now < socket->ends_at ? EAGAIN : ECONNRESET;
    }

    stream_take(&socket->down.stream, 1);
    handshake_complete(world, socket);
    return 0;
}

/* In a crowd, each client stands for hundreds. Returns when the server is done. */
static int64_t sign(struct world *world, struct server *server)
{
    int64_t begins_at = most(world->now, server->signs_until);
    if (begins_at < server->crowded_until) {
        server->signs_until = least(begins_at + server->crowd_us, server->crowded_until);
        hinder(world, ALL, server->number, server->signs_until);
    } else {
        server->signs_until = begins_at + SIGNS_COMMANDS * server->command_us;
    }
    return server->signs_until;
}

void handshake_serve(struct world *world, struct server *server, struct socket *socket)
{
    struct session *session = &socket->session;
    if (session->shake != SHAKE_ASKED || stream_arrived(&socket->up.stream, world->now) == 0) {
        return;
    }

    stream_take(&socket->up.stream, 1);
    session->shake = SHAKE_SIGNED;
    world->counts->tls.handshakes++;
    world->counts->tls.wasted += !net_is_kept(socket);

    bool is_elsewhere = socket->model.machine != MODEL_SERVER;
    net_signal(world, socket, &socket->down, is_elsewhere ? world->now : sign(world, server));
}

bool sees_dead_paths(const struct client *client)
{
    return (client->world->seed + (uint64_t)client->number) % 3 != 0;
}

bool path_is_dead(const struct world *world, const struct socket *socket)
{
    const struct session *session = &socket->session;
    bool is_overdue =
        session->awaits_since > 0 && world->now >= session->awaits_since + RETRANSMITS_US;
    bool is_held =
        socket->up.held_until > world->now && stream_last(&socket->up.stream) > world->now;
    return is_overdue && (is_held || (socket->up.dead && !session->has_proxy));
}
