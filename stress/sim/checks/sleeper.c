/* A lock does not lie free beside a live waiter. The first waiter has asked within a few round
 * trips of the moment from which it fits; in a quorum, of that moment on a majority.
 *
 * A waiter checks by itself when the lease that it saw is due, and after 2.5 s or its own lease.
 * Each ticket that was ahead at its last ask adds 20 ms. A script that makes the lock due sooner,
 * or makes another waiter the first, must send a hint. In these cases it need not, and the waiter
 * may sleep until its own check:
 *
 * - That check is at most 100 ms late, apart from the 20 ms for each ticket, and from a retry_count
 *   that replaces the check after its own lease.
 * - The lease is the 2 s of a hand-off, which its waiter is expected to confirm.
 * - No script has made the change: an operator has deleted a key, or the first waiter has died.
 * - An operator has deleted the list of sharers. They may still work, so a waiter that leaves does
 *   not serve the queue.
 * - Too many dead tickets are ahead, or a waiter without an inbox, whose own ask keeps its place.
 *
 * A waiter that is about to step out may put off the ask after a hint by 100 ms, because the
 * step-out serves the queue too.
 *
 * A fault of the inbox excuses a waiter until its own check too. Only a fault that keeps it from
 * asking excuses more. The numbers are repeated here, so that a change in the library shows. */
#include "stress/sim/checks/sleeper.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/retries.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/server.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/world.h"

#include <stdlib.h>

enum {
    CHECK_US = 2500000,
    LATE_US = 100000,
    LONG_LINE = 8,        /* a waiter beyond this place may step out                     */
    DEAD_TICKETS = 128,   /* that a script skips                                         */
    ROUNDED_US = 3000,    /* leases, clocks and timers have whole milliseconds           */
    TRIPS = 4             /* a hint or a reply, and an ask; NOSCRIPT; and split packets  */
};

/* The lock and its line on one server. */
struct view {
    struct server *server;
    struct holders holders;
    const char *first;   /* the first ticket whose inbox has a subscriber; "" = none */
    size_t dead;         /* tickets ahead of it                                      */
    bool has_poller;     /* one of those belongs to a call that still waits          */
};

/* The index in hand->sleeps. A cluster's lock can move to another server. */
static int sleep_index(const struct hand *hand, int server)
{
    return hand->client->world->quorum.need > 0 ? server : 0;
}

static struct sleep *sleep_on(struct hand *hand, int server)
{
    return &hand->sleeps[sleep_index(hand, server)];
}

/* -------------------------------------------------------------------------------------- changes */

static bool is_of_a_waiter(struct world *world, const struct model_member *ticket)
{
    char owner[OWNER_LENGTH + 1] = "";
    memcpy(owner, ticket->bytes, (size_t)least((int64_t)ticket->length, OWNER_LENGTH));

    const struct hand *hand = hand_of(world, owner);
    return hand != NULL && is_waiting(hand);
}

static void view_read(struct world *world, struct server *server, int lock, struct view *view)
{
    const struct model_key *queue = server_key(world, server, lock, "queue");
    view->server = server;
    view->first = "";
    view->has_poller = false;
    holders_read(world, server, lock, &view->holders);

    for (view->dead = 0; queue != NULL && queue->sorted && view->dead < queue->count;
         view->dead++) {
        const struct model_member *ticket = &queue->members[view->dead];
        if (ticket->length > OWNER_LENGTH && is_heard(server, ticket->bytes)) {
            view->first = ticket->bytes;
            return;
        }
        view->has_poller = view->has_poller || is_of_a_waiter(world, ticket);
    }
}

const char *first_live_ticket(struct world *world, struct server *server, int lock)
{
    struct view view;
    view_read(world, server, lock, &view);
    return view.first;
}

int dead_tickets_ahead(struct world *world, struct server *server, int lock)
{
    struct view view;
    view_read(world, server, lock, &view);
    return (int)view.dead;
}

