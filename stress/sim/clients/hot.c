/* The load on a hot key. Most waiters are equally patient, and more than one arrives in each round
 * trip. So the first in line is always about to give up. */
#include "stress/sim/clients/hot.h"
#include "stress/sim/faults/nemesis.h"
#include "stress/sim/world/world.h"

enum {
    RETRIES_MAX = 3,
    TRIP_MAX_US = 400000,
    CALM_WAITS = 6,   /* a calm life lasts this number of waits */
    FAULTY_WAITS = 4
};

/* Waiters step out by the servers' clocks, and each server should see that at the same time. */
static void differences_draw(struct world *world)
{
    static const int64_t skews_us[] = {MS, MS, 100 * MS, 1000 * SECOND};
    struct hot *hot = &world->hot;
    hot->skew_us = skews_us[pick(world, sizeof skews_us / sizeof *skews_us)];
    if (one_in(world, 3)) {
        hot->near = one_in(world, 2) ? NEAR_SAME : NEAR_OWN;
        hot->distance_us = most(hot->distance_us, between(world, 2 * MS, 20 * MS));
    }
}

/* A wait is over before the lock has served half of the waiters. */
static void load_draw(struct world *world)
{
    struct hot *hot = &world->hot;
    hot->counts = one_in(world, 4);
    hot->has_labels = one_in(world, 4);
    hot->leaves_seats = world->permits > 1 && one_in(world, 2);

    hot->latency_us = between(world, 2 * MS, 3 * MS);
    if (one_in(world, 3)) {
        hot->latency_us = between(world, 2 * MS, 10 * MS);
        hot->distance_us = pick(world, TRIP_MAX_US / 2 - 2 * hot->latency_us);
    }
    if (world->quorum.need > 0) {
        differences_draw(world);
    }

    int64_t trip_us = 2 * hot->distance_us + 3 * hot->latency_us;
    bool waits_long = one_in(world, world->quorum.need > 0 ? 8 : 4);
    hot->wait_ms =
        waits_long ? STOOD_MS + between(world, 100, 1000) : between(world, 14, 24) * trip_us / MS;

    int64_t seats = most(1, world->permits);
    hot->hold_us = waits_long ? seats * hot->wait_ms * MS / 10 : 2 * (seats - 1) * trip_us + MS;
}

int hot_begin(struct world *world)
{
    load_draw(world);

    int64_t wait_us = world->hot.wait_ms * MS;
    bool has_long_leases =
        world->hot.wait_ms > STOOD_MS || world->hot.distance_us > 0 || one_in(world, 4);
    int scale_ms = has_long_leases ? 3 * BRIEF_MS : 500;
    world->hot.lease_ms = scale_ms;

    world->calm_at = most(1500 * MS, FAULTY_WAITS * wait_us);
    world->strict_at = world->calm_at + 5 * SECOND + LONGEST * scale_ms * MS;
    world->ends_at = world->strict_at + wait_us;
    return scale_ms;
}

void hot_calm_draw(struct world *world)
{
    bool is_chosen = one_in(world, world->quorum.need > 0 ? 2 : 4);
    bool has_faults = false;
    for (int i = 0; i < FAULT_COUNT; i++) {
        if (is_chosen) {
            world->pace_us[i] = 0;
            world->strikes_at[i] = NEVER;
        }
        has_faults = has_faults || (world->pace_us[i] != 0 && !is_gentle(i));
    }

    world->hot.is_calm = !has_faults;
    if (world->hot.is_calm) {
        world->strict_at = 0;
        world->calm_at = CALM_WAITS * world->hot.wait_ms * MS;
        world->ends_at = world->calm_at;
        stalls_begin(world);
    }
}

static void patience_draw(struct world *world, dlock_options *options)
{
    const struct hot *hot = &world->hot;
    bool is_unusual = one_in(world, 16);
    int64_t wait_ms =
        is_unusual ? between(world, hot->wait_ms / 2, 2 * hot->wait_ms) : hot->wait_ms;
    bool counts = is_unusual ? one_in(world, 2) : hot->counts;

    if (one_in(world, 40)) {
        options->wait_ms = DLOCK_FOREVER;
    } else if (counts) {
        options->retry_count = (int32_t)between(world, 1, RETRIES_MAX);
        options->retry_delay_ms = (int32_t)(wait_ms / options->retry_count);
        options->wait_ms = is_unusual ? between(world, wait_ms, 2 * wait_ms) : 0;
    } else {
        options->wait_ms = wait_ms;
        options->retry_delay_ms = is_unusual ? (int32_t)between(world, wait_ms / 4, wait_ms) : 0;
    }
}

int64_t far_trips_us(const struct world *world, int trips)
{
    const struct hot *hot = &world->hot;
    return hot->distance_us > 0 ? trips * (2 * hot->distance_us + 8 * hot->latency_us) : 0;
}

int64_t hot_distance_us(const struct world *world, int client, int server)
{
    const struct hot *hot = &world->hot;
    int nearest = hot->near == NEAR_OWN ? client % world->server_count : 0;
    bool is_near = server >= SENTINEL || (hot->near != NEAR_NONE && server == nearest);
    return is_near ? 0 : hot->distance_us;
}

int hot_key(const struct hand *hand)
{
    bool has_own = hand->number == HANDS - 1 && hand->client->number < LOCKS;
    return has_own ? hand->client->number : HOT_KEY;
}

dlock_options hot_options(struct hand *hand)
{
    struct world *world = hand->client->world;
    dlock_options options = {.expiry_ms = hand->client->expiry_scale_ms};
    patience_draw(world, &options);

    bool shares = world->permits != 0 && !one_in(world, world->writers);
    options.holders = shares ? world->permits : 0;
    options.label = world->hot.has_labels || one_in(world, 32) ? "label" : NULL;
    options.no_fence = one_in(world, 8);
    options.fail_open = one_in(world, 4);
    return options;
}

/* Any other forgotten lock would block the key for most of its short life. */
bool hot_forgets(const struct hand *hand)
{
    struct world *world = hand->client->world;
    return world->hot.leaves_seats && hand->key == HOT_KEY && hand->limit > 1 && one_in(world, 16);
}

/* The load pauses while the last faults wear off, because those seconds would cost the most. */
int64_t hot_asks_at(struct world *world)
{
    int64_t wait_us = world->hot.wait_ms * MS;
    if (world->calm && world->now < world->strict_at) {
        return world->strict_at + pick(world, wait_us / 2);
    }
    return world->now + pick(world, world->now == 0 ? wait_us : wait_us / 8);
}
