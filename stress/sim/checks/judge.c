/* What must not be. The judge sees every command that a server executes and every answer that a
 * client gets, and knows the true time; so he finds a broken rule when it breaks, and not only when
 * somebody suffers from it.
 *
 * The rules are those of WHAT IT GUARANTEES in dlock.h. Where a fault outside of that has struck
 * (a server lost what it had acknowledged, its clock was set forward, an operator took the lock), a
 * lock that it may have hit is excused, and counted. */
#include "stress/sim/world/cluster.h"
#include "stress/sim/checks/follower.h"
#include "stress/sim/clients/handles.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/clients/jobs.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/recovery.h"
#include "stress/sim/checks/renewal.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/faults/quorum_restart.h"
#include "stress/sim/world/server.h"
#include "stress/sim/clients/several.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/retries.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/checks/releases.h"
#include "stress/sim/faults/passwords.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/checks/confirmation.h"
#include "stress/sim/checks/grace.h"
#include "stress/sim/world/world.h"

#include <string.h>

enum {
    ABANDONED_US = DLOCK_DEFAULT_COMMAND_TIMEOUT_MS * 980,   /* clocks drift */
    MOVED_US = 55000000,
    KNOWS_AFTER_US = 50000    /* who was granted a lock, when all goes well, knows it by then */
};

static const char *const state_names[] = {
#define STATE(name, text) text,
    STATES(STATE)
#undef STATE
};

bool is_waiting(const struct hand *hand)
{
    return hand->doing == ASKING && hand->state >= STATE_ASK && hand->state <= STATE_CONFIRM;
}

/* A program with a lease so short that it can end before the answer is there gives up connections
 * that it shares with its other calls. */
bool faults_are_over(const struct hand *hand)
{
    return hand->began_at >= hand->client->world->strict_at && !hand->client->hurries;
}

bool all_is_well(const struct hand *hand)
{
    return faults_are_over(hand) && !hand->misled && hand->began_at >= hand->client->paused_until;
}

/* ----------------------------------------------------------------------- faults that hit a lock */

void judge_strike_hand(struct hand *hand)
{
    hand->struck = true;
    hand->hit_until = NEVER;
    hand->forgotten = false;
}

void judge_repair_hand(struct hand *hand)
{
    hand->struck = false;
    hand->hit_until = least(hand->hit_until, hand->client->world->now);
    hand->forgotten = false;
}

void judge_strike(struct world *world, struct server *server)
{
    jobs_strike(world, server);
    if (world->quorum.need > 0) {
        quorum_strike(world, server, ALL);
    }
    for (int i = 0; i < world->client_count; i++) {
        for (int j = 0; j < world->clients[i].hand_count; j++) {
            struct hand *hand = &world->clients[i].hands[j];
            if (hand->server == server->number || cluster_has_moved(world, hand->key, NEVER)) {
                judge_strike_hand(hand);
            }
        }
    }
}

/* No client leaves a healthy master. But a call may end before its connection has carried a byte,
 * and a later call replaces that connection if its time-out has passed.
 *
 * After a lost connection, a factory takes a new id as soon as no lock has the old one, which may
 * be much later. The inbox's channel has the id, so that costs one inbox. */
void judge_giver_up(struct world *world, const struct socket *socket)
{
    struct client *client = &world->clients[socket->client];
    if (world->hot.is_calm) {
        judge_timeout_close(world, socket);
        return;
    }
    if (socket->route.role == ROLE_MESSAGES && socket->host == world->fleet.master &&
        socket->has_old_id && client->may_change_id) {
        client->may_change_id = false;
        return;
    }
    client->may_change_id = true;

    /* A parked socket may still lead to a stranger that has since left the master's address. */
    bool is_master = socket->host == world->fleet.master && socket->stranger_at != socket->host;
    bool abandoned =
        !socket->used && world->now - socket->dialled_at >= slewed_least(world, ABANDONED_US);
    if (world->fleet.stands && is_master && net_is_sound(socket) && !abandoned &&
        socket->route.role != ROLE_SCOUT && socket->connects_at > world->strict_at &&
        !client->hurries) {
        find(world, "client %d gives up a connection to the master for nothing", socket->client);
    }
}

/* ----------------------------------------------------------------------------------- on clients */

