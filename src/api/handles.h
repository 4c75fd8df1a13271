/* From a program's handle to its record, which may be gone; dlock_forget and dlock_move. */
#pragma once
#include "base/config.h"
#include "base/threads.h"
#include "base/numbers.h"
#include "base/errors.h"
#include "machine/phases.h"
#include "factory/factory.h"
#include "factory/resources.h"
#include "factory/lives.h"
#include "factory/calls.h"
#include "factory/binding.h"
#include "run/waits.h"
#include "run/lending.h"
#include "run/callbacks.h"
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

#define DLOCKI_SAYS_FORKED \
    "This process did not open the factory: after fork() the child must open its own."

/* After NAMES_RECORD the caller may use the factory until it calls dlocki_gate_leave. */
static inline int dlocki_gate_visit(dlocki_gate *gate, int64_t epoch)
{
    if (!dlocki_gate_enter(gate, epoch)) {
        return DLOCKI_NAMES_CLOSED;
    }
    if (!dlocki_life_is_ours(gate->life)) {
        dlocki_gate_leave(gate);
        return DLOCKI_NAMES_INHERITED;
    }
    return DLOCKI_NAMES_RECORD;
}

/* As dlocki_gate_visit, for the factory that `ref` names. */
static int dlocki_ref_visit(const dlocki_ref *ref, dlocki_gate **gate)
{
    int64_t seal = dlocki_load_instant(&ref->seal);
    int64_t epoch = dlocki_load_instant(&ref->epoch);
    *gate = DLOCKI_LOAD(dlocki_gate *, &ref->gate);

    const bool is_sealed = seal == dlocki_seal(*gate, epoch, NULL, 0) && *gate != NULL;
    if (!is_sealed) {
        return DLOCKI_NAMES_NOTHING;
    }
    return dlocki_gate_visit(*gate, epoch);
}

/* Returns the factory with its mutex locked, or NULL. The caller may sleep on that mutex, because
 * dlock_close waits for dlocki_ref_unlock. */
static dlock_factory *dlocki_ref_lock(const dlocki_ref *ref)
{
    dlocki_gate *gate;
    if (dlocki_ref_visit(ref, &gate) != DLOCKI_NAMES_RECORD) {
        return NULL;
    }

    dlocki_factory_lock(gate->life->factory);
    return gate->life->factory;
}

/* Accepts NULL. */
static void dlocki_ref_unlock(dlock_factory *factory)
{
    if (factory != NULL) {
        dlocki_factory_unlock(factory);
        dlocki_gate_leave(factory->ref.gate);
    }
}

DLOCK_DEF bool dlocki_is_inherited(const dlocki_ref *ref)
{
    dlocki_gate *gate;
    int names = dlocki_ref_visit(ref, &gate);
    if (names == DLOCKI_NAMES_RECORD) {
        dlocki_gate_leave(gate);
    }
    return names == DLOCKI_NAMES_INHERITED;
}

typedef struct dlocki_visit {
    dlocki_gate *gate;
    dlocki_record *lock;
    int64_t generation;
    int64_t seal;
} dlocki_visit;

/* The only way from a handle to its record; needs no mutex. After NAMES_RECORD the caller compares
 * the generation, and calls dlocki_gate_leave. */
static inline int dlocki_visit_begin(const dlock_lock *handle, dlocki_visit *visit)
{
    visit->seal = dlocki_load_instant(&handle->_seal);
    int64_t epoch = dlocki_load_instant(&handle->_epoch);
    visit->gate = DLOCKI_LOAD(dlocki_gate *, &handle->_gate);
    visit->lock = DLOCKI_LOAD(dlocki_record *, &handle->_record);
    visit->generation = dlocki_load_instant(&handle->_generation);

    dlocki_gate *gate = visit->gate;
    if (gate == NULL || visit->seal != dlocki_seal(gate, epoch, visit->lock, visit->generation)) {
        return DLOCKI_NAMES_NOTHING;
    }
    return dlocki_gate_visit(gate, epoch);
}

