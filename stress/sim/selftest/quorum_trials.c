/* Tests of the rules in quorum.c, on five servers. trials.c explains how they work. */
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/faults/quorum_restart.h"
#include "stress/sim/world/server.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/selftest/trials.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/world/world.h"

#define OWNER "dl1-0123456789abcdef0123456789abcdef"

/* A waiter in a life without faults, which has the lock and fence 7 on the first servers. */
static struct hand *hand_with(struct world *world, int servers)
{
    struct hand *hand = &world->clients[0].hands[0];
    world->strict_at = 0;
    hand->doing = ASKING;
    hand->state = STATE_REST;
    hand->lined_up = true;
    hand->began_at = world->now - SECOND;
    lock_pretend(hand, OWNER);
    for (int i = 0; i < SERVERS; i++) {
        struct server *server = &world->servers[i];
        server->gone = THERE;
        if (i < servers) {
            server_obey(world, server, 5,
                        (const char *const[]){"SET", "lock0", OWNER, "PX", "999"});
            server_obey(world, server, 4, (const char *const[]){"ZADD", "{lock0}:fence", "7", "f"});
        }
    }
    return hand;
}

static bool sends(struct world *world, enum command command, double score)
{
    struct order order = {
        .command = command, .owner = OWNER, .has_ticket = score > 0, .score = score};
    struct scene scene = {.place = world->servers[0].places};
    judge_quorum_command(world, world->servers, &order, &scene);
    return world->broken;
}

static bool believes(struct world *world, bool excuse)
{
    judge_majority(world, hand_with(world, excuse ? 3 : 2), world->now);
    return world->broken;
}

static bool believes_for_long(struct world *world, bool excuse)
{
    judge_majority(world, hand_with(world, 5), world->now + (excuse ? 900 : 1100) * MS);
    return world->broken;
}

static bool believes_after_a_flush(struct world *world, bool excuse)
{
    struct hand *hand = hand_with(world, excuse ? 3 : 2);
    server_flush(world, world->servers);
    judge_majority(world, hand, world->now);
    return world->broken;
}

/* A holder that has read the grants of the first `known` of its servers. */
static struct hand *holder_with(struct world *world, int servers, int known)
{
    struct hand *hand = hand_with(world, servers);
    hand->options.expiry_ms = 999;
    hand->known_at = world->now;
    for (int i = 0; i < known; i++) {
        quorum_note_part(hand, i, (struct part){.is_held = true}, NEVER);
    }
    judge_majority(world, hand, world->now);
    return hand;
}

static bool must_survive_a_failure(struct world *world, const struct hand *hand)
{
    hinder(world, ALL, 0, world->now);
    return !is_hindered(world, hand, world->now);
}

static bool loses_its_lock(struct world *world, bool excuse)
{
    return must_survive_a_failure(world, holder_with(world, excuse ? 3 : 4, 4));
}

static bool loses_its_lock_before_a_reply(struct world *world, bool excuse)
{
    return must_survive_a_failure(world, holder_with(world, 4, excuse ? 3 : 4));
}

static bool loses_its_lock_after_a_grant(struct world *world, bool excuse)
{
    struct hand *hand = holder_with(world, 4, 3);
    world->now += MS;
    quorum_note_part(hand, 3, (struct part){.is_held = true}, NEVER);

    world->now += excuse ? 50 * MS : 900 * MS;
    return must_survive_a_failure(world, hand);
}

static bool believes_after_a_repair(struct world *world, bool excuse)
{
    struct hand *hand = hand_with(world, 2);
    quorum_strike(world, &world->servers[2], ALL);
    quorum_note_part(hand, 2, (struct part){.is_held = true, .is_settled = !excuse}, NEVER);
    judge_majority(world, hand, world->now);
    return world->broken;
}

static bool gets_a_fence(struct world *world, bool excuse)
{
    judge_quorum_fence(world, hand_with(world, excuse ? 3 : 2), 7);
    return world->broken;
}

static bool gets_a_second_fence(struct world *world, bool excuse)
{
    judge_quorum_fence(world, hand_with(world, 5), excuse ? 6 : 7);
    return gets_a_fence(world, true);
}

/* Server 0 grants the lock after this time, and the hand gets this fence. */
static bool is_granted(struct world *world, int64_t after_us, uint64_t fence)
{
    struct hand *hand = &world->clients[0].hands[0];
    world->now += after_us;
    hand->issued_at = 0;
    hand->issued_clock[0] = 0;
    quorum_note_grant(hand, world->servers);
    judge_quorum_fence(world, hand, fence);
    return world->broken;
}

