/* What the programs do: take locks, hold them, extend them, give them back, in all the ways that
 * dlock.h has. Each client has a stack of its own, so that blocking calls can be what they are: its
 * kernel lets the world go on while it waits. */
#undef _FORTIFY_SOURCE   /* it forbids a jump to another stack */
#include "stress/sim/clients/adoption.h"
#include "stress/sim/clients/client.h"
#include "stress/sim/world/cluster.h"
#include "stress/sim/clients/handles.h"
#include "stress/sim/clients/jobs.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/renewal.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/clients/several.h"
#include "stress/sim/clients/short_leases.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/retries.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/checks/releases.h"
#include "stress/sim/faults/cut_releases.h"
#include "stress/sim/faults/restarts.h"
#include "stress/sim/clients/default_leases.h"
#include "stress/sim/checks/confirmation.h"
#include "stress/sim/world/world.h"

#include <setjmp.h>
#include <string.h>
#include <ucontext.h>

enum { STACK_SIZE = 256 * 1024, SLOW_MS = 3000, REFUSED_ROUNDS = 4 };

/* Longer than a queue lasts in which nobody asks. With a short lease it would be renewed more often
 * than a life has steps. */
#define LONG_WORK (1000 * SECOND)

/* swapcontext makes a system call, so only the first switch to a client's stack uses it. */
static ucontext_t contexts[CLIENTS];
static bool has_run[CLIENTS];
static jmp_buf scheduler;
static jmp_buf yields[CLIENTS];
static _Alignas(16) char stacks[CLIENTS][STACK_SIZE];
static struct client *entering;

/* -------------------------------------------------------------------------------------- options */

/* How long is a lease? Mostly about as long as everybody's in this life, sometimes not at all. */
static int64_t draw_expiry_ms(struct client *client)
{
    int64_t scale_ms = client->expiry_scale_ms;
    int64_t least_ms = client->world->quorum.is_far ? FAR_LEASE_MS : 10;
    return one_in(client->world, 16) ? between(client->world, least_ms, LONGEST * scale_ms)
                                     : between(client->world, scale_ms / 2, 2 * scale_ms);
}

static void hand_lost(dlock_lock *lock, void *user)
{
    struct hand *hand = (struct hand *)user;
    struct world *world = hand->client->world;
    if (lock != hand->lock) {
        find(world, "client %d.%d: on_lost gets the handle's old address", hand->client->number,
             hand->number);
    }
    tell(world, "client %d.%d: on_lost", hand->client->number, hand->number);
    judge_lost(hand);
    if (hand->doing == HOLDING) {
        hand->acts_at = least(hand->acts_at, world->now + pick(world, 100 * MS));
    }
    client_dawdle(hand->client, IN_LOST);
}