/* The factory of a handle's lock, only to be compared; NULL = none. */
static const dlock_factory *dlocki_factory_of(const dlock_lock *handle)
{
    const dlock_factory *factory = NULL;
    dlocki_visit visit;
    if (dlocki_visit_begin(handle, &visit) == DLOCKI_NAMES_RECORD) {
        factory = visit.gate->life->factory;
        dlocki_gate_leave(visit.gate);
    }
    return factory;
}

/* Waits until no other thread runs the handle's on_lost. True: this thread is running it. */
static bool dlocki_on_lost_await(dlock_factory *factory, const dlock_lock *handle)
{
    while (dlocki_on_lost_runs_elsewhere(factory, handle)) {
        dlocki_factory_sleep(factory, &factory->waits.told);
    }
    return dlocki_is_told(factory, handle);
}

/* The same without the mutex, for the factory that `ref` names. */
static bool dlocki_on_lost_await_at(const dlocki_ref *ref, const dlock_lock *handle)
{
    dlock_factory *factory = dlocki_ref_lock(ref);
    bool is_inside = factory != NULL && dlocki_on_lost_await(factory, handle);
    dlocki_ref_unlock(factory);
    return is_inside;
}

/* Returns the handle's record with its factory's mutex locked; or NULL, and `names` says why.
 * `claimed` is the same handle if this is a call on it, and else NULL. A call waits for on_lost.
 * A call inside on_lost may empty the handle, so it leaves a note there for later calls. */
static inline dlocki_record *dlocki_record_reach(const dlock_lock *handle, dlock_lock *claimed,
                                                 int *names)
{
    dlocki_visit visit;
    dlock_factory *factory;
    *names = dlocki_visit_begin(handle, &visit);
    if (*names != DLOCKI_NAMES_RECORD) {
        return NULL;
    }

    factory = visit.gate->life->factory;
    dlocki_factory_lock(factory);
    if (factory->callbacks.told == visit.seal && claimed != NULL &&
        dlocki_on_lost_await(factory, handle)) {
        dlocki_lend_to_on_lost(factory, claimed, visit.seal);
    }
    dlocki_gate_leave(visit.gate);

    if (visit.lock->_generation != visit.generation) {
        dlocki_factory_unlock(factory);
        *names = DLOCKI_NAMES_GONE;
        return NULL;
    }
    return visit.lock;
}

static inline dlocki_record *dlocki_record_lock(const dlock_lock *handle, dlock_lock *claimed)
{
    int names;
    return dlocki_record_reach(handle, claimed, &names);
}

/* Waits for on_lost before it takes the claim, so that on_lost can still use the handle. One that
 * begins in between has the claim at the first try, or else must do without the handle. */
static bool dlocki_claim_slowly(dlock_lock *handle)
{
    bool has_claim = false;
    for (int tries = 0; tries < 2 && !has_claim; tries++) {
        if (dlocki_load_instant(&handle->_seal) != 0) {
            (void)dlocki_on_lost_await_at(&handle->_factory, handle);
        }
        if (dlocki_load_instant(&handle->_lent.on_lost) != 0) {
            (void)dlocki_on_lost_await_at(&handle->_lent.factory, handle);
        }
        has_claim = dlocki_swap(&handle->_claim, DLOCKI_CLAIM_FREE, DLOCKI_CLAIM_FIRM);
    }

    if (!has_claim && dlocki_is_inherited(&handle->_factory)) {   /* that call is the parent's */
        dlocki_store(&handle->_claim, DLOCKI_CLAIM_FIRM);
        (void)dlocki_say_argument(&handle->_result, DLOCKI_SAYS_FORKED);
        has_claim = true;
    }

    if (has_claim && handle->_lent.on_lost != 0 &&
        !dlocki_on_lost_await_at(&handle->_lent.factory, handle)) {
        dlocki_store_instant(&handle->_lent.on_lost, 0);
    }
    return has_claim;
}

