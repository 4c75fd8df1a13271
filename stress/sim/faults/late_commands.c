/* Commands that straddle the warning of a planned failover. Chance alone rarely makes them. One
 * client's hands act just before the warning, and their commands arrive around the promotion. The
 * client may also stand still, and then finds the warning and the replies together. */
#include "stress/sim/clients/client.h"
#include "stress/sim/world/net.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/world/world.h"

struct client *straddle_begin(struct world *world)
{
    struct client *client = &world->clients[pick(world, world->client_count)];
    int64_t until = world->now + pick(world, 400 * MS);
    if (!client->alive || one_in(world, 2)) {
        return NULL;
    }
    tell(world, "fault: client %d acts now, and is delayed until %lld ms", client->number,
         (long long)(until / MS));
    client_rush(client);
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->client == client->number && socket->server == 0) {
            pipe_hold(&socket->up, until, world->now);
        }
    }
    hinder(world, client->number, 0, until);
    return client;
}

void straddle_warn(struct world *world, struct client *client)
{
    if (client != NULL && client->alive && one_in(world, 2)) {
        client->stopped_until = most(client->stopped_until, world->now + pick(world, SECOND));
        tell(world, "fault: client %d stands still until %lld ms", client->number,
             (long long)(client->stopped_until / MS));
        hinder(world, client->number, ALL, client->stopped_until);
    }
}

/* A program that uses no lock exits, and a new one starts, as cron jobs do. */
void straddle_start(struct world *world)
{
    struct client *client = &world->clients[pick(world, world->client_count)];
    for (int i = 0; i < client->hand_count; i++) {
        if (client->hands[i].doing != IDLE) {
            return;
        }
    }

    if (client->alive && world->is_allowed[FAULT_KILL]) {
        tell(world, "fault: client %d is replaced by a new program", client->number);
        client_kill(client);
        client->born_at = world->now + pick(world, SECOND / 2);
    }
}