/* Server 0 is flushed while the last fence, which is returned, is a second ahead of its clock. */
static uint64_t lose_a_fence(struct world *world)
{
    uint64_t fence = (uint64_t)server_clock(world->servers, world->now + SECOND);
    world->quorum.fences[0] = (struct last_fence){fence, world->now, world->now};
    world->servers[0].places[0].given = fence;
    world->now += MS;
    server_flush(world, world->servers);
    return fence;
}

static bool falls_after_a_flush(struct world *world, bool excuse)
{
    return is_granted(world, excuse ? MS : 2 * SECOND, lose_a_fence(world));
}

static bool falls_after_an_old_flush(struct world *world, bool excuse)
{
    uint64_t fence = lose_a_fence(world);
    if (!excuse) {
        (void)is_granted(world, MS, fence + 1);
    }
    return is_granted(world, MS, fence);
}

static bool falls_after_a_break(struct world *world, bool excuse)
{
    quorum_strike(world, world->servers, 0);
    return is_granted(world, 0, 7) || is_granted(world, excuse ? 0 : MS, 6);
}

static bool queues(struct world *world, bool excuse)
{
    hand_with(world, 0)->lined_up = false;
    return sends(world, COMMAND_ASK, 5) || sends(world, COMMAND_ASK, excuse ? 5 : 6);
}

static bool gives_way(struct world *world, bool excuse)
{
    struct hand *hand = hand_with(world, 1);
    struct holders *holders = &world->servers[0].places[0].holders;
    holders->all[holders->count++] = (struct holder){OWNER, .granted_at = world->now, .hand = hand};
    hand->served_at = world->now;
    world->now += excuse ? SECOND / 2 : 100;
    return sends(world, COMMAND_GIVE_BACK, 0);
}

static bool uses_a_restarted_server(struct world *world, bool excuse)
{
    world->quorum.abstain_ms = 1000;
    server_reboot(world, world->servers, 0);
    world->now += excuse ? SECOND : SECOND / 2;
    return sends(world, COMMAND_ASK, 0);
}

static bool believes_after_a_restart(struct world *world, bool excuse)
{
    struct hand *hand = hand_with(world, 3);
    world->quorum.abstain_ms = 500;
    rolling_strike(world);
    judge_majority(world, hand, world->now + (excuse ? 400 : 600) * MS);
    return world->broken;
}

static bool believes_after_a_break(struct world *world, bool excuse)
{
    struct hand *hand = hand_with(world, 5);
    memset(world->pace_us, 0, sizeof world->pace_us);
    hand->doing = HOLDING;
    hand->client->alive = true;
    hand->held_at = world->now - (excuse ? 0 : SECOND);
    quorum_broken(world, 0, world->now - MS);
    judge_majority(world, hand, world->now);
    return world->broken;
}

static bool asks_very_often(struct world *world, bool excuse)
{
    world->long_work_us = excuse ? 1000 * SECOND : 0;
    return life_is_endless(world, 700000);
}

const struct trial quorum_trials[] = {
    {believes_after_a_restart, "the server that forgot its lock abstains for all of its validity"},
    {believes_after_a_break, "it acquired the lock that it extends after the break began"},
    {believes, "a majority keeps the lock that it relies on"},
    {believes_for_long, "that majority outlasts its validity"},
    {believes_after_a_flush, "it had a majority before a server was flushed"},
    {loses_its_lock, "it could not renew its lost lock on a majority"},
    {loses_its_lock_before_a_reply, "the grant that would have saved its lock was under way"},
    {loses_its_lock_after_a_grant, "that grant came too late for another renewal"},
    {believes_after_a_repair, "it has not regained the server that a fault has hit"},
    {gets_a_fence, "a majority knows its fence"},
    {gets_a_second_fence, "its fence is above the last holder's"},
    {falls_after_a_flush, "its fence falls while the flushed server's clock is behind"},
    {falls_after_an_old_flush, "that server was flushed after the last holder's grant"},
    {falls_after_a_break, "its smaller fence was issued before the last holder's acquire ended"},
    {queues, "it queues with one score on all servers"},
    {gives_way, "it has waited for replies before it gives way"},
    {uses_a_restarted_server, "the restarted server that it uses has abstained"},
    {asks_very_often, "its many requests fall into the long work of a holder"},
    {NULL, NULL},
};
