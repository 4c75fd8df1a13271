/* A break that shares only one server with the holder's majority. The holder is first cut off from
 * the last servers until its lease has ended there. The break then misses the first servers, and
 * the holder does not hear of it from the middle one. quorum.c has the rule. */
#include "stress/sim/faults/nemesis.h"
#include "stress/sim/faults/partial_break.h"
#include "stress/sim/world/world.h"

enum { BREAK_US = 500000 };   /* for an inspect and a break that each wait for a silent server */

static void choose_victim(struct world *world)
{
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        int64_t lease_us = hand->options.expiry_ms * MS;
        if (hand->doing == HOLDING && hand->renews && lease_us > SECOND) {
            world->quorum.victim = hand;
            world->strikes_at[FAULT_PARTIAL_BREAK] = world->now + lease_us;
            hand->stays_until = world->now + 2 * lease_us;
            for (int j = world->quorum.need; j < world->server_count; j++) {
                clog_up(world, hand->client, j, world->now + lease_us + BREAK_US);
            }
            return;
        }
    }
}

void partial_break_strike(struct world *world)
{
    const struct hand *victim = world->quorum.victim;
    if (victim == NULL || victim->doing != HOLDING) {
        choose_victim(world);
        return;
    }
    struct client *breaker = &world->clients[(victim->client->number + 1) % world->client_count];
    int middle = world->quorum.need - 1;
    world->quorum.victim = NULL;
    breaker->breaks = victim->key + 1;
    clog_up(world, victim->client, middle, world->now + victim->options.expiry_ms * MS);
    for (int i = 0; i < middle; i++) {
        clog_up(world, breaker, i, world->now + victim->options.expiry_ms * MS);
    }
}
