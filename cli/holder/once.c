/* See once.h. */
#include "cli/holder/once.h"

#include "cli/base/words.h"
#include "cli/locks/once_record.h"

#include <string.h>

/* Returns `status`, unless a signal has ended the retries for the record. */
static int close_with(struct holder *holder, int status)
{
    const struct signal ended_by = holder->retry.ended_by;
    (void)holder_close(holder, false);
    return ended_by.number != 0 ? signal_status(&ended_by) : status;
}

static bool record(struct holder *holder, enum step step)
{
    bool is_recorded = retry_step(&holder->retry, step);
    if (!is_recorded && holder->retry.why.code == DLOCK_LOST) {
        holder_tell_lost(holder, dlock_why(&holder->lock)->text);
    }
    return is_recorded;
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
    const dlock_error *why = &holder->retry.why;
    dlocki_tool_read_tenure(&holder->lock, &holder->retry.tenure);
    int attempt = record(holder, STEP_BEGIN) ? holder->retry.attempt : -1;

    if (attempt > 0) {
        if (settings->verbose || holder->retry.was_told) {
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

    complain("job %s was not started: %s", settings->once, why->text);
    words_tell(settings, holder->factory);
    *status = close_with(holder, status_of(settings, why->code));
    return 0;
}

/* A failure gets STATUS_LOST, because the statuses for a server that is away or refuses would say
 * that the command has not run. */
int once_finish(struct holder *holder, int interrupted_by)
{
    const struct settings *settings = holder->settings;
    if (interrupted_by != 0) {
        complain("job %s is not recorded as done, because it was interrupted: %s", settings->once,
                 strsignal(interrupted_by));
        (void)holder_close(holder, false);
        return signal_status(&(struct signal){.number = interrupted_by});
    }

    holder_await_call(holder);
    if (!record(holder, STEP_RECORD)) {
        complain(UNRECORDED_FORMAT, settings->once, holder->retry.why.text);
        words_tell(settings, holder->factory);
        return close_with(holder, STATUS_LOST);
    }

    if (!dlock_is_acquired(&holder->lock)) {
        holder_tell_lost(holder, dlock_why(&holder->lock)->text);
    }
    bool looks_failed = holder->told || holder->retry.was_told;
    if (settings->verbose || looks_failed) {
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