static dlock_options draw_options(struct hand *hand)
{
    struct client *client = hand->client;
    struct world *world = client->world;
    dlock_options options = {.expiry_ms = draw_expiry_ms(client)};
    bool counts = one_in(world, 4);
    if (awaits_replicas(client)) {   /* a shorter one would be over before they know of it */
        options.expiry_ms = most(options.expiry_ms, QUICK_MS);
    }
    if (one_in(world, 8)) {   /* one attempt, which is a plain SET without a fence */
        options.no_fence = one_in(world, 2);
        options.fail_open = world->has_passwords;
        return options;
    }
    if (counts) {
        options.retry_count = one_in(world, 3) ? DLOCK_FOREVER : (int32_t)pick(world, 5);
    }
    if (!counts || one_in(world, 4)) {
        int64_t patience = between(world, 1, 6 * client->expiry_scale_ms);
        options.wait_ms = one_in(world, 3) || has_long_line(world) ? patience : DLOCK_FOREVER;
    }
    if (one_in(world, 8)) {
        options.retry_delay_ms = (int32_t)between(world, 20, 20 + client->expiry_scale_ms);
        options.retry_jitter_ms = (int32_t)pick(world, 50);
    }
    /* A quorum grants no lease that is shorter than two round trips, so this would never end. */
    if (world->quorum.need > 0 && (options.wait_ms < 0 || options.retry_count < 0)) {
        options.expiry_ms = most(options.expiry_ms, 40);
    }
    options.no_queue = one_in(world, 8);
    if (client->expiry_scale_ms >= SLOW_MS && (counts || options.no_queue) && !one_in(world, 4)) {
        options.retry_delay_ms = client->expiry_scale_ms / 4;   /* who polls fills the trace */
    }
    options.no_fence = one_in(world, 8);
    options.auto_renew = !client->blocks && one_in(world, 3);   /* else it moves callbacks */
    if (options.auto_renew && world->maintenance.is_alone && client->expiry_scale_ms >= SLOW_MS &&
        one_in(world, 4)) {
        options.expiry_ms = SURVIVES_MS;
    }
    if (options.auto_renew && one_in(world, 4)) {
        options.max_hold_ms = 3 * options.expiry_ms;
    }
    options.fail_open = one_in(world, world->has_passwords ? 2 : 16);
    if (!client->blocks || one_in(world, 2)) {
        options.on_lost = hand_lost;
        options.user = hand;
    }
    return options;
}

/* Most permits name the life's limit, and some another, as after a deployment. */
static void draw_sharing(struct world *world, dlock_options *options)
{
    if (one_in(world, world->writers)) {
        options->holders = (int32_t)pick(world, 2);
    } else if (one_in(world, 4)) {
        options->holders = one_in(world, 2) ? DLOCK_SHARED : (int32_t)between(world, 2, 5);
    } else {
        options->holders = world->permits;
    }
    if (one_in(world, 8)) {
        options->margin_ms = pick(world, options->expiry_ms / 4);
    }
    options->label = one_in(world, 16) ? "label" : NULL;
}

/* ---------------------------------------------------------------------------------------- hands */

static void hand_rest(struct hand *hand, int64_t least_us, int64_t most_us)
{
    hand->acts_at = hand->client->world->now + between(hand->client->world, least_us, most_us);
}

/* The hand has become idle. */
static void hand_idle(struct hand *hand, int64_t most_us)
{
    struct world *world = hand->client->world;
    hand->acts_at = world->hot.stands ? hot_asks_at(world) : world->now + pick(world, most_us + 1);
}

static void hand_hold(struct hand *hand)
{
    struct world *world = hand->client->world;
    int64_t expiry_us = hand->options.expiry_ms * MS;
    int64_t span = one_in(world, 8) ? 2 * expiry_us : one_in(world, 2) ? expiry_us / 2 : 10 * MS;
    if (world->hot.stands) {
        span = world->hot.hold_us;
    } else if (hand->options.auto_renew) {
        bool long_work = hand->client->expiry_scale_ms >= SLOW_MS &&
                         hand->options.expiry_ms >= SLOW_MS / 2 && one_in(world, 16);
        span = long_work ? LONG_WORK : span * between(world, 1, 4);
    }
    hand->doing = HOLDING;
    hand->copy = *hand->lock;
    hand->leave_at = world->now + pick(world, span + 1);
    hand->acts_at = one_in(world, 4) ? world->now + pick(world, span + 1) : hand->leave_at;
    if (span == LONG_WORK) {
        world->long_work_us += most(hand->leave_at, hand->acts_at) - world->now;
    }
    job_draw(hand);
    default_lease_hold(hand);
}

/* After a dlock_release_after has failed, the handle still has its lock, and must not be freed. */
static bool releases_again(const struct hand *hand)
{
    int code = dlock_why(hand->lock)->code;
    if (hand->release.delayed_until > 0) {
        return code != DLOCK_LOST;
    }
    return code == DLOCK_UNREACHABLE && one_in(hand->client->world, 2);
}

