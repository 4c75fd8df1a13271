/* A valid lock has its lease on the server, is renewed in time, and is reported when it is lost. */
#include "stress/sim/checks/renewal.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/follower.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/releases.h"
#include "stress/sim/checks/retries.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/server.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/checks/confirmation.h"
#include "stress/sim/checks/put_backs.h"
#include "stress/sim/clients/default_leases.h"
#include "stress/sim/world/world.h"
#include "stress/sim/faults/quorum_restart.h"

enum {
    SHORT_HOLD_US = 100000,   /* a lock with no lease named needs no inbox for this long */
    NOTICE_TRIPS = 8          /* to connect, log in, subscribe, and renew with a new script */
};

/* ------------------------------------------------------------------------------ who believes it */

/* Does the server keep the lock for this hand until then, with the seat and the common fence that
 * the hand knows? */
bool is_confirmed(struct world *world, const struct hand *hand, int64_t until)
{
    struct server *server = &world->servers[hand->server];
    const struct holder *holder;
    struct holders holders;
    holders_read(world, server, hand->key, &holders);
    holder = holder_find(&holders, lock_owner(hand->lock));
    return holder != NULL && holder->seat == dlock_seat(hand->lock) &&
           holders.shared == (hand->limit > 1) &&
           (!holders.shared || hand->options.no_fence ||
            holders.fence == dlock_fence(hand->lock)) &&
           server_true_time(world, server, least(holder->ends_us, holders.ends_us)) >= until;
}

/* After a failover, the same ticket may be served again. That is no repair of the lost lock. */
static bool is_granted_again(struct world *world, const struct hand *hand)
{
    uint64_t stored = fence_stored(world, &world->servers[hand->server], hand->key);
    uint64_t known = dlock_fence(hand->lock);
    return hand->struck && hand->limit == 1 && known != 0 && stored > known;
}

void judge_belief(struct world *world, struct hand *hand)
{
    if (lock_valid_until(hand) <= world->now) {
        return;
    }

    /* A delayed release ends the validity early, whatever a stranger has said before. */
    hand->denied_until = least(hand->denied_until, lock_valid_until(hand));
    confirmation_note_belief(hand);
    claim_note_belief(hand);
    if (world->quorum.need > 0) {
        judge_majority(world, hand, lock_safe_until(hand));
    } else if (is_confirmed(world, hand,
                            lock_safe_until(hand))) { /* and no older reply is on its way */
        if (hand->doing != ASKING && lock_state(hand->lock) == STATE_HELD &&
            !is_granted_again(world, hand)) {
            judge_repair_hand(hand);
        }
    } else if (!hand->struck) {
        find(world, "client %d.%d believes that lock%d of server %d is its own, and it is not",
             hand->client->number, hand->number, hand->key, hand->server);
    } else if (is_promised(hand)) {
        find(world, "client %d.%d believes in lock%d, which a planned failover has lost",
             hand->client->number, hand->number, hand->key);
    } else {
        judge_unconfirmed(world, hand);
        judge_missing_lease(world, hand, lock_safe_until(hand));
        *(hand->forgotten ? &world->counts->forgotten : &world->counts->excused) += !hand->excused;
        hand->excused = true;
    }
}

void judge_believers(struct world *world, const struct server *server, int lock)
{
    for (int i = 0; i < world->client_count; i++) {
        struct client *client = &world->clients[i];
        for (int j = 0; j < client->hand_count && client->alive; j++) {
            struct hand *hand = &client->hands[j];
            if ((hand->server == server->number || world->quorum.need > 0) && hand->key == lock &&
                hand->doing != IDLE) {
                judge_belief(world, hand);
            }
        }
    }
}

static int64_t half_lease_us(const struct hand *hand)
{
    return slewed_least(hand->client->world, hand->options.expiry_ms * MS / 2);
}

void judge_first_lease(struct world *world, const struct hand *hand)
{
    if (all_is_well(hand) && !is_told_late(hand) &&
        lock_safe_until(hand) < world->now + half_lease_us(hand) - SLACK_US) {
        find(world, "client %d.%d was told that lock%d is its own, and has it for a moment only",
             hand->client->number, hand->number, hand->key);
    }
}