/* Two hands may name one owner on different servers: a release that is repeated on a quorum also
 * sends what other handles owe for its key. */
static bool is_in_a_hand(const struct client *client, int server, const char *owner)
{
    for (int i = 0; i < client->hand_count; i++) {
        const struct hand *hand = &client->hands[i];
        if (hand->doing != IDLE && strcmp(lock_owner_on(hand, server), owner) == 0) {
            return true;
        }
    }
    return false;
}

/* What the server keeps for a factory is held, asked for, or to be undone by it. */
static bool is_leftover(const struct client *client, const dlock_factory *factory, int server,
                        const char *owner)
{
    struct world *world = client->world;
    const struct undone *undone;
    if (owner_factory(owner) != factory_number(factory)) {
        return false;
    }
    if (is_in_a_hand(client, server, owner) || factory_owes(factory, server, owner)) {
        return false;
    }

    /* A part may get a new owner after its handle was dropped. That one is left to expire too. */
    const char *parent = factory_parent_of(factory, server, owner);
    if (parent != NULL) {
        if (was_left(world, parent)) {
            judge_left(world, server, owner);
        }
        return false;
    }

    undone = undone_find(world, server, owner);
    return (undone == NULL || !undone->late) && !was_left(world, owner);
}

static void judge_leftovers(struct client *client)
{
    struct world *world = client->world;
    for (int i = 0; i < world->server_count * LOCKS; i++) {
        struct server *server = &world->servers[i / LOCKS];
        const dlock_factory *factory = client->factories[server->number % world->factory_count];
        const struct holders *holders = &server->places[i % LOCKS].holders;
        for (int j = 0; j < holders->count && factory != NULL && !server->haunted; j++) {
            const char *owner = holders->all[j].owner;
            if (is_leftover(client, factory, server->number, owner) &&
                kept_until(world, server, i % LOCKS, owner) > 0) {
                find(world, "client %d has lock%d of server %d as %s, and does not know",
                     client->number, i % LOCKS, server->number, owner_tail(owner));
            }
        }
    }
}

/* Clocks may run 1 % apart. So a grant is dated the less well, the longer ago the server was heard:
 * after 50 leases that is half of one, and the client has to ask. It has less than that for sure,
 * because it loses a little on the way, too. A renewed lock allows for a tenth, so it has to ask
 * ten times as soon. Who has waited for long has to ask in any case, and so has a client with
 * replicas, with a label, or with several servers, and one that has followed a name to another
 * address, or has waited for a sentinel, since it was refused. If the refusal found no inbox, the
 * message may come from another server, with another clock. */
static bool can_be_dated(const struct hand *hand)
{
    const struct world *world = hand->client->world;
    int64_t span_us = world->now - hand->refused_at;
    int64_t doubt_us = span_us / (hand->options.auto_renew ? 10 : 100) + slew_us(world, span_us);
    bool brief = world->now - hand->began_at > slewed_least(world, STOOD_MS * MS * 49 / 50) &&
                 hand->options.expiry_ms > 2 * BRIEF_MS;
    return !brief && !hand->was_unheard && world->factory_count == world->server_count &&
           !awaits_replicas(hand->client) && hand->options.label == NULL &&
           most(hand->client->knowledge.moved_at, hand->client->awaits_until) < hand->refused_at &&
           doubt_us < hand->options.expiry_ms * MS * 3 / 10;
}

void judge_confirming(const struct hand *hand)
{
    struct world *world = hand->client->world;
    if (all_is_well(hand) && can_be_dated(hand) && world->now - hand->began_at > QUICK_MS * MS) {
        find(world, "client %d.%d was given lock%d, and has to ask whether that is so",
             hand->client->number, hand->number, hand->key);
    }
}

/* For a minute behind a failover a lock may be held that was given back. Whoever did so does not
 * wait for it. */
static void judge_own(const struct hand *hand)
{
    struct world *world = hand->client->world;
    if (hand->doing == ASKING && hand->own[0] != 0 && world->now - hand->own_at > HEARS_US &&
        world->now - world->fleet.switched_at < MOVED_US) {
        const struct undone *undone = undone_find(world, 0, hand->own);
        if (kept_until(world, &world->servers[0], hand->key, hand->own) > 0 && undone != NULL &&
            !was_left(world, hand->own) && !is_hindered(world, hand, hand->own_at)) {
            find(world, "client %d.%d waits for lock%d, which it has itself given back",
                 hand->client->number, hand->number, hand->key);
        }
    }
}

