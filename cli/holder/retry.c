/* See retry.h. */
#include "cli/holder/retry.h"

#include "cli/base/login.h"
#include "cli/locks/once_record.h"
#include "cli/system/system.h"

enum {
    GUARD_PATIENCE_MS = 5000,   /* a caller that reads standard error waits for the guard   */
    QUIET_MS = 2000             /* one late reply is not worth a mail from cron             */
};

/* The times of one step, on clock_ms(). */
struct tries {
    int64_t began;
    int64_t lease_ends;   /* when it began, because renewals do not prolong a step */
    int64_t last_began;
};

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

static bool try_step(struct retry *retry, enum step step)
{
    dlock_lock *lock = retry->lock;
    if (step == STEP_RECORD) {
        return once_record_success(retry->settings, retry->factory, lock, &retry->tenure,
                                   &retry->why);
    }

    bool is_done;
    int64_t keep_ms = retry->keep_until - clock_ms();
    if (step == STEP_BEGIN) {
        retry->attempt = count_attempt(retry->settings, lock);
        is_done = retry->attempt >= 0;
    } else {
        is_done = keep_ms > 0 ? dlock_release_after(lock, keep_ms) : dlock_release(lock);
    }
    retry->why = *dlock_why(lock);
    return is_done;
}

static bool may_pass(const struct retry *retry)
{
    return status_of(retry->settings, retry->why.code) == STATUS_NO_SERVER ||
           dlocki_tool_is_refused_for_now(retry->lock) ||
           login_may_be_late(retry->factory, &retry->why);
}

static bool is_failing_over(const struct retry *retry)
{
    return dlocki_tool_is_failing_over(retry->factory, dlock_cause(retry->lock));
}

/* The start of a job is part of the wait, so -n and -w limit it as they limit the acquire. */
static int64_t wait_ends(const struct retry *retry)
{
    int64_t wait_ms = retry->settings->wait_ms;
    if (wait_ms == 0 && is_failing_over(retry)) {
        wait_ms = MAINTENANCE_MS;
    }
    return wait_ms == DLOCK_FOREVER ? NEVER : retry->wait_began + wait_ms;
}

/* A step is repeated while the lease lasts, with these exceptions. */
static int64_t gives_up_at(const struct retry *retry, enum step step, struct tries tries)
{
    int64_t wait_ms = retry->settings->wait_ms;
    int64_t now = clock_ms();
    if (retry->is_in_guard) {
        return earlier(tries.lease_ends, tries.began + GUARD_PATIENCE_MS);
    }
    if (step == STEP_BEGIN) {
        return earlier(tries.lease_ends, wait_ends(retry));
    }

    /* A record needs no lock. */
    bool waits_longer = wait_ms != DLOCK_FOREVER && tries.began + wait_ms > tries.lease_ends;
    if (step == STEP_RECORD && waits_longer) {
        return tries.began + wait_ms;
    }

    /* No job runs twice if a plain release fails, so it outlasts only maintenance, or a late token.
     * Its last try must end within that time. */
    bool is_plain_release = step == STEP_RELEASE && now >= retry->keep_until;
    if (is_plain_release && !login_may_be_late(retry->factory, &retry->why)) {
        int64_t try_ms = now - tries.last_began;
        return earlier(tries.lease_ends, tries.began + MAINTENANCE_MS - CLOSE_MS - try_ms);
    }
    return tries.lease_ends;
}

/* A planned failover is no trouble, unless it is stuck. */
static void tell_repeating(struct retry *retry, enum step step, int64_t took_ms)
{
    const struct settings *settings = retry->settings;
    bool is_due =
        settings->verbose || took_ms >= (is_failing_over(retry) ? MAINTENANCE_MS : QUIET_MS);
    if (!is_due || retry->was_told || retry->is_in_guard) {
        return;
    }

    retry->was_told = true;
    if (step == STEP_RELEASE) {
        complain("trying again to %s %s: %s", clock_ms() < retry->keep_until ? "keep" : "release",
                 settings->key, retry->why.text);
    } else {
        complain("trying again to record job %s: %s", settings->once, retry->why.text);
    }
}

/* False: a signal has ended the retries. */
static bool pause_to_retry(struct retry *retry)
{
    struct signal signal;
    for (int64_t until = clock_ms() + RETRY_MS; clock_ms() < until;) {
        if (retry->is_in_guard) {
            system_wait((const int[]){-1, -1, -1}, until);
            continue;
        }

        signals_wait(-1, -1, until);
        if (signals_end(&signal)) {
            retry->ended_by = signal;
            return false;
        }
    }

    login_update_sentinels(retry->factory);
    return true;
}

bool retry_step(struct retry *retry, enum step step)
{
    int64_t began = clock_ms();
    struct tries tries = {began, began + dlock_remaining_ms(retry->lock), began};
    retry->was_repeated = retry->was_told = false;

    while (!try_step(retry, step)) {
        bool has_time = clock_ms() + RETRY_MS < gives_up_at(retry, step, tries);
        bool keep_has_ended =
            step == STEP_RELEASE && retry->keep_until != 0 && !dlock_is_acquired(retry->lock);
        if (!may_pass(retry) || !has_time || keep_has_ended || retry->ended_by.number != 0) {
            return false;
        }

        retry->was_repeated = true;
        tell_repeating(retry, step, clock_ms() - began);
        if (!pause_to_retry(retry)) {
            return false;
        }
        tries.last_began = clock_ms();
    }
    return true;
}
