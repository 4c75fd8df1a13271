/* Whole calls on a scripted server, by a program that takes its time in its own callbacks: "true"
 * is true at the moment when it is said, and whoever else uses the factory does not wait for that
 * code. The clock is virtual, and moves on by what a callback takes.
 *
 * Built for one thread, so that nobody but the program's own calls can do anything meanwhile. What
 * the factory's threads do is in test_live_told.c. */
#define DLOCK_NO_THREADS
#include "tests/engine/crowd.h"
#include "tests/harness/scripted/scripted.h"

enum {
    LATENCY = 5,
    EXPIRY = 1000,
    DRIFT = EXPIRY / 100 + 2,
    LONG = 100000, /* valid for 98998 ms: then the server keeps it for a second more */
    LONG_WORK = 99100,
    NOTES = 16384,
    MORE = 8,    /* callbacks that a call runs at once beyond those for what came up in it */
    BACKLOG = 60 /* debts that do not keep anybody from acquiring */
};

static const dlock_options brief = {.expiry_ms = EXPIRY};
static const dlock_options renewed = {.expiry_ms = EXPIRY, .auto_renew = true};
static const dlock_options lengthy = {.expiry_ms = LONG};

/* -------------------------------------------------------------------------------- what was told */

/* The first program is at work in a callback for so long. All others go on. */
static void take_time(int64_t span)
{
    the_crowd.stopped[0] = true;
    crowd_run(&the_crowd, span);
    the_crowd.stopped[0] = false;
}

/* Letters, in the order of enum dlock_event_kind. */
static const char letters[] = "?CDWANRGLM";

/* What on_event was told, and what it does then. */
static struct {
    int count;
    int slow;         /* the kind that takes so long; 0 = any */
    int64_t takes_ms;
    void (*then)(void);
    char kinds[NOTES];
    char keys[NOTES][8];
} diary;

static void note(const dlock_event *event, void *user)
{
    (void)user;
    assert_true(diary.count < NOTES && event->key_length < sizeof diary.keys[0]);
    diary.kinds[diary.count] = letters[event->kind];
    memset(diary.keys[diary.count], 0, sizeof diary.keys[0]);
    if (event->key != NULL) {
        memcpy(diary.keys[diary.count], event->key, event->key_length);
    }
    diary.count++;
    if (diary.slow == 0 || diary.slow == event->kind) {
        take_time(diary.takes_ms);
    }
    if (diary.then != NULL) {
        diary.then();
    }
}

static const dlock_config noted = {.on_event = note};

/* The letters of one key, such as "AL": acquired, and lost. */
static const char *story(const char *key)
{
    static char text[32];
    size_t length = 0;
    for (int i = 0; i < diary.count; i++) {
        if (strcmp(diary.keys[i], key) == 0 && length < sizeof text - 1) {
            text[length++] = diary.kinds[i];
        }
    }
    text[length] = 0;
    return text;
}

/* Programs in a crowd, the first of which keeps a diary. */
static struct crowd *begin(int factories)
{
    struct crowd *crowd = crowd_begin(0, LATENCY);
    memset(&diary, 0, sizeof diary);
    for (int i = 0; i < factories; i++) {
        (void)crowd_join(crowd, &fake_kernel, i == 0 ? &noted : NULL);
    }
    return crowd;
}

/* ------------------------------------------------------------------ true when it is said: loops */

static int64_t work_ms;
static struct call *rival;

/* on_done: the work that the lock was wanted for. */
static void work(struct call *call)
{
    (void)call;
    take_time(work_ms);
}

/* on_done: somebody else lines up for what is still to be told, and the work is done. */
static void work_beside_a_rival(struct call *call)
{
    static const dlock_options waits = {.expiry_ms = LONG, .wait_ms = DLOCK_FOREVER};
    rival = crowd_acquire(&the_crowd, 1, "b", &waits);
    work(call);
}

/* on_done: what everybody may rely on. */
static void ours_or_not(struct call *call)
{
    assert_int_equal(call->answer, dlock_is_acquired(&call->lock));
    assert_false(dlock_is_pending(&call->lock));
    assert_code(&call->lock, call->answer       ? DLOCK_OK
                             : call->fence != 0 ? DLOCK_LOST
                                                : DLOCK_TIMEOUT);
}

static void extend(struct call *call)
{
    call->told = 0;
    assert_true(dlock_extend_start(&call->lock, 0, crowd_done, call));
}

/* Two locks are acquired, or extended, at one moment; behind the first answer the program works,
 * and then it hears the second, which is returned. */
static struct call *tell_late(struct crowd *crowd, bool extends, const dlock_options *options,
                              void (*works)(struct call *))
{
    struct call *first = crowd_acquire(crowd, 0, "a", options);
    struct call *second = crowd_acquire(crowd, 0, "b", options);
    if (extends) {
        crowd_finish(crowd, second);
        extend(first);
        extend(second);
    }
    first->on_done = works;
    second->on_done = ours_or_not;
    crowd_finish(crowd, second);
    return second;
}