/* Is the lock left to expire if its validity ends now? So it is with a margin. An extend that lasts
 * into the margin can still acquire a missing part of a quorum, with a new owner. */
static bool may_be_left(const struct hand *hand, enum state state)
{
    const bool delays_release = hand->doing == LEAVING && state == STATE_EXTEND;
    const bool may_heal = hand->client->world->quorum.need > 0 && state == STATE_EXTEND;
    const bool has_margin = hand->options.margin_ms > 0;
    return delays_release || (has_margin && (lock_valid_until(hand) > 0 || may_heal));
}

/* After each of its turns. */
void judge_client(struct client *client)
{
    struct counts *counts = client->world->counts;
    for (int i = 0; i < client->hand_count; i++) {
        struct hand *hand = &client->hands[i];
        enum state state = lock_state(hand->lock);
        if (state == STATE_CONFIRM) {
            judge_confirming(hand);
        }
        if (state != hand->state) {
            judge_step(hand, state);
            counts->steps[hand->state][state]++;
            counts->states[state]++;
            hand->state = state;
        }
        if (may_be_left(hand, state)) {
            judge_forgotten(hand);
        }
        if (hand->doing != IDLE) {
            judge_belief(client->world, hand);
            judge_renewal(hand);
            judge_default_lease(hand);
        }
        judge_dropped(hand);
    }
    for (int i = 0; i < client->hand_count && client->blocks; i++) {
        judge_key_order(&client->hands[i]);
    }
    judge_leftovers(client);
    judge_follower(client);
    judge_named_client(client);
}

/* Does somebody else believe that he has this lock? */
static bool is_doubled(const struct world *world, const struct hand *hand)
{
    for (int i = 0; i < world->client_count * HANDS; i++) {
        const struct hand *other = &world->clients[i / HANDS].hands[i % HANDS];
        if (other != hand && other->doing == HOLDING && other->server == hand->server &&
            other->key == hand->key && least(hand->limit, other->limit) == 1 &&
            lock_valid_until(other) > world->now) {
            return true;
        }
    }
    return false;
}

/* Was it given by an old master that has not seen the last fence, and whose clock is behind it? */
static bool is_led_back(struct world *world, const struct hand *hand, const struct place *place)
{
    struct server *old = &world->servers[OLD_MASTER];
    return old->model != NULL && kept_until(world, old, hand->key, lock_owner(hand->lock)) > 0 &&
           server_clock(old, world->now) <= (int64_t)place->told;
}

/* When did the server grant the lock to this hand? -1: it does not hold the lock. */
static int64_t granted_at(const struct hand *hand, const struct place *place)
{
    const struct holder *holder = holder_find(&place->holders, lock_owner(hand->lock));
    return holder != NULL ? holder->granted_at : -1;
}

/* A sharer joins with the fence that the lock has. A failover can bring an old one back. So can a
 * put-back, if a crash has erased the later grants. Only an exclusive acquire is promised more. */
static bool is_behind(const struct hand *hand, uint64_t fence, uint64_t last)
{
    const struct server *server = &hand->client->world->servers[hand->server];
    bool may_be_back = server->haunted || fence == server->places[hand->key].put_back;
    return fence != 0 && (hand->limit == 1 ? fence <= last : fence < last && !may_be_back);
}

/* Whoever is given the lock later has a larger fence, whatever took over in between. */
void judge_growth(struct world *world, const struct hand *hand, uint64_t fence)
{
    struct place *place = &world->servers[hand->server].places[hand->key];
    if (is_behind(hand, fence, place->told) && granted_at(hand, place) > place->told_at &&
        !place->may_repeat && !is_led_back(world, hand, place)) {
        find(world, "client %d.%d has fence %llu for lock%d, and somebody before had %llu",
             hand->client->number, hand->number, (unsigned long long)fence, hand->key,
             (unsigned long long)place->told);
    }
    if (fence > place->told) {
        place->told = fence;
        place->told_at = world->now;
    }
}

