/* Tests of the rules in retries.c. trials.c explains how they work. */
#include "stress/sim/checks/retries.h"
#include "stress/sim/selftest/trials.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

/* A call with two retries, a second apart. */
static struct hand *call_begin(struct world *world)
{
    struct hand *hand = &world->clients[0].hands[0];
    hand->options = (dlock_options){.retry_count = 2, .retry_delay_ms = 1000};
    hand->began_at = world->strict_at = world->now;
    judge_wait_begins(hand);
    return hand;
}

static bool ends_after(struct world *world, const struct hand *hand, int64_t span_us, int code)
{
    world->now = hand->began_at + span_us;
    judge_retries(world, hand, code);
    return world->broken;
}

static bool gives_up(struct world *world, bool excuse)
{
    return ends_after(world, call_begin(world), excuse ? 2000 * MS : 1950 * MS, DLOCK_BUSY);
}

static bool gives_up_in_an_outage(struct world *world, bool excuse)
{
    struct hand *hand = call_begin(world);
    hand->options.wait_ms = excuse ? 1000 : DLOCK_FOREVER;
    world->strict_at = NEVER;
    return ends_after(world, hand, SECOND, DLOCK_UNREACHABLE);
}

/* The asks are half a second apart, and the holder always has this lease left. */
static bool polls(struct world *world, int asks, int64_t lease_us)
{
    struct server *server = &world->servers[0];
    struct hand *hand = call_begin(world);
    hand->options.no_queue = true;

    for (; hand->refusals < asks; hand->refusals++) {
        const struct holders holders = {.ends_us = server_clock(server, world->now) + lease_us};
        judge_pause(world, server, hand, &holders, 0, false);
        world->now += 500 * MS;
    }
    return ends_after(world, hand, 2 * SECOND, DLOCK_BUSY);
}

static bool asks_too_often(struct world *world, bool excuse)
{
    return polls(world, 4, excuse ? 500 * MS : 600 * MS);
}

static bool asks_too_rarely(struct world *world, bool excuse)
{
    return polls(world, excuse ? 3 : 2, 500 * MS);
}

const struct trial retry_trials[] = {
    {gives_up, "the call that has used up its retries has also made their pauses"},
    {gives_up_in_an_outage, "wait_ms has ended the retries that it cuts short in an outage"},
    {asks_too_often, "the ask beyond its retries came when the holder's lease was due to end"},
    {asks_too_rarely, "it has asked once for each retry"},
    {NULL, NULL},
};