TEST(what_is_told_late_is_true_only_while_it_is_ours)
{
    for (int extends = 0; extends < 2; extends++) {
        int trues = 0;
        for (work_ms = EXPIRY - 40; work_ms < EXPIRY + 40; work_ms++) {
            struct crowd *crowd = begin(1);
            struct call *call = tell_late(crowd, extends, &brief, work);
            bool answer = call->answer;
            trues += answer;
            crowd_run(crowd, 2 * EXPIRY);
            assert_int_equal(call->told, 1);
            assert_int_equal(call->lost, answer); /* whoever was told "false" knows it */
            assert_string_equal(story("b"), extends ? "ARL" : "AL");
            crowd_close(crowd);
        }
        assert_int_equal(trues, 40 - DRIFT - 2 * LATENCY);
    }
}

/* And not when its lease lapses: who waits for it is served at once. */
TEST(what_is_no_longer_ours_when_it_is_told_is_undone)
{
    for (int extends = 0; extends < 2; extends++) {
        struct crowd *crowd = begin(2);
        struct call *call;
        work_ms = LONG_WORK;
        call = tell_late(crowd, extends, &lengthy, work_beside_a_rival);
        assert_false(call->answer);
        assert_int_equal(rival->told, 0);
        assert_true(world_lease(crowd->world, "b") > 500);
        crowd_finish(crowd, rival);
        assert_yes(rival->answer, &rival->lock);
        assert_in_range(rival->told_at - call->told_at, 0, 5 * LATENCY);
        crowd_close(crowd);
    }
}

static int freed;

/* done: `user` is the handle, from malloc. */
static void free_it(dlock_lock *lock, bool answer, void *user)
{
    assert_ptr_equal(lock, user);
    assert_false(answer);
    memset(lock, 0xa5, sizeof *lock);
    free(lock);
    freed++;
}

TEST(whoever_is_told_false_late_may_free_the_handle)
{
    for (int extends = 0; extends < 2; extends++) {
        struct crowd *crowd = begin(1);
        dlock_factory *factory = crowd->factories[0];
        struct call *first = crowd_take(crowd, 0, "a", &brief);
        static const char *const keys[3] = {"p", "q", "r"};
        dlock_lock *locks[3];
        dlock_stats stats;
        for (int i = 0; i < 3; i++) {
            locks[i] = (dlock_lock *)calloc(1, sizeof *locks[i]);
            assert_non_null(locks[i]);
            if (extends) {
                assert_yes(dlock_acquire(factory, locks[i], keys[i], &brief), locks[i]);
            }
        }
        freed = 0;
        work_ms = LONG_WORK;
        first->on_done = work;
        extend(first);
        for (int i = 0; i < 3; i++) {
            assert_true(extends ? dlock_extend_start(locks[i], LONG, free_it, locks[i])
                                : dlock_acquire_start(factory, locks[i], keys[i], &lengthy, free_it,
                                                      locks[i]));
        }
        crowd_run(crowd, 2 * LATENCY);
        assert_int_equal(freed, 3);
        dlock_stats_get(factory, &stats);
        assert_int_equal(stats.held + stats.pending, 0);
        works_again(factory, "q");
        crowd_run(crowd, 2 * EXPIRY);
        crowd_close(crowd);
    }
}

/* on_done: tries again at once, with the same handle. */
static void once_more(struct call *call)
{
    assert_false(call->answer);
    call->on_done = ours_or_not;
    crowd_start(call, "c", &brief);
}

TEST(whoever_is_told_false_late_may_use_the_handle_again)
{
    struct crowd *crowd = begin(1);
    struct call *first = crowd_acquire(crowd, 0, "a", &brief);
    struct call *call = crowd_acquire(crowd, 0, "b", &brief);
    work_ms = EXPIRY;
    first->on_done = work;
    call->on_done = once_more;
    crowd_finish(crowd, first);
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    assert_int_equal(call->lost, 0);
    crowd_run(crowd, 2 * EXPIRY);
    assert_int_equal(call->lost, 1); /* the second life's end */
    assert_string_equal(story("b"), "AL");
    assert_string_equal(story("c"), "AL");
    crowd_close(crowd);
}

/* on_done: a third of a lease's work, if there is a lock to work with. */
static void work_if_ours(struct call *call)
{
    ours_or_not(call);
    take_time(call->answer ? 300 : 0);
}

TEST(each_in_a_row_of_callbacks_is_told_what_is_so_by_then)
{
    struct crowd *crowd = begin(1);
    struct call *calls[10];
    for (int i = 0; i < 10; i++) {
        const char key[2] = {(char)('a' + i), 0};
        calls[i] = crowd_acquire(crowd, 0, key, &brief);
        calls[i]->on_done = work_if_ours;
    }
    crowd_until(crowd, 10);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(calls[i]->answer, i < 4);
    }
    crowd_run(crowd, 2 * EXPIRY);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(calls[i]->lost, i < 4);
    }
    crowd_close(crowd);
}

/* The loop stands still while its answer comes: too late. Whoever is told LOST may free the handle,
 * and hears no more of it; any other answer leaves the end of the lease to on_lost. */
