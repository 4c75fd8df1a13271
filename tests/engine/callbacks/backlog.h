/* A backlog of events delays a call only a little, and does not delay a loss. */
#ifndef CALLBACKS_BACKLOG
#define CALLBACKS_BACKLOG

#include "tests/engine/callbacks/diary.h"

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

#endif /* CALLBACKS_BACKLOG */