void hand_told(dlock_lock *lock, bool answer, void *user)
{
    struct hand *hand = (struct hand *)user;
    struct world *world = hand->client->world;
    enum doing was = hand->doing;
    int64_t scale_us = hand->client->expiry_scale_ms * MS;
    judge_told(hand, was, answer);
    if ((was == ASKING && answer) || was == EXTENDING) {
        if (was == ASKING) {
            hand_hold(hand);
        } else {
            hand->doing = HOLDING;
            hand->acts_at = most(world->now, hand->leave_at);
        }
        handle_shuffle(hand);
        return;
    }
    if (was == LEAVING && !answer && releases_again(hand)) {
        hand->doing = HOLDING;   /* the same call may be made again */
        hand->leave_at = 0;
        bool has_ended_renewal = hand->given_up_at != 0;
        world->counts->defaults.failed_delays += has_ended_renewal;
        hand_rest(hand, 0, has_ended_renewal ? hand->options.expiry_ms * MS : scale_us / 4);
        return;
    }
    if (was == LEAVING && answer) {
        handle_released(hand);
    }
    hand->doing = IDLE;
    if (world->now % 2 == 0) {
        memset(lock, 0, sizeof *lock);   /* it may be freed now */
    }
    hand_idle(hand, one_in(world, 2) ? scale_us / 8 : scale_us * 2);
    if (world->calm && world->now < world->strict_at && !one_in(world, 4)) {
        hand->acts_at = most(hand->acts_at, world->strict_at);   /* nothing new is to be seen */
    }
}

static void hand_done(dlock_lock *lock, bool answer, void *user)
{
    struct hand *hand = (struct hand *)user;
    hand_told(lock, answer, user);
    client_dawdle(hand->client, IN_DONE);
}

static void hand_begin(struct hand *hand, enum doing doing)
{
    hand->doing = doing;
    hand->began_at = hand->client->world->now;
    hand->valid_before = lock_valid_until(hand);
    hand->acts_at = NEVER;
}

/* Some other hand that does this with the same lock; NULL: none. */
static struct hand *other_hand(const struct hand *hand, enum doing doing)
{
    struct world *world = hand->client->world;
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *other = &world->clients[i / HANDS].hands[i % HANDS];
        if (other != hand && other->client != NULL && other->doing == doing &&
            other->server == hand->server && other->key == hand->key) {
            return other;
        }
    }
    return NULL;
}

/* A cancel can always waste a grant, and calm lives with a hot key count the wasted ones. */
static bool may_cancel(const struct hand *hand)
{
    return hand->asks == ASKS_ONE && !hand->client->world->hot.is_calm;
}

/* What is most delicate is what happens at the same time: somebody asks, and whoever holds the lock
 * gives it back; he does so, and somebody who waits gives up. */
static void coincide(const struct hand *hand)
{
    struct world *world = hand->client->world;
    struct hand *other = other_hand(hand, hand->doing == ASKING ? HOLDING : ASKING);
    int64_t at = world->now + pick(world, 8 * world->servers[hand->server].latency_us);
    if (other == NULL || !may_cancel(other) || !one_in(world, 8)) {
        return;
    }
    if (other->doing == ASKING) {
        other->cancel_at = least(other->cancel_at, at);
    } else {
        other->leave_at = least(other->leave_at, at);
        other->acts_at = least(other->acts_at, at);
        other->client->waits_until = least(other->client->waits_until, at);
    }
}

dlock_factory *hand_factory(const struct hand *hand)
{
    return hand->client->factories[hand->server % hand->client->world->factory_count];
}

static const char *renewal_text(const struct hand *hand)
{
    if (hand->names_no_lease) {
        return ", no lease named";
    }
    return hand->options.auto_renew ? ", auto_renew" : "";
}

