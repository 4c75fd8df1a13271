/* A plain URL has no electors. Its client waits for the replica, and after a miss for one second
 * more. If the replica has left, it then connects again. So after a switchover, no connection that
 * has counted the replica goes on acquiring on the old master.
 *
 * After a crash or a switchover, the new master may lack only these leases:
 *
 * - one that ends within 2 s;
 * - that of an acquire whose wait_ms has ended, because no call fails for want of a replica;
 * - one from a connection to the old master whose first count came after the replica had left.
 *
 * confirmation.c applies these excuses. The numbers are repeated here, as there. */
#include "stress/sim/checks/confirmation.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/world.h"

enum {
    RECOUNT_US = 5000000,   /* a write that comes this long after a count brings a new one */
    OUTLIVES_US = 1000000,
    SHORT_US = 2000000
};

static void note_count(const struct world *world, struct socket *socket)
{
    if (world->managed.moved_at == 0) {
        socket->saw_replica = true;
    } else if (socket->missed_at == 0) {
        socket->missed_at = world->now;
    }
}

static bool has_overstayed(const struct world *world, const struct socket *socket)
{
    const int64_t slack_us = SLACK_US + 2 * longest_trip_us(world);
    if (socket->missed_at != 0) {
        return world->now > socket->missed_at + OUTLIVES_US * 101 / 100 + slack_us;
    }
    return world->now > world->managed.moved_at + RECOUNT_US * 101 / 100 + slack_us;
}

void judge_plain_command(struct world *world, struct socket *socket, const struct order *order)
{
    const bool acquires = order->command == COMMAND_ASK || order->command == COMMAND_SET;
    if (order->counts_replicas) {
        note_count(world, socket);
    } else if (acquires && socket->server == OLD_MASTER && socket->saw_replica &&
               has_overstayed(world, socket)) {
        find(world, "client %d goes on acquiring on the old master, after a switchover",
             socket->client);
    }
}

static bool has_never_seen_replica(const struct client *client)
{
    const struct world *world = client->world;
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        if (socket->open && socket->client == client->number &&
            socket->route.role == ROLE_COMMANDS) {
            return socket->server == OLD_MASTER && !socket->saw_replica && socket->missed_at != 0;
        }
    }
    return false;
}

bool plain_lease_is_excused(const struct hand *hand)
{
    const struct world *world = hand->client->world;
    const bool is_short = lock_safe_until(hand) <= world->now + SHORT_US * 101 / 100;
    return wait_has_ended(hand) || is_short || has_never_seen_replica(hand->client);
}
