/* What the C++ layer needs beyond the public functions: calls that get their `done` later, and end
 * with or without an event loop.
 *
 * Such a call is *deferred* when it is over, until dlocki_async_then gives it a `done`. So the
 * thread in which that runs does not depend on how fast the server is. */
#pragma once
#include "base/config.h"
#include "base/threads.h"
#include "base/errors.h"
#include "factory/factory.h"
#include "factory/resources.h"
#include "factory/lists.h"
#include "factory/binding.h"
#include "run/waits.h"
#include "run/callbacks.h"
#include "run/driving.h"
#include "api/close.h"
#include "api/handles.h"
#include "api/threads.h"
#include "api/checks.h"
#include "api/verbs.h"
#include "api/loop.h"

/* The `done` of a deferred call. The result stays in the handle. */
static void dlocki_done_unclaimed(dlock_lock *handle, bool answer, void *user)
{
    (void)handle;
    (void)answer;
    (void)user;
}

static bool dlocki_start_deferred(dlock_lock *handle, dlocki_request request)
{
    request.defers_done = true;
    return dlocki_start(handle, request, dlocki_done_unclaimed, NULL);
}

DLOCK_DEF void dlocki_async_acquire(dlock_factory *factory, dlock_lock *lock, const char *key,
                                    const dlock_options *options)
{
    if (dlocki_factory_fault(factory) == NULL && dlocki_loop_provide(factory, options)) {
        (void)dlocki_start_deferred(
            lock, dlocki_key_request(DLOCKI_EVENT_ACQUIRE, factory, key, options));
    } else {
        (void)dlock_acquire(factory, lock, key, options);
    }
}

DLOCK_DEF void dlocki_async_release(dlock_lock *lock)
{
    const dlocki_record *record = dlocki_record_lock(lock, NULL);
    dlocki_request request = dlocki_held_request(DLOCKI_EVENT_RELEASE, 0);
    bool has_loop = false;

    if (record != NULL) {
        dlock_factory *factory = record->_factory;
        dlocki_use use;
        dlocki_use_begin(factory, &use);
        dlocki_factory_unlock(factory);
        has_loop = dlocki_loop_provide(factory, &dlocki_no_options);
        dlocki_factory_lock(factory);
        (void)dlocki_use_end(factory, &use);
    }

    if (has_loop) {
        (void)dlocki_start_deferred(lock, request);
    } else {
        (void)dlock_release(lock);
    }
}

/* Returns the record of a started call whose `done` is yet to run, and locks the mutex; or NULL. */
static dlocki_record *dlocki_started_lock(dlock_lock *handle)
{
    dlocki_record *lock = dlocki_record_lock(handle, NULL);
    if (lock != NULL && (lock->_caller != handle || lock->_done == NULL)) {
        dlocki_factory_unlock(lock->_factory);
        return NULL;
    }
    return lock;
}

DLOCK_DEF bool dlocki_async_then(dlock_lock *lock, dlock_done *done, void *user)
{
    dlocki_record *record = dlocki_started_lock(lock);
    dlocki_callbacks *callbacks;
    if (record == NULL) {
        return false;
    }

    callbacks = &record->_factory->callbacks;
    record->_done = done;
    record->_done_user = user;
    record->_defers_done = false;
    if (record->_in_done.list == &callbacks->deferred) {
        dlocki_list_append(&callbacks->done, &record->_in_done);
    }

    dlocki_factory_unlock(record->_factory);
    return true;
}

/* Turns a started call into a blocking one, and then runs its `done`. Unlocks the mutex. */
static void dlocki_call_take_over(dlock_factory *factory, dlocki_record *lock)
{
    dlock_lock *handle = lock->_caller;
    dlock_done *done = lock->_done;
    void *user = lock->_done_user;
    dlocki_use use;
    bool answer;

    lock->_done = NULL;
    dlocki_list_remove(&lock->_in_done);

    dlocki_use_begin(factory, &use);
    const bool is_pending = lock->_in_phase.list == &factory->handles.pending;
    if (is_pending && !dlocki_drive(factory, lock, factory->callbacks.risen)) {
        (void)dlocki_use_drop(&use);
        return;
    }

    answer = dlocki_answer_collect(factory, lock);
    dlocki_settle(factory, lock);
    dlocki_store(&handle->_claim, DLOCKI_CLAIM_FREE);
    (void)dlocki_use_end(factory, &use);

    done(handle, answer, user);
}

