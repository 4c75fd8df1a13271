/* Drives calls step by step, so that several can be under way in one thread. */
#ifndef SCRIPTED_CALLS_H
#define SCRIPTED_CALLS_H

#include "tests/harness/scripted/parts/kernel.h"

/* The engine step by step, so that calls overlap without threads: what dlocki_drive does, with the
 * wait cut out. */

static inline bool call_prepare(dlock_lock *lock, const dlocki_request *request)
{
    size_t length = 0;
    return dlocki_prepare(lock, request, &length) &&
           dlocki_record_start(lock, request, length) != NULL;
}

static inline void call_settle(dlock_lock *lock)
{
    if (has_record(lock) && record_of(lock)->_caller != NULL) {
        dlocki_settle(lock->_record->_factory, lock->_record);
    }
    lock->_claim = DLOCKI_CLAIM_FREE;
}

static inline void call_begin(dlock_factory *factory, dlock_lock *lock, int call, int64_t lease_ms)
{
    dlocki_factory_lock(factory);
    factory->now = factory->kernel->now(factory->context);
    lock->_record->_caller = lock;
    dlocki_begin(factory, lock->_record, call, lease_ms);
    dlocki_pump(factory);
    dlocki_factory_unlock(factory);
}

static inline bool call_acquire(dlock_factory *factory, dlock_lock *lock, const char *key,
                                const dlock_options *options)
{
    dlocki_request request = {.starts = true, .factory = factory, .key = key, .options = options};
    if (!call_prepare(lock, &request)) {
        return false;
    }
    lock->_claim = DLOCKI_CLAIM_CANCELLABLE;
    call_begin(factory, lock, DLOCKI_EVENT_ACQUIRE, 0);
    return true;
}

/* Deals with what has come and is due now; until when would it wait next? */
static inline int64_t call_step(struct world *world, dlock_factory *factory)
{
    uint64_t seen = 0;
    bool again = true;
    world->stepping = true;
    while (again) {
        dlocki_factory_lock(factory);
        factory->now = world->now;
        factory->waits.lead.call = NULL;
        dlocki_pump(factory);
        dlocki_wait(factory, &factory->waits.lead, factory->waker, true);
        dlocki_pump(factory);
        dlocki_callbacks_run(factory, &seen);
        dlocki_factory_unlock(factory);
        again = world->ready > 0 || world->wanted <= world->now;
    }
    world->stepping = false;
    return world->wanted;
}

static inline bool call_is_over(const dlock_lock *lock)
{
    return !has_record(lock) ||
           record_of(lock)->_in_phase.list != &record_of(lock)->_factory->handles.pending;
}

/* Until this call is over. */
static inline bool call_finish(struct world *world, dlock_factory *factory, dlock_lock *lock)
{
    while (!call_is_over(lock)) {
        int64_t wanted = call_step(world, factory);
        if (!call_is_over(lock)) {
            int64_t next = dlocki_least(wanted, world_next(world));
            assert_true(next < DLOCKI_NEVER);
            world_sleep(world, next - world->now);
        }
    }
    bool answer = record_of(lock)->_answer;
    call_settle(lock);
    return answer;
}

/* dlock_cancel, of which the world must be told: it looks at the descriptor only then. */
static inline void world_cancel(struct world *world, dlock_lock *lock)
{
    world->woken = true;
    dlock_cancel(lock);
}

/* on_wait: cancels world->lock at the cancel_at-th wait. */
static inline void cancel_on_wait(struct world *world)
{
    if (world->waits == world->cancel_at) {
        world_cancel(world, world->lock);
    }
}

/* on_wait: after the cancel_at-th send nobody reads any more what is sent. */
static inline void clog_on_wait(struct world *world)
{
    if (world->sends >= world->cancel_at) {
        world->send_room = 0;
        world->on_wait = NULL;
    }
}

#endif /* SCRIPTED_CALLS_H */
