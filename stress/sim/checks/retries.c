/* A waiter asks again in time, and not too often. It does not give up early. */
#include "stress/sim/checks/retries.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/sleeper.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/server.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/world.h"

enum {
    POLL_US = 250000,
    TROUBLED_US = 2000000,   /* the same for who remembers that he could not connect         */
    BACKOFF_US = 1000000,    /* the longest pause while connections fail                     */
    ROUNDED_US = 3000,       /* clocks and timers have whole milliseconds                    */
    REASK_US = 30000000,
    FRONT_TICKETS = 2,       /* a waiter that leaves always looks at these                   */
    EARLY_CHECKS = 4         /* are allowed, because all waiters check when an inbox is new  */
};

void judge_wait_begins(struct hand *hand)
{
    hand->asks_by = NEVER;
    hand->rests_until = 0;
    hand->wakes_by = 0;
    hand->checks = 0;
    hand->checks_from = NEVER;
    hand->served_at = NEVER;
    hand->looked_until = 0;
    hand->score = 0;
    hand->own[0] = 0;
    hand->lined_up = false;
    hand->arrival = 0;
    hand->stepped_out = false;
    hand->queued_at = 0;
    hand->parts_given_up = 0;
    hand->was_far_back = false;
    memset(hand->sleeps, 0, sizeof hand->sleeps);
}

/* An ask at the end of the lease that the last refusal named may be a check, and no attempt. */
static void check_note(struct hand *hand, int64_t lease_us)
{
    int64_t now = hand->client->world->now;
    int64_t soonest_us = slewed_least(hand->client->world, lease_us - lease_us / 50);   /* drift */
    hand->checks += now >= hand->checks_from;
    hand->checks_from = now + soonest_us - 3 * MS;   /* clocks round */
}

/* With one attempt, dlock_acquire_all looks at a busy key again after a pause of its own. */
static bool has_pause_of_batch(const struct hand *hand)
{
    const dlock_options *options = &hand->options;
    return hand->asks == ASKS_SEVERAL && options->retry_count == 0 && options->wait_ms == 0;
}

/* When is it to ask again at the latest? "When the holder's lease must have ended, at the latest
 * after its own expiry or 30 s, and a little later for each place in line"; at a pace of its own if
 * it has one, or if the holder tells nobody; at once when it can stand in line; and there every
 * few seconds, whatever else. */
void judge_pause(struct world *world, struct server *server, struct hand *hand,
                 const struct holders *holders, int place, bool heard)
{
    const dlock_options *options = &hand->options;
    bool counts = options->retry_count > 0 || (options->retry_count == 0 && options->wait_ms == 0);
    bool shares = holders->shared && holders->count > 0 && hand->limit > 1;
    bool foreign = !holders->shared && holders->all[0].owner[0] != 'd';
    int64_t ends_us = shares ? holders->all[holders->count - 1].ends_us : holders->ends_us;
    int64_t lease_us = ends_us + MS - server_clock(server, world->now);
    int64_t slack_us = 20 * MS + 40 * server->latency_us + far_trips_us(world, 5);
    slack_us += world->hot.stalls.most_us;   /* a step-out delays an ask by a measured round trip */
    int64_t pause = least(options->expiry_ms * MS, REASK_US);
    bool looks_again = has_pause_of_batch(hand);
    bool wants_place = !options->no_queue && !looks_again && !hand->stepped_out;

    check_note(hand, lease_us);
    if (wants_place && place == 0) {
        hand->asks_by = world->now + slack_us;
        return;
    }
    if (options->retry_delay_ms > 0 && !looks_again) {
        pause = options->retry_delay_ms * MS;
    } else if (counts || place == 0 || foreign || !heard) {
        pause = world->strict_at == 0 ? POLL_US : TROUBLED_US;
    } else {
        hand->rests_until =
            world->now + slewed_least(world, least(pause, lease_us) * 49 / 50) - 5 * MS;
    }
    pause = least(pause + options->retry_jitter_ms * MS, lease_us);
    pause = place > 0 ? least(pause, waiter_check_us()) : pause;
    hand->asks_by =
        world->now + slewed_most(world, pause + pause / 50 + STAGGER_US * place) + slack_us;
}

/* The longest pause after an attempt that has failed without a refusal. */
static int64_t failure_pause_us(const struct hand *hand)
{
    const dlock_options *options = &hand->options;
    bool may_back_off = hand->client->world->strict_at != 0 || hand->client->hurries;
    int64_t pause_us = may_back_off ? BACKOFF_US : POLL_US;
    if (options->retry_delay_ms > 0 && !has_pause_of_batch(hand)) {
        pause_us = options->retry_delay_ms * MS;
    }
    return pause_us + options->retry_jitter_ms * MS;
}

/* When was the program last stopped, or busy with something else? */
static int64_t absent_at(const struct client *client)
{
    int64_t now = client->world->now;
    return client->busy > 0 ? now : least(now, most(client->stopped_until, client->dawdles_until));
}

