/* Once all is well, an acquire ends as it would on a new factory: it gets a real lock, unless the
 * lock is busy or the call is cancelled.
 *
 * The library documents two differences, in which the call of a round may fail. Even then it must
 * not go on without the lock:
 *
 * - A single server has become a replica, and has kept the client's connection.
 * - A client that blocks reads an old warning of a failover, and that sentinel is gone. */
#include "stress/sim/checks/recovery.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/world.h"

enum { COLD_TRIPS = 16 };   /* to find the server, connect, log in and load the scripts */

int64_t fair_wait_ms(const struct world *world)
{
    return (AWAITS_US + SLACK_US + COLD_TRIPS * longest_trip_us(world)) / MS;
}

void recovery_note_command(struct world *world, const struct socket *socket)
{
    bool learns_of_failovers = world->fleet.stands || world->cluster.stands;
    bool is_demoted = socket->model.machine == MODEL_REPLICA && socket->route.role == ROLE_COMMANDS;
    if (learns_of_failovers || !is_demoted) {
        return;
    }

    for (int i = 0; i < ROUND_CALLS; i++) {
        struct hand *hand = &world->clients[socket->client].round_hands[i];
        hand->misled |= hand->doing == ASKING && hand->server == socket->server;
    }
}

static bool obeys_a_dead_sentinel(const struct hand *hand)
{
    const struct client *client = hand->client;
    const struct world *world = client->world;
    for (int i = 0; i < SENTINELS && client->blocks && !client->has_renewer; i++) {
        bool is_gone = world->now < world->servers[SENTINEL + i].down_until;
        if (is_gone && hand->began_at < client->warned_until[i]) {
            return true;
        }
    }
    return false;
}

/* all_is_well would excuse any pause and any replica, which is where old evidence shows. */
static bool is_judged(const struct hand *hand)
{
    const struct world *world = hand->client->world;
    bool has_time = hand->options.wait_ms <= 0 || hand->options.wait_ms >= fair_wait_ms(world);
    return has_time && (hand->key == ROUND_KEY ? faults_are_over(hand) : all_is_well(hand));
}

static bool may_fail(const struct hand *hand, int code)
{
    bool has_timed_out = code == DLOCK_TIMEOUT && hand->options.wait_ms > 0;
    if (hand->key != ROUND_KEY) {
        return code == DLOCK_BUSY || code == DLOCK_CANCELLED || has_timed_out;
    }
    return code == DLOCK_UNREACHABLE && (hand->misled || obeys_a_dead_sentinel(hand));
}

void judge_recovery(const struct hand *hand, int code, bool is_degraded)
{
    struct world *world = hand->client->world;
    if (!is_judged(hand)) {
        return;
    }

    world->counts->rounds.judged += hand->key == ROUND_KEY;
    if (is_degraded) {
        find(world, "client %d.%d goes on without the lock, although all goes well",
             hand->client->number, hand->number);
    } else if (code != DLOCK_OK && !may_fail(hand, code)) {
        find(world, "client %d.%d was told that it cannot have the lock, although all goes well",
             hand->client->number, hand->number);
    }
}