/* A waiter further back may be after a writer, so only a free lock is sure to serve the line. */
static void sleep_update(const struct hand *hand, const struct view *view, struct sleep *sleep)
{
    const struct world *world = hand->client->world;
    const char *owner = lock_owner_on(hand, view->server->number);
    const struct sleep before = *sleep;
    sleep->is_first = owner[0] != 0 && strncmp(view->first, owner, OWNER_LENGTH) == 0;
    sleep->is_granted = holder_find(&view->holders, owner) != NULL;

    int64_t fits_us = holders_fit_at(&view->holders, sleep->is_first ? hand->limit : 1);
    if (fits_us != 0 && !sleep->is_granted) {
        sleep->fits_at = server_true_time(world, view->server, fits_us);
    } else if (sleep->fits_at > world->now || sleep->is_first != before.is_first ||
               sleep->is_granted != before.is_granted) {
        sleep->fits_at = world->now;
    }
}

/* A snapshot or a promoted replica can bring back the ticket of a call that has had its grant. No
 * script can tell that ticket from a waiter's, so its hand-off warns no waiter either. */
static bool is_served_again(const struct server *server, const struct hand *hand, const char *owner)
{
    const struct holder *known = holder_find(&server->places[hand->key].holders, owner);
    return hand->doing != ASKING && hand->options.expiry_ms > 2 * BRIEF_MS && known != NULL &&
           known->granted_at == hand->client->world->now;
}

/* Is it the lease of a hand-off that a waiter is about to confirm? Of a waiter that has left, only
 * the length of a new lease can tell. */
static bool is_brief(struct world *world, const struct server *server, const struct holder *holder,
                     int64_t left_us)
{
    const struct hand *hand = hand_of(world, holder->owner);
    if (hand == NULL || is_served_again(server, hand, holder->owner)) {
        return llabs(left_us - BRIEF_MS * MS) <=
               BRIEF_MS * MS / 100 + slew_us(world, BRIEF_MS * MS);
    }
    return hand->doing == ASKING && hand->options.expiry_ms > 2 * BRIEF_MS;
}

static bool awaits_brief_lease(struct world *world, const struct view *view, int64_t fits_at)
{
    for (int i = 0; i < view->holders.count; i++) {
        const struct holder *holder = &view->holders.all[i];
        int64_t ends_at = server_true_time(world, view->server, holder->ends_us);
        if (llabs(ends_at - fits_at) <= ROUNDED_US &&
            is_brief(world, view->server, holder, ends_at - world->now)) {
            return true;
        }
    }
    return false;
}

static bool needs_hint(const struct hand *hand, const struct view *view, int64_t fits_at)
{
    struct world *world = hand->client->world;
    int64_t left_us = fits_at - world->now;
    int64_t check_us = least(CHECK_US, hand->options.expiry_ms * MS);
    bool checks_in_time =
        slewed_most(world, left_us + left_us / 100) + ROUNDED_US >= check_us - LATE_US;
    bool has_lost_sharers =
        view->holders.shared && server_key(world, view->server, hand->key, "fence") == NULL;
    return !checks_in_time && view->dead < DEAD_TICKETS && !view->has_poller && !has_lost_sharers &&
           !awaits_brief_lease(world, view, fits_at);
}

static void sleep_change(struct hand *hand, const struct view *view, bool is_script)
{
    const struct model_switches *switches = model_switches(view->server->model);
    struct sleep *sleep = sleep_on(hand, view->server->number);
    const struct sleep before = *sleep;
    sleep_update(hand, view, sleep);

    bool is_sooner = sleep->fits_at < before.fits_at - MS;
    if (!sleep->is_first || (before.is_first && !is_sooner)) {
        return;
    }

    sleep->is_unwarned = !is_script || !needs_hint(hand, view, sleep->fits_at);
    if (!sleep->is_unwarned) {
        sleep->warned_at = hand->client->world->now;
        sleep->is_unheard |= switches->no_publish || switches->no_pubsub;
    }
}

static void sleeps_change(struct world *world, struct server *server, int lock, bool is_script)
{
    struct view view;
    view_read(world, server, lock, &view);
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        bool uses_server = world->quorum.need > 0 || hand->server == server->number;
        if (hand->doing == ASKING && hand->key == lock && uses_server &&
            sleep_on(hand, server->number)->asked_at != 0) {
            sleep_change(hand, &view, is_script);
        }
    }
}

