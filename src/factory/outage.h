/* An outage lets calls with fail_open skip a silent server, so that they need not all wait for it.
 * Such a call excludes no other client. So a call skips the server only if the server that has its
 * key has just been found silent. Only this file writes an outage.
 *
 * One server has one outage, and so has each master of a cluster. A quorum has none.
 *
 * It begins     when a call has found the server silent. For a second, single attempts skip it.
 * It is tested  by the next single attempt. While that test has no reply, the others skip the
 *               server for another second. If the test finds silence, the outage begins again.
 * It is old     if a test has been due for a second, and no call has come. Nothing is known about
 *               the server then, so each call tries it.
 * It ends       when the server replies, when a wrong server answers in its place, or when the key
 *               turns out to have another master. In a cluster, only a reply that serves a lock
 *               counts, because a master of a cluster that is down still answers a greeting. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "protocol/causes.h"
#include "protocol/verdicts.h"
#include "machine/phases.h"
#include "machine/rules.h"
#include "factory/hooks.h"

typedef struct dlocki_outage {
    int64_t silent_until;   /* the last silence counts until then; 0 = there is no outage  */
    int64_t tested_until;   /* the same for a test that has no reply yet; 0 = none         */
} dlocki_outage;

/* --- the outage */

static bool dlocki_outage_exists(const dlocki_outage *outage)
{
    return outage->silent_until != 0;
}

/* A factory that no thread drives notices a timeout late, so the silence dates from `deadline`. */
static void dlocki_outage_begin(dlocki_outage *outage, int64_t now, int64_t deadline)
{
    int64_t until = dlocki_plus(dlocki_least(now, deadline), DLOCKI_OUTAGE_MS);
    outage->silent_until = dlocki_most(outage->silent_until, until);
}

/* For a silence that would begin no outage by itself. */
static void dlocki_outage_renew(dlocki_outage *outage, int64_t now, int64_t deadline)
{
    if (dlocki_outage_exists(outage)) {
        dlocki_outage_begin(outage, now, deadline);
    }
}

static inline void dlocki_outage_end(dlocki_outage *outage)
{
    outage->silent_until = 0;
    outage->tested_until = 0;
}

/* --- single attempts */

/* True: this attempt skips the server. Otherwise dlocki_outage_follow must see all its steps. */
static bool dlocki_outage_consult(dlocki_outage *outage, dlocki_record *lock, int64_t now)
{
    int64_t test_at = dlocki_most(outage->silent_until, outage->tested_until);
    bool is_recent = dlocki_outage_exists(outage) && now < dlocki_plus(test_at, DLOCKI_OUTAGE_MS);
    if (is_recent && now < test_at) {
        return true;
    }

    if (is_recent) {
        outage->silent_until = test_at;   /* the previous test has had no reply for a second */
        outage->tested_until = dlocki_plus(now, DLOCKI_OUTAGE_MS);
    }
    lock->_outage = outage;
    return false;
}

/* Only a master that works can say that a slot is being moved. */
static bool dlocki_slot_is_moving(const dlocki_record *lock)
{
    return lock->_detour.split || lock->_detour.asking;
}

/* Does this step end a single attempt with fail_open, for lack of a reply? A cluster that is down
 * counts as silent, because its calls use up their time too. */
static bool dlocki_ends_in_silence(const dlocki_record *lock, const dlocki_event *in, int phase)
{
    return phase == DLOCKI_PHASE_DEGRADED && DLOCKI_ACQUIRES(lock->_phase) &&
           !dlocki_may_retry(lock) && !dlocki_slot_is_moving(lock) &&
           (in->verdict == NULL || in->verdict->cause == DLOCKI_CAUSE_DOWN);
}

/* A test that was cancelled while it waited still counts, or else callers with short deadlines
 * would all wait for a hung server. After any other result, the next call tests the server. */
static void dlocki_outage_conclude(dlocki_outage *outage, const dlocki_record *lock,
                                   const dlocki_event *in, int phase, int64_t detour_ms)
{
    bool has_waited = in->now - lock->_began_at > detour_ms;
    bool was_unanswered = in->kind == DLOCKI_EVENT_CANCEL && has_waited;

    if (dlocki_ends_in_silence(lock, in, phase)) {
        dlocki_outage_renew(outage, in->now, lock->_deadline);
    } else if (!was_unanswered) {
        outage->tested_until = 0;
    }
}

/* An attempt is about to enter this phase, and its key now belongs to the server of `current`. If
 * one key has left a master, so may all the others. `detour_ms` is the time that the attempt needs
 * to get past a guide, or 0 if it waits at the server itself. */
static void dlocki_outage_follow(const dlocki_outage *current, dlocki_record *lock,
                                 const dlocki_event *in, int phase, int64_t detour_ms)
{
    if (current != lock->_outage || dlocki_slot_is_moving(lock)) {
        dlocki_outage_end(lock->_outage);
        lock->_outage = NULL;
    } else if (!DLOCKI_ACQUIRES(phase)) {
        dlocki_outage_conclude(lock->_outage, lock, in, phase, detour_ms);
        lock->_outage = NULL;
    }
}

/* --- set-ups and batches; `layout` is NULL for one server */

/* Does an outage concern only the keys of one master? */
static bool dlocki_outage_is_by_key(const dlocki_layout *layout)
{
    return layout != NULL && layout->outage != NULL;
}

/* Can later acquires skip a silent server? A layout without the hook notes no outage. */
static bool dlocki_notes_outages(const dlocki_layout *layout)
{
    return layout == NULL || layout->outage != NULL;
}

/* Has fail_open applied to another key of this batch that has the same master? Then this call has
 * itself found that master silent, and does not wait for it again. */
static bool dlocki_batch_has_outage(const dlocki_layout *layout, const dlocki_record *lock)
{
    const dlocki_outage *outage = layout->outage(lock);
    const dlocki_batch *batch = lock->_batch;
    size_t i;
    for (i = 0; batch != NULL && i < batch->count; i++) {
        const dlocki_record *other = batch->locks[i]._record;
        if (other->_phase == DLOCKI_PHASE_DEGRADED && layout->outage(other) == outage) {
            return true;
        }
    }
    return false;
}
