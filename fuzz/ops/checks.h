/* The state of fuzz/ops/driver.h, and the rules that hold after each step and while time passes. */
#ifndef FUZZ_OPS_CHECKS_H
#define FUZZ_OPS_CHECKS_H

#include "tests/harness/scripted/scripted.h"

#include "fuzz/fuzz.h"
#include "fuzz/shared/reports.h"

enum {
    FACTORIES = 3,
    HANDLES = 3,
    KEYS = 2,
    STEPS_MAX = 250,
    PAUSE_MS = 3000,
    SECURED = 32,        /* the bit of the first byte that selects TLS */
    SCRIPTLESS = 128,    /* and a server that forbids scripts */
    LAPSED_MS = 700000   /* longer than any lease, or any queue */
};

struct ops;

/* What a copy of a handle names. */
enum copied { COPIED_NOTHING, COPIED_SAME, COPIED_RELEASED, COPIED_CLOSED };

/* What a lock must keep reporting while nothing extends or releases it. */
struct grant {
    int64_t valid_until;   /* 0 = unknown */
    uint64_t fence;
    int32_t seat;
};

struct place {
    dlock_lock lock;
    dlock_lock copy;
    enum copied copied;
    struct grant grant;
    struct ops *ops;
    int factory;
    int key;
    dlock_options options;
    bool was_used;
    bool started;
    bool bounded;
    bool releases;   /* in `done` */
    char verb;
    int64_t deadline;
    int64_t retries_ms;   /* that an acquire's retries may still take while its factory runs */
    bool is_given_back;   /* the server has released the lock of `owner` */
    char owner[DLOCKI_OWNER_LENGTH + 1];
};

struct ops {
    struct world *world;
    dlock_factory *factories[FACTORIES];
    struct fuzz_memory memory;
    struct reports reports[FACTORIES];
    struct place places[FACTORIES][HANDLES];
    uint64_t fences[KEYS];
    bool shared[KEYS];    /* that fence was given to sharers */
    bool excused[KEYS];   /* an operator took it from its holder */
    bool lapses;          /* somebody forgot, or closed while faults were about */
    bool refuses;         /* the server may refuse a release for good */
    bool releases_blind;  /* a release had no result that the driver has read */
    bool leaves_debts;    /* the factories do not run between their last call and the close */
    bool tells;           /* print what happens */
    int64_t paused_until[FACTORIES];
    dlock_config setup;   /* what all factories have in common */
    struct {
        long grants, releases, cancels, owed;
    } counts;
    int starts;
    int dones;
    unsigned config;
    unsigned sharing;     /* of the next acquires, for fuzz_options_share */
};

static const char *const key_names[KEYS] = {"left", "{a}right"};
static const char *const fence_names[KEYS] = {"{left}:fence", "{a}right:dlock:fence"};

