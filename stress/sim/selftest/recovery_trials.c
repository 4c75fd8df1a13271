/* Tests of the rule in recovery.c. trials.c explains how they work. */
#include "stress/sim/checks/recovery.h"
#include "stress/sim/selftest/trials.h"
#include "stress/sim/world/world.h"

/* A single attempt of a round, which begins just when all is well. */
static struct hand *call_begin(struct world *world)
{
    struct client *client = &world->clients[0];
    world->strict_at = world->now;
    client->round_hands[0] =
        (struct hand){.client = client, .key = ROUND_KEY, .doing = ASKING, .began_at = world->now};
    return &client->round_hands[0];
}

static bool ends_with(const struct hand *hand, int code)
{
    judge_recovery(hand, code, false);
    return hand->client->world->broken;
}

static bool ends_degraded(const struct hand *hand)
{
    judge_recovery(hand, DLOCK_OK, true);
    return hand->client->world->broken;
}

static bool fails_open(struct world *world, bool excuse)
{
    struct hand *hand = call_begin(world);
    hand->began_at -= excuse;
    return ends_degraded(hand);
}

static bool fails_open_after_a_wait(struct world *world, bool excuse)
{
    struct hand *hand = call_begin(world);
    hand->options.wait_ms = fair_wait_ms(world) - excuse;
    return ends_degraded(hand);
}

static bool times_out(struct world *world, bool excuse)
{
    struct hand *hand = call_begin(world);
    hand->key = excuse ? 0 : ROUND_KEY;
    hand->options.wait_ms = fair_wait_ms(world);
    return ends_with(hand, DLOCK_TIMEOUT);
}

static struct hand *call_send(struct world *world, bool to_replica)
{
    struct hand *hand = call_begin(world);
    struct socket *socket = &world->sockets[0];
    *socket = (struct socket){.route.role = ROLE_COMMANDS};
    socket->model.machine = to_replica ? MODEL_REPLICA : MODEL_SERVER;
    recovery_note_command(world, socket);
    return hand;
}

static bool fails(struct world *world, bool excuse)
{
    return ends_with(call_send(world, excuse), DLOCK_UNREACHABLE);
}

static bool meets_a_replica(struct world *world, bool excuse)
{
    const struct hand *hand = call_send(world, true);
    return excuse ? ends_with(hand, DLOCK_UNREACHABLE) : ends_degraded(hand);
}

/* The first sentinel has warned the client. */
static bool fails_in_a_pause(struct world *world, int gone, bool blocks)
{
    const struct hand *hand = call_begin(world);
    hand->client->blocks = blocks;
    hand->client->paused_until = world->now + SECOND;
    hand->client->warned_until[0] = world->now + SECOND;
    world->servers[SENTINEL + gone].down_until = NEVER;
    return ends_with(hand, DLOCK_UNREACHABLE);
}

static bool obeys_an_old_warning(struct world *world, bool excuse)
{
    return fails_in_a_pause(world, excuse ? 0 : 1, true);
}

static bool reads_a_warning_late(struct world *world, bool excuse)
{
    return fails_in_a_pause(world, 0, excuse);
}

const struct trial recovery_trials[] = {
    {fails_open, "the call that goes on without the lock began before the faults had healed"},
    {fails_open_after_a_wait, "the wait that ends without a server is too short for a new factory"},
    {times_out, "other calls use the key for which it times out"},
    {fails, "the call that fails after a rest went to a master that has become a replica"},
    {meets_a_replica, "the call that meets that replica fails, and does not go on"},
    {NULL, NULL},
};

const struct trial sentinel_recovery_trials[] = {
    {obeys_an_old_warning, "the sentinel whose old warning it obeys is gone"},
    {reads_a_warning_late, "it has no loop that could have read that warning in time"},
    {NULL, NULL},
};