TEST(an_extend_that_is_read_too_late_is_lost_once)
{
    for (int64_t at = 0; at < EXPIRY - DRIFT; at += 7) {
        struct crowd *crowd = begin(1);
        struct call *call = crowd_take(crowd, 0, "k", &brief);
        int code;
        take_time(at);
        extend(call);
        take_time(EXPIRY - DRIFT + at % 5);
        crowd_finish(crowd, call);
        code = dlock_why(&call->lock)->code;
        assert_false(call->answer);
        crowd_run(crowd, 2 * EXPIRY);
        assert_int_equal(call->lost, code != DLOCK_LOST);
        crowd_close(crowd);
    }
}

/* An operator takes it away behind the answer, and before that is told. */
TEST(what_was_taken_away_meanwhile_is_not_ours)
{
    for (int extends = 0; extends < 2; extends++) {
        struct crowd *crowd = begin(1);
        struct call *call = crowd_acquire(crowd, 0, "k", &renewed);
        if (extends) {
            crowd_finish(crowd, call);
            extend(call);
        }
        call->on_done = ours_or_not;
        works_again(crowd->factories[0], "other"); /* which reads the answer */
        take_time(4 * LATENCY);
        works_again(crowd->factories[0], "other"); /* the inbox is subscribed */
        assert_true(dlock_is_acquired(&call->lock));
        crowd->meddled = true;
        ghost_run(crowd->world, SCRIPT_TEXT(BREAK), "k", "", "");
        take_time(LATENCY);
        crowd_finish(crowd, call);
        assert_false(call->answer);
        crowd_run(crowd, 2 * EXPIRY);
        assert_int_equal(call->lost, 0);
        assert_string_equal(story("k"), extends ? "ARL" : "AL");
        crowd_close(crowd);
    }
}

/* The answer was read by another call, and the program comes to its loop much later. */
TEST(a_loop_that_was_left_alone_is_told_what_is_so_by_then)
{
    for (int renews = 0; renews < 2; renews++) {
        struct crowd *crowd = begin(1);
        struct call *call = crowd_acquire(crowd, 0, "a", renews ? &renewed : &brief);
        call->on_done = ours_or_not;
        for (int i = 0; i < 20; i++) {
            works_again(crowd->factories[0], "other");
            assert_int_equal(call->told, 0);
            take_time(100);
        }
        crowd_finish(crowd, call);
        assert_int_equal(call->answer, renews);
        assert_int_equal(call->lost, 0);
        crowd_close(crowd);
    }
}

TEST(what_is_given_back_stays_so_however_late_it_is_told)
{
    struct crowd *crowd = begin(1);
    struct call *first = crowd_take(crowd, 0, "a", &brief);
    struct call *second = crowd_take(crowd, 0, "b", &brief);
    work_ms = 10 * EXPIRY;
    first->on_done = work;
    crowd_release(first);
    crowd_release(second);
    crowd_finish(crowd, second);
    assert_yes(second->answer, &second->lock);
    assert_string_equal(story("b"), "AG");
    assert_int_equal(second->lost, 0);
    crowd_close(crowd);
}

TEST(what_counts_as_acquired_without_a_server_ends_as_well)
{
    for (int renews = 0; renews < 2; renews++) {
        dlock_options open = {.expiry_ms = EXPIRY, .fail_open = true, .auto_renew = renews != 0};
        struct crowd *crowd = begin(1);
        struct call *call;
        crowd->world->down = true;
        work_ms = EXPIRY;
        call = tell_late(crowd, false, &open, work);
        assert_true(!call->answer || renews);
        assert_int_equal(call->lost, 0);
        crowd->world->down = false;
        crowd_close(crowd);
    }
}

/* dlock_close tells what is still to be told, and callbacks take their time there, too. */
TEST(what_is_told_by_close_is_true_only_while_it_is_ours)
{
    struct crowd *crowd = begin(2);
    struct call *first = crowd_acquire(crowd, 0, "a", &brief);
    struct call *second = crowd_acquire(crowd, 0, "b", &brief);
    work_ms = EXPIRY;
    first->on_done = work;
    works_again(crowd->factories[0], "other"); /* which reads their answers */
    dlock_close(crowd->factories[0]);
    crowd->factories[0] = NULL;
    assert_int_equal(first->told, 1);
    assert_int_equal(second->told, 1);
    assert_false(second->answer);
    assert_int_equal(second->lost, 0);
    crowd_close(crowd);
}

/* --------------------------------------------------------- true when it is said: blocking calls */

static void never_lost(dlock_lock *lock, void *user)
{
    (void)lock;
    (void)user;
    fail_msg("on_lost was called for what was never said to be ours, or not any more");
}

static const dlock_options watched = {.expiry_ms = EXPIRY, .on_lost = never_lost};

/* Takes "k", or extends it, and says how that went. */
static bool says_what_is_so(dlock_factory *factory, dlock_lock *lock, bool extends,
                            const dlock_options *options)
{
    bool answer = extends ? dlock_extend(lock, 0) : dlock_acquire(factory, lock, "k", options);
    assert_int_equal(answer, dlock_is_acquired(lock));
    assert_int_equal(answer, dlock_why(lock)->code == DLOCK_OK);
    return answer;
}

