/* In all lives, an ask waits only on a young server. A call that has had to wait may outlast its
 * wait_ms, but only by that second and the time for a reply.
 *
 * In a life whose one fault is a restart:
 *
 * - The server grants nothing until a second after the first ask that it has made wait. Redis 6.2
 *   can restore the mark from a snapshot, so there each factory must wait for its own second.
 * - No factory waits for longer, and the wait ends no call with BUSY or TIMEOUT.
 *
 * The numbers are repeated here, so that a change of the library shows. */
#include "stress/sim/checks/grace.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/faults/restarts.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/world.h"

enum {
    PERIOD_US = 1100000,
    DRIFT_US = 13000,   /* of that second; clocks also round */
    YOUNG_US = 60000000,
    UPTIME_US = 1000000,   /* a server counts whole seconds */
    REPLY_US = 200000,   /* a call awaits the reply to its next ask this long, plus 3 round trips */
    TIMEOUT_US = 1000000,
    WAIT_US = 250000   /* an ask can be queued after a WAIT */
};

static bool has_replied(const struct server *server, const char *reply)
{
    return server->reply.length == strlen(reply) &&
           memcmp(server->reply.bytes, reply, strlen(reply)) == 0;
}

bool is_deferred(const struct server *server)
{
    return has_replied(server, "*1\r\n:7\r\n");
}

bool may_be_young(const struct world *world, const struct server *server)
{
    const int64_t young_us = slewed_most(world, YOUNG_US + YOUNG_US / 100 + UPTIME_US);
    return process_started_at(world, server) >= world->now - young_us;
}

bool is_young(const struct world *world, const struct server *server)
{
    const int64_t young_us = slewed_least(world, YOUNG_US - YOUNG_US / 100);
    return process_started_at(world, server) >= world->now - young_us;
}

/* -------------------------------------------------------------------------------- what happened */

static void note_first(const struct world *world, int64_t *at)
{
    *at = *at != 0 ? *at : world->now;
}

static struct hand *asker_of(struct world *world, const struct socket *socket, const char *owner)
{
    for (int i = 0; i < ROUND_CALLS; i++) {
        struct hand *hand = &world->clients[socket->client].round_hands[i];
        if (hand->doing == ASKING && strcmp(lock_owner(hand->lock), owner) == 0) {
            return hand;
        }
    }
    return hand_of(world, owner);
}

void deferral_note(struct world *world, const struct server *server, const struct socket *socket,
                   const struct order *order)
{
    struct restart_counts *counts = &world->counts->restarts;
    counts->marks_found += order->seeks_mark && has_replied(server, ":1\r\n");
    if (!is_deferred(server)) {
        return;
    }

    counts->deferred++;
    world->clients[socket->client].last_deferred_at = world->now;
    struct hand *hand = asker_of(world, socket, order->owner);
    if (hand != NULL) {
        note_first(world, &hand->deferred_at);
    }
    if (server->number < SERVERS) {
        note_first(world, &world->clients[socket->client].deferred_at[server->number]);
    }
    if (server->number == world->restarts.server) {
        note_first(world, &world->restarts.deferred_at);
    }
}

bool may_repeat_undos(const struct world *world, const struct client *client)
{
    const int64_t over_at = client->last_deferred_at + PERIOD_US + WAIT_US + SLACK_US;
    return client->last_deferred_at != 0 && world->now <= over_at + 4 * longest_trip_us(world);
}

void deferrals_forget(struct world *world, const struct server *server)
{
    world->restarts.deferred_at = 0;
    for (int i = 0; i < world->client_count; i++) {
        world->clients[i].deferred_at[server->number] = 0;
    }
}

/* ------------------------------------------------------------------------------------- commands */

static bool has_waited(const struct world *world, const struct socket *socket)
{
    const struct restarts *restarts = &world->restarts;
    const int64_t own_at = world->clients[socket->client].deferred_at[restarts->server];
    const int64_t began_at = restarts->is_redis_7 ? restarts->deferred_at : own_at;
    return began_at != 0 && world->now >= began_at + PERIOD_US - DRIFT_US;
}