/* The program has waited for something else since the call began. */
bool is_told_late(const struct hand *hand)
{
    return hand->began_at < hand->client->blocked_at;
}

/* Until when has a sentinel's vote or a short stall held the client up? */
static int64_t held_up_until(const struct client *client)
{
    return most(client->awaits_until, stall_is_over_at(client->world));
}

/* No grant is accepted while a new connection to a sentinel awaits its vote, or during the grace
 * period, in which a client that has had its own can hand the lock over. */
void judge_promptness(struct world *world, const struct hand *hand)
{
    const int64_t at = granted_at(hand, &world->servers[hand->server].places[hand->key]);
    const int64_t since = most(at, most(held_up_until(hand->client), grace_ends_at(hand)));
    const int64_t knows_us = KNOWS_AFTER_US + far_trips_us(world, 4);
    if (at >= world->strict_at && !hand->client->hurries &&
        world->now - since > (awaits_replicas(hand->client) ? 3 * knows_us : knows_us)) {
        find(world, "client %d.%d knew only after %lld ms that lock%d was its own",
             hand->client->number, hand->number, (long long)((world->now - at) / MS), hand->key);
    }
}

/* One server has granted the lock. */
static void judge_single_grant(struct world *world, struct hand *hand)
{
    struct server *server = &world->servers[hand->server];
    struct place *place = &server->places[hand->key];
    uint64_t fence = dlock_fence(hand->lock);
    /* A replica has taken over meanwhile, and this lock came back with its data: it was given
     * before others whom that one does not know. */
    bool returned = server->haunted && hand->struck;
    judge_growth(world, hand, fence);
    if (is_told_late(hand) || (hand->struck && !is_confirmed(world, hand, 0))) {
        return;
    }
    if (fence == 0 && !hand->options.no_fence) {
        find(world, "client %d.%d has no fence", hand->client->number, hand->number);
    } else if (is_behind(hand, fence, place->fence) && !place->may_repeat && !returned) {
        find(world, "client %d.%d got fence %llu for lock%d, after %llu", hand->client->number,
             hand->number, (unsigned long long)fence, hand->key, (unsigned long long)place->fence);
    }
    if (fence > place->fence || (fence != 0 && place->may_repeat)) {
        place->fence = fence;
    }
    judge_promptness(world, hand);
}

static void judge_grant(struct world *world, struct hand *hand)
{
    hand->held_at = world->now;
    hand->extended = false;
    judge_recovery(hand, DLOCK_OK, goes_on_without_lock(hand));
    if (goes_on_without_lock(hand)) {
        judge_degraded(world, hand);
        judge_named_degraded(world, hand);
        judge_password_degraded(world, hand);
    }
    if (lock_valid_until(hand) == 0 || hand->asks == ASKS_ADOPTION) {
        return;
    }
    world->counts->doubled += is_doubled(world, hand);
    judge_first_lease(world, hand);
    if (world->quorum.need > 0) {
        judge_quorum_fence(world, hand, dlock_fence(hand->lock));
    } else {
        judge_single_grant(world, hand);
    }
}

/* May the program have done something else during the call? The calm erases that record. */
static bool was_absent(const struct world *world, const struct hand *hand)
{
    const struct client *client = hand->client;
    return most(client->stopped_until, client->dawdles_until) >= hand->began_at ||
           (world->calm && hand->began_at <= world->calm_at) ||
           (hand->asks == ASKS_ONE && is_told_late(hand));
}

int64_t longest_trip_us(const struct world *world)
{
    int64_t latency_us = 0;
    for (int i = 0; i < world->server_count; i++) {
        latency_us = most(latency_us, world->servers[i].latency_us);
    }
    return 2 * world->hot.distance_us + 4 * latency_us;
}

/* Under any fault, an acquire neither gives up before wait_ms nor ends after it, unless a server
 * is young, or a WAIT has held it up. Releasing several keys takes round trips on top, which only a
 * fault makes long. */