/* What is told before the call returns takes so long. */
static bool call_with_a_slow_event(int64_t span, bool extends)
{
    struct crowd *crowd = begin(1);
    dlock_factory *factory = crowd->factories[0];
    dlock_lock lock = DLOCK_INIT;
    dlock_stats stats;
    bool answer;
    works_again(factory, "other"); /* it is connected */
    if (extends) {
        assert_yes(dlock_acquire(factory, &lock, "k", &watched), &lock);
    }
    diary.slow = extends ? DLOCK_EVENT_RENEWED : DLOCK_EVENT_ACQUIRED;
    diary.takes_ms = span;
    answer = says_what_is_so(factory, &lock, extends, &watched);
    diary.takes_ms = 0;
    if (answer) {
        assert_yes(dlock_release(&lock), &lock);
    } else {
        assert_code(&lock, extends ? DLOCK_LOST : DLOCK_TIMEOUT);
        memset(&lock, 0xa5, sizeof lock); /* the program's own again */
    }
    dlock_stats_get(factory, &stats);
    assert_int_equal(stats.held + stats.pending, 0);
    works_again(factory, "other"); /* and tells what is left to be told */
    assert_string_equal(story("k"), extends ? (answer ? "ARG" : "ARL") : (answer ? "AG" : "AL"));
    crowd_close(crowd);
    return answer;
}

TEST(a_blocking_call_is_true_only_while_it_is_ours)
{
    for (int extends = 0; extends < 2; extends++) {
        int trues = 0;
        for (int64_t span = EXPIRY - 40; span < EXPIRY + 40; span++) {
            trues += call_with_a_slow_event(span, extends);
        }
        assert_int_equal(trues, 40 - DRIFT - 2 * LATENCY);
    }
}

static void slow(dlock_lock *lock, void *user)
{
    (void)user;
    assert_false(dlock_is_acquired(lock));
    take_time(EXPIRY);
}

/* Another lock's lease ends at any moment of the call, which may be what tells its on_lost. */
TEST(a_blocking_call_is_true_behind_the_on_lost_of_another)
{
    static const dlock_options other = {.expiry_ms = EXPIRY, .on_lost = slow};
    for (int extends = 0; extends < 2; extends++) {
        for (int64_t at = EXPIRY - DRIFT - 4 * LATENCY; at < EXPIRY; at++) {
            struct crowd *crowd = begin(1);
            dlock_factory *factory = crowd->factories[0];
            dlock_lock lost = DLOCK_INIT;
            dlock_lock lock = DLOCK_INIT;
            assert_yes(dlock_acquire(factory, &lost, "other", &other), &lost);
            take_time(at / 2);
            if (extends) {
                assert_yes(dlock_acquire(factory, &lock, "k", &brief), &lock);
            }
            take_time(WORLD_START + at - crowd->world->now);
            (void)says_what_is_so(factory, &lock, extends, &brief);
            (void)dlock_release(&lock);
            (void)dlock_release(&lost);
            crowd_close(crowd);
        }
    }
}

/* The server still keeps it for a second: it is not left there. */
TEST(what_a_blocking_call_says_false_to_is_undone)
{
    for (int extends = 0; extends < 2; extends++) {
        struct crowd *crowd = begin(1);
        dlock_factory *factory = crowd->factories[0];
        dlock_lock lock = DLOCK_INIT;
        works_again(factory, "other");
        if (extends) {
            assert_yes(dlock_acquire(factory, &lock, "k", &lengthy), &lock);
        }
        diary.slow = extends ? DLOCK_EVENT_RENEWED : DLOCK_EVENT_ACQUIRED;
        diary.takes_ms = LONG_WORK;
        assert_no(extends ? dlock_extend(&lock, 0) : dlock_acquire(factory, &lock, "k", &lengthy),
                  &lock, extends ? DLOCK_LOST : DLOCK_TIMEOUT);
        diary.takes_ms = 0;
        take_time(LATENCY);
        assert_string_equal(world_holder(crowd->world, "k"), "");
        assert_false(dlock_release(&lock));
        crowd_close(crowd);
    }
}

TEST(a_release_is_true_however_long_it_takes_to_say_so)
{
    struct crowd *crowd = begin(1);
    dlock_lock lock;
    hold(crowd->factories[0], &lock);
    diary.takes_ms = LONG;
    assert_yes(dlock_release(&lock), &lock);
    diary.takes_ms = 0;
    assert_string_equal(story("k"), "AG");
    crowd_close(crowd);
}

/* ---------------------------------------------------------- the program's own code stops nobody */

/* Locks whose releases are told by whoever drives next. */
static void leave_a_backlog(dlock_factory *factory)
{
    static dlock_lock locks[BACKLOG];
    int64_t takes_ms = diary.takes_ms;
    diary.takes_ms = 0;
    for (int i = 0; i < BACKLOG; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "b%d", i);
        memset(&locks[i], 0, sizeof locks[i]);
        assert_yes(dlock_acquire(factory, &locks[i], key, &lengthy), &locks[i]);
    }
    diary.count = 0;
    for (int i = 0; i < BACKLOG; i++) {
        assert_true(dlock_release_start(&locks[i], NULL, NULL));
    }
    assert_int_equal(diary.count, 0);
    diary.takes_ms = takes_ms;
}