void hand_prepare(struct hand *hand, enum asks asks)
{
    static const char *const verbs[] = {"acquire", "acquire_all", "adopt"};
    struct client *client = hand->client;
    struct world *world = client->world;
    handles_lapse(client);
    hand->asks = asks;
    hand->server = server_for(world, hand->server, hand->key)->number;
    hand->limit =
        hand->options.holders == DLOCK_SHARED ? UNLIMITED : (int)most(1, hand->options.holders);
    client->hurries = client->hurries || hand->options.expiry_ms < QUICK_MS;
    client->has_renewer = client->has_renewer || (client->blocks && hand->options.auto_renew);
    hand->given_up_at = 0;
    hand->refusals = 0;
    hand->refusers = 0;
    hand->outvoted_at = NEVER;
    hand->denied_until = 0;
    hand->replica_until = 0;
    hand->asked_at = world->now;
    judge_wait_begins(hand);
    hand->renews = false;
    hand->unheard = false;
    hand->misled = false;
    hand->excused = false;
    hand->struck = false;
    hand->hit_until = 0;
    hand->unavoidable_until = 0;
    hand->unconfirmed_until = 0;
    hand->counted_until = 0;
    hand->extend_ms = 0;
    hand->claim = (struct claim){0};
    hand->deferred_at = 0;
    hand->is_deferred = false;
    memset(hand->struck_on, 0, sizeof hand->struck_on);
    memset(hand->learned_at, 0, sizeof hand->learned_at);
    memset(hand->issued_clock, 0, sizeof hand->issued_clock);
    hand->issued_at = 0;
    hand->forgotten = false;
    hand->ousted = false;
    hand->ousted_on = 0;
    hand->broken_at = 0;
    hand_begin(hand, ASKING);
    hand->cancel_at = may_cancel(hand) && one_in(world, 8)
                          ? world->now + pick(world, client->expiry_scale_ms * MS * 2)
                          : NEVER;
    coincide(hand);
    tell(world,
         "client %d.%d: %s lock%d of server %d: holders %d, margin %d, "
         "expiry %d, wait %d, retry %d after %d%s%s%s%s",
         client->number, hand->number, verbs[asks], hand->key, hand->server,
         (int)hand->options.holders, (int)hand->options.margin_ms, (int)hand->options.expiry_ms,
         (int)hand->options.wait_ms, (int)hand->options.retry_count,
         (int)hand->options.retry_delay_ms, hand->options.no_queue ? ", no_queue" : "",
         hand->options.no_fence ? ", no_fence" : "", renewal_text(hand),
         hand->options.fail_open ? ", fail_open" : "");
}

static void hand_draw(struct hand *hand)
{
    struct world *world = hand->client->world;
    if (world->hot.stands) {
        hand->options = hot_options(hand);
        short_lease_draw(hand);
        stalls_aim(hand);
        return;
    }

    hand->options = draw_options(hand);
    hand->options.auto_renew = hand->options.auto_renew || world->slew.ppm != 0;
    bool aims_at_holders = world->one_fault.stands || world->restarts.stand;
    if (aims_at_holders && one_in(world, 2)) {   /* more locks meet the fault */
        hand->options.auto_renew = true;
    }
    default_lease_draw(hand);
    short_lease_draw(hand);
    if (world->permits != 0) {
        draw_sharing(world, &hand->options);
    }
}

static void hand_ask(struct hand *hand)
{
    struct client *client = hand->client;
    struct world *world = client->world;
    dlock_factory *factory;
    const char *key;
    if (client->blocks && adoption_try(hand)) {
        return;
    }
    do {
        hand->server = (int)pick(world, world->factory_count);
        factory = hand_factory(hand);
    } while (factory == NULL);
    hand->key = world->hot.stands ? hot_key(hand) : (int)pick(world, world->lock_count);
    key = lock_name(hand->key);
    hand_draw(hand);
    if (client->blocks && client->hand_count > 1 && one_in(world, 2)) {
        several_acquire(client);
        return;
    }
    hand_prepare(hand, ASKS_ONE);
    const dlock_options options = call_options(hand);
    if (client->blocks) {
        hand_told(hand->lock, dlock_acquire(factory, hand->lock, key, &options), hand);
    } else if (!dlock_acquire_start(factory, hand->lock, key, &options, hand_done, hand)) {
        find(world, "an acquire did not start: %s", dlock_why(hand->lock)->text);
    }
}

