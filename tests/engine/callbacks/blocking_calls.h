/* A blocking call that runs slow callbacks returns true only while the lock is still held. */
#ifndef CALLBACKS_BLOCKING_CALLS
#define CALLBACKS_BLOCKING_CALLS

#include "tests/engine/callbacks/diary.h"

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

#endif /* CALLBACKS_BLOCKING_CALLS */
