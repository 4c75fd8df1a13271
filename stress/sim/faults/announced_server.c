/* A stranger at an address: for a while, one client's new connections to a host that a cluster or
 * the sentinels announce lead to an unrelated server. That server would grant any lock, so no
 * command about a lock may reach it. */
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/faults/announced_server.h"
#include "stress/sim/world/world.h"

#define ID "ffffffffffffffffffffffffffffffffffffffff"

/* Only strangers that a client can recognize. Nodes 2 to 4 are in no URL. Sentinels have no run id
 * for a server that they do not call the master. */
bool stranger_can_strike(const struct world *world)
{
    const int64_t *pace = world->pace_us;
    return !world->fleet.stands || pace[FAULT_SWITCH] + pace[FAULT_OUTVOTE] + pace[FAULT_LIE] == 0;
}

void stranger_strike(struct world *world)
{
    struct client *client = &world->clients[pick(world, world->client_count)];
    if (!stranger_can_strike(world)) {
        return;
    }
    client->stranger_at = world->fleet.stands ? world->fleet.master : (int)between(world, 2, 4);
    client->stranger_until = least(world->calm_at, world->now + pick(world, 10 * SECOND));
    tell(world, "fault: client %d finds a stranger at host %d", client->number,
         client->stranger_at);
    hinder(world, client->number, ALL, client->stranger_until + SECOND);
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->served && socket->client == client->number &&
            socket->host == client->stranger_at) {
            net_hang_up(world, socket, true);
        }
    }
}

/* A client that may not ask the sentinels for the run id cannot recognize a stranger. */
int stranger_host(const struct client *client)
{
    bool is_blind = client->world->fleet.stands && client->no_epoch;
    return client->world->now < client->stranger_until && !is_blind ? client->stranger_at : -1;
}

/* It is a plain server, or a cluster of one node. */
static void reply_to(struct world *world, struct socket *socket, const struct request *request)
{
    struct model *model = model_open(world->lua, NULL, NULL);
    const struct model_node self = {model, "", 6379, ID, NULL};
    const struct model_slots all = {0, MODEL_SLOTS - 1, &self, NULL};
    const struct model_cluster alone = {&self, 1, &all, 1, false};
    struct model_reply *reply = &world->servers[socket->server].reply;
    struct model_client nobody = {0};
    model_switches(model)->run_id = ID;
    model_switches(model)->cluster = socket->dialled_at % 2 == 0 ? &alone : NULL;
    reply->length = 0;
    model_execute(model, &nobody, request->count, request->words, request->lengths,
                  world->now + 86400 * SECOND, reply);
    net_reply(world, socket, reply->bytes, reply->length);
    model_close(model);
}

bool stranger_executes(struct world *world, struct socket *socket, const struct order *order)
{
    if (socket->stranger_at < 0 || socket->stranger_at != socket->host) {
        return false;
    }
    tell(world, "a stranger <- client %d", socket->client);
    hinder(world, socket->client, ALL, world->now + SECOND);
    if (order->command != COMMAND_OTHER) {
        find(world, "client %d sent a command about lock%d to a stranger", socket->client,
             order->key);
    } else if (word_is(&order->request, 0, "SUBSCRIBE")) {
        net_hang_up(world, socket, true);   /* the fault "stray" is about such inboxes */
    } else if (word_is(&order->request, 0, "PUBSUB")) {   /* other sentinels watch it */
        static const char watched[] = "*2\r\n$18\r\n__sentinel__:hello\r\n:3\r\n";
        net_reply(world, socket, watched, sizeof watched - 1);
    } else {
        reply_to(world, socket, &order->request);
    }
    return true;
}