static void hand_extend(struct hand *hand)
{
    struct world *world = hand->client->world;
    int64_t expiry_ms =
        one_in(world, 3) ? 0 : most(draw_expiry_ms(hand->client), 4 * hand->options.margin_ms);
    hand_begin(hand, EXTENDING);
    hand->extended = true;
    hand->extend_ms = most(hand->extend_ms, expiry_ms);
    tell(world, "client %d.%d: extend by %d", hand->client->number, hand->number, (int)expiry_ms);
    if (hand->client->blocks) {
        hand_told(hand->lock, dlock_extend(hand->lock, expiry_ms), hand);
    } else if (!dlock_extend_start(hand->lock, expiry_ms, hand_done, hand)) {
        hand_told(hand->lock, false, hand);
    }
}

static void hand_forget(struct hand *hand)
{
    struct world *world = hand->client->world;
    tell(world, "client %d.%d: forget", hand->client->number, hand->number);
    judge_forgotten(hand);
    if (world->permits != 0 && world->quorum.need == 0 && !world->hot.stands) {
        adoption_offer(hand);
    }

    hand->release.is_judged = false;
    dlock_forget(hand->lock);
    hand_told(hand->lock, true, hand);
}

/* A short delay can be over before a lost reply is noticed. */
static int64_t draw_delay_ms(const struct hand *hand)
{
    struct world *world = hand->client->world;
    return between(world, 1, one_in(world, 2) ? 20 : hand->options.expiry_ms);
}

static void hand_release_after(struct hand *hand, int64_t delay_ms)
{
    struct world *world = hand->client->world;
    tell(world, "client %d.%d: with a delay of %d", hand->client->number, hand->number,
         (int)delay_ms);
    world->counts->delayed_releases++;
    hand->release.delayed_until = world->now + delay_ms * MS;
    hand->extend_ms = most(hand->extend_ms, delay_ms);

    default_renewal_end(hand);
    judge_harm_delay(hand);
    judge_forgotten(hand);
    hand_told(hand->lock, dlock_release_after(hand->lock, delay_ms), hand);
}

static void hand_release(struct hand *hand)
{
    struct world *world = hand->client->world;
    const struct client *client = hand->client;
    tell(world, "client %d.%d: release", client->number, hand->number);
    release_cut_aim(hand);
    release_note_call(hand);

    bool may_delay = client->blocks && dlock_is_acquired(hand->lock);
    if (may_delay && has_short_leases(world) && one_in(world, 2)) {
        hand_release_after(hand, short_span_ms(world));
    } else if (may_delay && tests_releases(world) && one_in(world, 3)) {
        hand_release_after(hand, draw_delay_ms(hand));
    } else if (client->blocks) {
        bool released =
            hand->key % 2 == 0 ? dlock_release(hand->lock) : dlock_release_all(hand->lock, 1);
        hand_told(hand->lock, released, hand);
    } else if (one_in(world, 4)) {   /* it is handed in, and the handle is free */
        (void)dlock_release_start(hand->lock, NULL, NULL);
        hand->doing = IDLE;
        hand_idle(hand, client->expiry_scale_ms * MS);
    } else if (!dlock_release_start(hand->lock, hand_done, hand)) {
        hand_told(hand->lock, false, hand);
    }
}