static void judge_duration(struct world *world, const struct hand *hand, bool answer)
{
    const dlock_options *options = &hand->options;
    const dlock_error *why = dlock_why(hand->lock);
    int64_t waited_us = world->now - hand->began_at;
    int64_t wait_us = options->wait_ms < 0 ? NEVER : options->wait_ms * MS;
    bool is_final = why->code == DLOCK_CANCELLED || why->code == DLOCK_REFUSED ||
                    strstr(why->text, "before the result could be delivered") != NULL;
    bool persists = options->retry_count <= 0 || strstr(why->text, "the call may wait") != NULL;
    bool goes_on = hand->asks == ASKS_SEVERAL && !all_is_well(hand);
    int64_t slack_us = SLACK_US + (hand->asks == ASKS_SEVERAL ? 4 * longest_trip_us(world) : 0);
    int64_t drift_us = waited_us / 100 + slew_us(world, waited_us);
    int64_t due_us = most(wait_us, deferred_wait_us(hand));
    bool is_overdue = waited_us - drift_us - slack_us - turn_us(hand) > due_us;
    if (!answer && !is_final && persists && waited_us + drift_us < wait_us) {
        find(world, "client %d.%d waited %lld ms only", hand->client->number, hand->number,
             (long long)(waited_us / MS));
    } else if (wait_us > 0 && is_overdue && !goes_on && !was_absent(world, hand)) {
        find(world, "client %d.%d waited %lld ms, with a wait_ms of %lld", hand->client->number,
             hand->number, (long long)(waited_us / MS), (long long)options->wait_ms);
    } else if (!is_final) {
        bool lacks_grant = lock_state(hand->lock) == STATE_DEGRADED;
        judge_retries(world, hand, lacks_grant ? DLOCK_UNREACHABLE : why->code);
    }
}

/* An acquire has ended without the lock. */
static void judge_refusal(struct world *world, const struct hand *hand, int code)
{
    if (code == DLOCK_REFUSED && world->cluster.stands && world->pace_us[FAULT_LITTER] == 0 &&
        hand->client->refused_until == 0 &&
        !is_true_refusal(hand->client, dlock_why(hand->lock)->text)) {
        find(world, "client %d.%d takes a passing error for a refusal", hand->client->number,
             hand->number);
    } else if (code == DLOCK_BUSY && hand->refusals == 0) {
        find(world, "client %d.%d was told that somebody holds the lock, and nobody did",
             hand->client->number, hand->number);
    } else {
        judge_recovery(hand, code, false);
    }
}

/* "Yes" is true when it is said, whatever the program did until it listened. */
static void judge_truth(struct world *world, struct hand *hand, enum doing was, bool answer)
{
    int code = dlock_why(hand->lock)->code;
    bool acquired = dlock_is_acquired(hand->lock);
    if (answer && was != LEAVING) {
        judge_belief(world, hand);
    }
    if (was != LEAVING && answer != acquired && (answer || was == ASKING)) {
        find(world, "client %d.%d was told %s, and dlock_is_acquired says something else",
             hand->client->number, hand->number, answer ? "yes" : "no");
    } else if (code == DLOCK_LOST && acquired) {
        find(world, "client %d.%d was told that its lock is lost, and still has it",
             hand->client->number, hand->number);
    }
}

void judge_told(struct hand *hand, enum doing was, bool answer)
{
    static const char *const names[] = {"", "acquire", "", "extend", "release"};
    struct world *world = hand->client->world;
    const dlock_error *why = dlock_why(hand->lock);
    tell(world, "client %d.%d: %s: %s %s", hand->client->number, hand->number, names[was],
         answer ? "yes" : "no:", answer ? "" : why->text);
    if (was == ASKING) {
        world->counts->codes[answer ? DLOCK_OK : why->code]++;
    }
    if (was == ASKING && hand->asks != ASKS_ADOPTION) {
        judge_duration(world, hand, answer);
    }
    if (was == ASKING && hand->asks == ASKS_ONE) {
        judge_confirmed_acquire(world, hand, answer);
    }
    if (was == ASKING && world->hot.stands) {
        judge_hot_acquire(world, hand, answer);
    }
    if (was != ASKING && !answer) {
        judge_harm_failure(world, hand, why->code);
    }
    if (was == LEAVING) {
        judge_release(world, hand, answer ? DLOCK_OK : why->code);
    }
    if (was == ASKING && answer) {
        judge_grant(world, hand);
    } else if (was == ASKING && hand->asks == ASKS_ONE) {
        judge_deferred_acquire(world, hand, why->code);
        judge_refusal(world, hand, why->code);
    }
    judge_lease_after_call(world, hand, was, answer);
    judge_truth(world, hand, was, answer);
}