void sleep_note_script(struct world *world, struct server *server, int lock)
{
    sleeps_change(world, server, lock, true);
}

void sleep_note_change(struct world *world, struct server *server, int lock)
{
    sleeps_change(world, server, lock, false);
}

void sleep_end(struct hand *hand, int server)
{
    *sleep_on(hand, server) = (struct sleep){0};
}

void sleep_begin(struct hand *hand, struct server *server, int place)
{
    struct world *world = hand->client->world;
    struct sleep *sleep = sleep_on(hand, server->number);
    if (place == 0) {
        sleep_end(hand, server->number);
        return;
    }

    struct view view;
    view_read(world, server, hand->key, &view);
    hand->was_far_back = hand->was_far_back || place > LONG_LINE;
    *sleep = (struct sleep){.asked_at = world->now,
                            .stagger_us = (place - 1) * (int64_t)STAGGER_US,
                            .fits_at = NEVER,
                            .warned_at = sleep->warned_at,
                            .is_unheard = !is_heard(server, lock_owner_on(hand, server->number))};
    sleep_update(hand, &view, sleep);
}

/* ------------------------------------------------------------------------------------- the rule */

/* Each of these allows a later ask than the one before. */
enum leniency { PROMPTLY, BY_DESIGN, WITH_FAULTS };

/* The parts of a quorum wait without a limit, whatever their call does. */
static bool counts_attempts(const struct hand *hand)
{
    return hand->options.retry_count > 0 && hand->client->world->quorum.need == 0;
}

static bool may_step_out(const struct hand *hand)
{
    return hand->was_far_back && (hand->options.wait_ms > 0 || hand->options.retry_count > 0);
}

static int64_t checks_at(const struct hand *hand, const struct sleep *sleep, bool is_deaf)
{
    bool ignores_lease = is_deaf || counts_attempts(hand);
    int64_t pause_us = ignores_lease ? CHECK_US : least(CHECK_US, hand->options.expiry_ms * MS);
    return sleep->asked_at + pause_us + sleep->stagger_us;
}

/* When must its timer or a message have woken the waiter? */
static int64_t wakes_at(const struct hand *hand, int server, enum leniency leniency)
{
    const struct sleep *sleep = &hand->sleeps[sleep_index(hand, server)];
    if (sleep->asked_at == 0 || sleep->fits_at == NEVER) {
        return NEVER;
    }
    if (leniency == PROMPTLY) {
        return sleep->fits_at;
    }

    bool awaits_message = sleep->warned_at > sleep->asked_at || sleep->is_granted;
    bool is_deaf = leniency == WITH_FAULTS &&
                   (sleep->is_unheard || may_miss_messages(hand->client, server, sleep->asked_at));
    if (is_deaf || (!sleep->is_granted && (!sleep->is_first || sleep->is_unwarned))) {
        return most(sleep->fits_at, checks_at(hand, sleep, is_deaf));
    }
    if (!awaits_message) {
        return sleep->fits_at + sleep->stagger_us;
    }

    bool may_put_off = !sleep->is_granted && may_step_out(hand);
    return most(sleep->fits_at, may_put_off ? sleep->warned_at + LATE_US : 0);
}

/* When must the server have its ask? */
static int64_t due_on(const struct hand *hand, int server, enum leniency leniency)
{
    const struct world *world = hand->client->world;
    int64_t asked_at = hand->sleeps[sleep_index(hand, server)].asked_at;
    int64_t at = wakes_at(hand, server, leniency);
    if (at == NEVER || (leniency == WITH_FAULTS && is_hindered_on(hand, server, asked_at))) {
        return NEVER;
    }

    int64_t drift_us = world->pace_us[FAULT_DRIFT] != 0 ? (at - asked_at) / 100 : 0;
    drift_us += slew_us(world, at - asked_at);
    if (leniency == WITH_FAULTS) {
        at = most(at, asks_wait_until(hand->client, server));
        at = most(at, hand->client->awaits_until) + hold_up_us(hand->client, asked_at);
    }
    return at + drift_us + ROUNDED_US + TRIPS * longest_trip_us(world);
}