void judge_lease_after_call(struct world *world, const struct hand *hand, enum doing was,
                            bool answer)
{
    const dlock_error *why = dlock_why(hand->lock);
    if (was != ASKING && !answer && why->code == DLOCK_LOST && hand->valid_before > world->now &&
        !hand->struck && !hand->ousted && !(was == LEAVING && has_two_wrong_dates(world, hand))) {
        find(world, "client %d.%d was told that its lock was lost, while it was valid",
             hand->client->number, hand->number);
    }
    if (was == EXTENDING && answer && why->code != DLOCK_LOST &&
        lock_valid_until(hand) < hand->valid_before) {
        find(world, "client %d.%d extended its lock, and has it for less long than before",
             hand->client->number, hand->number);
    }
}

/* --------------------------------------------------------------------------- renewal and losses */

/* A hand-off may come with half of its lease, and the renewal then needs a round trip. After a name
 * has moved, a renewal that began in time needs a connection and a greeting too. */
bool renewal_is_under_way(const struct hand *hand)
{
    const struct world *world = hand->client->world;
    int64_t trip_us = longest_trip_us(world);
    int64_t moved_at = hand->client->knowledge.moved_at;

    bool is_first = world->now < hand->known_at + 2 * trip_us;
    bool reconnects = moved_at > 0 && world->now < moved_at + 4 * trip_us;
    return hand->state == STATE_RENEW && (is_first || reconnects);
}

/* Renewed when a quarter of the lease has passed, and not for longer than max_hold_ms allows. */
void judge_renewal(struct hand *hand)
{
    struct world *world = hand->client->world;
    const dlock_options *options = &hand->options;
    int64_t valid_until =
        options->auto_renew && hand->doing == HOLDING ? lock_valid_until(hand) : 0;
    int64_t hold_us = options->max_hold_ms * MS;
    int64_t longest_us = slewed_most(world, hold_us + longest_lease_ms(hand) * MS);
    if (valid_until == 0 || !all_is_well(hand)) {
        return;
    }

    if (hold_us == 0 && !renewal_is_under_way(hand) &&
        lock_safe_until(hand) - world->now < half_lease_us(hand) - SLACK_US) {
        find(world, "client %d.%d should have renewed its lock long ago", hand->client->number,
             hand->number);
    } else if (hold_us > 0 && !hand->extended &&
               valid_until > hand->held_at + longest_us + SLACK_US) {
        find(world, "client %d.%d renews its lock for longer than max_hold_ms",
             hand->client->number, hand->number);
    }
}

/* A holder without an inbox opens one after a short hold, and then renews once. */
static void judge_break_notice(struct world *world, const struct hand *hand)
{
    bool is_broken = world->quorum.need > 0 ? hand->broken_at != 0
                                            : hand->ousted && !is_confirmed(world, hand, 0);
    int64_t since = most(hand->known_at + SHORT_HOLD_US, most(hand->ousted_at, hand->broken_at));
    if (is_broken && world->now > since + NOTICE_TRIPS * longest_trip_us(world) + SLACK_US) {
        find(world, "client %d.%d does not notice that lock%d was broken at %lld ms",
             hand->client->number, hand->number, hand->key, (long long)(hand->ousted_at / MS));
    }
}

/* dlock_release_after ends the renewals, even if it fails. One may be under way at the call, and a
 * later check that the server still has the lock may round the lease up. */
static void judge_renewal_end(struct world *world, const struct hand *hand)
{
    int64_t lease_us = longest_lease_ms(hand) * MS;
    if (lock_safe_until(hand) > most(hand->given_up_at + lease_us, hand->expires_by + SECOND)) {
        find(world, "client %d.%d renews lock%d after dlock_release_after", hand->client->number,
             hand->number, hand->key);
    }
}

/* A crashed holder blocks its key for 30 s, or for 60 s where the master has replicas. An adopted
 * lock may come with a longer lease. */