DLOCK_DEF void dlocki_async_wait(dlock_lock *lock, bool cancels)
{
    while (dlock_is_pending(lock)) {
        if (cancels) {
            dlock_cancel(lock);
        }

        dlocki_record *record = dlocki_started_lock(lock);
        if (record != NULL) {
            dlocki_call_take_over(record->_factory, record);
        } else if (dlock_is_pending(lock)) {   /* a blocking call of another thread */
            dlocki_nap();
        }
    }
}

DLOCK_DEF void dlocki_ref_get(const dlock_factory *factory, dlocki_ref *ref)
{
    if (factory != NULL) {
        *ref = factory->ref;
    }
}

DLOCK_DEF bool dlocki_ref_acquire(const dlocki_ref *ref, dlock_lock *lock, const char *key,
                                  const dlock_options *options)
{
    dlocki_request request = dlocki_key_request(DLOCKI_EVENT_ACQUIRE, NULL, key, options);
    int names = dlocki_ref_visit(ref, &request.gate);
    if (names == DLOCKI_NAMES_INHERITED) {
        return dlocki_say_argument(&lock->_result, DLOCKI_SAYS_FORKED);
    }
    if (names != DLOCKI_NAMES_RECORD) {
        return dlocki_say(&lock->_result, DLOCK_CANCELLED, 0, DLOCKI_SAYS_CLOSED);
    }

    request.factory = request.gate->life->factory;
    return dlocki_perform(lock, request);
}

/* Would the callback thread run a loss before any other callback? During a close it may be running
 * `done`, or have ended. */
static bool dlocki_callback_thread_is_free(const dlock_factory *factory)
{
    const dlocki_callbacks *callbacks = &factory->callbacks;
    const bool is_busy = callbacks->in_callback || callbacks->loss != NULL;
    return callbacks->thread.runs != 0 && !is_busy && !factory->close_called;
}

/* Runs on_lost in this thread, and ends dlocki_ref_lock. A close waits as for any callback. */
static void dlocki_loss_run(dlock_factory *factory, const dlocki_loss *loss)
{
    dlocki_use use;
    dlocki_use_begin(factory, &use);
    dlocki_ref_unlock(factory);

    loss->options->on_lost(loss->handle, loss->options->user);

    if (dlocki_factory_relock(factory, use.life)) {
        factory->callbacks.wakes_loop = true;   /* a loop may be waiting for what on_lost has set */
        (void)dlocki_use_end(factory, &use);
    } else {
        (void)dlocki_use_drop(&use);
    }
}

/* Waits until the callback thread has run on_lost, and ends dlocki_ref_lock. */
static void dlocki_loss_hand_over(dlock_factory *factory, const dlocki_loss *loss)
{
    factory->callbacks.loss = loss;
    while (factory->callbacks.loss == loss) {
        dlocki_factory_sleep(factory, &factory->waits.told);
    }
    dlocki_ref_unlock(factory);
}

DLOCK_DEF void dlocki_loss_report(const dlocki_ref *ref, dlock_lock *lock,
                                  const dlock_options *options)
{
    dlock_factory *factory = dlocki_ref_lock(ref);
    const dlocki_loss loss = {lock, options};

    if (factory == NULL) {
        options->on_lost(lock, options->user);
    } else if (dlocki_callback_thread_is_free(factory)) {
        dlocki_loss_hand_over(factory, &loss);
    } else {
        dlocki_loss_run(factory, &loss);
    }
}

DLOCK_DEF uint32_t dlocki_draw(const dlocki_ref *ref)
{
    dlock_factory *factory = dlocki_ref_lock(ref);
    uint32_t random[2] = {0, 0};
    if (factory != NULL) {
        (void)dlocki_random_draw(factory, (unsigned char *)random);
        dlocki_ref_unlock(factory);
    }
    return random[0];
}
