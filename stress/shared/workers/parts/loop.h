/* A worker's event loop. It calls dlock_process() only when dlock_fd() is readable, so that a
 * missing wake-up shows. */
#ifndef WORKER_LOOP_H
#define WORKER_LOOP_H

#include "stress/shared/workers/parts/state.h"

#include <sys/select.h>

/* False: the time is over, or a signal has come. poll() would round to milliseconds. */
static bool loop_is_due(int64_t until)
{
    int64_t left_us = until > now_us() ? until - now_us() : 0;
    const struct timespec left = timespec_of(left_us);
    int fd = dlock_fd(me.factory);

    fd_set readable;
    FD_ZERO(&readable);
    if (fd >= 0 && fd < FD_SETSIZE) {
        FD_SET(fd, &readable);
    }
    return pselect(fd + 1, &readable, NULL, NULL, &left, NULL) > 0;
}

/* A worker that has a loop runs it meanwhile. Its leases have no other renewal. */
static void sleep_us(int64_t span)
{
    if (me.style != STYLE_LOOP) {
        const struct timespec left = timespec_of(span);
        nanosleep(&left, NULL);
        return;
    }

    int64_t until = now_us() + span;
    while (loop_is_due(until)) {
        dlock_process(me.factory);
        if (now_us() >= until) {
            break;
        }
    }
}

/* --------------------------------------------------------------------------- non-blocking calls */

static struct {
    uintptr_t number;   /* of the call under way, or of the last one */
    bool is_done;
    bool answer;
} started;

static void on_done(dlock_lock *handle, bool answer, void *user)
{
    if (handle != lock || (uintptr_t)user != started.number || started.is_done) {
        breach_note(FINDING_CALLBACK, me.round_at);
        return;
    }
    call_look();
    started.is_done = true;
    started.answer = answer;
}

/* Returns the argument for the next call's on_done. */
static void *start_next(void)
{
    started.is_done = false;
    return (void *)++started.number;   // NOLINT(performance-no-int-to-ptr): it is only compared
}

/* Runs the loop until the call is done, and returns its result. `before_turn` may be NULL.
 *
 * If the loop is not woken, a call with a limit turns out to be overdue. */
static bool await_done_with(void (*before_turn)(void))
{
    while (!started.is_done) {
        if (!dlock_is_pending(lock)) {
            breach_note(FINDING_CALLBACK, me.round_at);
            return dlock_is_acquired(lock);
        }

        call_look();
        int64_t gives_up_at = now_us() + 2 * OVERDUE_US;
        if (loop_is_due(gives_up_at) || now_us() >= gives_up_at) {
            if (before_turn != NULL) {
                before_turn();
            }
            dlock_process(me.factory);
        }
    }
    return started.answer;
}

static bool await_done(void)
{
    return await_done_with(NULL);
}

#endif /* WORKER_LOOP_H */
