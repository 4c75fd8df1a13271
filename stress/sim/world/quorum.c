/* Independent servers, of which a majority keeps each lock, and the rules for them. Each server by
 * itself is judged by usher.c. */
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/faults/quorum_restart.h"
#include "stress/sim/world/server.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/world.h"

enum {
    FAR_US = 60000,
    HOLDERS_SCORE = 1    /* a holder that lacks a server queues there ahead of all waiters  */
};

/* -------------------------------------------------------------------------------------- servers */

void quorum_restart(struct world *world, struct server *server, int64_t at)
{
    server->started_at = at;
    (void)snprintf(server->run_id, sizeof server->run_id, "%d%039lld", server->number,
                   (long long)llabs(at));
    int64_t abstain_us = slewed_most(world, world->quorum.abstain_ms * MS * 51 / 50);
    hinder(world, ALL, server->number, at + abstain_us + 3 * SECOND);
}

/* In some lives a minority is gone for good: it refuses connections, or never replies. */
void quorum_begin(struct world *world, int scale_ms)
{
    struct quorum *quorum = &world->quorum;
    int64_t skew_us = world->hot.stands ? world->hot.skew_us : one_in(world, 2) ? MS : 0;
    bool is_hot_from_the_start = world->hot.stands && world->strict_at == 0;
    int gone = one_in(world, 2) ? 0 : (int)between(world, 1, quorum->need - 1);
    quorum->is_far = !world->hot.stands && scale_ms >= 2 * FAR_LEASE_MS && one_in(world, 2);
    quorum->abstain_ms = one_in(world, 2) ? 0 : LONGEST * scale_ms;
    world->strict_at += world->strict_at > 0 ? 4 * SECOND : 0;   /* uptimes are rounded */
    world->ends_at += is_hot_from_the_start ? 0 : 4 * SECOND;
    for (int i = 0; i < world->server_count; i++) {
        struct server *server = &world->servers[i];
        server->clock_us =
            skew_us > 0 ? world->servers[0].clock_us + pick(world, skew_us) : server->clock_us;
        server->latency_us += quorum->is_far ? pick(world, FAR_US) : 0;
        quorum_restart(world, server, -1000 * SECOND);
    }
    rolling_begin(world);

    bool needs_all = quorum->only_rolls || world->has_passwords;
    while (gone-- > 0 && world->is_allowed[FAULT_MINORITY] && !needs_all) {
        struct server *server = &world->servers[pick(world, world->server_count)];
        server->gone = one_in(world, 2) ? GONE_REFUSING : GONE_SILENT;
        world->counts->faults[FAULT_MINORITY]++;
        tell(world, "fault: server %d is gone for good", server->number);
    }
}

int servers_of_a_lock(const struct world *world)
{
    int count = 0;
    for (int i = 0; i < world->server_count; i++) {
        count += world->servers[i].gone == THERE;
    }
    return world->quorum.need > 0 ? count : 1;
}

int64_t majority_value(const struct world *world, int64_t *values)
{
    for (int i = 1; i < world->server_count; i++) {
        for (int j = i; j > 0 && values[j] < values[j - 1]; j--) {
            int64_t swapped = values[j];
            values[j] = values[j - 1];
            values[j - 1] = swapped;
        }
    }
    return values[world->quorum.need - 1];
}

/* -------------------------------------------------------------------------------------- holders */

void quorum_strike(struct world *world, const struct server *server, int lock)
{
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        if (lock == ALL || hand->key == lock) {
            hand->struck = true;
            hand->struck_on[server->number] = true;
        }
    }
}

/* Faults outside the promise can remove a break's mark, or make it look old. */
void quorum_broken(struct world *world, int lock, int64_t began_at)
{
    const int64_t *pace_us = world->pace_us;
    if (world->quorum.need == 0 ||
        pace_us[FAULT_LOSE] + pace_us[FAULT_FAILOVER] + pace_us[FAULT_CLOCK_AHEAD] > 0) {
        return;
    }
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        if ((hand->doing == HOLDING || hand->doing == EXTENDING) && hand->client->alive &&
            hand->key == lock && hand->held_at < began_at && hand->broken_at == 0) {
            hand->broken_at = world->now;
            hand->broken_until = lock_asked_until(hand);
        }
    }
}

