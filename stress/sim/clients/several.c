/* dlock_acquire_all: a client that blocks uses one hand for each key. Afterwards each hand extends
 * and releases its lock by itself. */
#include "stress/sim/clients/client.h"
#include "stress/sim/clients/handles.h"
#include "stress/sim/clients/several.h"
#include "stress/sim/clients/default_leases.h"
#include "stress/sim/world/world.h"

/* The first hand is prepared. The others get the same options, and keys in any order. */
void several_acquire(struct client *client)
{
    struct world *world = client->world;
    struct hand *first = &client->hands[0];
    const char *keys[HANDS];
    int count = (int)between(world, 2, world->lock_count);
    int step = one_in(world, 2) ? 1 : world->lock_count - 1;
    bool answer;
    /* A lease that is too short to be renewed would make the call start again forever. */
    first->options.expiry_ms = most(first->options.expiry_ms, QUICK_MS);
    first->options.on_lost = NULL;   /* it would get the same `user` for all */
    for (int i = 0; i < count; i++) {
        struct hand *hand = &client->hands[i];
        handle_move(hand, &client->locks[i]);
        hand->server = first->server;
        hand->key = (first->key + i * step) % world->lock_count;
        hand->options = first->options;
        hand->names_no_lease = first->names_no_lease;
        hand_prepare(hand, ASKS_SEVERAL);
        keys[i] = lock_name(hand->key);
    }
    const dlock_options options = call_options(first);
    if (one_in(world, 16)) {
        const char *const twice[] = {keys[0], keys[0]};
        if (dlock_acquire_all(hand_factory(first), client->locks, twice, 2, &options) ||
            dlock_why(first->lock)->code != DLOCK_ARGUMENT) {
            find(world, "client %d may ask for one key twice", client->number);
        }
    }
    answer = dlock_acquire_all(hand_factory(first), client->locks, keys, (size_t)count, &options);
    client->blocked_at = world->now;
    for (int i = 0; i < count; i++) {
        hand_told(client->hands[i].lock, answer, &client->hands[i]);
    }
}

/* A deadlock needs a client that waits for one key while it holds a later one. The wait after a
 * restart ends by itself. */
void judge_key_order(const struct hand *hand)
{
    const struct client *client = hand->client;
    for (int i = 0; i < client->hand_count && hand->state == STATE_REST && !hand->is_deferred;
         i++) {
        const struct hand *other = &client->hands[i];
        if (other->doing == ASKING && other->key > hand->key && other->state == STATE_HELD) {
            find(client->world, "client %d waits for lock%d while it holds lock%d", client->number,
                 hand->key, other->key);
        }
    }
}
