/* on_lost must run once for a lock that is lost, unless a call reports the loss. It must run for no
 * other lock, and never after the handle was released. */
#ifndef WORKER_LOSSES_H
#define WORKER_LOSSES_H

#include "stress/shared/workers/parts/loop.h"

enum {
    WATCHED_ONE_IN = 3,   /* of the acquires */
    LOSS_LOOK_US = 1000,
    ON_LOST_US = 20000,   /* how long the callback takes                    */
    ROUNDED_US = 2000     /* the library counts whole milliseconds */
};

static struct {
    uintptr_t last;           /* the number of the last acquire that had on_lost */
    _Atomic uintptr_t open;   /* the same, while on_lost may run; else 0         */
    _Atomic int64_t lost_at;  /* 0 = it has not run                              */
    bool is_reported;         /* by a call                                       */
} watch;

static void on_lost(dlock_lock *handle, void *user)
{
    int64_t never = 0;
    int64_t now = now_us();
    bool is_ours = handle == lock && (uintptr_t)user == atomic_load(&watch.open);
    if (!is_ours || dlock_is_acquired(handle) || dlock_why(handle)->code != DLOCK_LOST) {
        breach_note(FINDING_FALSE_LOSS, now);
    } else if (!atomic_compare_exchange_strong(&watch.lost_at, &never, now)) {
        breach_note(FINDING_CALLBACK, now);
    }
    call_count(me.witness, CALL_ON_LOST);

    /* In a thread of its own, this now meets the release, which must wait for it. */
    const struct timespec stay = timespec_of(ON_LOST_US);
    nanosleep(&stay, NULL);
    if (is_ours && (uintptr_t)user != atomic_load(&watch.open)) {
        breach_note(FINDING_CALLBACK, now);
    }
}

static void watch_draw(dlock_options *options)
{
    if (random_below(WATCHED_ONE_IN) != 0) {
        return;
    }

    options->on_lost = on_lost;
    options->user = (void *)++watch.last;   // NOLINT(performance-no-int-to-ptr): only compared
    watch.is_reported = false;
    atomic_store(&watch.lost_at, 0);
    atomic_store(&watch.open, watch.last);
    call_count(me.witness, CALL_WATCHED);
}

/* After a call on the held lock, which may have reported a loss. */
static void watch_note_result(bool answer)
{
    watch.is_reported = watch.is_reported || (!answer && dlock_why(lock)->code == DLOCK_LOST);
}

/* The lock is no longer held. The turns are counted, because the process may be stopped. Without
 * a renewal thread or a loop, on_lost needs a call. */
static void watch_await_loss(void)
{
    if (atomic_load(&watch.open) == 0 || watch.is_reported) {
        return;
    }

    for (int i = 0; i < OVERDUE_US / LOSS_LOOK_US && atomic_load(&watch.lost_at) == 0; i++) {
        if (me.style != STYLE_LOOP && !me.options.auto_renew) {
            dlock_process(me.factory);
        }
        sleep_us(LOSS_LOOK_US);
    }
    if (atomic_load(&watch.lost_at) == 0) {
        breach_note(FINDING_SILENT_LOSS, me.round_at);
    }
    watch.is_reported = true;
}

/* The handle was released or forgotten. For an acquire that has failed, `until` is INT64_MAX. A
 * loss before that end of the validity needs a server that has lost the lock. */
static void watch_end(int64_t until)
{
    int64_t lost_at = atomic_load(&watch.lost_at);
    if (atomic_exchange(&watch.open, 0) != 0 && lost_at != 0 && lost_at < until - ROUNDED_US) {
        breach_note_at(FINDING_FALSE_LOSS, me.round_at, lost_at);
    }
    me.options.on_lost = NULL;   /* for an adoption */
}

#endif /* WORKER_LOSSES_H */