/* The fault that has failed the confirmation often keeps the next ask from the server too. So this
 * rule looks at the handle. An attempt that finds no server shows only in its count. */
void judge_failed_confirmation(struct world *world, struct hand *hand)
{
    if (hand->state == STATE_CONFIRM) {
        int64_t pause_us = failure_pause_us(hand);
        hand->wakes_by = world->now + slewed_most(world, pause_us + pause_us / 50) + ROUNDED_US;
        hand->attempts = -1;
        return;
    }

    int attempts = hand->wakes_by != 0 ? lock_attempts(hand->lock) : 0;
    bool has_tried_again = hand->attempts >= 0 && attempts != hand->attempts;
    if (hand->wakes_by == 0 || hand->state != STATE_REST || has_tried_again) {
        hand->wakes_by = 0;
        return;
    }

    hand->attempts = attempts;
    hand->wakes_by = most(hand->wakes_by, absent_at(hand->client) + ROUNDED_US);
    if (world->now > hand->wakes_by) {
        find(world, "client %d.%d failed to confirm lock%d, and its pause was to end at %lld ms",
             hand->client->number, hand->number, hand->key, (long long)(hand->wakes_by / MS));
    }
}

void judge_pace(struct world *world, struct hand *hand, const struct scene *scene, int place)
{
    int64_t *until = &hand->looked_until;
    if (!scene->in_line || place == 0 || world->now >= hand->rests_until || !all_is_well(hand)) {
        return;
    }
    *until = most(*until, world->now) + slewed_least(world, waiter_check_us() * 49 / 50);
    if (*until > world->now + EARLY_CHECKS * waiter_check_us()) {
        find(world, "client %d.%d looks after lock%d all the time", hand->client->number,
             hand->number, hand->key);
    }
}

/* An ask that changes nothing must not wake another waiter. A hint names only the key, so it can
 * wake any waiter of the first ticket's factory, even if that ticket's own call has ended. If
 * the front tickets are dead, a waiter that leaves warns the one ahead of it instead. */
void pace_note_command(struct world *world, struct server *server, const struct order *order,
                       const struct scene *scene)
{
    bool may_hint = order->command == COMMAND_GIVE_BACK || order->command == COMMAND_STEP_OUT ||
                    order->is_delayed_release;
    const bool may_skip = may_hint && !order->is_delayed_release &&
                          dead_tickets_ahead(world, server, order->key) >= FRONT_TICKETS;
    for (int i = 0; i < scene->after.count; i++) {
        may_hint = may_hint || holder_find(&scene->before, scene->after.all[i].owner) == NULL;
    }

    const char *first = may_hint ? first_live_ticket(world, server, order->key) : "";
    for (int i = 0; i < world->client_count * HANDS && (may_skip || first[0] != 0); i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        if (hand->doing == ASKING && hand->key == order->key &&
            (may_skip || owner_factory(lock_owner_on(hand, 0)) == owner_factory(first))) {
            hand->rests_until = 0;
            hand->looked_until = 0;
        }
    }
}

/* A waiter in the queue also asks for its ticket, and a quorum refuses on several servers. */
static void judge_attempts(struct world *world, const struct hand *hand)
{
    const dlock_options *options = &hand->options;
    bool only_polls = options->no_queue && options->wait_ms == 0 && world->quorum.need == 0;
    if (!only_polls || hand->asks != ASKS_ONE || !all_is_well(hand)) {
        return;
    }

    int surplus = hand->refusals - 1 - options->retry_count;
    if (surplus < 0 || surplus > hand->checks) {
        find(world, "client %d.%d asked %d times, with a retry_count of %d and %d checks",
             hand->client->number, hand->number, hand->refusals, (int)options->retry_count,
             hand->checks);
    }
}

/* No fault shortens a pause. */
static void judge_pauses(struct world *world, const struct hand *hand)
{
    const dlock_options *options = &hand->options;
    int64_t pause_ms =
        options->retry_delay_ms > 0 ? options->retry_delay_ms : DLOCK_DEFAULT_RETRY_MIN_MS;
    int64_t due_ms = options->retry_count * pause_ms;
    if (options->wait_ms > 0) {
        due_ms = least(due_ms, options->wait_ms);
    }

    int64_t waited_us = world->now - hand->began_at;
    if (slewed_most(world, waited_us + waited_us / 100) + MS < due_ms * MS) {
        find(world, "client %d.%d gave up after %lld ms, and its retries take %lld ms",
             hand->client->number, hand->number, (long long)(waited_us / MS), (long long)due_ms);
    }
}

void judge_retries(struct world *world, const struct hand *hand, int code)
{
    /* A batch also ends if it cannot extend an earlier key. */
    bool found_no_server = code == DLOCK_UNREACHABLE && hand->asks == ASKS_ONE;
    if (code == DLOCK_BUSY || found_no_server) {
        judge_pauses(world, hand);
    }
    if (code == DLOCK_BUSY) {
        judge_attempts(world, hand);
    }
}
