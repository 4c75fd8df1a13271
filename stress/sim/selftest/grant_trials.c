/* Tests of the rules for restarts in put_backs.c and grace.c, and for grants in judge.c and
 * hot_judge.c. trials.c explains how they work. */
#include "stress/sim/checks/grace.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/put_backs.h"
#include "stress/sim/checks/retries.h"
#include "stress/sim/clients/hot.h"
#include "stress/sim/faults/restarts.h"
#include "stress/sim/selftest/trials.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

#define OWNER "dl1-0123456789abcdef0123456789abcdef"
#define RIVAL "dl1-fedcba9876543210fedcba9876543210"

static struct hand *hand_begin(struct world *world, enum doing doing)
{
    struct client *client = &world->clients[0];
    struct hand *hand = &client->hands[0];
    client->alive = true;
    client->hand_count = 1;
    *hand = (struct hand){.client = client,
                          .lock = &client->locks[0],
                          .doing = doing,
                          .limit = 1,
                          .began_at = world->now,
                          .options = {.expiry_ms = 3000}};
    lock_pretend(hand, OWNER);
    return hand;
}

static struct socket *socket_open(struct world *world)
{
    struct socket *socket = &world->sockets[net_connect(&world->clients[0], 0, false)];
    socket->arrived_at = world->now;
    return socket;
}

/* The server grants the lock to the hand now. */
static void lock_store(struct world *world, struct holders *holders)
{
    server_obey(world, world->servers, 3, (const char *const[]){"SET", "lock0", OWNER});
    holders_read(world, world->servers, 0, holders);
    holders->all[0].granted_at = world->now;
}

/* ------------------------------------------------------------------------------------ put-backs */

/* The server's clock, this long after the beginning of the second in which the server started. */
static uint64_t fence_at(const struct world *world, int64_t after_us)
{
    const int64_t started_us = world->restarts.started_us[0];
    return (uint64_t)(started_us - started_us % SECOND + after_us);
}

/* A rival has held the hand's lock, and the server has just restarted. */
static struct claim *claim_begin(struct world *world, int64_t fence_after_us)
{
    struct claim *claim = &hand_begin(world, HOLDING)->claim;
    process_start(world, world->servers, 0, world->now);
    *claim = (struct claim){.confirmed_at = world->now - 3 * SECOND,
                            .outdone_at = world->now - 2 * SECOND,
                            .valid_until = NEVER,
                            .fence = fence_at(world, fence_after_us),
                            .seat = -1,
                            .is_renewed = true};
    return claim;
}

static bool puts_back_over(struct world *world, const struct claim *claim, uint64_t stored_fence)
{
    const struct order order = {.command = COMMAND_EXTEND, .owner = OWNER};
    struct scene scene = {.place = world->servers[0].places, .stored_fence = stored_fence};
    char fence[32];
    (void)snprintf(fence, sizeof fence, "%llu", (unsigned long long)claim->fence);
    server_obey(world, world->servers, 4,
                (const char *const[]){"ZADD", "{lock0}:fence", fence, "f"});
    lock_store(world, &scene.after);
    scene.after.all[0].seat = claim->seat;

    judge_put_back(world, world->servers, socket_open(world), &order, &scene);
    return world->broken;
}

static bool ignores_a_smaller_fence(struct world *world, bool excuse)
{
    const struct claim *claim = claim_begin(world, 5 * SECOND);
    return puts_back_over(world, claim, fence_at(world, excuse ? -1 : 0));
}

static bool ignores_an_early_fence(struct world *world, bool excuse)
{
    const struct claim *claim = claim_begin(world, -5 * SECOND);
    return puts_back_over(world, claim, excuse ? claim->fence - 1 : claim->fence + 1);
}

static bool ignores_a_break(struct world *world, bool excuse)
{
    struct claim *claim = claim_begin(world, 5 * SECOND);
    claim->broken_at = excuse ? 0 : claim->outdone_at;
    return puts_back_over(world, claim, fence_at(world, -1));
}

/* A replica takes over. It has the writes from before the DEL, or the DEL too. */
static bool ignores_a_deletion(struct world *world, bool excuse)
{
    struct claim *claim = claim_begin(world, -5 * SECOND);
    claim->outdone_at = 0;
    claim->deleted_at = world->now + (excuse ? MS : -MS);
    server_remember(world, world->servers);

    world->now += 2 * MS;
    server_recall(world, world->servers);
    return puts_back_over(world, claim, excuse ? 0 : claim->fence);
}

/* The hand's release removes another holder, which was granted the lock at about the restart. */
static bool removes_a_holder(struct world *world, bool excuse)
{
    claim_begin(world, 5 * SECOND)->outdone_at = 0;
    struct scene scene = {.place = world->servers[0].places, .before.count = 1};
    scene.before.all[0] =
        (struct holder){.owner = RIVAL, .granted_at = world->now + (excuse ? -MS : MS)};
    scene.place->holders = scene.before;

    world->now += 2 * MS;
    const struct order order = {.command = COMMAND_GIVE_BACK, .owner = OWNER};
    judge_reclaim(world, world->servers, socket_open(world), &order, &scene);
    return world->broken;
}

static bool hides_a_rival(struct world *world, bool excuse)
{
    const struct claim *claim = claim_begin(world, 5 * SECOND);
    claims_note_loss(world, world->servers, claim->outdone_at + (excuse ? -MS : MS));

    const struct order order = {.command = COMMAND_GIVE_BACK, .owner = OWNER};
    const struct scene scene = {.place = world->servers[0].places};
    judge_reclaim(world, world->servers, socket_open(world), &order, &scene);
    return world->broken;
}

/* ----------------------------------------------------------------------------- the grace period */

