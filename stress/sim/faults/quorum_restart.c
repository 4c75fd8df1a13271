/* The rolling restart of a quorum: each server in turn restarts without its data, as soon as the
 * last one abstains no more. A renewed lock must survive that. */
#include "stress/sim/faults/quorum_restart.h"
#include "stress/sim/world/server.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/world.h"

/* Half of the lives with this fault have no other, because only then is every loss an error. */
void rolling_begin(struct world *world)
{
    struct quorum *quorum = &world->quorum;
    if (world->pace_us[FAULT_ROLLING] == 0 || quorum->abstain_ms == 0) {
        world->strikes_at[FAULT_ROLLING] = NEVER;
        return;
    }
    quorum->only_rolls = one_in(world, 2);
    for (int i = 0; i < FAULT_COUNT && quorum->only_rolls; i++) {
        world->strikes_at[i] = i == FAULT_ROLLING ? world->strikes_at[i] : NEVER;
    }
}

bool must_survive(const struct hand *hand)
{
    return hand->doing == HOLDING && hand->renews && hand->options.max_hold_ms == 0 &&
           hand->options.expiry_ms - hand->options.margin_ms >= SURVIVES_MS &&
           !hand->client->hurries;
}

void rolling_strike(struct world *world)
{
    struct server *server = &world->servers[world->quorum.restarts++ % world->server_count];
    int64_t abstain_us = world->quorum.abstain_ms * MS;
    int64_t next_at =
        world->now + slewed_most(world, abstain_us * 101 / 100 + SECOND) + pick(world, SECOND);
    tell(world, "fault: rolling restart, server %d", server->number);
    world->strikes_at[FAULT_ROLLING] = next_at;
    server_reboot(world, server, 0);
    server_obey(world, server, 1, (const char *const[]){"FLUSHALL"});
    server->abstains_until =
        server_true_time(world, server, server_clock(server, world->now) + abstain_us);
    judge_fences(world, server);
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        hand->struck = true;   /* this server has forgotten its fence */
        hand->stays_until = next_at + abstain_us;
    }
}

void judge_rolling_loss(struct world *world, const struct hand *hand)
{
    if (world->quorum.only_rolls && must_survive(hand)) {
        find(world, "client %d.%d lost its renewed lock in a rolling restart", hand->client->number,
             hand->number);
    }
}
