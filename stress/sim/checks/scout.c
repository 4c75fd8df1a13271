/* A scout is a client's short connection to a new address of a name. The client may stay at the old
 * address only if the scout has found that the new one does not work, or leads to the same server.
 *
 * Here every address of a name leads to the same data. In a real move, only the scout finds another
 * server at the new address: one with another run id, and without the client's subscription. */
#include "stress/sim/checks/excuses.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/world.h"

#define OTHER_ID "cccccccccccccccccccccccccccccccccccccccc"

enum { REPLY_MAX = 1000 };

/* The whole reply of Redis 7.0; the model's has only two fields. */
static void reply_to_hello(struct world *world, struct socket *socket,
                           const struct model_switches *switches)
{
    const char *mode = switches->cluster != NULL ? "cluster" : "standalone";
    const char *role = switches->read_only ? "replica" : "master";

    char reply[LINE_LENGTH];
    int length = snprintf(reply, sizeof reply,
                          "*14\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$6\r\n7.0.15\r\n"
                          "$5\r\nproto\r\n:2\r\n$2\r\nid\r\n:3\r\n$4\r\nmode\r\n$%zu\r\n%s\r\n"
                          "$4\r\nrole\r\n$%zu\r\n%s\r\n$7\r\nmodules\r\n*0\r\n",
                          strlen(mode), mode, strlen(role), role);
    tell(world, "the scout of client %d finds a %s", socket->client, role);
    net_reply(world, socket, reply, (size_t)length);
    socket->route.says_stay = socket->route.says_stay || switches->read_only;
}

static void reply_no_subscriber(struct world *world, struct socket *socket,
                                const struct request *request)
{
    char reply[LINE_LENGTH];
    int length = snprintf(reply, sizeof reply, "*2\r\n$%zu\r\n%.*s\r\n:0\r\n", request->lengths[2],
                          (int)request->lengths[2], request->words[2]);
    tell(world, "the scout of client %d finds no subscriber", socket->client);
    net_reply(world, socket, reply, (size_t)length);
}

/* Has the name really moved since it gave the address of the client's command connection? */
static bool is_elsewhere(const struct world *world, const struct socket *scout)
{
    int pod = scout->route.address.pod;
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        const struct route *route = &socket->route;
        bool is_its_own = socket->open && socket->client == scout->client &&
                          route->role == ROLE_COMMANDS && route->address.pod == pod;
        if (is_its_own && route->address.generation < world->names.pods[pod].apart_from) {
            return true;
        }
    }
    return false;
}

/* A call on a quorum ends when a majority has replied. Nothing then drives the scout of a slower
 * server until the next call, so the client learns of the move one call later. */
static void note_slow_scout(struct world *world, const struct socket *scout)
{
    bool has_rested = world->quorum.need > 0 && world->now - scout->dialled_at > REFRESH_US;
    for (int i = 0; i < world->socket_count && has_rested; i++) {
        struct socket *other = &world->sockets[i];
        if (other->client == scout->client &&
            other->route.address.pod == scout->route.address.pod) {
            other->route.has_slow_scout = true;
        }
    }
}

bool scout_executes(struct world *world, struct socket *socket, const struct order *order,
                    struct model_switches *switches)
{
    const struct request *request = &order->request;
    if (socket->route.role != ROLE_SCOUT) {
        return false;
    }

    if (order->command != COMMAND_OTHER || word_is(request, 0, "SUBSCRIBE")) {
        find(world, "client %d uses its scout for more than a look at the server", socket->client);
    }

    if (word_is(request, 0, "HELLO")) {
        note_slow_scout(world, socket);
        reply_to_hello(world, socket, switches);
        return true;
    }
    if (!is_elsewhere(world, socket)) {
        return false;
    }

    switches->run_id = OTHER_ID;
    bool counts = word_is(request, 0, "PUBSUB") && !switches->no_pubsub;
    if (counts) {
        reply_no_subscriber(world, socket, request);
    }
    return counts;
}

void scout_replied(struct socket *socket, const struct order *order,
                   const struct model_reply *reply)
{
    if (socket->route.role != ROLE_SCOUT) {
        return;
    }

    char text[REPLY_MAX];
    (void)snprintf(text, sizeof text, "%.*s", (int)reply->length, reply->bytes);
    bool has_run_id = strstr(text, "run_id:") != NULL && strstr(text, OTHER_ID) == NULL;
    bool is_subscribed = word_is(&order->request, 0, "PUBSUB") && strstr(text, "\n:1\r") != NULL;
    bool is_redirected = strncmp(text, "-MOVED", 6) == 0 || strncmp(text, "-ASK", 4) == 0;
    bool fails_locks = word_is(&order->request, 0, "EVAL") && text[0] == '-' && !is_redirected;
    socket->route.says_stay = socket->route.says_stay || has_run_id || is_subscribed || fails_locks;
}

static bool has_met_a_fault(const struct world *world, const struct socket *scout)
{
    const struct client *client = &world->clients[scout->client];
    int64_t held_until = most(scout->up.held_until, scout->down.held_until);
    bool was_delayed = held_until > scout->connects_at + LOGIN_MOST_US;
    return scout->connect_errno != 0 || scout->route.is_squatted || !net_is_sound(scout) ||
           was_delayed || client->disturbed_until[scout->server] > scout->dialled_at;
}

/* A move needs a new connection. During a slow lookup, attempts that had no address to dial may
 * have used up the limit on connections, although the judge has seen none of them. */
static void move_delay(struct world *world, const struct socket *scout)
{
    int64_t ended_at = world->clients[scout->client].knowledge.slow_lookup_at;
    if (ended_at != 0 && world->now < ended_at + SECOND) {
        hinder_dial(world, scout->client, scout->server, ended_at + SECOND);
    }
}

void scout_ends(struct world *world, const struct socket *socket)
{
    world->counts->harm.scouts++;
    if (socket->heard > 0 && !socket->route.says_stay) {
        move_delay(world, socket);
    }
    if (!socket->route.says_stay && !has_met_a_fault(world, socket)) {
        return;
    }

    for (int i = 0; i < world->socket_count; i++) {
        struct socket *other = &world->sockets[i];
        bool has_its_name = other->route.address.pod == socket->route.address.pod;
        if (other->client == socket->client && has_its_name) {
            other->route.late_asks = 0;
        }
    }
}
