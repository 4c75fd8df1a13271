/* Random programs whose callbacks make any call at any time. */
#ifndef CALLBACKS_RANDOM_PROGRAMS
#define CALLBACKS_RANDOM_PROGRAMS

#include "tests/engine/callbacks/nested_loops.h"

/* One program whose callbacks do anything at any time, beside another one that wants the same
 * locks, and in every other life on bad connections. Whatever happens, what is said is so when it
 * is said; each start is answered once; on_lost comes for what was said to be ours, and for nothing
 * else; no callback is called inside of one where it may not; and in the end nothing is left.
 *
 * DLOCK_SEED=n lives one life; DLOCK_SEEDS=n lives n / 10, for each is as
 * dear as ten schedules of other tests. */

enum { HANDLES = 6, LIFE_KEYS = 4, STEPS = 30, LIVES = SANITIZED ? 100 : 400 };

enum deed { NOTHING, ACQUIRES, EXTENDS, RELEASES };

static struct {
    uint64_t number;          /* 0: none is under way                                  */
    uint64_t seed;
    bool quiet;               /* callbacks do nothing any more                         */
    int depth;                /* of callbacks                                          */
    enum deed deeds[HANDLES]; /* that `done` is to answer                              */
    bool ours[HANDLES];       /* was said to be, and nothing else since                */
    long trues;               /* acquires that were, in all lives                      */
    long late;                /* and those that had been granted, and were false       */
    long losses;
    long dialogs;
} life;

static int64_t pick(int64_t most)
{
    return (int64_t)(random_next(&life.seed) % (uint64_t)most);
}

static void live_on(void);

static int number_of(const struct call *call)
{
    return (int)(call - the_crowd.calls);
}

/* What a verb has said of a handle. */
static void hear(struct call *call, enum deed deed, bool answer)
{
    int i = number_of(call);
    bool acquired = dlock_is_acquired(&call->lock);
    int code = dlock_why(&call->lock)->code;
    crowd_check(&the_crowd);
    assert_int_equal(answer, code == DLOCK_OK);
    assert_true(code != DLOCK_ARGUMENT && code != DLOCK_PROTOCOL && code != DLOCK_MEMORY);
    if (deed == RELEASES) {
        assert_false(acquired);
        life.ours[i] = false;
    } else if (deed == ACQUIRES || answer) {
        assert_int_equal(answer, acquired);
        life.ours[i] = answer;
        life.trues += deed == ACQUIRES && answer;
    } else if (code == DLOCK_LOST) {
        assert_false(acquired);
        life.ours[i] = false;
    }
}

/* In every callback: now it does something. */
static void meddle(enum place at)
{
    enum place outer = dialog.inside;
    assert_true(outer == NOWHERE || (outer == IN_DONE && at != IN_DONE));
    dialog.inside = at;
    life.depth++;
    if (!life.quiet && life.depth <= 3 && pick(4) == 0) {
        live_on();
    }
    life.depth--;
    dialog.inside = outer;
}

static void life_done(struct call *call)
{
    enum deed deed = life.deeds[number_of(call)];
    assert_int_equal(call->told, 1);
    assert_int_not_equal(deed, NOTHING);
    life.deeds[number_of(call)] = NOTHING;
    hear(call, deed, call->answer);
    meddle(IN_DONE);
}

static void life_lost(struct call *call)
{
    int i = number_of(call);
    assert_true(life.ours[i] && life.deeds[i] == NOTHING);
    assert_false(dlock_is_acquired(&call->lock));
    life.ours[i] = false;
    life.losses++;
    meddle(IN_LOST);
}

static void life_event(void)
{
    meddle(IN_EVENT);
}

static dlock_options any_options(struct call *call)
{
    dlock_options options = {.expiry_ms = 100 + pick(2 * EXPIRY),
                             .wait_ms = pick(3) * pick(EXPIRY),
                             .auto_renew = pick(3) == 0,
                             .on_lost = crowd_lost,
                             .user = call};
    return options;
}

/* Starts something with a handle that is free for it. */
static void start_something(struct call *call)
{
    int i = number_of(call);
    dlock_options options = any_options(call);
    char key[2] = {(char)('a' + pick(LIFE_KEYS)), 0};
    if (life.ours[i]) {
        bool extends = pick(2) == 0;
        bool begun;
        call->told = 0;
        life.deeds[i] = extends ? EXTENDS : RELEASES;
        begun = extends ? dlock_extend_start(&call->lock, pick(2) * EXPIRY, crowd_done, call)
                        : dlock_release_start(&call->lock, crowd_done, call);
        if (!begun) {
            life.deeds[i] = NOTHING;
            hear(call, RELEASES, false); /* it is lost, and this has said so */
            assert_code(&call->lock, DLOCK_LOST);
        }
    } else {
        life.deeds[i] = ACQUIRES;
        crowd_start(call, key, &options);
    }
}