void judge_round_call(const struct hand *hand, bool answer)
{
    struct world *world = hand->client->world;
    const dlock_error *why = dlock_why(hand->lock);
    bool is_degraded = dlock_is_degraded(hand->lock);
    tell(world, "client %d.%d: acquire: %s %s", hand->client->number, hand->number,
         answer ? "yes" : "no:", answer && !is_degraded ? "" : why->text);

    judge_duration(world, hand, answer);
    if (is_degraded) {
        judge_password_degraded(world, hand);
    }
    if (answer) {
        judge_recovery(hand, DLOCK_OK, is_degraded);
    } else {
        judge_refusal(world, hand, why->code);
    }
}

/* ---------------------------------------------------------------------------------- in the calm */

void judge_patience(struct world *world)
{
    for (int i = 0; i < world->client_count; i++) {
        struct client *client = &world->clients[i];
        for (int j = 0; j < client->hand_count && client->alive; j++) {
            struct hand *hand = &client->hands[j];
            int64_t since = most(hand->began_at, world->strict_at);
            int64_t bound = hand->doing == ASKING ? world->patience_us : 3 * SECOND;
            if (world->fleet.stands) {
                judge_forgotten_lock(hand);
                judge_own(hand);
            }
            if (world->now <= world->strict_at) {
                continue;
            }
            if (is_waiting(hand) && world->now > most(hand->asks_by, held_up_until(client)) &&
                !client->hurries && hand->asks_by > world->strict_at + SECOND) {
                find(world, "client %d.%d should have asked again at %lld ms", i, j,
                     (long long)(hand->asks_by / MS));
            }
            if (hand->doing != IDLE && hand->doing != HOLDING && world->now - since > bound) {
                find(world, "client %d.%d has been %s for %lld s, and nothing is broken any more",
                     i, j, state_names[lock_state(hand->lock)],
                     (long long)((world->now - since) / SECOND));
            }
        }
    }
}

/* Was this owner one of somebody who went home properly? */
static bool went_home(const struct world *world, const char *owner)
{
    for (int i = 0; i < world->home_count; i++) {
        if (world->home_numbers[i] == owner_factory(owner)) {
            return true;
        }
    }
    return false;
}

/* What he left behind, then, has no excuse, unless it came late. */
static bool is_litter(struct world *world, int server, const char *owner)
{
    char text[OWNER_LENGTH + 1];
    const struct undone *undone;
    (void)snprintf(text, sizeof text, "%s", owner);
    undone = undone_find(world, server, text);
    return went_home(world, owner) && !was_left(world, text) && (undone == NULL || !undone->late);
}

void judge_end(struct world *world)
{
    for (int i = 0; i < world->server_count * LOCKS; i++) {
        struct server *server = &world->servers[i / LOCKS];
        const struct model_key *queue = server_key(world, server, i % LOCKS, "queue");
        struct holders holders;
        holders_read(world, server, i % LOCKS, &holders);
        for (int j = 0; j < holders.count; j++) {
            if (is_litter(world, server->number, holders.all[j].owner)) {
                find(world, "all are home, and lock%d of server %d is still held", i % LOCKS,
                     server->number);
            }
        }
        for (size_t j = 0; queue != NULL && queue->sorted && j < queue->count; j++) {
            if (queue->members[j].length > OWNER_LENGTH &&
                is_litter(world, server->number, queue->members[j].bytes)) {
                find(world, "all are home, and one still stands in line for lock%d of server %d",
                     i % LOCKS, server->number);
            }
        }
    }
    for (int i = 0; i < world->undone_room; i++) {
        if (world->undone[i].redone && went_home(world, world->undone[i].owner)) {
            find(world, "%s was undone, and done afterwards, although it had arrived before",
                 world->undone[i].owner + OWNER_LENGTH - 4);
        }
    }
    for (int i = 0; i < world->socket_count; i++) {
        if (net_is_kept(&world->sockets[i])) {
            find(world, "all are home, and a connection of client %d is open",
                 world->sockets[i].client);
        }
    }
}