/* Was everything told, once and in order? */
static void the_backlog_was_told(void)
{
    int next = 0;
    for (int i = 0; i < diary.count; i++) {
        if (diary.keys[i][0] == 'b') {
            char key[16];
            (void)snprintf(key, sizeof key, "b%d", next++);
            assert_string_equal(diary.keys[i], key);
            assert_int_equal(diary.kinds[i], 'G');
        }
    }
    assert_int_equal(next, BACKLOG);
}

static void asks_what_is_there(dlock_factory *factory, dlock_lock *lock)
{
    (void)lock;
    assert_false(dlock_inspect(factory, "nothing", 0, NULL, NULL));
}

static void acquires(dlock_factory *factory, dlock_lock *lock)
{
    assert_yes(dlock_acquire(factory, lock, "x", &lengthy), lock);
}

static void extends(dlock_factory *factory, dlock_lock *lock)
{
    (void)factory;
    assert_yes(dlock_extend(lock, 0), lock);
}

static void releases(dlock_factory *factory, dlock_lock *lock)
{
    (void)factory;
    assert_yes(dlock_release(lock), lock);
}

static void processes(dlock_factory *factory, dlock_lock *lock)
{
    (void)lock;
    dlock_process(factory);
}

/* Each call comes back behind its own callback and a few more, each time that it looks around: for
 * the debts' answers, for its own, and behind that. Little by little all is told. */
TEST(a_call_tells_little_of_what_went_before)
{
    static void (*const calls[])(dlock_factory *, dlock_lock *) = {asks_what_is_there, acquires,
                                                                   extends, releases, processes};
    enum { TAKES = 20 };
    struct crowd *crowd = begin(1);
    dlock_factory *factory = crowd->factories[0];
    dlock_lock lock = DLOCK_INIT;
    diary.takes_ms = TAKES;
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        int64_t began;
        leave_a_backlog(factory);
        began = crowd->world->now;
        calls[i](factory, &lock);
        assert_in_range(diary.count, 1, 3 * MORE + 1);
        assert_in_range(crowd->world->now - began, TAKES, (3 * MORE + 1) * TAKES + 4 * LATENCY);
        for (int rest = BACKLOG / MORE; rest > 0; rest--) { /* it does not grow, whoever calls */
            asks_what_is_there(factory, &lock);
        }
        the_backlog_was_told();
    }
    crowd_close(crowd);
}

/* The loop is woken for what is left. */
TEST(a_loop_is_woken_until_all_is_told)
{
    struct crowd *crowd = begin(1);
    diary.takes_ms = 1;
    leave_a_backlog(crowd->factories[0]);
    dlock_process(crowd->factories[0]);
    assert_in_range(diary.count, 1, MORE);
    crowd_turn(crowd);
    the_backlog_was_told();
    crowd_close(crowd);
}

TEST(what_close_finds_untold_is_told)
{
    struct crowd *crowd = begin(1);
    leave_a_backlog(crowd->factories[0]);
    crowd_close(crowd);
    the_backlog_was_told();
}

/* A lock is lost; the program hears of that before it hears of anything else. */
static int told_before;

static void count_before(struct call *call)
{
    (void)call;
    told_before = diary.count;
}

TEST(a_loss_is_told_before_all_else)
{
    for (int renews = 0; renews < 2; renews++) {
        struct crowd *crowd = begin(1);
        struct call *call = crowd_take(crowd, 0, "k", renews ? &renewed : &brief);
        crowd->meddled = true;
        leave_a_backlog(crowd->factories[0]);
        call->on_lost = count_before;
        told_before = -1;
        if (renews) { /* an operator takes it */
            ghost_run(crowd->world, SCRIPT_TEXT(BREAK), "k", "", "");
            take_time(LATENCY);
        } else {
            take_time(EXPIRY);
        }
        dlock_process(crowd->factories[0]);
        assert_int_equal(call->lost, 1);
        assert_int_equal(told_before, 0);
        crowd_turn(crowd);
        the_backlog_was_told();
        crowd_close(crowd);
    }
}

static void count_other_callbacks(dlock_lock *lock, void *other)
{
    (void)lock;
    told_before = diary.count + ((const struct call *)other)->lost;
}

/* Other callbacks may become due between an unlock() that hands its loss over and the moment when
 * the callback thread wakes. No test can hold that thread there, so this one plants the loss. */
TEST(the_loss_of_an_unlock_goes_ahead_of_other_losses)
{
    struct crowd *crowd = begin(1);
    struct call *other = crowd_take(crowd, 0, "k", &brief);
    const dlock_options options = {.on_lost = count_other_callbacks, .user = other};
    const dlocki_loss loss = {NULL, &options};

    diary.count = 0;
    told_before = -1;
    take_time(EXPIRY);
    crowd->factories[0]->callbacks.loss = &loss;
    dlock_process(crowd->factories[0]);

    assert_int_equal(told_before, 0);
    assert_int_equal(other->lost, 1);
    crowd_close(crowd);
}

/* ------------------------------------------------------------------ callbacks that cause others */

enum { TOO_MANY = 200 };

static dlock_factory *fed;

