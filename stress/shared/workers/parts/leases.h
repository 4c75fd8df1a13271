/* The calls that change the lease of a held lock. Each may ask for more than the lock has, or for
 * less. None asks for more than the key's full lease, on which the faults and the judge rely. */
#ifndef WORKER_LEASES_H
#define WORKER_LEASES_H

#include "stress/shared/workers/parts/claims.h"

enum {
    JOB_ONE_IN = 3,        /* of the extends for the acquire's lease */
    JOB_KEPT_MS = 100,
    ROUNDING_MS = 3,       /* a renewed lock's validity can be this much under 90 % */
    FORGET_ONE_IN = 4,     /* of the locks that are left to expire   */
    EXPIRING_MAX_MS = 1000 /* such a lock blocks its key, and the end of the run */
};

/* The shortest lease, the full one, or any in between. */
static int64_t draw_lease(void)
{
    int64_t least = short_lease_ms();
    int64_t most = full_lease_ms(me.work->traits, me.key, me.work->expiry_ms);
    const int64_t leases[] = {least, most, least + (int64_t)random_below((uint64_t)(most - least))};
    return leases[random_below(sizeof leases / sizeof *leases)];
}

/* Call this before the request, because one that fails may still run. Returns until when a program
 * may rely on the lease after a success, without reading the validity. */
static int64_t announce_lease(int64_t lease_ms)
{
    me.lease_ms = lease_ms > me.lease_ms ? lease_ms : me.lease_ms;
    int64_t short_by_ms = me.margin_ms + (me.options.auto_renew ? ROUNDING_MS : 0);
    return now_us() + lease_ms * 900 - short_by_ms * 1000;
}

/* Call this after the request. Returns whether the lock is still held. */
static bool check_lease(void)
{
    me.leased_at = now_us();
    bool inside = still_inside();
    audit();
    return inside;
}

/* ------------------------------------------------------------------------------------ extending */

/* The record of a job would be left on the user's server. */
static bool may_run_job(void)
{
    bool has_jobs = (me.work->traits & (TRAIT_PRIVATE | TRAIT_QUORUM)) == TRAIT_PRIVATE;
    return has_jobs && me.seat == SEAT_ALONE && !straggles();
}

/* Uses one of the calls that extend. 0 means the lease of the acquire. */
static bool call_extend(int64_t expiry_ms)
{
    if (expiry_ms == 0 && may_run_job() && random_below(JOB_ONE_IN) == 0) {
        return random_below(2) == 0 ? dlock_once_begin(lock, "job", JOB_KEPT_MS) >= 0
                                    : dlock_once_finish(lock, "job", JOB_KEPT_MS);
    }
    if (random_below(STARTED_ONE_IN) == 0) {
        return dlock_extend_start(lock, expiry_ms, on_done, start_next()) && await_done();
    }
    return dlock_extend(lock, expiry_ms);
}

/* An extend for less than the rest of the lease must shorten no lease, ours or a sharer's. */
static bool extend(void)
{
    int64_t expiry_ms = straggles() || random_below(2) == 0 ? 0 : draw_lease();
    int64_t promised = announce_lease(expiry_ms != 0 ? expiry_ms : me.options.expiry_ms);
    round_call_begin(VERB_EXTEND);
    bool extended = call_end(call_extend(expiry_ms));
    watch_note_result(extended);
    cancel_judge_holder(extended);
    if (extended && promised > me.promised) {
        me.promised = promised;
    }
    return check_lease();
}

/* ------------------------------------------------------------------------------------- adopting */

static void forget(void)
{
    round_call_begin(VERB_FORGET);
    dlock_forget(lock);
    (void)call_end(true);
    me.has_handle = false;
}

/* The process passes the lock to itself, with another lease. The new handle may release the lock
 * when its own validity ends, so the claim on a longer one is given up first. */
static bool adopt(void)
{
    me.options.expiry_ms = draw_lease();
    int64_t promised = announce_lease(me.options.expiry_ms);
    shorten_claim(promised);

    /* If the validity has ended, the old handle's release may be on its way. */
    forget();
    watch_end(me.until);
    if (now_us() >= me.until) {
        return false;
    }

    struct attempt attempt;
    attempt_begin(&attempt, me.factory, 0);
    round_call_begin(VERB_ADOPT);
    me.has_handle = call_end(dlock_adopt(me.factory, lock, me.name, me.owner, &me.options));
    count_asked(own_share(attempt_end(&attempt, me.factory, lock)));
    if (!me.has_handle) {
        audit();
        return false;
    }

    me.promised = promised;
    return check_lease();
}

/* ------------------------------------------------------------------------------------- expiring */

static void release_after(int64_t delay_ms)
{
    int64_t promised = announce_lease(delay_ms);
    shorten_claim(promised);
    round_call_begin(VERB_RELEASE_AFTER);
    if (!call_end(dlock_release_after(lock, delay_ms))) {
        watch_note_result(false);
        me.leased_at = now_us();
        if (still_inside()) {
            audit();
        }
        return;
    }

    /* A margin belongs to the validity, and does not shorten the delay. */
    me.has_handle = false;
    watch_end(me.until);
    me.leased_at = now_us();
    promised += me.margin_ms * 1000;
    me.margin_ms = 0;
    lengthen_claim(promised);

    /* An extend on a connection that has ended may still run, and lengthen the lease again. */
    if (disconnects() == me.disconnects) {
        me.lease_ms = delay_ms;
    }
    audit();
}

/* Gives up the handle without a release, unless the call for that fails. */
static void leave_to_expire(void)
{
    bool expires_soon = me.lease_ms <= EXPIRING_MAX_MS;
    if (expires_soon && random_below(FORGET_ONE_IN) == 0) {
        forget();
        return;
    }

    int64_t delay_ms = draw_lease();
    release_after(delay_ms < EXPIRING_MAX_MS ? delay_ms : EXPIRING_MAX_MS);
}

#endif /* WORKER_LEASES_H */
