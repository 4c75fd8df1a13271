/* From a program's handle to its record, which may be gone; dlock_forget and dlock_move. */
#pragma once
#include "base/config.h"
#include "base/threads.h"
#include "base/numbers.h"
#include "base/errors.h"
#include "machine/phases.h"
#include "factory/state.h"
#include "factory/resources.h"
#include "factory/lives.h"
#include "factory/calls.h"
#include "factory/binding.h"
#include "run/waits.h"
#include "run/driving.h"

/* What a handle names. */
enum dlocki_name {
    DLOCKI_NAMES_NOTHING,
    DLOCKI_NAMES_CLOSED,      /* a lock of a factory that was closed                 */
    DLOCKI_NAMES_INHERITED,   /* a lock of the parent process                        */
    DLOCKI_NAMES_GONE,        /* a record that was reclaimed, or freed through a copy */
    DLOCKI_NAMES_RECORD
};

static const dlock_error dlocki_gone = {
    DLOCK_LOST, -1, 0,
    "The lock is no longer held: its lease has expired, or a copy of this handle has released it."};

typedef struct dlocki_visit {
    dlocki_gate *gate;
    dlocki_record *lock;
    int64_t generation;
    int64_t seal;
} dlocki_visit;

/* The only way from a handle to its factory; needs no mutex. After NAMES_RECORD the caller compares
 * the generation, and calls dlocki_gate_leave. */
static inline int dlocki_visit_begin(const dlock_lock *handle, dlocki_visit *visit)
{
    int64_t seal = visit->seal = dlocki_load_instant(&handle->_seal);
    int64_t epoch = dlocki_load_instant(&handle->_epoch);
    dlocki_gate *gate = visit->gate = DLOCKI_LOAD(dlocki_gate *, &handle->_gate);
    visit->lock = DLOCKI_LOAD(dlocki_record *, &handle->_record);
    visit->generation = dlocki_load_instant(&handle->_generation);
    if (gate == NULL || seal != dlocki_seal(gate, epoch, visit->lock, visit->generation)) {
        return DLOCKI_NAMES_NOTHING;
    }
    if (!dlocki_gate_enter(gate, epoch)) {
        return DLOCKI_NAMES_CLOSED;
    }
    if (!dlocki_is_opener(gate->life->kernel, gate->life->context, gate->life->mark,
                          gate->life->pid)) {
        dlocki_gate_leave(gate);
        return DLOCKI_NAMES_INHERITED;
    }
    return DLOCKI_NAMES_RECORD;
}

/* Returns the handle's record with its factory's mutex locked; or NULL, and `names` says why. */
static inline dlocki_record *dlocki_record_lock(const dlock_lock *handle, int *names)
{
    dlocki_visit visit;
    dlock_factory *factory;
    *names = dlocki_visit_begin(handle, &visit);
    if (*names != DLOCKI_NAMES_RECORD) {
        return NULL;
    }
    factory = visit.gate->life->factory;
    dlocki_factory_lock(factory);
    dlocki_gate_leave(visit.gate);
    if (visit.lock->_generation != visit.generation) {
        dlocki_factory_unlock(factory);
        *names = DLOCKI_NAMES_GONE;
        return NULL;
    }
    return visit.lock;
}

/* Questions take a const handle, but note in it what would be lost with the record. */
static inline dlock_lock *dlocki_writable(const dlock_lock *handle)
{
    union {
        const dlock_lock *given;
        dlock_lock *writable;
    } same = {handle};
    return same.writable;
}

/* What any thread may know about a handle's lock. */
typedef struct dlocki_view {
    int phase;              /* UNUSED unless the handle names a record, or one that is gone */
    bool gone;
    int64_t remaining_ms;
} dlocki_view;

/* Looks at a handle's lock without the mutex, and reads the clock only if `timed`. A lock that
 * expired while held keeps its phase, and so its fence, after its record was reclaimed. A record
 * remembers only the last such lock, so an older one that was lost or released would look the same.
 * Hence the handle notes that it was seen LOST: a fence that was 0 must not come back. */
static inline dlocki_view dlocki_peek(const dlock_lock *handle, bool timed)
{
    dlocki_view view = {DLOCKI_PHASE_UNUSED, false, 0};
    dlocki_visit visit;
    int64_t until;
    if (handle == NULL || dlocki_visit_begin(handle, &visit) != DLOCKI_NAMES_RECORD) {
        return view;
    }
    view.phase = dlocki_load(&visit.lock->_phase);
    until = dlocki_load_instant(&visit.lock->_valid_until);
    view.gone = dlocki_load_instant(&visit.lock->_generation) != visit.generation;   /* last */
    if (view.gone) {
        view.phase = dlocki_load(&handle->_last_phase);
        if (DLOCKI_HOLDS(view.phase) &&
            (visit.generation > dlocki_load_instant(&visit.lock->_reclaimed) ||
             visit.seal == dlocki_load_instant(&handle->_lost_seal))) {
            view.phase = DLOCKI_PHASE_LOST;
        }
    } else if (timed && DLOCKI_HOLDS(view.phase)) {
        const dlocki_life *life = visit.gate->life;
        view.remaining_ms = dlocki_most(0, dlocki_plus(until, -life->kernel->now(life->context)));
    }
    dlocki_gate_leave(visit.gate);
    if (view.phase == DLOCKI_PHASE_LOST) {
        dlocki_store_instant(&dlocki_writable(handle)->_lost_seal, visit.seal);
    }
    return view;
}

#define DLOCKI_SAYS_COPY "A copy of this handle has a pending call."