/* on_event: a program that writes its log under a lock, which is an event again. */
static void log_under_a_lock(void)
{
    if (fed != NULL && diary.count < TOO_MANY) {
        works_again(fed, "log");
    }
}

TEST(an_on_event_that_causes_events_keeps_nobody)
{
    struct crowd *crowd = begin(1);
    dlock_lock lock = DLOCK_INIT;
    fed = crowd->factories[0];
    diary.then = log_under_a_lock;
    assert_yes(dlock_acquire(fed, &lock, "k", &lengthy), &lock);
    assert_true(diary.count < TOO_MANY / 2);
    diary.count = 0;
    dlock_process(fed);
    assert_true(diary.count < TOO_MANY / 2);
    fed = NULL;
    crowd_close(crowd);
}

/* on_lost: takes it again; meanwhile the other one's lease ends. */
static void take_it_again(struct call *call)
{
    dlock_options options = {.expiry_ms = EXPIRY, .on_lost = crowd_lost, .user = call};
    assert_no(dlock_release(&call->lock), &call->lock, DLOCK_LOST);
    if (call->lost < TOO_MANY) {
        const char key[2] = {(char)('a' + (call - the_crowd.calls)), 0};
        take_time(EXPIRY);
        assert_yes(dlock_acquire(call->factory, &call->lock, key, &options), &call->lock);
    }
}

TEST(an_on_lost_that_causes_losses_keeps_nobody)
{
    struct crowd *crowd = begin(1);
    struct call *calls[3];
    for (int i = 0; i < 3; i++) {
        const char key[2] = {(char)('a' + i), 0};
        calls[i] = crowd_take(crowd, 0, key, &brief);
        calls[i]->on_lost = take_it_again;
    }
    take_time(EXPIRY);
    dlock_process(crowd->factories[0]);
    for (int i = 0; i < 3; i++) {
        assert_in_range(calls[i]->lost, 1, TOO_MANY / 2);
        calls[i]->on_lost = NULL;
    }
    crowd_close(crowd);
}

/* ---------------------------------------------------------------- renewed between two callbacks */

enum { A_QUARTER = EXPIRY / 4, ROW = 12 };

static void take_a_quarter(struct call *call)
{
    (void)call;
    take_time(A_QUARTER);
}

/* Each of them takes less than a lease, and all of them together several. */
static void a_row_of_answers(struct crowd *crowd)
{
    struct call *calls[ROW];
    for (int i = 0; i < ROW; i++) {
        const char key[2] = {(char)('A' + i), 0};
        calls[i] = crowd_acquire(crowd, 0, key, i % 2 != 0 ? &renewed : &lengthy);
        calls[i]->on_done = take_a_quarter;
    }
    crowd_finish(crowd, calls[ROW - 1]);
    for (int i = 0; i < ROW; i++) {
        assert_int_equal(calls[i]->told, 1);
        assert_yes(calls[i]->answer, &calls[i]->lock);
    }
}

static void a_row_of_extends(struct crowd *crowd)
{
    struct call *calls[ROW];
    for (int i = 0; i < ROW; i++) {
        const char key[2] = {(char)('A' + i), 0};
        calls[i] = crowd_take(crowd, 0, key, &renewed);
    }
    for (int i = 0; i < ROW; i++) {
        calls[i]->on_done = take_a_quarter;
        extend(calls[i]);
    }
    crowd_finish(crowd, calls[ROW - 1]);
    for (int i = 0; i < ROW; i++) {
        assert_int_equal(calls[i]->told, 1);
        assert_yes(calls[i]->answer, &calls[i]->lock);
    }
}

static void a_row_of_losses(struct crowd *crowd)
{
    static const dlock_options short_lived = {.expiry_ms = A_QUARTER};
    struct call *calls[ROW];
    for (int i = 0; i < ROW; i++) {
        const char key[2] = {(char)('A' + i), 0};
        calls[i] = crowd_acquire(crowd, 0, key, &short_lived);
        calls[i]->on_lost = take_a_quarter;
    }
    crowd_finish(crowd, calls[ROW - 1]);
    take_time(A_QUARTER);
    crowd_turn(crowd);
    for (int i = 0; i < ROW; i++) {
        assert_int_equal(calls[i]->lost, 1);
    }
}

static void a_row_of_events(struct crowd *crowd)
{
    leave_a_backlog(crowd->factories[0]);
    diary.takes_ms = A_QUARTER;
    crowd_turn(crowd);
    diary.takes_ms = 0;
    the_backlog_was_told();
}

static void a_row_of_events_told_by_calls(struct crowd *crowd)
{
    dlock_lock lock = DLOCK_INIT;
    leave_a_backlog(crowd->factories[0]);
    diary.takes_ms = A_QUARTER;
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "x", &lengthy), &lock);
    while (diary.count < BACKLOG) {
        asks_what_is_there(crowd->factories[0], NULL);
    }
    diary.takes_ms = 0;
    (void)dlock_release(&lock);
}