/* The life's one crash is over, and the server has made another client wait, this long ago. */
static bool is_granted_after(struct world *world, int64_t waited_us)
{
    world->one_fault = (struct one_fault){.stands = true, .fault = FAULT_EMPTY_RESTART};
    world->restarts.crashed_at = world->restarts.deferred_at = world->now;
    process_start(world, world->servers, 0, world->now);

    world->now += waited_us;
    struct scene scene = {0};
    lock_store(world, &scene.after);
    const struct order order = {.command = COMMAND_ASK, .owner = OWNER};
    judge_grace(world, world->servers, socket_open(world), &order, &scene);
    return world->broken;
}

static bool comes_first(struct world *world, bool excuse)
{
    return is_granted_after(world, excuse ? 1100 * MS : 1080 * MS);
}

static bool trusts_the_mark(struct world *world, bool excuse)
{
    world->restarts.is_redis_7 = excuse;
    return is_granted_after(world, 2 * SECOND);
}

static bool learns_of_a_grant_late(struct world *world, bool excuse)
{
    struct hand *hand = hand_begin(world, ASKING);
    world->strict_at = 0;
    hand->deferred_at = world->now;
    lock_store(world, &world->servers[0].places[0].holders);

    world->now += excuse ? 1150 * MS : 1300 * MS;
    judge_promptness(world, hand);
    return world->broken;
}

/* --------------------------------------------------------------------------------------- grants */

enum { OLD_FENCE = 100, LATER_FENCE = 200 };

static bool gets_an_old_fence(struct world *world, int limit, uint64_t put_back)
{
    struct place *place = world->servers[0].places;
    struct hand *hand = hand_begin(world, ASKING);
    hand->limit = limit;
    *place = (struct place){.told = LATER_FENCE, .put_back = put_back};
    lock_store(world, &place->holders);

    judge_growth(world, hand, OLD_FENCE);
    return world->broken;
}

static bool shares_an_old_fence(struct world *world, bool excuse)
{
    return gets_an_old_fence(world, UNLIMITED, excuse ? OLD_FENCE : OLD_FENCE + 1);
}

static bool gets_the_fence_of_a_put_back(struct world *world, bool excuse)
{
    return gets_an_old_fence(world, excuse ? UNLIMITED : 1, OLD_FENCE);
}

static bool confirms_a_hand_off(struct world *world, bool excuse)
{
    struct hand *hand = hand_begin(world, ASKING);
    world->strict_at = 0;
    hand->refused_at = world->now;
    hand->was_unheard = excuse;

    world->now += SECOND;
    judge_confirming(hand);
    return world->broken;
}

/* No program gets any of the hot key's grants. */
static bool wastes_grants(struct world *world, bool excuse)
{
    struct scene scene = {0};
    lock_store(world, &scene.after);
    world->hot.flushed_at = world->now - (excuse ? 3 : 4) * longest_trip_us(world);
    for (int i = 0; i < 20; i++) {
        judge_hot_command(world, world->sockets, &(struct order){.command = COMMAND_GIVE_BACK},
                          &scene);
    }

    world->hot.is_calm = true;
    judge_hot_end(world);
    return world->broken;
}

static bool runs_info_in_an_undo(struct world *world, bool excuse)
{
    const struct order undo = {.command = COMMAND_GIVE_BACK, .owner = OWNER, .has_ticket = true};
    world->clients[0].last_deferred_at = world->now;
    world->now += excuse ? 1100 * MS : 2 * SECOND;
    world->ends_at = NEVER;
    world->hot.waits = 1;

    judge_timeout_command(world, socket_open(world), &undo, &(struct scene){0});
    judge_timeout_cost(world);
    return world->broken;
}

/* The hand asks again after each of many step-outs of other waiters. */
static bool asks_after_step_outs(struct world *world, bool excuse)
{
    struct hand *hand = hand_begin(world, ASKING);
    const struct order order = {.command = COMMAND_STEP_OUT};
    const struct scene scene = {.in_line = true};
    const char *const dead[] = {"ZADD", "{lock0}:queue", "1", "first", "2", "second"};
    server_obey(world, world->servers, excuse ? 6 : 4, dead);
    world->strict_at = 0;

    for (int i = 0; i < 10; i++) {
        hand->rests_until = NEVER;
        pace_note_command(world, world->servers, &order, &scene);
        judge_pace(world, hand, &scene, 5);
    }
    return world->broken;
}

const struct trial grant_trials[] = {
    {ignores_a_smaller_fence, "the rival's fence that it replaces is older than the server"},
    {ignores_an_early_fence, "the rival's fence that it replaces is smaller than its own"},
    {ignores_a_break, "no break has ended the lock that it puts back over such a fence"},
    {ignores_a_deletion, "a failover has erased the DEL of the lock that it puts back"},
    {removes_a_holder, "the holder that its release removes is from before the restart"},
    {hides_a_rival, "the server has lost the grant of the rival that its release hides"},
    {comes_first, "it gets a lock a second after the first ask that has had to wait"},
    {trusts_the_mark, "the server on which it relies on another client's wait is Redis 7"},
    {learns_of_a_grant_late, "it learns of a grant as soon as its grace period has ended"},
    {shares_an_old_fence, "the old fence that it shares is that of a put-back"},
    {gets_the_fence_of_a_put_back, "it gets the old fence of a put-back as a sharer"},
    {confirms_a_hand_off, "the refusal before the hand-off that it confirms found no inbox"},
    {wastes_grants, "the grants that it wastes come within a few round trips of a SCRIPT FLUSH"},
    {runs_info_in_an_undo, "the undo that runs INFO comes at the end of its grace period"},
    {asks_after_step_outs, "the step-outs that wake it find two dead tickets at the front"},
    {NULL, NULL},
};