/* Would a lock be dropped if the handle were reused? */
static bool dlocki_is_in_use(const dlock_lock *handle)
{
    const dlocki_view view = dlocki_peek(handle, false);
    return !view.gone && DLOCKI_HOLDS(view.phase);
}

/* Waits until no other thread runs the lock's on_lost. _caller keeps the record meanwhile. */
static void dlocki_on_lost_await(dlock_factory *factory, const dlocki_record *lock)
{
    factory->waits.inside++;   /* so that dlock_close waits */
    while (dlocki_on_lost_runs(factory, lock) &&
           !dlocki_thread_is_self(factory->callbacks.teller)) {
        dlocki_factory_sleep(factory, &factory->waits.told);
    }
    dlocki_leave(factory);
}

/* Makes a claimed handle UNUSED, and frees its record unless a copy has a call on it. */
static void dlocki_reset(dlock_lock *handle)
{
    int names;
    dlocki_record *lock = dlocki_record_lock(handle, &names);
    if (lock != NULL) {
        dlock_factory *factory = lock->_factory;
        if (lock->_caller == NULL) {
            lock->_caller = handle;
            dlocki_on_lost_await(factory, lock);
            dlocki_phase_enter(factory, lock, DLOCKI_PHASE_UNUSED);
            dlocki_settle(factory, lock);
        } else if (lock->_address == handle) {   /* the program may free this handle now */
            lock->_address = lock->_caller;
        }
        dlocki_factory_unlock(factory);
    }
    dlocki_unbind(handle, DLOCKI_PHASE_UNUSED);
}

DLOCK_DEF void dlock_forget(dlock_lock *lock)
{
    if (lock == NULL || !dlocki_swap(&lock->_claim, DLOCKI_CLAIM_FREE, DLOCKI_CLAIM_FIRM)) {
        return;
    }
    if (lock->_gate != NULL) {
        dlocki_reset(lock);
        dlocki_say_ok(&lock->_result);
    }
    dlocki_store(&lock->_claim, DLOCKI_CLAIM_FREE);
}

/* Empties the target of a move. Returns what is wrong, or NULL. Memory that was never initialised
 * has no seal, and so counts as empty. */
static const char *dlocki_target_clear(dlock_lock *to, const dlock_lock *from)
{
    dlocki_visit visit;
    if (to == NULL) {
        return "The target of the move is NULL.";
    }
    if (to == from || dlocki_visit_begin(to, &visit) != DLOCKI_NAMES_RECORD) {
        return NULL;
    }
    dlocki_gate_leave(visit.gate);
    if (dlocki_load(&to->_claim) != DLOCKI_CLAIM_FREE) {
        return "The target of the move has a pending call.";
    }
    if (to->_seal == from->_seal) {   /* a copy */
        return NULL;
    }
    if (dlocki_is_in_use(to)) {
        return "The target of the move is in use: release or forget its lock first.";
    }
    dlock_forget(to);
    return NULL;
}

/* Makes on_lost receive `to`. Returns what is wrong, or NULL. */
static const char *dlocki_address_move(dlocki_record *lock, dlock_lock *to, dlock_lock *from)
{
    dlock_factory *factory = lock->_factory;
    if (lock->_caller != NULL) {
        return DLOCKI_SAYS_COPY;
    }
    lock->_caller = from;
    dlocki_on_lost_await(factory, lock);
    if (dlocki_on_lost_runs(factory, lock)) {   /* in this thread */
        factory->callbacks.told = to;
    }
    dlocki_why_show(lock);   /* in place of an earlier refusal */
    lock->_caller = NULL;
    lock->_address = lock->_address != NULL ? to : NULL;
    return NULL;
}

/* An assignment during which other threads may ask `to` whether it is acquired. */
static void dlocki_assign(dlock_lock *to, const dlock_lock *from)
{
    to->_grant = from->_grant;
    to->_result = from->_result;
    to->_loss = from->_loss;
    dlocki_store(&to->_last_phase, from->_last_phase);
    dlocki_store_instant(&to->_lost_seal, dlocki_load_instant(&from->_lost_seal));
    DLOCKI_STORE(&to->_gate, from->_gate);
    DLOCKI_STORE(&to->_record, from->_record);
    dlocki_store_instant(&to->_epoch, from->_epoch);
    dlocki_store_instant(&to->_generation, from->_generation);
    dlocki_store_instant(&to->_seal, from->_seal);
    dlocki_store(&to->_claim, DLOCKI_CLAIM_FREE);
}

DLOCK_DEF bool dlock_move(dlock_lock *to, dlock_lock *from)
{
    dlocki_record *lock;
    const char *fault;
    int names;
    if (from == NULL || !dlocki_swap(&from->_claim, DLOCKI_CLAIM_FREE, DLOCKI_CLAIM_FIRM)) {
        return false;
    }
    fault = dlocki_target_clear(to, from);
    lock = dlocki_record_lock(from, &names);
    if (fault == NULL && lock != NULL) {
        fault = dlocki_address_move(lock, to, from);
    }
    if (fault != NULL) {
        dlocki_say_argument(&from->_result, fault);
    } else if (to != from) {
        dlocki_assign(to, from);
        dlocki_unbind(from, DLOCKI_PHASE_UNUSED);
        dlocki_say_ok(&from->_result);
    }
    dlocki_store(&from->_claim, DLOCKI_CLAIM_FREE);
    if (lock != NULL) {   /* last: on_lost may use the handle at once */
        dlocki_factory_unlock(lock->_factory);
    }
    return fault == NULL;
}