static void ops_say(const struct ops *ops, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void ops_say(const struct ops *ops, const char *format, ...)
{
    va_list arguments;
    if (ops->tells) {
        print_message("%6lld  ", (long long)(ops->world->now - WORLD_START));
        va_start(arguments, format);
        vprint_message(format, arguments);
        va_end(arguments);
        print_message("\n");
    }
}

/* Empties the server's log, and notes the locks that it has released at their owner's request. */
static void ops_log_read(struct ops *ops)
{
    struct world *world = ops->world;
    FUZZ_CHECK(world->log_count < WORLD_LOG);
    for (const struct seen *seen = world->log; seen < world->log + world->log_count; seen++) {
        ops_say(ops, "  the server at %lld, socket %u: command %d %s: %s %d",
                (long long)(seen->at - WORLD_START), seen->socket, seen->kind, seen->owner,
                seen->executed ? "executed" : "not executed", seen->result);
        const bool releases = seen->kind == DLOCKI_COMMAND_RELEASE && seen->result == 1;
        for (int i = 0; releases && i < FACTORIES * HANDLES; i++) {
            struct place *place = &ops->places[i % FACTORIES][i / FACTORIES];
            place->is_given_back |= strcmp(seen->owner, place->owner) == 0;
        }
    }
    world->log_count = 0;
}

static int64_t bound_of(const struct place *place)
{
    const dlock_factory *factory = place->ops->factories[place->factory];
    return (int64_t)factory->connect_timeout_ms + factory->command_timeout_ms;
}

static void place_owner_note(struct place *place)
{
    ops_log_read(place->ops);
    place->is_given_back = false;
    snprintf(place->owner, sizeof place->owner, "%s", dlock_owner(&place->lock));
}

/* A grant that was just learned. */
static void place_won(struct place *place)
{
    uint64_t *last = &place->ops->fences[place->key];
    uint64_t fence = dlock_fence(&place->lock);
    place_owner_note(place);
    place->ops->counts.grants += !dlock_is_degraded(&place->lock);
    if (!fuzz_is_renewed(&place->options) && !place->releases) {
        place->grant = (struct grant){place->ops->world->now + dlock_remaining_ms(&place->lock),
                                      fence, dlock_seat(&place->lock)};
    }
    if (dlock_is_acquired(&place->lock) && fence > 0) {
        bool shares = place->options.holders != 0;
        bool common = fence == *last && shares && place->ops->shared[place->key];
        FUZZ_CHECK(fence > *last || common || place->ops->excused[place->key]);
        place->ops->shared[place->key] = shares;
        *last = fence > *last ? fence : *last;
    }
}

static void place_released(struct place *place, bool answer)
{
    struct ops *ops = place->ops;
    ops_log_read(ops);
    ops->counts.releases += answer;
    if (place->owner[0] == 0) {   /* degraded, or never acquired */
        return;
    }

    /* A repeated release cannot tell a break from its own first attempt. */
    const bool is_known = !ops->excused[place->key] && (ops->config & SCRIPTLESS) == 0;
    FUZZ_CHECK(!answer || place->is_given_back || !is_known);

    /* A release that the server has refused is not owed: trying again would not help. */
    if (ops->refuses && dlock_why(&place->lock)->code == DLOCK_REFUSED) {
        world_strike(ops->world, place->owner);
        place->is_given_back = true;
        ops->lapses |= place->options.holders != 0 || place->options.label != NULL;
    }
}

/* A call has ended that the handle's state allowed. */
static void place_answered(struct place *place, bool answer)
{
    const dlock_error *why = dlock_why(&place->lock);
    ops_say(place->ops, "  %c of factory %d, handle %d: %d %s", place->verb, place->factory,
            (int)(place - place->ops->places[place->factory]), answer, why->text);
    FUZZ_CHECK(answer == (why->code == DLOCK_OK) && why->code != DLOCK_MEMORY);

    /* An extend may be shorter than the margin, and some options need scripts. */
    const bool may_be_short = place->verb == 'X' && place->options.margin_ms > 0;
    FUZZ_CHECK(why->code != DLOCK_ARGUMENT || may_be_short ||
               (place->ops->config & SCRIPTLESS) != 0);

    if (place->verb == 'a' && answer) {
        place_won(place);
    } else if (place->verb == 'r' || place->verb == 'R') {
        place_released(place, answer);
    }
}

static bool is_granted(const dlock_lock *lock)
{
    return dlock_is_acquired(lock) && !dlock_is_degraded(lock);
}

/* The lease that the server has for this owner; 0 or less if it has none. */
static int64_t lease_of(struct world *world, int key, const char *owner)
{
    static const char shared[] = "dl1-0000000000000000";
    const char *holder = world_holder(world, key_names[key]);
    int64_t lease = world_lease(world, key_names[key]);
    const struct model_key *sharers = world_find(world, fence_names[key]);
    if (strncmp(holder, shared, strlen(shared)) != 0 || sharers == NULL) {
        return strcmp(holder, owner) == 0 ? lease : 0;
    }
    int64_t ends_us = -(int64_t)model_key_score(sharers, owner, strlen(owner), 0);
    return dlocki_least(lease, (ends_us - server_now_us(world)) / 1000);
}

/* Checks a lock that is held against the server, and against all other handles. */
static void holder_check(const struct ops *ops, const dlock_lock *lock, int key,
                         const dlock_options *options)
{
    if (!is_granted(lock) || ops->excused[key]) {
        return;
    }
    /* A renewed lock must be safe even if the server's clock runs a twelfth fast from now on. */
    const int64_t valid_ms = dlock_remaining_ms(lock) + options->margin_ms;
    const int64_t slew_ms = fuzz_is_renewed(options) ? valid_ms / 12 : 0;
    FUZZ_CHECK(valid_ms + slew_ms <= lease_of(ops->world, key, dlock_owner(lock)));
    FUZZ_CHECK(fuzz_seat_is_valid(dlock_seat(lock), options->holders));
    for (int i = 0; i < FACTORIES * HANDLES; i++) {
        const struct place *other = &ops->places[i % FACTORIES][i / FACTORIES];
        if (&other->lock != lock && other->key == key && is_granted(&other->lock)) {
            FUZZ_CHECK(options->holders != 0 && other->options.holders != 0);
            FUZZ_CHECK(dlock_seat(lock) == -1 || dlock_seat(lock) != dlock_seat(&other->lock));
            FUZZ_CHECK(options->no_fence || other->options.no_fence ||
                       dlock_fence(lock) == dlock_fence(&other->lock));
        }
    }
}

static void handle_check(const struct place *place)
{
    struct ops *ops = place->ops;
    const struct grant *grant = &place->grant;
    int64_t remaining_ms = dlock_remaining_ms(&place->lock);
    if (grant->valid_until != 0 && !ops->excused[place->key]) {
        FUZZ_CHECK(remaining_ms == dlocki_most(0, grant->valid_until - ops->world->now));
        FUZZ_CHECK(dlock_fence(&place->lock) == grant->fence);
        FUZZ_CHECK(dlock_seat(&place->lock) == grant->seat);
    }
    if (place->copied != COPIED_NOTHING) {
        FUZZ_CHECK(dlock_remaining_ms(&place->copy) ==
                   (place->copied == COPIED_SAME ? remaining_ms : 0));
    }
    /* A reclaimed lock is not released, and an extend that came late may have lengthened it. */
    ops->lapses = ops->lapses || (names_an_open_factory(&place->lock) && !has_record(&place->lock));

    /* Nor is a lock that is lost within its margin: the program needs that time to stop. */
    if (place->options.margin_ms > 0 && phase_of(&place->lock) == DLOCKI_PHASE_LOST) {
        ops->lapses = true;
    }
}

static bool has_expired_record(const struct ops *ops, int factory)
{
    for (int j = 0; j < HANDLES; j++) {
        const struct place *place = &ops->places[factory][j];
        if (place->grant.valid_until != 0 && has_record(&place->lock) &&
            ops->world->now > record_of(&place->lock)->_expired_by + DLOCKI_RECLAIM_MS) {
            return true;
        }
    }
    return false;
}

static void place_check(const struct place *place)
{
    handle_check(place);
    fuzz_why_check(&place->lock);
    FUZZ_CHECK(dlock_is_pending(&place->lock) == place->started);
    holder_check(place->ops, &place->lock, place->key, &place->options);

    if (place->was_used) {
        const char *key = key_names[place->key];
        const int64_t in_queue = reports_getters_check(&place->lock, key, strlen(key));
        FUZZ_CHECK(in_queue == 0 || !place->options.no_queue);
    }
}

static void ops_check(struct ops *ops)
{
    for (int i = 0; i < FACTORIES; i++) {
        int started = 0;
        int held = 0;
        for (int j = 0; j < HANDLES; j++) {
            const struct place *place = &ops->places[i][j];
            place_check(place);
            started += place->started;
            held += !place->started && dlock_is_acquired(&place->lock);
        }

        reports_stats_check(&ops->reports[i], ops->factories[i]);
        FUZZ_CHECK(ops->reports[i].stats.pending <= started && ops->reports[i].stats.held >= held);
    }
}

static void ops_done(dlock_lock *lock, bool answer, void *user)
{
    struct place *place = (struct place *)user;
    FUZZ_CHECK(lock == &place->lock && place->started);
    place->started = false;
    place->ops->dones++;
    place_answered(place, answer);
    if (place->verb == 'a' && answer && place->releases) {
        place->ops->releases_blind = true;
        (void)dlock_release_start(lock, NULL, NULL);
    }
    place_check(place);
}

/* Returns whether the next turn may find more to do. */
static bool factory_turn(struct ops *ops, dlock_factory *factory)
{
    const struct world *world = ops->world;
    const int before = world->sends + world->connects + ops->dones;
    dlock_process(factory);
    return world->ready > 0 || world->sends + world->connects + ops->dones != before ||
           dlocki_next_wake(factory) <= world->now || dlocki_has_news(factory) ||
           factory->callbacks.done.first != NULL;
}

static bool has_woken_factory(const struct ops *ops)
{
    for (int i = 0; i < FACTORIES; i++) {
        if (world_events_of(ops->world, ops->factories[i]->waker.read_fd, POLLIN) != 0) {
            return true;
        }
    }
    return false;
}

/* The factories are looked after, all or one, until nothing is due. */
static void ops_process(struct ops *ops, int only)
{
    ops->world->woken = ops->world->woken && has_woken_factory(ops);   /* it costs a poll a wait */
    for (int i = 0; i < FACTORIES; i++) {
        if ((only >= 0 && only != i) || ops->paused_until[i] > ops->world->now) {
            continue;
        }
        int turns = ops->world->one_byte ? WORLD_SPINS : 3;
        while (factory_turn(ops, ops->factories[i]) && --turns > 0) {
        }
        for (int j = 0; j < HANDLES; j++) {
            const struct place *place = &ops->places[i][j];
            FUZZ_CHECK(!place->started || !place->bounded || ops->world->now < place->deadline);
            FUZZ_CHECK(!place->started || place->retries_ms >= 0);
        }
    }
}

/* Time passes until the next event, or until `end`. */
static void ops_tick(struct ops *ops, int64_t end)
{
    struct world *world = ops->world;
    const int64_t began = world->now;
    int64_t next = world_next(world);
    for (int i = 0; i < FACTORIES; i++) {
        const int64_t paused_until = ops->paused_until[i];
        next = dlocki_least(next, paused_until > began ? paused_until
                                                       : dlocki_next_wake(ops->factories[i]));
    }
    world_sleep(world, dlocki_least(dlocki_most(next, began + 1), end) - began);

    for (int i = 0; i < FACTORIES * HANDLES; i++) {
        struct place *place = &ops->places[i % FACTORIES][i / FACTORIES];
        place->retries_ms -= ops->paused_until[place->factory] > began ? 0 : world->now - began;
    }
    ops_process(ops, -1);

    ops_log_read(ops);
    for (int i = 0; i < FACTORIES * HANDLES; i++) {
        const struct place *place = &ops->places[i % FACTORIES][i / FACTORIES];
        holder_check(ops, &place->lock, place->key, &place->options);
    }
}

/* Time passes, in steps of the world, and the factories are looked after. */
static void ops_pass(struct ops *ops, int64_t span)
{
    int64_t end = ops->world->now + span;
    while (ops->world->now < end) {
        ops_tick(ops, end);
    }
}

#endif /* FUZZ_OPS_CHECKS_H */