static void hand_leave(struct hand *hand)
{
    struct world *world = hand->client->world;
    bool may_forget =
        world->hot.stands ? hot_forgets(hand) : one_in(world, world->permits != 0 ? 6 : 16);
    may_forget = may_forget || short_lease_expires(hand);
    if (may_forget && handle_drop(hand)) {
        hand->doing = IDLE;
        hand_rest(hand, 0, 2 * hand->options.expiry_ms * MS);
        return;
    }

    if (default_lease_abandon(hand)) {
        hand->leave_at = 0;
        hand_rest(hand, 0, 2 * hand->options.expiry_ms * MS);
        return;
    }

    hand_begin(hand, LEAVING);
    coincide(hand);
    if (may_forget) {
        hand_forget(hand);
    } else {
        hand_release(hand);
    }
}

/* A client that blocks must not wait for a lock while it holds another. */
static bool is_busy(const struct client *client)
{
    bool busy = false;
    for (int i = 0; i < client->hand_count; i++) {
        busy = busy || client->hands[i].doing != IDLE;
    }
    return busy;
}

/* Its hands begin nothing new from then on. */
static int64_t work_ends_at(const struct client *client)
{
    return least(client->world->ends_at, client->rounds.begin_at);
}

static void hand_act(struct hand *hand)
{
    struct world *world = hand->client->world;
    const struct client *client = hand->client;
    if (hand->doing == IDLE &&
        (world->now >= work_ends_at(client) || (client->blocks && hand->number > 0))) {
        hand->acts_at = NEVER;
    } else if (hand->doing == IDLE && client->blocks && is_busy(client)) {
        hand_rest(hand, MS, client->expiry_scale_ms * MS);
    } else if (hand->doing == IDLE) {
        hand_ask(hand);
    } else if (job_is_due(hand)) {
        hand_begin(hand, EXTENDING);
        hand->extended = true;
        hand_told(hand->lock, job_act(hand), hand);
    } else if (world->now < least(hand->stays_until, world->calm_at) && hand->renews &&
               dlock_is_acquired(hand->lock)) {
        hand->acts_at = least(hand->stays_until, world->calm_at);
    } else if (world->now < hand->leave_at && dlock_is_acquired(hand->lock)) {
        hand_extend(hand);
    } else {
        hand_leave(hand);
    }
}

/* -------------------------------------------------------------------------------------- clients */

/* Some programs let the library go on meanwhile. */
void client_dawdle(struct client *client, enum callback callback)
{
    struct world *world = client->world;
    int64_t lease_us = client->expiry_scale_ms * MS;
    int64_t step_us;
    bool processes;
    if (client->dawdles[callback] == 0) {
        return;
    }
    client->dawdles[callback]--;
    processes = one_in(world, 2);
    step_us = processes ? least(lease_us / 50, DAWDLE_STEP_US) : LONG_WORK;
    for (int i = 0; i < client->hand_count && processes; i++) {
        if (client->hands[i].doing != IDLE) {
            step_us = least(step_us, client->hands[i].options.expiry_ms * MS / 50);
        }
    }
    client->dawdles_until = world->now + pick(world, one_in(world, 2) ? 3 * lease_us : 100 * MS);
    tell(world, "client %d: this callback takes until %lld ms%s", client->number,
         (long long)(client->dawdles_until / MS), processes ? ", with dlock_process" : "");
    client->busy += !processes;
    while (world->now < client->dawdles_until) {
        client_work(client, least(client->dawdles_until, world->now + step_us));
        for (int i = 0; i < FACTORIES && processes; i++) {
            dlock_process(client->factories[i]);
        }
    }
    client->busy -= !processes;
    if (!processes) {
        hinder(world, client->number, ALL, world->now);
    }
}

static void client_open(struct client *client)
{
    struct world *world = client->world;
    int server = client->number % world->factory_count;
    for (int i = 0; i < world->factory_count; i++) {
        if (i == server || one_in(world, 3)) {
            client->factories[i] = kernel_open(client, i);
        }
    }
}