TEST(between_two_callbacks_leases_are_renewed)
{
    static void (*const rows[])(struct crowd *) = {a_row_of_answers, a_row_of_extends,
                                                   a_row_of_losses, a_row_of_events,
                                                   a_row_of_events_told_by_calls};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct crowd *crowd = begin(1);
        struct call *call = crowd_take(crowd, 0, "k", &renewed);
        int64_t began = crowd->world->now;
        rows[i](crowd);
        assert_true(crowd->world->now - began > 2 * EXPIRY);
        assert_int_equal(call->lost, 0);
        assert_true(dlock_is_acquired(&call->lock));
        crowd_run(crowd, 3 * EXPIRY);
        assert_true(dlock_is_acquired(&call->lock));
        crowd_close(crowd);
    }
}

/* --------------------------------------------------------------------- a loop inside a callback */

enum place { NOWHERE, IN_DONE, IN_EVENT, IN_LOST, PLACES };

/* A dialog is open in a callback: the program waits there for its user, and runs the loop. */
static struct {
    enum place opens_in;     /* the next callback of this kind opens one        */
    enum place then;         /* and in that loop, the next callback of this one */
    enum place inside;       /* the innermost of the callbacks under way        */
    bool blocks;             /* it is no loop, but a call that waits            */
    int opened;
    int called[PLACES];      /* from within the outermost                       */
    struct call *started[2]; /* in them: their `done` comes behind the end      */
} dialog;

static void called_done(struct call *call);

static void talk(void)
{
    static const dlock_options waits = {.expiry_ms = LONG, .wait_ms = DLOCK_FOREVER};
    dlock_factory *factory = the_crowd.factories[0];
    const char key[3] = {'m', (char)('0' + dialog.opened), 0};
    const char theirs[3] = {'t', (char)('0' + dialog.opened), 0};
    struct call *started = crowd_acquire(&the_crowd, 0, key, &renewed);
    dialog.started[dialog.opened++] = started;
    started->on_done = called_done;
    if (dialog.blocks) {
        dlock_lock lock = DLOCK_INIT;
        ghost_hold(&the_world, theirs, 10 * EXPIRY);
        assert_yes(dlock_acquire(factory, &lock, theirs, &waits), &lock);
        assert_yes(dlock_release(&lock), &lock);
    } else {
        crowd_run(&the_crowd, 10 * EXPIRY);
    }
    assert_int_equal(started->told, 0);
}

/* In every callback. */
static void called(enum place at)
{
    enum place outer = dialog.inside;
    assert_true(outer == NOWHERE || (outer == IN_DONE && at != IN_DONE));
    dialog.called[at] += dialog.opened > 0 && outer != NOWHERE;
    dialog.inside = at;
    if (dialog.opens_in == at) {
        dialog.opens_in = dialog.then;
        dialog.then = NOWHERE;
        talk();
    }
    dialog.inside = outer;
}

static void called_done(struct call *call)
{
    (void)call;
    called(IN_DONE);
}

static void called_lost(struct call *call)
{
    (void)call;
    called(IN_LOST);
}

static void called_event(void)
{
    called(IN_EVENT);
}

/* Two locks that must be renewed, two that are acquired at one moment, and two that are lost. */
static void hold_a_dialog(enum place first, enum place second, bool blocks)
{
    struct crowd *crowd = begin(1);
    struct call *kept[2];
    struct call *fresh[2];
    struct call *short_lived[2];
    int opened = second != NOWHERE ? 2 : 1;
    memset(&dialog, 0, sizeof dialog);
    for (int i = 0; i < 2; i++) {
        const char key[3] = {'k', (char)('0' + i), 0};
        kept[i] = crowd_take(crowd, 0, key, &renewed);
    }
    diary.then = called_event;
    dialog.opens_in = first;
    dialog.then = second;
    dialog.blocks = blocks;
    for (int i = 0; i < 2; i++) {
        const char keys[2][3] = {{'s', (char)('0' + i), 0}, {'f', (char)('0' + i), 0}};
        short_lived[i] = crowd_acquire(crowd, 0, keys[0], &brief);
        fresh[i] = crowd_acquire(crowd, 0, keys[1], &lengthy);
        fresh[i]->on_done = called_done;
        short_lived[i]->on_done = called_done;
        short_lived[i]->on_lost = called_lost;
    }
    crowd_run(crowd, 2 * EXPIRY);
    assert_int_equal(dialog.opened, opened);
    assert_int_equal(dialog.called[IN_DONE], 0);
    assert_int_equal(dialog.called[IN_EVENT] > 0, first == IN_DONE);
    for (int i = 0; i < 2; i++) {
        assert_true(dlock_is_acquired(&kept[i]->lock));
        assert_int_equal(kept[i]->lost, 0);
        assert_int_equal(fresh[i]->told, 1);
        assert_yes(fresh[i]->answer, &fresh[i]->lock);
        assert_int_equal(short_lived[i]->told, 1);
        assert_int_equal(short_lived[i]->lost, short_lived[i]->answer);
    }
    for (int i = 0; i < opened; i++) {
        assert_int_equal(dialog.started[i]->told, 1);
        assert_yes(dialog.started[i]->answer, &dialog.started[i]->lock);
    }
    diary.then = NULL;
    crowd_close(crowd);
}

