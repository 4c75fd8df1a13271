/* With one address, a failover excuses only the leases that a client could not avoid:
 *
 * - those from before the address moved, which the replica may lack;
 * - those that the old master gives on a socket that has worked without a timeout since the move.
 *
 * After a timeout, a new connection would reach the new master. So a client does not acquire or
 * renew a lock on the old master through a socket that it resumes. Nor does it rely on a late reply
 * or a hand-off that arrives there.
 *
 * The library has a known limit: after a redial it tolerates a silence, in which a failover can go
 * unnoticed. The leases that follow are counted, and break the rule only with --strict. */
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/clients/default_leases.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/world.h"

static bool has_timed_out(const struct socket *socket)
{
    return socket->session.catches_up || socket->session.is_stale;
}

static void excuse_lease(struct world *world, struct hand *hand, int server)
{
    int64_t until = kept_until(world, &world->servers[server], hand->key, lock_owner(hand->lock));
    hand->unavoidable_until = most(hand->unavoidable_until, until);
}

void service_note_move(struct world *world)
{
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        if (hand->doing != IDLE) {
            excuse_lease(world, hand, 0);
        }
    }
}

/* Then the client's next ask would get the lock there, whichever server its inbox is on. */
static bool asks_old_master_unavoidably(const struct world *world, int client)
{
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        bool carries_commands = socket->open && socket->route.role == ROLE_COMMANDS;
        if (carries_commands && socket->client == client) {
            return socket->server == OLD_MASTER && !has_timed_out(socket);
        }
    }
    return false;
}

/* The script is still running, so the lease cannot be read yet. Clocks may run 1 % apart. */
void service_note_hand_off(struct world *world, const struct socket *inbox, const char *owner)
{
    if (!world->service.stands || inbox->server != OLD_MASTER) {
        return;
    }

    bool is_excused = !has_timed_out(inbox) || asks_old_master_unavoidably(world, inbox->client);
    struct hand *hand = is_excused ? hand_of(world, owner) : NULL;
    if (hand != NULL) {
        int64_t until = world->now + slewed_most(world, longest_lease_ms(hand) * MS * 101 / 100);
        hand->unavoidable_until = most(hand->unavoidable_until, until);
    }
}

void judge_old_master(struct world *world, const struct socket *socket, const struct order *order)
{
    bool acquires = order->command == COMMAND_ASK || order->command == COMMAND_SET;
    bool wants_lease = acquires || order->command == COMMAND_EXTEND;
    if (!world->service.stands || !wants_lease || order->key == ROUND_KEY) {
        return;
    }

    struct server *old = &world->servers[OLD_MASTER];
    bool has_succeeded =
        old->reply.bytes[0] != '-' && kept_until(world, old, order->key, order->owner) > 0;
    if (has_succeeded && socket->session.is_stale) {
        find(world, "client %d %s lock%d on the old master, through a socket that had timed out",
             socket->client, acquires ? "acquires" : "renews", order->key);
    }

    struct hand *hand = hand_of(world, order->owner);
    if (has_succeeded && hand != NULL && !has_timed_out(socket)) {
        excuse_lease(world, hand, OLD_MASTER);
        world->counts->service.unavoidable += !socket->session.is_tolerated;
        world->counts->service.tolerated += socket->session.is_tolerated;
    }
}

void judge_missing_lease(struct world *world, const struct hand *hand, int64_t until)
{
    if (world->service.stands && hand->forgotten && until > hand->unavoidable_until) {
        find(world, "client %d.%d relies on the old master for lock%d, after a timeout",
             hand->client->number, hand->number, hand->key);
    }
}
