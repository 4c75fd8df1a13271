/* What answers at an address that is not our server's: an empty Redis that would grant any lock, a
 * sentinel of another set with a higher epoch, a node of another cluster, a useless pod, an empty
 * replica, or a server that wants a login. */
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

#define ID "eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee"
#define MASTER_ID "dddddddddddddddddddddddddddddddddddddddd"
#define REPLICA_ID "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

static void reply_as_stranger(struct world *world, struct socket *socket, const struct order *order)
{
    const struct request *request = &order->request;
    static const struct model_master master = {MASTER_NAME, "host9", 6379, 1000};
    struct model *model = model_open(world->lua, NULL, NULL);
    const struct model_node self = {model, "", 6379, ID, NULL};
    const struct model_slots all = {0, MODEL_SLOTS - 1, &self, NULL};
    const struct model_cluster alone = {&self, 1, &all, 1, false};
    bool is_foreign_master = world->fleet.stands && socket->route.address.pod == FOREIGN_MASTER;

    struct model_switches *switches = model_switches(model);
    switches->run_id = is_foreign_master ? MASTER_ID : ID;
    switches->master_id = MASTER_ID;
    switches->watched = true;
    switches->no_info = socket->no_info;
    switches->read_only = socket->route.is_replica;
    if (socket->route.is_replica) {
        switches->run_id = REPLICA_ID; /* a stranger that gets its address is another process */
    } else {
        switches->cluster = world->cluster.stands ? &alone : NULL;
        switches->master = socket->server >= SENTINEL ? &master : NULL;
    }

    struct model_reply *reply = &world->servers[socket->server].reply;
    struct model_client nobody = {0};
    if (!scout_executes(world, socket, order, switches)) {
        reply->length = 0;
        model_execute(model, &nobody, request->count, request->words, request->lengths,
                      world->now + 86400 * SECOND, reply);
        net_reply(world, socket, reply->bytes, reply->length);
    }
    model_close(model);
}

static bool is_about_subscriptions(const struct request *request)
{
    return word_is(request, 0, "SUBSCRIBE") || word_is(request, 0, "UNSUBSCRIBE") ||
           word_is(request, 0, "PING");
}

/* Subscriptions must outlast a command, so our server's model keeps them. It sends no message to a
 * connection of MODEL_STRANGER. */
static void reply_as_subscribed(struct world *world, struct socket *socket,
                                const struct request *request)
{
    struct server *server = &world->servers[socket->server];
    server->reply.length = 0;
    model_execute(server->model, &socket->model, request->count, request->words, request->lengths,
                  server_clock(server, world->now), &server->reply);
    net_reply(world, socket, server->reply.bytes, server->reply.length);
}

static const char *squatter_name(const struct route *route)
{
    if (route->is_replica) {
        return "an empty replica at an address";
    }
    return route->address.variant >= VARIANT_FROZEN ? "a useless address"
                                                    : "a stranger at an address";
}

bool squatter_executes(struct world *world, struct socket *socket, const struct order *order)
{
    static const char loading[] = "-LOADING Redis is loading the dataset in memory\r\n";
    static const char locked[] = "-NOAUTH Authentication required.\r\n";
    const struct request *request = &order->request;
    int variant = socket->route.address.variant;
    if (!socket->route.is_squatted) {
        return false;
    }

    tell(world, "%s of name %d <- client %d: %.*s", squatter_name(&socket->route),
         socket->route.address.pod, socket->client, (int)request->lengths[0], request->words[0]);
    if (variant == VARIANT_FROZEN || variant == VARIANT_MUTE) {
        return true;
    }

    if (variant >= VARIANT_REFUSING && net_carries_requests(socket)) {
        world->clients[socket->client].knowledge.was_misdirected = true;
    }

    if (variant == VARIANT_LOADING) {
        net_reply(world, socket, loading, sizeof loading - 1);
    } else if (variant == VARIANT_LOCKED) {
        net_reply(world, socket, locked, sizeof locked - 1);
    } else if (is_about_subscriptions(request)) {
        reply_as_subscribed(world, socket, request);
    } else if (socket->route.is_replica) {
        judge_replica_command(world, order);
        reply_as_stranger(world, socket, order);
    } else {
        judge_squatted_command(world, socket, order);
        reply_as_stranger(world, socket, order);
    }
    return true;
}
