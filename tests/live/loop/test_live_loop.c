/* The verbs that an event loop drives, and threads that share a factory: who is told what, when,
 * by whom, and what wakes the descriptor. */
#define _GNU_SOURCE
#include "tests/harness/library.h"
#include "tests/live/ways.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

enum { SLOWER = SANITIZED ? 10 : 1 };

static const dlock_options once = {.expiry_ms = 30000};
static const dlock_options for_ever = {.wait_ms = DLOCK_FOREVER};

/* Brings the scripts to the server: what nobody waits for is then done by one command. */
static void warm_up(dlock_factory *factory)
{
    dlock_lock lock = DLOCK_INIT;
    for (int i = 0; i < 2; i++) {
        assert_yes(dlock_acquire(factory, &lock, "warm", &once), &lock);
        assert_yes(dlock_extend(&lock, 0), &lock);
        assert_yes(dlock_release(&lock), &lock);
    }
}

/* Turns until nothing is owed any more. */
static void loop_debts(dlock_factory *factory)
{
    int64_t end = now_ms() + 10000;
    while (stats_of(factory).debts > 0 && now_ms() < end) {
        (void)loop_for(factory, 5);
    }
    assert_int_equal(stats_of(factory).debts, 0);
}

/* A thread that does one thing to a handle after a while. */
struct later {
    pthread_t thread;
    pthread_t target;
    enum { LATER_RELEASE, LATER_CANCEL, LATER_SIGNAL } what;
    dlock_lock *lock;
    int64_t delay;
    bool answer;
    _Atomic int64_t at;
};

static void *later_body(void *argument)
{
    struct later *later = (struct later *)argument;
    pause_ms(later->delay);
    atomic_store(&later->at, now_ms());
    later->answer = true;
    if (later->what == LATER_RELEASE) {
        later->answer = dlock_release(later->lock);
    } else if (later->what == LATER_CANCEL) {
        dlock_cancel(later->lock);
    } else {
        later->answer = pthread_kill(later->target, SIGUSR1) == 0;
    }
    return NULL;
}

static void later_start(struct later *later)
{
    later->target = pthread_self();
    assert_int_equal(pthread_create(&later->thread, NULL, later_body, later), 0);
}

static void later_end(struct later *later)
{
    assert_int_equal(pthread_join(later->thread, NULL), 0);
    assert_true(later->answer);
}

/* Each part may use the code above, and the parts that are included before it. */
#include "tests/live/loop/answers.h"
#include "tests/live/loop/callbacks.h"
#include "tests/live/loop/late.h"
#include "tests/live/loop/descriptor.h"
#include "tests/live/loop/releases.h"
#include "tests/live/loop/close_and_fork.h"
#include "tests/live/loop/resources.h"
#include "tests/live/loop/beside_threads.h"
#include "tests/live/loop/threads.h"

int main(void)
{
    return run_side_by_side(4);
}
