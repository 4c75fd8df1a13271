/* The rules for a hot key.
 *
 * - Waiters that stay in line are served in the order of their arrival. usher.c trusts the server's
 *   queue; this judge numbers the arrivals itself, and so also notices a ticket that has vanished.
 *   quorum_order.c does that for a quorum.
 * - A call ends with its wait_ms, and does not wait a round trip more for a step-out or a grant.
 *   Only a young server can make it longer: see grace.c.
 * - In a calm life, most grants reach a program.
 *
 * The first two apply to calls that no fault has touched. usher.c and judge.c check all calls. */
#include "stress/sim/checks/grace.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/confirmation.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/clients/hot.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/world.h"

enum {
    ROUNDED_US = 2500,   /* a client's clock and its timers have whole milliseconds */
    RELOAD_TRIPS = 4,    /* a step-out and an extend, each sent twice               */
    GRANTS_MIN = 20,     /* fewer say nothing about the share that is used          */
    USED_PERCENT = 50,   /* about 95 are usual, and 25 without the step-out         */
    QUORUM_PERCENT = 40, /* about 85 are usual, and 30 without the step-out         */
    UNEVEN_PERCENT = 20  /* in a quorum whose clocks or distances differ            */
};

/* NOSCRIPT delays a step-out or an extend by a round trip, which no waiter can plan for. */
static bool reloads_scripts(const struct world *world)
{
    int64_t flushed_at = world->hot.flushed_at;
    return flushed_at > 0 && world->now < flushed_at + RELOAD_TRIPS * longest_trip_us(world);
}

/* A stall can outlast the waits of a whole line, whose grants are then wasted. A quorum's life has
 * few grants, so those before the first timeouts would hide the waste. */
static bool counts_grants(const struct world *world)
{
    bool is_overloaded = world->quorum.need == 0 || world->now >= world->hot.wait_ms * MS;
    return is_overloaded && world->now >= stall_is_over_at(world) && !reloads_scripts(world);
}

/* An idle inbox may still lead to a former master, long after that fault. The server takes such a
 * waiter for dead, and drops its ticket. The waiter then returns with a new owner. A waiter whose
 * grant an operator breaks before it is confirmed has had its turn. */
static bool stays_in_line(const struct hand *hand)
{
    bool has_place = hand->arrival > 0 && !hand->stepped_out && !hand->unheard && !hand->was_served;
    return has_place && is_waiting(hand) && all_is_well(hand) &&
           strcmp(hand->ticket, lock_owner(hand->lock)) == 0;
}

/* Two waiters that came in the same microsecond can have one score, and their owners then decide.
 * So they may swap places when they return with that score and new owners, after a reconnect. */
static bool have_returned_tied(const struct hand *one, const struct hand *other)
{
    return one->returned_with > 0 && one->returned_with == other->returned_with;
}

/* A waiter that has stepped out keeps its number, because it may return to its old place. */
static void judge_turn(struct world *world, const struct hand *served, const struct scene *scene)
{
    for (int i = 0; i < world->client_count * HANDS; i++) {
        const struct hand *other = &world->clients[i / HANDS].hands[i % HANDS];
        bool came_earlier = served->arrival == 0 || other->arrival < served->arrival;
        if (came_earlier && stays_in_line(other) && !have_returned_tied(served, other) &&
            holder_find(&scene->after, lock_owner(other->lock)) == NULL) {
            find(world, "client %d.%d has overtaken client %d.%d, which stayed in line",
                 served->client->number, served->number, other->client->number, other->number);
        }
    }
}

static void note_arrival(struct world *world, const struct order *order)
{
    struct hand *hand = order->command == COMMAND_ASK ? hand_of(world, order->owner) : NULL;
    if (hand != NULL && hand->was_served && order->score == 0) {
        hand->arrival = 0;   /* it has had its turn, and joins the line again at the end */
    }
    if (hand != NULL && hand->lined_up && hand->arrival == 0) {
        hand->arrival = ++world->hot.arrivals;
    }
    if (hand != NULL) {
        hand->returned_with = order->score;
        hand->was_served = false;
    }
}

void judge_hot_command(struct world *world, const struct socket *socket, const struct order *order,
                       const struct scene *scene)
{
    if (order->key != HOT_KEY) {
        return;
    }
    if (world->hot.is_calm) {
        judge_timeout_command(world, socket, order, scene);
    }

    world->counts->hot.step_outs += scene->steps_out;
    if (world->quorum.need > 0) {
        judge_quorum_turn(world, order, scene);
    } else {
        note_arrival(world, order);
    }

    for (int i = 0; i < scene->after.count; i++) {
        const struct holder *holder = &scene->after.all[i];
        if (holder_find(&scene->before, holder->owner) != NULL) {
            continue;
        }

        world->hot.grants += counts_grants(world);
        if (holder->hand != NULL) {
            holder->hand->was_served = true;
            holder->hand->has_counted_grant = counts_grants(world);
        }
        if (holder->hand != NULL && all_is_well(holder->hand) && world->quorum.need == 0) {
            judge_turn(world, holder->hand, scene);
        }
    }
}

void judge_hot_acquire(struct world *world, const struct hand *hand, bool answer)
{
    bool has_lock = answer && !goes_on_without_lock(hand);
    world->hot.used += has_lock && hand->key == HOT_KEY && hand->has_counted_grant;
    world->counts->hot.free_grants += has_lock && hand->key != HOT_KEY;
    if (world->hot.is_calm) {
        judge_timeout_result(world, hand, answer);
    }

    int64_t wait_us = hand->options.wait_ms * MS;
    int64_t limit_us = most(wait_us, deferred_wait_us(hand));
    int64_t drift_us = hand->client->drift_ppm != 0 ? limit_us / 200 : 0;
    int64_t late_us = world->now - hand->began_at - limit_us;
    if (wait_us > 0 && late_us > drift_us + ROUNDED_US && all_is_well(hand)) {
        find(world, "client %d.%d waited %lld us beyond its wait_ms", hand->client->number,
             hand->number, (long long)late_us);
    }
}

static void throughput_add(struct throughput *sum, int grants, int used)
{
    sum->lives++;
    sum->grants += (uint64_t)grants;
    sum->used += (uint64_t)used;
}

/* A quorum wastes a part whenever a release races with a step-out. That happens more often if its
 * servers see the step-outs at clearly different times. */
static int least_percent(const struct world *world)
{
    bool is_uneven = world->hot.skew_us > MS || world->hot.near != NEAR_NONE;
    return world->quorum.need == 0 ? USED_PERCENT : is_uneven ? UNEVEN_PERCENT : QUORUM_PERCENT;
}

static void judge_throughput(struct world *world)
{
    const struct hot *hot = &world->hot;
    int grants = hot->grants / servers_of_a_lock(world);
    throughput_add(&world->counts->hot.calm, grants, hot->used);
    if (world->quorum.need > 0) {
        throughput_add(&world->counts->hot.quorums, grants, hot->used);
    }

    if (grants >= GRANTS_MIN && 100 * hot->used <= least_percent(world) * grants) {
        find(world, "only %d of %d grants of a hot key were used", hot->used, grants);
    }
}

void judge_hot_end(struct world *world)
{
    const struct hot *hot = &world->hot;
    world->counts->hot.far_lives += hot->distance_us > 0;
    world->counts->hot.quorum_lives += hot->stands && world->quorum.need > 0;
    if (hot->is_calm) {
        judge_throughput(world);
        judge_timeout_cost(world);
    }
}