static void judge_default_length(struct world *world, const struct hand *hand)
{
    const int64_t lease_ms = most(longest_lease_ms(hand), hand->extend_ms);
    const int64_t lease_us = slewed_most(world, lease_ms * MS * 101 / 100) + SLACK_US;
    if (hand->asks != ASKS_ADOPTION && lock_asked_until(hand) > world->now + lease_us) {
        find(world, "client %d.%d names no lease, and has one of over %lld ms",
             hand->client->number, hand->number, (long long)lease_ms);
    }
}

void judge_default_lease(struct hand *hand)
{
    struct world *world = hand->client->world;
    if (!hand->names_no_lease || hand->doing != HOLDING || lock_valid_until(hand) == 0) {
        return;
    }

    judge_default_length(world, hand);
    if (hand->given_up_at != 0) {
        judge_renewal_end(world, hand);
    } else if (world->only_breaks) {
        judge_break_notice(world, hand);
    }
}

/* Nobody loses a lock that he renews while nothing keeps him from it. */
void judge_step(struct hand *hand, enum state state)
{
    struct world *world = hand->client->world;
    const dlock_options *options = &hand->options;
    int64_t expiry_us = options->expiry_ms * MS;
    if (hand->asks == ASKS_SEVERAL && !is_waiting(hand)) {
        judge_wait_begins(hand);   /* the call may start again */
    }
    if (state == STATE_LOST) {
        bool is_early = hand->ousted && hand->ousted_at < hand->known_at + SHORT_HOLD_US;
        world->counts->defaults.early_breaks +=
            world->only_breaks && hand->names_no_lease && is_early;
        judge_rolling_loss(world, hand);
        judge_paused_loss(world, hand, dlock_why(hand->lock)->text);
        judge_named_loss(world, hand);
        judge_harm_loss(world, hand);
        judge_silent_loss(world, hand);
        judge_confirmed_loss(world, hand);
        judge_lost_claim(world, hand);
    }
    if (state == STATE_HELD && hand->state <= STATE_CONFIRM) {
        hand->known_at = world->now;
        hand->renews = options->auto_renew &&   /* and there is time for it */
                       lock_valid_until(hand) > world->now + expiry_us / 2;
    } else if (state == STATE_LOST && hand->doing == HOLDING && hand->renews &&
               (!hand->struck || world->quorum.need > 0) && !hand->client->hurries &&
               !is_hindered(world, hand, world->now - expiry_us) &&
               (options->max_hold_ms == 0 ||
                world->now < hand->known_at + slewed_least(world, options->max_hold_ms * MS))) {
        find(world, "client %d.%d lost its lock, although nothing kept it from renewing it",
             hand->client->number, hand->number);
    }
}

/* Whoever wants to be told that a lock is lost hears of one that was forgotten in a failover as
 * soon as the client has heard of that, and can believe the new master. */
void judge_forgotten_lock(const struct hand *hand)
{
    struct world *world = hand->client->world;
    const struct client *client = hand->client;
    bool is_driven = !client->blocks || client->has_renewer;
    if (hand->forgotten && hand->excused && hand->doing == HOLDING && is_driven &&
        (hand->options.auto_renew || hand->options.on_lost != NULL) &&
        knows_master_since(client) < world->now - HEARS_US && lock_valid_until(hand) > world->now &&
        !is_confirmed(world, hand, lock_valid_until(hand)) &&
        !is_hindered(world, hand, knows_master_since(client))) {
        find(world, "client %d.%d does not hear that a failover has forgotten its lock",
             client->number, hand->number);
    }
}

/* Nobody is told that he lost what he was not told to have. */
void judge_lost(struct hand *hand)
{
    struct world *world = hand->client->world;
    if (dlock_is_acquired(hand->lock) || dlock_why(hand->lock)->code != DLOCK_LOST) {
        find(world, "client %d.%d: on_lost was called, and the lock is not lost",
             hand->client->number, hand->number);
    }
    if (hand->doing == IDLE || hand->doing == ASKING) {
        find(world, "client %d.%d: on_lost was called, for a lock that it was not told to have",
             hand->client->number, hand->number);
    }
}
