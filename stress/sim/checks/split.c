/* A quorum's lock also lies idle if waiters hold parts of it, and none gets a majority although the
 * other servers are free. They must settle that in a few rounds of giving way, unless a fault
 * hinders one of them. sleeper.c has the rule for a lock of which no waiter holds a part. */
#include "stress/sim/checks/split.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

enum {
    ROUNDS = 3,
    FIRST_PAUSE_US = 40000,    /* before a waiter gives way; it doubles each time */
    LAST_PAUSE_US = 1000000,
    REPLIES_US = 100000,       /* a waiter also waits this long for a slow server */
    TRIPS = 20
};

/* The waiter that a server has granted the lock to; or NULL. */
static const struct hand *waiter_among(struct world *world, const struct holders *holders)
{
    const struct hand *hand = holders->count > 0 ? hand_of(world, holders->all[0].owner) : NULL;
    return hand != NULL && is_waiting(hand) && hand->lined_up ? hand : NULL;
}

static const struct hand *winner_of(const struct world *world, const struct hand *const *waiters)
{
    for (int i = 0; i < world->server_count; i++) {
        int parts = 0;
        for (int j = i; j < world->server_count; j++) {
            parts += waiters[i] != NULL && waiters[j] == waiters[i];
        }
        if (parts >= world->quorum.need) {
            return waiters[i];
        }
    }
    return NULL;
}

/* From when on can waiters have this server's part? */
static int64_t open_at(const struct world *world, const struct server *server,
                       const struct holders *holders)
{
    if (server->gone) {
        return NEVER;
    }
    return holders->count > 0 ? server_true_time(world, server, holders->ends_us) : 0;
}

/* Where other data has replaced the queue, the waiter that gives way can take the part again. */
static bool has_no_line(struct world *world, struct server *server, int lock)
{
    const struct model_key *queue = server_key(world, server, lock, "queue");
    return queue != NULL && !queue->sorted;
}

void split_note(struct world *world, int lock)
{
    const struct hand *waiters[SERVERS] = {NULL};
    int64_t times[SERVERS] = {0};
    bool is_contested = false;
    for (int i = 0; i < world->server_count; i++) {
        struct holders holders;
        holders_read(world, &world->servers[i], lock, &holders);
        waiters[i] = waiter_among(world, &holders);
        times[i] = waiters[i] != NULL ? 0 : open_at(world, &world->servers[i], &holders);
        if (has_no_line(world, &world->servers[i], lock)) {
            times[i] = NEVER;
        }
        is_contested = is_contested || waiters[i] != NULL;
    }

    struct split *split = &world->quorum.splits[lock];
    const struct hand *winner = winner_of(world, waiters);
    bool goes_on = split->since != 0 && split->since <= world->now && winner == split->winner;
    int64_t vacant_at = majority_value(world, times);
    if (!is_contested) {
        *split = (struct split){0};
    } else if (!goes_on || vacant_at > world->now) {
        *split = (struct split){.since = most(vacant_at, world->now), .winner = winner};
    }
}

/* Retries back off during a fault, so it can keep a waiter from asking for a second afterwards. */
static bool may_back_off(const struct hand *hand, int server, int64_t since)
{
    int64_t ended_at = hand->client->hindered_until[server];
    return ended_at > hand->sleeps[server].asked_at && ended_at + SECOND >= since;
}

/* A waiter that cannot ask, or misses a grant, keeps the other waiters from its part. */
static bool has_hindered_waiter(struct world *world, int lock, int64_t since)
{
    for (int i = 0; i < world->client_count * HANDS; i++) {
        const struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        for (int j = 0; j < world->server_count && is_waiting(hand) && hand->key == lock; j++) {
            bool has_fault = is_hindered_on(hand, j, since) || may_back_off(hand, j, since) ||
                             may_miss_messages(hand->client, j, since);
            if (has_fault && !world->servers[j].gone) {
                return true;
            }
        }
    }
    return false;
}

static int64_t allowed_us(const struct world *world, int lock)
{
    int64_t given_up = 0;
    for (int i = 0; i < world->client_count * HANDS; i++) {
        const struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        if (is_waiting(hand) && hand->key == lock) {
            given_up = most(given_up, hand->parts_given_up);
        }
    }

    int64_t pause_us = least(LAST_PAUSE_US, (int64_t)FIRST_PAUSE_US << least(given_up, 8));
    return ROUNDS * pause_us + REPLIES_US + TRIPS * longest_trip_us(world);
}

static void judge_split(struct world *world, int lock)
{
    struct split *split = &world->quorum.splits[lock];
    const int64_t since = split->since;
    bool outlasts_a_hand_off = world->now > since + longest_trip_us(world);
    if (outlasts_a_hand_off && split->winner == NULL && !split->is_counted) {
        split->is_counted = true;
        world->counts->idle.splits++;
    }
    if (!outlasts_a_hand_off || world->now <= since + allowed_us(world, lock)) {
        return;
    }

    split_note(world, lock);   /* a fault or the end of a call may have changed the parts */
    if (split->since == since && has_hindered_waiter(world, lock, since)) {
        split->since = world->now;
    } else if (split->since == since) {
        find(world, "waiters have held parts of lock%d for %lld ms, and none has acquired it", lock,
             (long long)((world->now - since) / MS));
    }
}

void judge_splits(struct world *world)
{
    for (int i = 0; i < LOCKS; i++) {
        const struct split *split = &world->quorum.splits[i];
        if (split->since != 0 && split->since < world->now) {
            judge_split(world, i);
        }
    }
}
