/* The calls of one round. Each has a key that was never used, so only a fault can make it fail. */
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/recovery.h"
#include "stress/sim/clients/client.h"
#include "stress/sim/clients/handles.h"
#include "stress/sim/clients/rounds.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/world.h"

/* A lease that outlasts the timeouts, unless a quorum's abstain_ms forbids that. */
static int64_t lease_ms(const struct client *client)
{
    int abstain_ms = client->world->quorum.abstain_ms;
    return abstain_ms > 0 ? abstain_ms : most(client->expiry_scale_ms, SURVIVES_MS);
}

static dlock_options options_draw(struct client *client)
{
    struct world *world = client->world;
    dlock_options options = {.expiry_ms = lease_ms(client)};
    options.no_fence = one_in(world, 2);

    /* Only single attempts with fail_open test an outage, and so can keep it alive. */
    bool varies = !client->rounds.is_steady;
    options.fail_open = !varies || !one_in(world, 4);
    if (varies && one_in(world, 5)) {
        options.wait_ms = fair_wait_ms(world) + pick(world, 500);
    }
    return options;
}

/* Most keys have a new slot in a cluster. The others share one of a few hash tags. */
static void key_draw(struct client *client, char *key)
{
    int number = client->rounds.key_count++ * CLIENTS + client->number;
    int tag = (int)pick(client->world, one_in(client->world, 8) ? SHARDS : INT32_MAX);
    (void)snprintf(key, ROUND_KEY_SIZE, "{%d}round%d", tag, number);
}

static struct hand *call_prepare(struct client *client, int call, dlock_options options)
{
    struct world *world = client->world;
    struct hand *hand = &client->round_hands[call];
    *hand = (struct hand){.lock = memset(&client->round_locks[call], 0, sizeof *hand->lock),
                          .client = client,
                          .number = HANDS + call,
                          .server = client->number % world->factory_count,
                          .key = ROUND_KEY,
                          .doing = ASKING,
                          .began_at = world->now,
                          .options = options};
    key_draw(client, client->rounds.keys[call]);

    tell(world, "client %d.%d: acquire %s in a round: wait %d%s%s", client->number, hand->number,
         client->rounds.keys[call], (int)options.wait_ms, options.no_fence ? ", no_fence" : "",
         options.fail_open ? ", fail_open" : "");
    return hand;
}

static void on_acquired(dlock_lock *lock, bool answer, void *user)
{
    struct hand *hand = user;
    judge_round_call(hand, answer);
    hand->client->rounds.has_met_fault |= !answer || dlock_is_degraded(lock);
    hand->doing = answer ? HOLDING : IDLE;
}

static void on_released(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)answer;
    ((struct hand *)user)->doing = IDLE;
}

/* -------------------------------------------------------------------------- calls that overlap */

static void calls_await(struct client *client, int count, enum doing doing)
{
    for (int i = 0; i < count; i++) {
        while (client->round_hands[i].doing == doing) {
            client_drive(client, NEVER);
        }
    }
}

static void acquire_at_once(struct client *client, int count)
{
    for (int i = 0; i < count; i++) {
        struct hand *hand = call_prepare(client, i, options_draw(client));
        if (!dlock_acquire_start(hand_factory(hand), hand->lock, client->rounds.keys[i],
                                 &hand->options, on_acquired, hand)) {
            find(client->world, "an acquire did not start: %s", dlock_why(hand->lock)->text);
        }
    }
    calls_await(client, count, ASKING);
}

static void release_at_once(struct client *client, int count)
{
    for (int i = 0; i < count; i++) {
        struct hand *hand = &client->round_hands[i];
        if (hand->doing == HOLDING) {
            hand->doing = dlock_release_start(hand->lock, on_released, hand) ? LEAVING : IDLE;
        }
    }
    calls_await(client, count, LEAVING);
}

/* ---------------------------------------------------------------------------- calls that block */

static void acquire_in_turn(struct client *client, int count)
{
    for (int i = 0; i < count; i++) {
        struct hand *hand = call_prepare(client, i, options_draw(client));
        const char *key = client->rounds.keys[i];
        bool answer = dlock_acquire(hand_factory(hand), hand->lock, key, &hand->options);
        on_acquired(hand->lock, answer, hand);
    }
}

static void acquire_in_one_call(struct client *client, int count)
{
    const dlock_options options = options_draw(client);
    const char *keys[ROUND_CALLS];
    for (int i = 0; i < count; i++) {
        call_prepare(client, i, options)->asks = ASKS_SEVERAL;
        keys[i] = client->rounds.keys[i];
    }

    dlock_factory *factory = hand_factory(&client->round_hands[0]);
    bool answer = dlock_acquire_all(factory, client->round_locks, keys, (size_t)count, &options);
    for (int i = 0; i < count; i++) {
        on_acquired(&client->round_locks[i], answer, &client->round_hands[i]);
    }
}

static void release_in_turn(struct client *client, int count)
{
    for (int i = 0; i < count; i++) {
        struct hand *hand = &client->round_hands[i];
        if (hand->doing == HOLDING) {
            hand->doing = LEAVING;
            on_released(hand->lock, dlock_release(hand->lock), hand);
        }
    }
}

/* ------------------------------------------------------------------------------------ the round */

/* The simulator has no threads. Started calls stand in for them: the client drives its factory only
 * until they have ended. */
void round_run(struct client *client)
{
    struct world *world = client->world;
    int count = client->rounds.is_steady ? ROUND_CALLS : (int)between(world, 3, ROUND_CALLS);
    client->rounds.has_met_fault = false;
    handles_lapse(client);

    if (!client->blocks || client->rounds.has_threads) {
        acquire_at_once(client, count);
        release_at_once(client, count);
    } else if (one_in(world, 2)) {
        acquire_in_one_call(client, count);
        release_in_turn(client, count);
    } else {
        acquire_in_turn(client, count);
        release_in_turn(client, count);
    }
}
