/* Who waits asks again now and then. Not too late: nobody sleeps beside a free lock. Whoever was
 * first in line when he last asked has it soon after it became free, in whatever way that came
 * about and whoever failed to wake him. He can ask, so that only what keeps him from that is an
 * excuse: not his inbox, nor a lost message, nor an operator. */
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/server.h"
#include "stress/sim/checks/sleeper.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/world/world.h"

/* The next check, and time for its round trips. */
static int64_t wakes_us(void)
{
    return waiter_check_us() + 500 * MS;
}

void judge_first(struct world *world, struct hand *hand, bool first)
{
    hand->first_at = first ? world->now : 0;
    hand->wakes_by = NEVER;
}

void judge_free(struct world *world, struct server *server, int lock)
{
    const struct model_key *queue = server_key(world, server, lock, "queue");
    struct holders holders;
    holders_read(world, server, lock, &holders);
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        int64_t fits_at;
        if (hand->doing != ASKING || hand->first_at == 0 || hand->server != server->number ||
            hand->key != lock) {
            continue;
        }
        /* A writer may have got an earlier place back. */
        fits_at = holders_fit_at(
            &holders, place_in_line(queue, lock_owner(hand->lock)) == 1 ? hand->limit : 1);
        if (fits_at == 0 || holder_find(&holders, lock_owner(hand->lock)) != NULL) {
            hand->wakes_by = least(hand->wakes_by, world->now + wakes_us());
        } else {
            int64_t lapses_at = server_true_time(world, server, fits_at);
            hand->wakes_by = lapses_at < NEVER ? lapses_at + wakes_us() : NEVER;
        }
    }
}

void judge_sleeper(struct world *world, struct hand *hand)
{
    if (hand->doing != ASKING || world->now <= hand->wakes_by) {
        return;
    }
    if (is_waiting(hand) && !hand->client->hurries && !is_hindered(world, hand, hand->first_at)) {
        find(world, "client %d.%d sleeps beside lock%d, which has been free for %d ms",
             hand->client->number, hand->number, hand->key, (int)(wakes_us() / MS));
    }
    judge_first(world, hand, false);
}