static void client_close(struct client *client, bool home)
{
    struct world *world = client->world;
    client->busy++;
    client->has_renewer = false;
    for (int i = 0; i < FACTORIES; i++) {
        if (client->factories[i] != NULL) {
            if (home) {
                world->home_numbers[world->home_count++] = factory_number(client->factories[i]);
            }
            tell(world, "client %d: close (server %d)", client->number, i);
            dlock_close(client->factories[i]);
            handles_outlive(client, client->factories[i]);
            client->blocked_at = world->now;
            client->factories[i] = NULL;
        }
    }
    client->busy--;
}

/* As an operator does, who looks first. After a restart, even a free lock may have a holder. */
static void client_break(struct client *client)
{
    struct world *world = client->world;
    dlock_factory *factory = client->factories[client->number % world->factory_count];
    dlock_info info;
    dlock_error error;
    int lock = client->breaks - 1;
    const char *key = lock_name(lock);
    client->breaks = 0;
    client->broken = 0;
    client->busy++;
    for (int i = 0; i < world->socket_count; i++) {   /* an earlier one may still come late there */
        struct socket *socket = &world->sockets[i];
        socket->is_past = socket->is_past || (socket->client == client->number && !socket->open);
    }
    handles_lapse(client);
    bool is_held = dlock_inspect(factory, key, 0, &info, &error);
    if (is_held || (world->restarts.stand && error.code == DLOCK_OK)) {
        int64_t began_at = world->now;
        bool broken = dlock_break(factory, key, 0, &error);
        if (broken) {
            quorum_broken(world, lock, began_at);
        }
        tell(world, "client %d: break %s: %s %s", client->number, key, broken ? "yes" : "no",
             error.text);
    }
    client->blocked_at = world->now;
    client->busy--;
    hinder(world, client->number, ALL, world->now);
}

/* Of calls that overlap, only the first may get the refusal. Later rounds meet the backoff. */
static void refused_rounds_run(struct client *client)
{
    for (int i = 0; i < REFUSED_ROUNDS && client->world->now < client->refused_until; i++) {
        client->rounds.has_threads = true;
        round_run(client);
    }
}

/* It goes away and comes back, or goes home. */
static void client_leave(struct client *client, bool home)
{
    struct world *world = client->world;
    client_close(client, home);
    const bool is_awaited = client->returns_at > world->now;
    const int64_t lease_us = client->expiry_scale_ms * MS;
    for (int i = 0; i < client->hand_count; i++) {
        struct hand *hand = &client->hands[i];
        hand->doing = IDLE;
        hand->acts_at = world->now + (is_awaited ? 0 : pick(world, lease_us));
    }
    client->leaves = false;
    client->home = home;
    while (home) {
        client_rest(client, NEVER);
    }
    client_rest(client, is_awaited ? client->returns_at : world->now + pick(world, lease_us));
    client_open(client);
    refused_rounds_run(client);
}

/* When its rounds begin, or the life ends. */
static int64_t next_stage_at(const struct client *client)
{
    const struct world *world = client->world;
    if (world->now < work_ends_at(client)) {
        return work_ends_at(client);
    }
    return world->now < world->ends_at ? world->ends_at : NEVER;
}

static void client_live(struct client *client)
{
    struct world *world = client->world;
    client_open(client);
    for (;;) {
        int64_t next = NEVER;
        for (int i = 0; i < client->hand_count; i++) {
            next = least(next, client->hands[i].acts_at);
        }
        bool has_round = rounds_are_due(client) && !is_busy(client);
        bool is_done = world->now >= world->ends_at && !is_busy(client) && !has_round;
        if (client->leaves || is_done) {
            client_leave(client, !client->leaves);
            continue;
        }
        if (client->breaks != 0) {
            client_break(client);
        }
        if (has_round) {
            rounds_continue(client);
            continue;
        }
        client_rest(client, least(next, next_stage_at(client)));
        for (int i = 0; i < client->hand_count; i++) {
            if (world->now >= client->hands[i].acts_at) {
                hand_act(&client->hands[i]);
            }
        }
    }
}

static void client_enter_stack(void)
{
    client_live(entering);
}

