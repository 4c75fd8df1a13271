/* See once.h. */
#include "cli/holder/once.h"

#include "cli/base/login.h"
#include "cli/base/words.h"
#include "cli/locks/once_record.h"

#include <string.h>

enum { RETRY_MS = 200 };

/* Decides after a failed call whether to repeat it, and pauses first. Renewals go on meanwhile. */
static bool tries_again(struct holder *holder, int64_t until, const dlock_error *why, bool is_first)
{
    const struct settings *settings = holder->settings;
    struct signal signal;
    if (why->code == DLOCK_LOST) {
        holder_tell_lost(holder, dlock_why(&holder->lock)->text);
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
    int attempt = dlock_once_begin(lock, settings->once, DLOCK_ONCE_DEFAULT);
    if (attempt != 0 || settings->remember_ms > 0) {
        return attempt;
    }

    if (!dlock_once_finish(lock, settings->once, DLOCK_ONCE_FORGET)) {
        return -1;
    }
    return dlock_once_begin(lock, settings->once, DLOCK_ONCE_DEFAULT);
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

static void warn_of_eviction(const struct holder *holder)
{
    const struct settings *settings = holder->settings;
    char policy[32];
    dlocki_tool_buffer buffer = {policy, sizeof policy};

    bool is_remembered = settings->remember_ms > 0;
    if (is_remembered && dlocki_tool_read_eviction(holder->factory, settings->key, buffer)) {
        complain("job %s may run again, because the server's policy %s can evict its record: "
                 "set maxmemory-policy noeviction",
                 settings->once, policy);
    }
}

int once_begin(struct holder *holder, int *status)
{
    const struct settings *settings = holder->settings;
    int64_t until = holder_valid_until(holder);
    dlock_error why;
    int attempt;
    int tries = 0;

    dlocki_tool_read_tenure(&holder->lock, &holder->job_tenure);
    do {
        attempt = count_attempt(settings, &holder->lock);
        why = *dlock_why(&holder->lock);
    } while (attempt < 0 &&
             tries_again(holder, earlier(until, wait_ends(holder)), &why, tries++ == 0));

    if (attempt > 0) {
        if (settings->verbose) {
            complain("starting attempt %d of job %s", attempt, settings->once);
        }
        warn_of_eviction(holder);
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

/* Until when dlock tries to record a job that has just ended. */
static int64_t recording_ends(const struct holder *holder)
{
    int64_t lease_ends = holder_valid_until(holder);
    if (holder->settings->wait_ms == DLOCK_FOREVER) {
        return lease_ends;
    }

    int64_t patience_ends = clock_ms() + holder->settings->wait_ms;
    return patience_ends > lease_ends ? patience_ends : lease_ends;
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
    int64_t until = recording_ends(holder);
    int tries = 0;
    while (
        !once_record_success(settings, holder->factory, &holder->lock, &holder->job_tenure, &why)) {
        if (!tries_again(holder, until, &why, tries++ == 0)) {
            complain(UNRECORDED_FORMAT, settings->once, why.text);
            words_tell(settings, holder->factory);
            return close_with(holder, STATUS_LOST);
        }
    }

    if (!dlock_is_acquired(&holder->lock)) {
        holder_tell_lost(holder, dlock_why(&holder->lock)->text);
    }
    if (settings->verbose || holder->told) {   /* a loss alone would read as a failure */
        complain("job %s is done", settings->once);
    }
    return close_with(holder, STATUS_FINE);
}

int once_forget(const struct settings *settings)
{
    struct holder holder;
    int status;
    if (!holder_open(&holder, settings, &status)) {
        return status;
    }

    struct job_record job;
    dlock_error why;
    if (once_read(settings, holder.factory, &job, &why) && job.state == JOB_NONE) {
        complain("job %s of %s has no record", settings->once, settings->key);
        return close_with(&holder, STATUS_FREE);
    }

    if (!dlock_once_finish(&holder.lock, settings->once, DLOCK_ONCE_FORGET)) {
        why = *dlock_why(&holder.lock);
        complain("cannot forget job %s: %s", settings->once, why.text);
        words_tell(settings, holder.factory);
        return close_with(&holder, status_of(settings, why.code));
    }
    return close_with(&holder, STATUS_FINE);
}