/* The first step of every call on a handle. False: it has a call already. */
static inline bool dlocki_claim(dlock_lock *handle)
{
    const bool has_on_lost = dlocki_load(&handle->_has_on_lost) != 0;
    if (!has_on_lost && dlocki_swap(&handle->_claim, DLOCKI_CLAIM_FREE, DLOCKI_CLAIM_FIRM)) {
        return true;
    }
    return dlocki_claim_slowly(handle);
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
    int names;              /* never NAMES_GONE */
    int phase;              /* UNUSED unless the handle names a record, or one that is gone */
    bool gone;
    bool is_unconfirmed;
    int64_t remaining_ms;
} dlocki_view;

/* Looks at a handle's lock without the mutex, and reads the clock only if `timed`. A lock that
 * expired while held keeps its phase, and so its fence, after its record was reclaimed. A record
 * remembers only the last such lock, so an older one that was lost or released would look the same.
 * Hence the handle notes that it was seen LOST: a fence that was 0 must not come back. */
static inline dlocki_view dlocki_peek(const dlock_lock *handle, bool timed)
{
    dlocki_view view = {DLOCKI_NAMES_NOTHING, DLOCKI_PHASE_UNUSED, false, false, 0};
    if (handle == NULL) {
        return view;
    }

    dlocki_visit visit;
    view.names = dlocki_visit_begin(handle, &visit);
    if (view.names != DLOCKI_NAMES_RECORD) {
        return view;
    }

    view.phase = dlocki_load(&visit.lock->_phase);
    view.is_unconfirmed = dlocki_load(&visit.lock->_is_unconfirmed) != 0;
    const int64_t until = dlocki_load_instant(&visit.lock->_valid_until);
    view.gone = dlocki_load_instant(&visit.lock->_generation) != visit.generation;   /* last */

    if (view.gone) {
        view.phase = dlocki_load(&handle->_last_phase);
        const bool was_freed = visit.generation > dlocki_load_instant(&visit.lock->_reclaimed);
        const bool was_seen_lost = visit.seal == dlocki_load_instant(&handle->_lost_seal);
        if (DLOCKI_HOLDS(view.phase) && (was_freed || was_seen_lost)) {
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

/* Frees the record of a claimed handle, unless a copy has a call on it. */
static void dlocki_record_drop(dlocki_record *lock, dlock_lock *handle)
{
    if (lock->_caller == NULL || lock->_caller == handle) {
        lock->_caller = handle;
        dlocki_phase_enter(lock->_factory, lock, DLOCKI_PHASE_UNUSED);
        dlocki_settle(lock->_factory, lock);
    } else if (lock->_address == handle) {   /* the program may free this handle now */
        lock->_address = lock->_caller;
    }
}

/* Makes a claimed handle UNUSED. */
static void dlocki_reset(dlock_lock *handle)
{
    dlocki_record *lock = dlocki_record_lock(handle, handle);
    if (lock != NULL) {
        dlock_factory *factory = lock->_factory;
        dlocki_record_drop(lock, handle);
        dlocki_factory_unlock(factory);
    }

    dlocki_unbind(handle, DLOCKI_PHASE_UNUSED);
}

DLOCK_DEF void dlock_forget(dlock_lock *lock)
{
    if (lock == NULL || !dlocki_claim(lock)) {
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
    if (to == NULL) {
        return "The target of the move is NULL.";
    }

    (void)dlocki_on_lost_await_at(&to->_lent.factory, to);
    if (to == from || dlocki_factory_of(to) == NULL) {
        return NULL;
    }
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
    if (lock->_caller != NULL) {
        return DLOCKI_SAYS_COPY;
    }

    lock->_caller = from;
    dlocki_why_show(lock);   /* in place of an earlier refusal */
    lock->_caller = NULL;

    if (lock->_address != NULL) {
        lock->_address = to;
    }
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

    dlocki_on_lost_expect(to, from->_has_on_lost != 0);
    dlocki_ref_copy(&to->_factory, &from->_factory);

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
    if (from == NULL || !dlocki_claim(from)) {
        return false;
    }

    fault = dlocki_target_clear(to, from);
    lock = dlocki_record_lock(from, from);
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