static int64_t due_at(const struct hand *hand, enum leniency leniency)
{
    const struct world *world = hand->client->world;
    if (world->quorum.need == 0) {
        return due_on(hand, hand->server, leniency);
    }

    int64_t times[SERVERS];
    for (int i = 0; i < world->server_count; i++) {
        times[i] = due_on(hand, i, leniency);
    }
    return majority_value(world, times);
}

/* Since when could it have had the lock? */
static int64_t idle_since(const struct hand *hand)
{
    const struct world *world = hand->client->world;
    int64_t times[SERVERS];
    for (int i = 0; i < world->server_count; i++) {
        times[i] = wakes_at(hand, i, PROMPTLY);
    }
    return world->quorum.need > 0 ? majority_value(world, times) : times[0];
}

/* Not every fault notes what it does to a lock. */
static void sleeps_refresh(struct world *world, const struct hand *hand)
{
    for (int i = 0; i < world->server_count; i++) {
        if (world->quorum.need > 0 || i == hand->server) {
            sleep_note_change(world, &world->servers[i], hand->key);
        }
    }
}

static void judge_sleeper(struct world *world, struct hand *hand)
{
    if (world->now <= due_at(hand, BY_DESIGN) || world->now <= due_at(hand, WITH_FAULTS)) {
        return;
    }

    sleeps_refresh(world, hand);
    if (world->now > due_at(hand, WITH_FAULTS)) {
        find(world, "client %d.%d sleeps beside lock%d, which has been free for %lld ms",
             hand->client->number, hand->number, hand->key,
             (long long)((world->now - idle_since(hand)) / MS));
    }
}

/* Counts each time that the lock comes free beside the first waiter, and how the rule treats it. */
static void sleeper_count(struct world *world, struct hand *hand, int64_t since)
{
    struct idle_counts *counts = &world->counts->idle;
    bool is_first = false;
    bool was_warned = false;
    for (int i = 0; i < world->server_count; i++) {
        const struct sleep *sleep = &hand->sleeps[i];
        is_first = is_first || (sleep->is_first && sleep->fits_at == since);
        was_warned = was_warned || sleep->warned_at != 0;
    }
    if (!is_first || hand->sleeps[0].is_counted) {
        return;
    }

    hand->sleeps[0].is_counted = true;
    counts->expiries++;
    counts->warned += was_warned;
    counts->allowed += due_at(hand, BY_DESIGN) > due_at(hand, PROMPTLY);
    counts->excused += due_at(hand, WITH_FAULTS) > due_at(hand, BY_DESIGN);
}

/* Then it is awake. split.c limits the time for which it may keep parts of a quorum's lock. */
static bool knows_of_a_grant(const struct hand *hand)
{
    bool knows = hand->state == STATE_CONFIRM;
    for (int i = 0; i < hand->client->world->server_count; i++) {
        knows = knows || lock_part(hand, i).is_held;
    }
    return knows;
}

/* A grant that is being confirmed has used up its ticket. If the confirmation fails, the caller
 * pauses beside a lock that may be free, and retries.c limits that pause. */
static void served_sleeps_end(struct hand *hand)
{
    for (int i = 0; i < hand->client->world->server_count; i++) {
        if (sleep_on(hand, i)->is_granted) {
            sleep_end(hand, i);
        }
    }
}

void judge_sleepers(struct world *world)
{
    for (int i = 0; i < world->client_count; i++) {
        struct client *client = &world->clients[i];
        for (int j = 0; j < client->hand_count && client->alive; j++) {
            struct hand *hand = &client->hands[j];
            if (hand->state == STATE_CONFIRM) {
                served_sleeps_end(hand);
            }
            judge_failed_confirmation(world, hand);

            int64_t since = is_waiting(hand) ? idle_since(hand) : NEVER;
            if (world->now > since && !knows_of_a_grant(hand)) {
                sleeper_count(world, hand, since);
                judge_sleeper(world, hand);
            }
        }
    }
}
