/* See once.h. */
#include "cli/holder/once.h"

#include "cli/base/login.h"
#include "cli/base/words.h"
#include "cli/locks/once_record.h"

#include <string.h>

enum { RETRY_MS = 200 };

/* Decides after a failed call whether to repeat it, and pauses first. Renewals go on meanwhile.
 * `why` receives the call's error. */
static bool tries_again(struct holder *holder, int64_t until, dlock_error *why)
{
    const struct settings *settings = holder->settings;
    struct signal signal;
    bool is_first = why->code == DLOCK_OK;
    *why = *dlock_why(&holder->lock);
    if (why->code == DLOCK_LOST) {
        holder_tell_lost(holder, why->text);
    }

    bool may_pass = status_of(settings, why->code) == STATUS_NO_SERVER ||
                    login_may_be_late(holder->factory, why);
    if (!may_pass || clock_ms() + RETRY_MS >= until) {
        return false;
    }

    if (settings->verbose && is_first) {
        complain("trying again to record job %s: %s", settings->once, why->text);
    }

    holder->waiting.draws_at = NEVER;   /* that line is about the wait for the lock */
    if (!waiting_pause(&holder->waiting, clock_ms() + RETRY_MS, &signal)) {
        holder->ended_by = signal;
        holder->is_hurried = true;
    }
    return holder->ended_by.number == 0;
}

/* Returns `status`, unless a signal has ended the job or the retries. */
static int close_with(struct holder *holder, int status)
{
    (void)holder_close(holder, false);

    if (holder->ended_by.number != 0) {
        return signal_status(&holder->ended_by);
    }
    return status;
}

/* The server remembers an unfinished attempt for as long as it can, whatever --remember says: the
 * job may run for longer than that, and the next holder must still learn that it has failed.
 * With --remember 0 no success counts, not even one that a run with another time has recorded. */
static int count_attempt(const struct settings *settings, dlock_lock *lock)
{
    int attempt = dlock_once_begin(lock, settings->once, 0);
    if (attempt != 0 || settings->remember_ms > 0) {
        return attempt;
    }

    if (!dlock_once_finish(lock, settings->once, 0)) {
        return -1;
    }
    return dlock_once_begin(lock, settings->once, 0);
}

/* The start of a job is part of the wait, so -n and -w limit it as they limit the acquire. */
static int64_t wait_ends(const struct holder *holder)
{
    int64_t wait_ms = holder->settings->wait_ms;
    int cause = dlock_cause(&holder->lock);
    if (wait_ms == 0 && dlocki_tool_is_failing_over(holder->factory, cause)) {
        wait_ms = MAINTENANCE_MS;
    }
    return wait_ms == DLOCK_FOREVER ? NEVER : holder->waiting.began + wait_ms;
}

int once_begin(struct holder *holder, int *status)
{
    const struct settings *settings = holder->settings;
    int64_t until = holder_valid_until(holder);
    dlock_error why = {.code = DLOCK_OK};
    int attempt;

    do {
        attempt = count_attempt(settings, &holder->lock);
    } while (attempt < 0 && tries_again(holder, earlier(until, wait_ends(holder)), &why));

    if (attempt > 0) {
        if (settings->verbose) {
            complain("starting attempt %d of job %s", attempt, settings->once);
        }
        return attempt;
    }

    if (attempt == 0) {
        once_tell_done(settings);
        *status = close_with(holder, STATUS_FINE);
        return 0;
    }

    complain("job %s was not started: %s", settings->once, why.text);
    words_tell(settings, holder->factory);
    *status = close_with(holder, status_of(settings, why.code));
    return 0;
}

/* Many programs exit with 0 after TERM, although their work is not done. To run the job again is
 * the smaller harm. Every other failure gets STATUS_LOST, because the statuses for a server that is
 * away or refuses would say that the command has not run. */
int once_finish(struct holder *holder, int interrupted_by)
{
    const struct settings *settings = holder->settings;
    dlock_error why = {.code = DLOCK_OK};
    if (interrupted_by != 0) {
        complain("job %s is not recorded as done, because it was interrupted: %s", settings->once,
                 strsignal(interrupted_by));
        holder->ended_by = (struct signal){.number = interrupted_by};
        return close_with(holder, STATUS_LOST);
    }

    holder_await_call(holder);
    int64_t until = holder_valid_until(holder);
    while (!dlock_once_finish(&holder->lock, settings->once, settings->remember_ms)) {
        if (!tries_again(holder, until, &why)) {
            complain(UNRECORDED_FORMAT, settings->once, why.text);
            words_tell(settings, holder->factory);
            return close_with(holder, STATUS_LOST);
        }
    }

    if (settings->verbose) {
        complain("job %s is done", settings->once);
    }
    return close_with(holder, STATUS_FINE);
}
