/* dlock_acquire_all: several keys, or none of them. */
#pragma once
#include "base/config.h"
#include "base/threads.h"
#include "base/errors.h"
#include "protocol/keys.h"
#include "machine/phases.h"
#include "machine/rules.h"
#include "factory/state.h"
#include "factory/calls.h"
#include "factory/binding.h"
#include "net/send.h"
#include "run/waits.h"
#include "run/driving.h"
#include "api/checks.h"
#include "api/verbs.h"

static int dlocki_key_compare(const char *one, const char *other, size_t length)
{
    return length != 0 ? memcmp(one, other, length) : strcmp(one, other);
}

/* Checks all keys and handles, and sorts the keys. Returns the handle at fault, or NULL. */
static dlock_lock *dlocki_batch_prepare(dlock_factory *factory, dlocki_batch *batch,
                                        const char *const *keys)
{
    dlocki_request request = {DLOCKI_EVENT_ACQUIRE, 0, false, NULL, NULL, factory, NULL,
                              batch->options};
    dlock_lock *faulty = NULL;
    size_t length;
    size_t i;
    for (i = 0; i < batch->count; i++) {   /* the caller may free all after a failure */
        request.key = keys != NULL ? keys[i] : NULL;
        if (!dlocki_prepare(&batch->locks[i], &request, &length) && faulty == NULL) {
            faulty = &batch->locks[i];
        }
    }
    for (i = 0; faulty == NULL && i < batch->count; i++) {
        dlock_lock *lock = &batch->locks[i];
        size_t at = i;
        int order = 1;
        while (at > 0 && (order = dlocki_key_compare(keys[i], keys[batch->order[at - 1]],
                                                     batch->options->key_length)) < 0) {
            batch->order[at] = batch->order[at - 1];
            at--;
        }
        batch->order[at] = (unsigned short)i;
        if (order == 0) {
            dlocki_say_argument(&lock->_result,
                                "The same key is given twice, so the call would wait for itself.");
            faulty = lock;
        }
    }
    return faulty;
}

/* Makes a blocking call on one handle of a batch. */
static bool dlocki_batch_call(dlock_factory *factory, dlocki_record *lock, int call)
{
    dlocki_request request = {call, 0, false, NULL, NULL, NULL, NULL, NULL};
    return dlocki_call(factory, lock, &request);
}

/* Acquires the keys in order, and extends the leases that are half over by then. Returns the handle
 * that failed, or NULL. Its code is TIMEOUT if its lock was lost meanwhile. */
static dlocki_record *dlocki_batch_acquire(dlock_factory *factory, dlocki_batch *batch)
{
    int64_t half = (dlocki_expiry_of(batch->options) - batch->options->margin_ms) / 2;
    dlocki_record *lock;
    size_t i;
    for (i = 0; i < batch->count; i++) {
        lock = batch->locks[batch->order[i]]._record;
        dlocki_handle_clear(lock);
        dlocki_handle_start(factory, lock, batch->options);
        lock->_batch = batch;
        if (!dlocki_batch_call(factory, lock, DLOCKI_EVENT_ACQUIRE)) {
            return lock;
        }
        batch->heard = lock->_phase != DLOCKI_PHASE_DEGRADED;
        /* Without time to reply, the healthy masters would count as unreachable too. */
        if (!batch->heard && factory->cluster != NULL) {
            batch->began_at = factory->now;
        }
    }
    for (i = 0; i < batch->count; i++) {
        lock = batch->locks[i]._record;
        if (DLOCKI_HOLDS(lock->_phase) && lock->_valid_until - factory->now < half &&
            !dlocki_batch_call(factory, lock, DLOCKI_EVENT_EXTEND) &&
            lock->_why.code != DLOCK_LOST) {
            return lock;
        }
    }
    for (i = 0; i < batch->count; i++) {
        lock = batch->locks[i]._record;
        if (!DLOCKI_HOLDS(lock->_phase) || factory->now >= lock->_valid_until) {
            dlocki_say(&lock->_why, DLOCK_TIMEOUT, 0,
                       "A lock was lost while the call waited for another key.");
            return lock;
        }
    }
    return NULL;
}

/* Releases what a batch holds. It waits for the replies only while the server is replying. */
static void dlocki_batch_release(dlock_factory *factory, const dlocki_batch *batch, bool waits)
{
    size_t i = batch->count;
    while (i-- > 0) {   /* the first key last, or the next batch would have to wait again */
        dlocki_record *lock = batch->locks[batch->order[i]]._record;
        if (DLOCKI_HOLDS(lock->_phase) && waits) {
            waits = dlocki_batch_call(factory, lock, DLOCKI_EVENT_RELEASE);
        } else if (DLOCKI_HOLDS(lock->_phase)) {
            (void)dlocki_release_later(factory, lock);
        }
        lock->_batch = NULL;
        dlocki_phase_enter(factory, lock, DLOCKI_PHASE_UNUSED);
    }
    dlocki_pump(factory);
}