TEST(a_loop_inside_a_callback_renews_and_calls_what_it_may)
{
    for (int blocks = 0; blocks < 2; blocks++) {
        for (enum place at = IN_DONE; at < PLACES; at++) {
            hold_a_dialog(at, NOWHERE, blocks);
        }
        hold_a_dialog(IN_DONE, IN_EVENT, blocks);
        hold_a_dialog(IN_DONE, IN_LOST, blocks);
    }
}

/* -------------------------------------------------------------- more than anybody could be told */

enum { UNTOLD_MAX = 4096, HANDFUL = 10 };

/* Transitions of keys that are numbered, each acquired and released once, as on_event is told. */
static struct {
    int pairs;      /* to come, while the first callback runs */
    int next;       /* transition                             */
    uint64_t gap;   /* that was told of since the last one    */
    uint64_t told;
    uint64_t missed;
    size_t bytes;   /* of the factory                         */
    size_t most;
    bool no_memory;
} flood;

/* Many calls come and go meanwhile. */
static void flood_event(const dlock_event *event, void *user)
{
    int pairs = flood.pairs;
    (void)user;
    flood.told++;
    flood.missed += event->missed;
    flood.gap += event->missed;
    if (event->key != NULL && event->key[0] == 'f') {
        char key[16] = "";
        int index;
        memcpy(key, event->key, event->key_length);
        index = 2 * atoi(key + 1) + (event->kind == DLOCK_EVENT_RELEASED);
        assert_int_equal(index, flood.next + (int)flood.gap);
        flood.next = index + 1;
        flood.gap = 0;
    }
    flood.pairs = 0;
    for (int i = 0; i < pairs; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "f%d", i);
        works_again(the_crowd.factories[0], key);
    }
}

static void *flood_alloc(size_t size, void *user)
{
    size_t *memory = flood.no_memory ? NULL : (size_t *)malloc(size + 16);
    (void)user;
    if (memory != NULL) {
        *memory = size;
        flood.bytes += size;
        flood.most = flood.bytes > flood.most ? flood.bytes : flood.most;
        memory += 16 / sizeof *memory;
    }
    return memory;
}

static void flood_free(void *memory, void *user)
{
    size_t *whole = (size_t *)memory - 16 / sizeof *whole;
    (void)user;
    flood.bytes -= *whole;
    free(whole);
}

static struct crowd *begin_flood(int pairs)
{
    static const dlock_config config = {
        .alloc = flood_alloc, .free = flood_free, .on_event = flood_event};
    struct crowd *crowd = crowd_begin(0, 0);
    memset(&flood, 0, sizeof flood);
    (void)crowd_join(crowd, &fake_kernel, &config);
    works_again(crowd->factories[0], "other"); /* it is connected */
    flood.pairs = pairs;
    return crowd;
}

static uint64_t missed_by(const struct crowd *crowd)
{
    dlock_stats stats;
    dlock_stats_get(crowd->factories[0], &stats);
    return stats.missed;
}

/* So many transitions come up while one callback runs; what does not fit is counted. */
TEST(what_nobody_can_be_told_is_counted)
{
    static const int pairs[] = {10, UNTOLD_MAX / 2 - 1, UNTOLD_MAX / 2 + 1, 2500, 10000};
    size_t most = 0;
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        struct crowd *crowd = begin_flood(pairs[i]);
        int missed;
        uint64_t told = flood.told;
        dlock_lock lock = DLOCK_INIT;
        assert_yes(dlock_acquire(crowd->factories[0], &lock, "k", &lengthy), &lock);
        missed = (int)missed_by(crowd);
        if (2 * pairs[i] < UNTOLD_MAX) {
            assert_int_equal(missed, 0);
        } else { /* what is being told may take a place, too */
            assert_in_range(2 * pairs[i] - missed, UNTOLD_MAX - 1, UNTOLD_MAX);
        }
        crowd_turn(crowd);
        assert_int_equal(flood.told - told, 1 + 2 * pairs[i] - missed);
        assert_yes(dlock_release(&lock), &lock);
        crowd_turn(crowd);
        assert_int_equal(flood.missed, missed); /* the next one has said so */
        assert_int_equal(missed_by(crowd), missed);
        assert_int_equal(flood.told - told, 2 + 2 * pairs[i] - missed);
        if (pairs[i] == 2500) {
            most = flood.most;
        } else if (pairs[i] > 2500) {
            assert_int_equal(flood.most, most); /* however many they are */
        }
        crowd_close(crowd);
        assert_int_equal(flood.bytes, 0);
    }
}

TEST(what_no_memory_is_left_to_tell_is_counted)
{
    struct crowd *crowd = begin_flood(HANDFUL);
    dlock_lock lock = DLOCK_INIT;
    uint64_t told = flood.told;
    flood.no_memory = true;
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "k", &lengthy), &lock);
    crowd_turn(crowd);
    flood.no_memory = false;
    assert_yes(dlock_release(&lock), &lock);
    crowd_turn(crowd);
    assert_int_equal(flood.told - told + missed_by(crowd), 2 + 2 * HANDFUL);
    assert_int_equal(flood.missed, missed_by(crowd));
    crowd_close(crowd);
}

/* --------------------------------------------------------------------------------- random lives */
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

int main(void)
{
    watchdog(120);
    return run_suite();
}
