/* The order at a hot key in a quorum. A waiter that has queued on all working servers, and stays
 * there, gets a majority before any call that begins later.
 *
 * The manual promises that as far as the servers' clocks agree, because a place in line is the time
 * of one server. So a later call may come first only if it has the earlier score, and began within
 * the difference of the clocks. */
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/clients/hot.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

static int count_tickets(struct world *world, const struct hand *hand)
{
    int count = 0;
    for (int i = 0; i < world->server_count; i++) {
        struct server *server = &world->servers[i];
        const char *owner = lock_owner_on(hand, i);
        const struct model_key *queue = server_key(world, server, HOT_KEY, "queue");
        count += place_in_line(queue, owner) > 0 && is_heard(server, owner);
    }
    return count;
}

static int count_parts(const struct world *world, const struct hand *hand)
{
    int count = 0;
    for (int i = 0; i < world->server_count; i++) {
        const struct holders *holders = &world->servers[i].places[HOT_KEY].holders;
        count += holder_find(holders, lock_owner_on(hand, i)) != NULL;
    }
    return count;
}

static int64_t clock_spread_us(const struct world *world)
{
    int64_t earliest = NEVER;
    int64_t latest = 0;
    for (int i = 0; i < world->server_count; i++) {
        earliest = least(earliest, server_clock(&world->servers[i], world->now));
        latest = most(latest, server_clock(&world->servers[i], world->now));
    }
    return latest - earliest;
}

/* A waiter that was granted a part may give way, and one that steps out gives up its turn. */
static bool stays_in_line(const struct hand *hand)
{
    return is_waiting(hand) && hand->key == HOT_KEY && hand->queued_at != 0 && all_is_well(hand) &&
           !hand->stepped_out && hand->served_at == NEVER;
}

static void judge_turn(struct world *world, const struct hand *served)
{
    for (int i = 0; i < world->client_count * HANDS; i++) {
        const struct hand *other = &world->clients[i / HANDS].hands[i % HANDS];
        if (other == served || !stays_in_line(other) || other->queued_at >= served->began_at) {
            continue;
        }

        bool has_slower_clock = served->score > 0 && served->score <= other->score &&
                                served->began_at - other->queued_at <= clock_spread_us(world);
        if (!has_slower_clock) {
            find(world, "client %d.%d has overtaken client %d.%d, which stayed in line",
                 served->client->number, served->number, other->client->number, other->number);
        }
    }
}

void judge_quorum_turn(struct world *world, const struct order *order, const struct scene *scene)
{
    struct hand *asker = order->command == COMMAND_ASK ? hand_of(world, order->owner) : NULL;
    if (asker != NULL && asker->queued_at == 0 && order->has_ticket &&
        count_tickets(world, asker) == servers_of_a_lock(world)) {
        asker->queued_at = world->now;
    }

    const struct holder *holder = &scene->after.all[0];
    bool is_new = scene->after.count > 0 && holder_find(&scene->before, holder->owner) == NULL;
    const struct hand *served = is_new ? holder->hand : NULL;
    if (served != NULL && is_waiting(served) && all_is_well(served) &&
        count_parts(world, served) == world->quorum.need) {
        judge_turn(world, served);
    }
}