/* Carries out a batch that was checked. Returns the handle that failed, or NULL. */
static dlocki_record *dlocki_batch_run(dlock_factory *factory, dlocki_batch *batch)
{
    int64_t wait_ms = batch->options->wait_ms;
    bool endless =
        wait_ms == DLOCK_FOREVER || (wait_ms == 0 && batch->options->retry_count == DLOCK_FOREVER);
    dlocki_record *lock;
    size_t i;
    batch->began_at = factory->now;
    while ((lock = dlocki_batch_acquire(factory, batch)) != NULL) {
        const dlock_error why = lock->_why;
        dlocki_batch_release(factory, batch, why.code == DLOCK_BUSY || why.code == DLOCK_TIMEOUT);
        if (why.code != DLOCK_TIMEOUT || (!endless && factory->now - batch->began_at >= wait_ms)) {
            lock->_why = why;
            return lock;
        }
    }
    for (i = 0; i < batch->count; i++) {
        lock = batch->locks[i]._record;
        lock->_batch = NULL;   /* from now on only auto_renew renews it */
        lock->_held_since = factory->now;   /* the wait does not use up max_hold_ms */
        dlocki_renewal_plan(lock);
        dlocki_phase_enter(factory, lock,
                           lock->_phase == DLOCKI_PHASE_RENEW ? DLOCKI_PHASE_HELD : lock->_phase);
    }
    return NULL;
}

/* The same as dlocki_perform, for handles that are claimed. Sets `why` if it fails. */
static void dlocki_batch_perform(dlock_factory *factory, dlocki_batch *batch,
                                 const char *const *keys, dlock_error *why)
{
    const dlock_lock *failed = dlocki_batch_prepare(factory, batch, keys);
    size_t i;
    if (failed == NULL) {
        for (i = 0; i < batch->count; i++) {
            dlocki_store(&batch->locks[i]._claim, DLOCKI_CLAIM_CANCELLABLE);
        }
        dlocki_factory_lock(factory);
        dlocki_enter(factory);
        for (i = 0; i < batch->count; i++) {
            dlocki_request request = {DLOCKI_EVENT_ACQUIRE, 0, false, NULL, NULL, factory, keys[i],
                                      batch->options};
            size_t length = dlocki_key_length(keys[i], batch->options);
            if (dlocki_record_start(&batch->locks[i], &request, length) == NULL) {
                failed = &batch->locks[i];
                break;
            }
        }
        if (failed == NULL) {
            const dlocki_record *lock = dlocki_batch_run(factory, batch);
            failed = lock != NULL ? lock->_caller : NULL;
        }
        while (i-- > 0) {
            dlocki_settle(factory, batch->locks[i]._record);
        }
        if (!dlocki_call_end(factory)) {
            dlocki_say(why, DLOCK_CANCELLED, 0, DLOCKI_SAYS_CLOSED);
        }
    }
    if (failed != NULL) {
        *why = failed->_result;
        dlocki_append(why, " The call failed at keys[%d].", (int)(failed - batch->locks));
    }
}

DLOCK_DEF bool dlock_acquire_all(dlock_factory *factory, dlock_lock *locks, const char *const *keys,
                                 size_t count, const dlock_options *options)
{
    dlocki_batch batch = {locks, 0, options != NULL ? options : &dlocki_no_options, 0, false, {0}};
    dlock_error why = DLOCK_INIT;
    size_t most = count <= DLOCK_KEYS_MAX ? count : 1;   /* a wrong count is not to be trusted */
    size_t i;
    while (locks != NULL && batch.count < most &&
           dlocki_swap(&locks[batch.count]._claim, DLOCKI_CLAIM_FREE, DLOCKI_CLAIM_FIRM)) {
        batch.count++;
    }
    if (count > DLOCK_KEYS_MAX) {
        dlocki_say(&why, DLOCK_ARGUMENT, 0, "There are more than %d keys.", DLOCK_KEYS_MAX);
    } else if (batch.count < count) {
        dlocki_say_argument(&why, "One of the handles has a pending call, or was not initialised.");
    } else if (count > 0) {
        dlocki_batch_perform(factory, &batch, keys, &why);
    }
    for (i = 0; i < batch.count; i++) {
        if (why.code != DLOCK_OK) {
            locks[i]._result = why;
        }
        dlocki_store(&locks[i]._claim, DLOCKI_CLAIM_FREE);
    }
    return why.code == DLOCK_OK;
}
