/* Tests of the rules in names_judge.c. trials.c explains how they work. */
#include "stress/sim/checks/follower.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/renewal.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/selftest/trials.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/world.h"

static struct socket *socket_to(struct world *world, int pod)
{
    world->strict_at = 0;
    struct address address = {.pod = pod};
    return &world->sockets[names_connect(&world->clients[0], address, true, ROLE_COMMANDS)];
}

static bool writes_to_a_stranger(struct world *world, bool excuse)
{
    struct order order = {.command = excuse ? COMMAND_GIVE_BACK : COMMAND_ASK};
    struct socket *socket = socket_to(world, 0);
    socket->route.address.variant = VARIANT_REFUSING;
    judge_squatted_command(world, socket, &order);
    return world->broken;
}

static bool dials_an_old_address(struct world *world, bool excuse)
{
    struct answer answer = names_answer(world, 0);
    struct order order = {.command = COMMAND_EXTEND};
    names_note_answer(&world->clients[0], 0, &answer, world->now - (excuse ? 1 : 3) * SECOND);
    world->names.pods[0] = (struct pod){.generation = 1, .remains = REMAINS_SQUATTER};

    const struct socket *socket = socket_to(world, 0);
    if (socket->route.is_squatted) {
        judge_squatted_command(world, socket, &order);
    }
    return world->broken;
}

static bool believes_a_stranger(struct world *world, bool excuse)
{
    struct hand *hand = &world->clients[0].hands[0];
    hand->denied_until = excuse ? world->now : world->now + MS;
    judge_named_loss(world, hand);
    return world->broken;
}

static bool believes_a_stranger_after_a_fault(struct world *world, bool excuse)
{
    struct hand *hand = &world->clients[0].hands[0];
    judge_strike_hand(hand);
    if (!excuse) {
        judge_repair_hand(hand);
    }
    return believes_a_stranger(world, false);
}

static bool fails_open(struct world *world, bool excuse)
{
    struct hand *hand = &world->clients[0].hands[0];
    struct socket *socket = socket_to(world, 0);
    socket->route.is_squatted = true;
    socket->heard = excuse ? 0 : 7;
    hand->began_at = world->now + SECOND;
    judge_named_degraded(world, hand);
    return world->broken;
}

static bool looks_up(struct world *world, bool excuse)
{
    (void)socket_to(world, 0);
    world->now += SECOND;
    world->clients[0].hands[0].doing = excuse ? ASKING : IDLE;
    judge_lookup(&world->clients[0], 0);
    return world->broken;
}

static bool stays(struct world *world, bool excuse)
{
    struct socket *socket = socket_to(world, 0);
    struct order order = {.command = COMMAND_ASK};
    world->names.pods[0] = (struct pod){.generation = 1, .remains = REMAINS_SERVER};
    world->clients[0].resolver.until = excuse ? NEVER : 0;

    for (int i = 0; i < 4; i++) {
        world->now += 7 * SECOND;
        judge_named_command(world, socket, &order);
    }
    return world->broken;
}

static bool stays_after_a_slow_scout(struct world *world, bool excuse)
{
    struct socket *socket = socket_to(world, 0);
    world->names.pods[0] = (struct pod){.generation = 1, .remains = REMAINS_SERVER};
    socket->route.has_slow_scout = true;

    for (int i = 0; i < (excuse ? 4 : 5); i++) {
        world->now += 7 * SECOND;
        judge_named_command(world, socket, &(struct order){.command = COMMAND_ASK});
    }
    return world->broken;
}

static bool renews_late(struct world *world, bool excuse)
{
    struct client *client = &world->clients[0];
    client->hands[0].state = STATE_RENEW;
    client->knowledge.moved_at = excuse ? world->now : world->now - SECOND;
    return !renewal_is_under_way(&client->hands[0]);
}

static bool misses_a_sentinel(struct world *world, bool excuse)
{
    struct client *client = &world->clients[0];
    (void)socket_to(world, HOSTS);
    (void)socket_to(world, HOSTS + 1);
    world->servers[SENTINEL + 2].down_until = excuse ? NEVER : 0;

    client->hands[0].doing = ASKING;
    client->hands[0].state = STATE_REST;
    client->knowledge.in_use_since = SECOND;
    world->names.move = true;
    judge_named_client(client);
    world->names.move = false;
    return world->broken;
}

static bool has_two_votes(struct world *world, bool excuse)
{
    world->clients[0].no_epoch = true;
    for (int i = 0; i < 2; i++) {
        struct socket *socket = socket_to(world, excuse ? HOSTS : HOSTS + i);
        socket->vote = (struct news){.epoch = world->fleet.epoch, .read_at = SECOND};
    }
    return knows_master_since(&world->clients[0]) < NEVER;
}

static bool has_a_third_vote(struct world *world, bool excuse)
{
    int64_t read_at = excuse ? 2 * SECOND : SECOND / 2;
    socket_to(world, HOSTS)->vote = (struct news){.host = 1, .read_at = read_at};
    return has_two_votes(world, false);
}

static bool holds_back_writes(struct world *world, bool excuse)
{
    struct socket *socket = socket_to(world, excuse ? HOSTS : 0);
    socket->heard = 1;
    world->now += SECOND;
    net_close(world, socket);
    return world->clients[0].awaits_until < world->now;
}

const struct trial names_trials[] = {
    {writes_to_a_stranger, "what it sends to a wrong answer's stranger begins nothing"},
    {dials_an_old_address, "an answer has just given it the old address that it asks"},
    {believes_a_stranger, "the lock that a stranger has denied is lost when its lease ends"},
    {believes_a_stranger_after_a_fault, "the fault before a stranger's denial was not repaired"},
    {fails_open, "no server answers when it goes on without the lock"},
    {looks_up, "it is in use when it looks up the name of an open connection"},
    {stays, "its lookups fail while it stays at an address that the name has left"},
    {stays_after_a_slow_scout, "it stays for only one more call after a slow scout"},
    {renews_late, "its late renewal follows a name that has just moved"},
    {NULL, NULL},
};

const struct trial sentinel_names_trials[] = {
    {misses_a_sentinel, "the sentinel that it does not hear is down"},
    {holds_back_writes, "the connection whose end delays its writes led to a sentinel"},
    {has_two_votes, "the two votes that it does not follow are those of one sentinel"},
    {has_a_third_vote, "one of the two sentinels has named another master since"},
    {NULL, NULL},
};
