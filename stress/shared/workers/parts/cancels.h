/* Cancels an acquire through its token: before it begins, at a random time, or as a grant arrives.
 * A signal handler does that, for a timer or for a process that releases the same key. */
#ifndef WORKER_CANCELS_H
#define WORKER_CANCELS_H

#include "stress/shared/workers/parts/state.h"

#include <signal.h>
#include <sys/time.h>

enum {
    CANCEL_SIGNAL = SIGURG,   /* from a rival; ignored without a handler     */
    CANCEL_ONE_IN = 12,       /* of the acquires that may wait                */
    CANCEL_MAX_US = 20000
};

enum moment {
    MOMENT_NEVER,       /* the call has a token too                            */
    MOMENT_BEFORE,
    MOMENT_ANY,
    MOMENT_RELEASE,     /* just before or after another process releases       */
    MOMENT_UNREAD,      /* a loop has been woken, and has read nothing yet     */
    MOMENTS
};

static struct {
    dlock_token token;
    enum moment moment;
    _Atomic int64_t at;   /* of the cancel; 0 = there was none */
    bool is_in_time;      /* the call cannot have had its result by then */
} cancel;

static void cancel_now(void)
{
    int64_t never = 0;
    atomic_compare_exchange_strong(&cancel.at, &never, now_us());
    dlock_token_cancel(&cancel.token);
}

static void on_cancel_signal(int signal_number)
{
    (void)signal_number;
    cancel_now();
}

static sigset_t cancel_signals(void)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, CANCEL_SIGNAL);
    sigaddset(&signals, SIGALRM);
    return signals;
}

/* `how` is SIG_BLOCK or SIG_UNBLOCK. Outside an acquire, a signal would interrupt other calls. */
static void cancel_signal_mask(int how)
{
    const sigset_t signals = cancel_signals();
    pthread_sigmask(how, &signals, NULL);
}

/* Call this before the first thread starts. */
static bool cancels_prepare(void)
{
    struct sigaction action = {.sa_handler = on_cancel_signal, .sa_flags = SA_RESTART};
    cancel_signal_mask(SIG_BLOCK);
    return sigaction(CANCEL_SIGNAL, &action, NULL) == 0 && sigaction(SIGALRM, &action, NULL) == 0;
}

/* Less than a second; 0 stops the timer. timer_create() would need -lrt before glibc 2.34. */
static void cancel_after(int64_t span_us)
{
    const struct itimerval once = {.it_value = {0, (suseconds_t)span_us}};
    setitimer(ITIMER_REAL, &once, NULL);
}

static void cancel_draw(dlock_options *options)
{
    if (random_below(CANCEL_ONE_IN) != 0) {
        return;
    }

    options->cancel_token = &cancel.token;
    cancel.moment = (enum moment)random_below(MOMENTS);
    if (cancel.moment == MOMENT_UNREAD && me.style != STYLE_LOOP) {
        cancel.moment = MOMENT_RELEASE;
    }
}

/* Just before the call. */
static void cancel_arm(void)
{
    const struct timespec at_once = {0, 0};
    const sigset_t signals = cancel_signals();
    while (sigtimedwait(&signals, NULL, &at_once) > 0) {
        /* It was meant for an earlier call. */
    }

    cancel.token = (dlock_token)DLOCK_INIT;
    atomic_store(&cancel.at, 0);
    cancel.is_in_time = cancel.moment == MOMENT_BEFORE;
    cancel_signal_mask(SIG_UNBLOCK);

    if (cancel.moment == MOMENT_BEFORE) {
        cancel_now();
    } else if (cancel.moment == MOMENT_ANY) {
        cancel_after(1 + (int64_t)(random_below(CANCEL_MAX_US) >> random_below(8)));
    }
    atomic_store(&me.place->awaits_release, cancel.moment == MOMENT_RELEASE);
}

/* A waiter is woken mostly for its grant, which then lies in the socket. */
static void cancel_if_unread(void)
{
    dlock_progress progress;
    bool is_due = me.options.cancel_token != NULL && cancel.moment == MOMENT_UNREAD;
    if (is_due && dlock_progress_get(lock, &progress) && progress.place > 0) {
        cancel.is_in_time = true;
        cancel_now();
    }
}

/* Just after the call, which has ended with this code. The end of the run cancels calls too. A
 * batch is not `prompt`: it first releases the keys that it has. */
static void cancel_judge(int code, bool is_prompt)
{
    atomic_store(&me.place->awaits_release, false);
    cancel_after(0);
    cancel_signal_mask(SIG_BLOCK);

    int64_t at = atomic_load(&cancel.at);
    bool is_ignored = cancel.is_in_time && code != DLOCK_CANCELLED;
    bool is_unasked = at == 0 && code == DLOCK_CANCELLED && atomic_load(&me.witness->ending) == 0;
    if (is_ignored || is_unasked) {
        breach_note(FINDING_CANCEL, me.round_at);
    }
    if (is_prompt && at != 0 && now_us() > at + OVERDUE_US) {
        breach_note(FINDING_OVERDUE, at);
    }

    if (at != 0) {
        call_count(me.witness,
                   cancel.moment >= MOMENT_RELEASE ? CALL_CANCEL_AT_GRANT : CALL_CANCEL);
    }
    if (code == DLOCK_OK) {
        dlock_token_cancel(&cancel.token);   /* see cancel_judge_holder */
    }
}

/* After a call on the held lock. A token ends only the acquire. */
static void cancel_judge_holder(bool answer)
{
    if (!answer && dlock_why(lock)->code == DLOCK_CANCELLED) {
        breach_note(FINDING_CANCEL, me.round_at);
    }
}

/* This process is about to release its key, or has just done so. */
static void cancels_of_rivals(void)
{
    for (int other = 0; other < me.work->processes; other++) {
        struct place *place = &me.witness->places[other];
        pid_t pid = atomic_load(&place->pid);
        if (atomic_load(&place->awaits_release) && atomic_load(&place->key) == me.key && pid > 0) {
            kill(pid, CANCEL_SIGNAL);
        }
    }
}

#endif /* WORKER_CANCELS_H */