/* A fault is over once the library and the server agree again. */
void quorum_note_part(struct hand *hand, int server, struct part part, int64_t ends_at)
{
    const int64_t now = hand->client->world->now;
    if (part.is_settled && ends_at >= most(now, part.valid_until)) {
        hand->struck_on[server] = false;
    }

    if (ends_at < now || hand->struck_on[server]) {
        hand->learned_at[server] = 0;
    } else if (part.is_held && hand->learned_at[server] == 0) {
        hand->learned_at[server] = now;
    }
}

/* A grant is of no use while its reply is under way. If it came after the acquire, a failed renewal
 * must also have had the time for its pause and another round trip. */
bool quorum_can_renew(const struct hand *hand, int server)
{
    const struct world *world = hand->client->world;
    const int64_t learned_at = hand->learned_at[server];
    if (!hand->kept_on[server] || hand->struck_on[server] || learned_at == 0) {
        return false;
    }

    int64_t pause_ms = least(DLOCK_DEFAULT_RETRY_MAX_MS, hand->options.expiry_ms / 10 + 1);
    int64_t retry_us = pause_ms * MS + 2 * longest_trip_us(world);   /* one more for NOSCRIPT */
    return learned_at <= most(hand->known_at, world->now - retry_us);
}

/* A fault outside the promise excuses only the server that it has hit. A server that abstains is as
 * good as one that keeps the lock. */
void judge_majority(struct world *world, struct hand *hand, int64_t until)
{
    int keep = 0;
    int excused = 0;
    for (int i = 0; i < world->server_count; i++) {
        int64_t ends_at = kept_until(world, &world->servers[i], hand->key, lock_owner_on(hand, i));
        bool keeps = ends_at >= until;
        quorum_note_part(hand, i, lock_part(hand, i), ends_at);
        hand->kept_on[i] = keeps;
        keeps = keeps || world->servers[i].abstains_until >= until;
        keep += keeps;
        excused += !keeps && hand->struck_on[i];
    }
    if (hand->broken_at != 0 && until > hand->broken_until) {
        find(world, "client %d.%d has extended lock%d, which was broken at %lld ms",
             hand->client->number, hand->number, hand->key, (long long)(hand->broken_at / MS));
    } else if (keep + excused < world->quorum.need) {
        find(world, "client %d.%d believes that lock%d is its own, and only %d of %d servers agree",
             hand->client->number, hand->number, hand->key, keep, world->server_count);
    } else if (keep < world->quorum.need && !hand->excused) {
        hand->excused = true;
        world->counts->excused++;
    }
}

/* --------------------------------------------------------------------------------------- fences */

void quorum_note_grant(struct hand *hand, const struct server *server)
{
    const int64_t now = hand->client->world->now;
    hand->served_at = least(hand->served_at, now);
    if (hand->issued_at == 0) {
        hand->issued_at = now;
    }

    int64_t *lowest = &hand->issued_clock[server->number];
    if (*lowest == 0 || server_clock(server, now) < *lowest) {
        *lowest = server_clock(server, now);
    }
}

/* The manual's condition for a fence that falls: a server has lost the last fence, and has granted
 * the lock before its own clock had passed that fence. */
static bool may_fall(const struct world *world, const struct hand *hand)
{
    const struct last_fence *last = &world->quorum.fences[hand->key];
    for (int i = 0; i < world->server_count; i++) {
        bool has_lost = world->servers[i].places[hand->key].lost_at > last->issued_at;
        int64_t clock = hand->issued_clock[i];
        if (has_lost && clock != 0 && clock <= (int64_t)last->fence) {
            return true;
        }
    }
    return false;
}

