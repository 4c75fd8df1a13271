/* Callbacks that cause further callbacks do not keep a call from returning. */
#ifndef CALLBACKS_CHAIN_REACTIONS
#define CALLBACKS_CHAIN_REACTIONS

#include "tests/engine/callbacks/diary.h"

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

#endif /* CALLBACKS_CHAIN_REACTIONS */
