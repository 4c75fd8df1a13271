/* dlock_once_begin and dlock_once_finish. Each is an extend that carries a job, so it has the rules
 * of an extend for losses, lost replies, replicas and callbacks. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "protocol/commands.h"
#include "api/checks.h"
#include "api/verbs.h"

/* Returns the attempt, 0 if the job is done, or -1. */
static int dlocki_once(dlock_lock *lock, enum dlocki_job_verb verb, const char *id,
                       int64_t remember_ms)
{
    dlocki_job job = DLOCK_INIT;
    job.id = id;
    job.verb = verb;
    job.remember_ms = remember_ms;
    job.attempt = -1;

    dlocki_request request = dlocki_held_request(DLOCKI_EVENT_EXTEND, 0);
    dlocki_subject subject = DLOCK_INIT;
    subject.job = &job;
    request.subject = &subject;

    if (!dlocki_perform(lock, request)) {
        return -1;
    }
    return job.attempt;
}

DLOCK_DEF int dlock_once_begin(dlock_lock *lock, const char *id, int64_t remember_ms)
{
    int64_t span_ms = remember_ms != DLOCK_ONCE_DEFAULT ? remember_ms : DLOCK_EXPIRY_MAX_MS;
    return dlocki_once(lock, DLOCKI_JOB_BEGIN, id, span_ms);
}

DLOCK_DEF bool dlock_once_finish(dlock_lock *lock, const char *id, int64_t remember_ms)
{
    return dlocki_once(lock, DLOCKI_JOB_FINISH, id, remember_ms) == 0;
}