static void judge_fence_storage(struct world *world, const struct hand *hand, uint64_t fence)
{
    int know = 0;
    for (int i = 0; i < world->server_count; i++) {
        know += fence_stored(world, &world->servers[i], hand->key) >= fence;
    }

    if (know < world->quorum.need && !hand->struck) {
        find(world, "client %d.%d got a fence for lock%d that only %d of %d servers know",
             hand->client->number, hand->number, hand->key, know, world->server_count);
    }
}

/* The fence is above the last holder's, and a majority will issue only larger ones. But a hand
 * whose grant a fault has removed may be the earlier holder, and only learn of it later. */
void judge_quorum_fence(struct world *world, const struct hand *hand, uint64_t fence)
{
    struct last_fence *last = &world->quorum.fences[hand->key];
    bool falls = fence <= last->fence;
    bool may_be_earlier = hand->struck && hand->issued_at <= last->told_at;
    if (hand->options.no_fence || (falls && may_be_earlier)) {
        return;
    }

    if (falls && !may_fall(world, hand)) {
        find(world, "client %d.%d got fence %llu for lock%d, after %llu", hand->client->number,
             hand->number, (unsigned long long)fence, hand->key, (unsigned long long)last->fence);
    }
    judge_fence_storage(world, hand, fence);
    *last = (struct last_fence){fence, hand->issued_at, world->now};
}

/* -------------------------------------------------------------------------------------- waiters */

static bool queues_in_peace(const struct hand *hand)
{
    return hand != NULL && is_waiting(hand) && all_is_well(hand) && !hand->options.no_queue &&
           hand->asks == ASKS_ONE && hand->lined_up;
}

/* Lines that differ in their order would hand the lock to different waiters. */
static void judge_score(struct world *world, struct hand *hand, double score)
{
    if (queues_in_peace(hand) && (score == 0 || score != hand->score)) {
        find(world, "client %d.%d queues for lock%d with different scores", hand->client->number,
             hand->number, hand->key);
    }
    hand->lined_up = true;
    hand->score = score;
}

/* A waiter keeps its first minority for two round trips to a majority: one for grants that are on
 * their way, and one to ask again. After a step-out, no more grants are to come. */
static void judge_giving_way(struct world *world, const struct server *server,
                             const struct holder *holder)
{
    const struct hand *hand = holder->hand;
    int64_t trips[SERVERS] = {0};
    int64_t kept_us = hand != NULL ? world->now - hand->served_at : 0;
    for (int i = 0; i < world->server_count; i++) {
        trips[i] = world->servers[i].gone ? NEVER : 2 * world->servers[i].latency_us;
    }
    if (queues_in_peace(hand) && !hand->stepped_out && hand->began_at < holder->granted_at &&
        kept_us < 2 * majority_value(world, trips)) {
        find(world, "client %d.%d gives way on server %d after only %lld us", hand->client->number,
             hand->number, server->number, (long long)kept_us);
    }
}

void judge_quorum_command(struct world *world, struct server *server, const struct order *order,
                          const struct scene *scene)
{
    struct hand *hand = hand_of(world, order->owner);
    const struct holder *held = holder_find(&scene->place->holders, order->owner);
    int64_t abstain_us = slewed_least(world, world->quorum.abstain_ms * MS * 99 / 100);
    if (order->command != COMMAND_GIVE_BACK && world->now - server->started_at < abstain_us) {
        find(world, "server %d is used, although it may have forgotten a lock", server->number);
    }
    if (order->command == COMMAND_GIVE_BACK && held != NULL) {
        judge_giving_way(world, server, held);
        if (held->hand != NULL && is_waiting(held->hand)) {
            held->hand->parts_given_up++;
        }
    } else if (order->command == COMMAND_ASK && order->has_ticket && hand != NULL &&
               order->score != HOLDERS_SCORE) {
        judge_score(world, hand, order->score);
    }
    if (hand != NULL && scene->after.count > 0 &&
        holder_find(&scene->after, order->owner) == NULL) {
        hand->refusals++;
        hand->refusers |= 1u << server->number;
        if (__builtin_popcount(hand->refusers) >= world->quorum.need) {
            hand->outvoted_at = least(hand->outvoted_at, world->now);
        }
    }
}
