/* dlock_adopt: one client forgets a lock, and a client that blocks continues with it. */
#include "stress/sim/clients/adoption.h"
#include "stress/sim/clients/client.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/clients/default_leases.h"
#include "stress/sim/world/world.h"

void adoption_offer(const struct hand *hand)
{
    struct world *world = hand->client->world;
    struct client *taker = &world->clients[pick(world, world->client_count)];
    struct offer *offer = &taker->offer;
    if (!taker->alive || !taker->blocks || taker->hands[0].doing != IDLE ||
        lock_valid_until(hand) == 0) {
        return;
    }
    *offer = (struct offer){.server = hand->server,
                            .key = hand->key,
                            .options = hand->options,
                            .fence = dlock_fence(hand->lock)};
    memcpy(offer->owner, dlock_owner(hand->lock), sizeof offer->owner);
    offer->options.auto_renew = world->slew.ppm != 0;
    offer->options.max_hold_ms = 0;
    offer->options.on_lost = NULL;
    taker->hands[0].acts_at = world->now + pick(world, hand->options.expiry_ms * MS);
    taker->waits_until = least(taker->waits_until, taker->hands[0].acts_at);
}

/* A lock is adopted as it is, and only if the server still keeps it for that owner. */
void judge_adoption(const struct hand *hand, const struct offer *offer, int64_t kept, int code)
{
    struct world *world = hand->client->world;
    int64_t needed_us = hand->options.margin_ms * MS + QUICK_MS * MS;
    if (hand->struck || world->servers[hand->server].haunted) {
        return;
    }
    if (code == DLOCK_OK && dlock_fence(hand->lock) != offer->fence) {
        find(world, "client %d has adopted lock%d with another fence", hand->client->number,
             hand->key);
    } else if (code != DLOCK_OK && kept > world->now + 2 * needed_us && all_is_well(hand)) {
        find(world, "client %d cannot adopt lock%d, which has not expired", hand->client->number,
             hand->key);
    }
}

bool adoption_try(struct hand *hand)
{
    struct world *world = hand->client->world;
    struct offer offer = hand->client->offer;
    int64_t kept;
    bool answer;
    hand->client->offer.owner[0] = 0;
    hand->server = offer.server;
    if (offer.owner[0] == 0 || hand_factory(hand) == NULL) {
        return false;
    }
    hand->key = offer.key;
    hand->options = offer.options;
    default_lease_draw(hand);
    hand_prepare(hand, ASKS_ADOPTION);
    const dlock_options options = call_options(hand);
    kept = kept_until(world, &world->servers[hand->server], hand->key, offer.owner);
    answer =
        dlock_adopt(hand_factory(hand), hand->lock, lock_name(hand->key), offer.owner, &options);
    world->counts->adopted += answer;
    judge_adoption(hand, &offer, kept, dlock_why(hand->lock)->code);
    hand_told(hand->lock, answer, hand);
    return true;
}