static void judge_early_grants(struct world *world, const struct socket *socket,
                               const struct order *order, const struct scene *scene)
{
    for (int i = 0; i < scene->after.count && !scene->puts_back; i++) {
        const char *owner = scene->after.all[i].owner;
        if (holder_find(&scene->before, owner) == NULL) {
            find(world, "%s is granted lock%d after a restart, before client %d has waited",
                 owner_tail(owner), order->key, socket->client);
        }
    }
}

/* The hand's ask has had to wait, or its last one has. All calls of a factory share one wait.
 * Between its calls, a blocking client reads no reply, and so cannot begin that wait. */
static void judge_wait(struct world *world, const struct server *server, const struct hand *hand)
{
    const int64_t deferred_at = hand->client->deferred_at[server->number];
    const int64_t began_at = hand->client->blocks ? most(deferred_at, hand->began_at) : deferred_at;
    const int64_t most_us = PERIOD_US + WAIT_US + SLACK_US + 4 * longest_trip_us(world);
    if (deferred_at != 0 && world->now > began_at + most_us) {
        find(world, "client %d.%d waits for %lld ms on a young server", hand->client->number,
             hand->number, (long long)((world->now - began_at) / MS));
    }
}

void judge_grace(struct world *world, const struct server *server, const struct socket *socket,
                 const struct order *order, const struct scene *scene)
{
    const bool has_crashed = is_one_restart(world) && world->restarts.crashed_at > 0 &&
                             server->number == world->restarts.server;
    if (is_deferred(server) && socket->model.machine == MODEL_SERVER &&
        !may_be_young(world, server)) {
        find(world, "client %d must wait for a server that is not young", socket->client);
    }
    if (has_crashed && is_young(world, server) && !has_waited(world, socket)) {
        judge_early_grants(world, socket, order, scene);
    }

    struct hand *hand = hand_of(world, order->owner);
    if (hand == NULL || server->reply.bytes[0] == '-') {
        return;
    }
    if (has_crashed && order->command == COMMAND_ASK &&
        (hand->is_deferred || is_deferred(server))) {
        judge_wait(world, server, hand);
    }
    hand->is_deferred = is_deferred(server);
}

/* ---------------------------------------------------------------------------------------- calls */

/* The keys of a batch may meet young servers one after another. */
static int64_t call_deferred_at(const struct hand *hand)
{
    const struct client *client = hand->client;
    const bool is_round = hand->key == ROUND_KEY;
    const struct hand *batch = is_round ? client->round_hands : client->hands;
    const int count = hand->asks != ASKS_SEVERAL ? 0 : is_round ? ROUND_CALLS : client->hand_count;

    int64_t at = hand->deferred_at;
    for (int i = 0; i < count; i++) {
        at = most(at, batch[i].deferred_at);
    }
    return at >= hand->began_at ? at : 0;
}

int64_t grace_ends_at(const struct hand *hand)
{
    const int64_t deferred_at = call_deferred_at(hand);
    return deferred_at != 0 ? deferred_at + PERIOD_US + DRIFT_US : 0;
}

/* The second begins when the client reads the reply. A fault can delay that until wait_ms ends, and
 * can make each of the three round trips as long as a timeout. */
int64_t deferred_wait_us(const struct hand *hand)
{
    const struct world *world = hand->client->world;
    const int64_t deferred_at = call_deferred_at(hand);
    if (deferred_at == 0) {
        return 0;
    }

    int64_t read_us = deferred_at - hand->began_at;
    if (is_hindered(world, hand, deferred_at)) {
        read_us = most(read_us, hand->options.wait_ms * MS) + 3 * TIMEOUT_US;
    }
    return read_us + PERIOD_US + REPLY_US + 4 * longest_trip_us(world);
}

void judge_deferred_acquire(struct world *world, const struct hand *hand, int code)
{
    const bool blames_holder = code == DLOCK_BUSY || code == DLOCK_TIMEOUT;
    if (is_one_restart(world) && hand->is_deferred && blames_holder) {
        find(world, "client %d.%d is told of a holder, and has only waited on a young server",
             hand->client->number, hand->number);
    }
}