/* The same by a call that waits. */
static void call_something(struct call *call)
{
    int i = number_of(call);
    dlock_options options = any_options(call);
    char key[2] = {(char)('a' + pick(LIFE_KEYS)), 0};
    life.deeds[i] = ACQUIRES; /* others leave it alone */
    options.auto_renew = false;
    if (!life.ours[i]) {
        bool answer = dlock_acquire(call->factory, &call->lock, key, &options);
        hear(call, ACQUIRES, answer);
    } else if (pick(2) == 0) {
        bool answer = dlock_extend(&call->lock, 0);
        hear(call, EXTENDS, answer);
    } else {
        bool answer = dlock_release(&call->lock);
        hear(call, RELEASES, answer);
    }
    life.deeds[i] = NOTHING;
}

/* Something happens to the connections, or to what they carry. */
static void trouble(void)
{
    static const enum fault_kind kinds[] = {FAULT_DELAY, FAULT_MUTE, FAULT_CLOSE_BEFORE,
                                            FAULT_CLOSE_AFTER};
    if (pick(4) == 0) {
        world_cut(&the_world, ANY_SIDE, the_crowd.factories[0]);
    } else if (the_world.fault_count < WORLD_FAULTS) {
        struct fault *fault = world_fault(&the_world, kinds[pick(4)], ANY_COMMAND);
        fault->delay_ms = pick(EXPIRY);
        fault->skip = (int)pick(10);
    }
}

static void live_on(void)
{
    struct call *call = &the_crowd.calls[pick(HANDLES)];
    bool is_free = life.deeds[number_of(call)] == NOTHING;
    switch (pick(6)) {
    case 0:
        take_time(pick(EXPIRY + EXPIRY / 2));
        break;
    case 1:
    case 2:
        life.dialogs += life.depth > 0;
        crowd_run(&the_crowd, pick(EXPIRY));
        break;
    case 3:
        if (is_free) {
            call_something(call);
        }
        break;
    default:
        if (is_free) {
            start_something(call);
        }
        break;
    }
}

/* on_done, of the other program: it gives it back after a while. */
static void rival_done(struct call *call)
{
    static const dlock_options waits = {.expiry_ms = EXPIRY, .wait_ms = 2 * EXPIRY};
    char key[2] = {(char)('a' + pick(LIFE_KEYS)), 0};
    if (dlock_is_acquired(&call->lock)) {
        assert_true(dlock_release_start(&call->lock, NULL, NULL));
    }
    if (!life.quiet) {
        crowd_start(call, key, &waits);
    }
}

/* But for a release that nobody has answered. */
static void every_transition_ends(const struct crowd *crowd, bool troubled)
{
    dlock_stats stats;
    uint64_t ended;
    dlock_stats_get(crowd->factories[0], &stats);
    ended = stats.lost + stats.released + (uint64_t)stats.held;
    assert_int_equal(stats.pending, 0);
    assert_true(stats.acquired == ended || (troubled && stats.acquired > ended));
    life.late += (long)stats.acquired;
}

static void live(uint64_t seed)
{
    struct crowd *crowd = begin(2);
    bool waits = true;
    life.seed = seed;
    life.quiet = false;
    life.depth = 0;
    memset(life.deeds, 0, sizeof life.deeds);
    memset(life.ours, 0, sizeof life.ours);
    memset(&dialog, 0, sizeof dialog);
    diary.then = life_event;
    for (int i = 0; i < HANDLES + 2; i++) {
        struct call *call = crowd_call(crowd, i < HANDLES ? 0 : 1);
        call->on_done = i < HANDLES ? life_done : rival_done;
        call->on_lost = i < HANDLES ? life_lost : NULL;
    }
    for (int i = HANDLES; i < HANDLES + 2; i++) {
        rival_done(&crowd->calls[i]);
    }
    for (int i = 0; i < STEPS; i++) {
        live_on();
        if (seed % 2 == 0 && pick(5) == 0) {
            trouble();
        }
    }
    life.quiet = true;
    crowd->world->fault_count = 0;
    while (waits) {
        crowd_run(crowd, EXPIRY);
        waits = false;
        for (int i = 0; i < HANDLES + 2; i++) {
            waits = waits || dlock_is_pending(&crowd->calls[i].lock);
        }
    }
    every_transition_ends(crowd, seed % 2 == 0);
    diary.then = NULL;
    crowd_close(crowd);
}

/* Behind a life that went wrong: how to live it again. */
static int tell_seed(void **state)
{
    (void)state;
    if (life.number != 0) {
        print_message("DLOCK_SEED=%llu lives it again\n", (unsigned long long)life.number);
    }
    return 0;
}

TEST(whatever_callbacks_do_what_is_said_is_so, NULL, tell_seed)
{
    const char *one = getenv("DLOCK_SEED");
    const char *many = getenv("DLOCK_SEEDS");
    uint64_t first = one != NULL ? strtoull(one, NULL, 10) : 1;
    uint64_t last = one != NULL ? first : many != NULL ? strtoull(many, NULL, 10) / 10 : LIVES;
    for (uint64_t seed = first; seed <= last; seed++) {
        life.number = seed;
        live(seed);
    }
    life.number = 0;
    life.late -= life.trues;
    print_message("%ld acquires, and %ld that had ended when it was told; %ld losses, %ld loops "
                  "inside of callbacks\n",
                  life.trues, life.late, life.losses, life.dialogs);
    assert_true(one != NULL || (life.late > (long)last / 10 && life.losses > (long)last / 10 &&
                                life.dialogs > (long)last / 10));
}

#endif /* CALLBACKS_RANDOM_PROGRAMS */