static int draw_hand_count(const struct client *client)
{
    struct world *world = client->world;
    if (client->blocks) {
        return world->permits != 0 ? world->lock_count : 1;
    }

    bool builds_backlogs = world->has_tls && client->number == 0 && one_in(world, 2);
    bool is_crowd = world->hot.stands || has_long_line(world);
    return is_crowd || builds_backlogs ? HANDS : (int)between(world, 1, FEW_HANDS);
}

void client_begin(struct world *world, int number)
{
    struct client *client = &world->clients[number];
    ucontext_t *context = &contexts[number];
    client->alive = true;
    client->pid = ++world->last_pid;
    client->blocks = world->hot.stands ? number == 0 : one_in(world, 3);
    client->hand_count = draw_hand_count(client);
    client->waits_until = world->now;
    bool needs_rights = world->maintenance.is_alone || world->one_fault.stands;
    client->no_epoch = world->fleet.stands && one_in(world, needs_rights ? 16 : 3);
    /* A quorum needs INFO, and so does a client that compares the run id with the sentinels'. */
    client->no_info = (world->names.move || world->service.stands) && world->quorum.need == 0 &&
                      (world->fleet.stands ? client->no_epoch : one_in(world, 3));
    client->knowledge = (struct knowledge){.busy_at = world->now};
    client->no_warnings = world->fleet.stands && one_in(world, needs_rights ? 16 : 6);
    confirmation_draw(client);
    for (int i = 0; i < client->hand_count; i++) {
        struct hand *hand = &client->hands[i];
        memset(hand, 0, sizeof *hand);
        hand->client = client;
        hand->lock = memset(&client->locks[i], 0, sizeof *hand->lock);
        hand->number = i;
        hand->cancel_at = NEVER;
        hand_idle(hand, client->expiry_scale_ms * MS);
    }
    (void)getcontext(context);
    context->uc_stack.ss_sp = stacks[number];
    context->uc_stack.ss_size = STACK_SIZE;
    context->uc_link = NULL;
    makecontext(context, client_enter_stack, 0);
    has_run[number] = false;
    if (client->replicas > 0 || client->skips_replicas) {
        tell(world, "client %d has replicas=%d", number, client->replicas);
    }
    tell(world, "client %d begins, with %d locks at a time, and %s%s%s", number, client->hand_count,
         client->blocks ? "blocks" : "has a loop",
         client->no_epoch ? "; it may not read epochs" : "",
         client->no_warnings ? "; it may not subscribe to +try-failover" : "");
}

void client_rush(struct client *client)
{
    const struct world *world = client->world;
    for (int i = 0; i < client->hand_count; i++) {
        struct hand *hand = &client->hands[i];
        hand->acts_at = hand->doing == IDLE || hand->doing == HOLDING ? world->now : hand->acts_at;
    }
    client->waits_until = least(client->waits_until, world->now);
}

void client_kill(struct client *client)
{
    kernel_bury(client);
    memset(client->hands, 0, sizeof client->hands);
    memset(client->round_hands, 0, sizeof client->round_hands);
    client->alive = false;
    client->busy = 0;
    memset(client->dawdles, 0, sizeof client->dawdles);
    client->dawdles_until = 0;
    client->leaves = false;
    client->watch_count = 0;
    client->stopped_until = 0;
}

void client_run(struct client *client)
{
    static ucontext_t unused;
    entering = client;
    client->lag_us = pick(client->world, 100);
    client_enter(client);
    if (_setjmp(scheduler) == 0) {
        if (has_run[client->number]) {
            _longjmp(yields[client->number], 1);
        }
        has_run[client->number] = true;
        (void)swapcontext(&unused, &contexts[client->number]);
    }
    client_enter(NULL);
    client_look(client);
}

void client_yield(struct client *client)
{
    if (_setjmp(yields[client->number]) == 0) {
        _longjmp(scheduler, 1);
    }
}
