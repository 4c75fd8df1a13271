/* dlock_abandon: ends a handle's non-blocking call and its lock, without a callback. */
#pragma once
#include "base/config.h"
#include "base/threads.h"
#include "machine/phases.h"
#include "factory/state.h"
#include "factory/lists.h"
#include "factory/calls.h"
#include "factory/binding.h"
#include "net/send.h"
#include "run/waits.h"
#include "api/handles.h"
#include "api/verbs.h"

/* Is another thread in a callback for this handle? on_lost does not wait for `done`, because a
 * release in that `done` would wait for on_lost. */
static bool dlocki_is_called_back(const dlock_factory *factory, const dlock_lock *handle)
{
    const dlocki_callbacks *callbacks = &factory->callbacks;
    if (dlocki_is_told(factory, handle)) {
        return !dlocki_thread_is_self(callbacks->teller);
    }
    return callbacks->answered != 0 &&
           callbacks->answered == dlocki_load_instant(&handle->_answered) &&
           !dlocki_thread_is_self(callbacks->processor);
}

/* Waits for the handle's callbacks, and returns its factory as dlocki_ref_lock does. A callback may
 * be waiting for a lock with this handle, and may move on to another factory. */
static dlock_factory *dlocki_callbacks_await(dlock_lock *handle)
{
    dlock_factory *factory;
    while ((factory = dlocki_ref_lock(&handle->_factory)) != NULL) {
        if (dlocki_is_called_back(factory, handle)) {
            dlock_cancel(handle);
            dlocki_factory_sleep(factory, &factory->waits.told);
        } else if (dlocki_load_instant(&handle->_factory.seal) == factory->ref.seal) {
            break;
        }
        dlocki_ref_unlock(factory);
    }
    return factory;
}

/* If the handle has a started call, returns its record with the mutex locked; else NULL. Either way
 * no `done` is running for the handle in another thread. */
static dlocki_record *dlocki_started_seize(dlock_lock *handle)
{
    dlock_factory *factory = dlocki_callbacks_await(handle);
    dlocki_record *lock = DLOCKI_LOAD(dlocki_record *, &handle->_record);
    if (factory == NULL) {
        return NULL;
    }
    if (lock != NULL && dlocki_load_instant(&handle->_seal) == dlocki_seal_of(factory, lock) &&
        lock->_caller == handle && lock->_done != NULL) {
        dlocki_gate_leave(factory->ref.gate);
        return lock;
    }
    dlocki_ref_unlock(factory);
    return NULL;
}

/* Whatever the server has for the record becomes a debt. Without memory for that, it expires. */
static void dlocki_give_up(dlock_factory *factory, dlocki_record *lock)
{
    lock->_done = NULL;
    dlocki_list_remove(&lock->_in_done);
    factory->now = factory->kernel->now(factory->context);
    if (lock->_in_phase.list == &factory->handles.pending) {
        dlocki_feed_kind(factory, lock, DLOCKI_EVENT_CANCEL, NULL);
    }
    if (DLOCKI_HOLDS(lock->_phase)) {
        (void)dlocki_release_later(factory, lock);
    }
}

DLOCK_DEF void dlock_abandon(dlock_lock *lock)
{
    dlocki_record *record;
    int names;
    if (lock == NULL) {
        return;
    }
    (void)dlocki_on_lost_await_at(&lock->_teller, lock);
    record = dlocki_started_seize(lock);
    if (record == NULL && !dlocki_claim(lock)) {
        dlock_cancel(lock);
        return;
    }
    record = record != NULL ? record : dlocki_record_reach(lock, lock, &names);
    if (record != NULL) {
        dlock_factory *factory = record->_factory;
        if (record->_caller == NULL || record->_caller == lock) {
            dlocki_give_up(factory, record);
        }
        dlocki_record_drop(record, lock);
        if (!factory->closing) {
            dlocki_pump(factory);
        }
        dlocki_factory_unlock(factory);
    }
    dlocki_unbind(lock, DLOCKI_PHASE_UNUSED);
    dlocki_say_ok(&lock->_result);
    dlocki_store(&lock->_claim, DLOCKI_CLAIM_FREE);
}
