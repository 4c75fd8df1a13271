/* Tells whether a callback is using a handle.
 *
 * A handle is *lent* to a callback that has received it. The factory stores the seal for which the
 * callback runs. But the callback may empty the handle, or reuse it with another factory, so the
 * handle keeps that seal and the factory in `_lent`. It is lent while both seals are equal, and so
 * the factory need not touch the handle after the callback, which may have freed it.
 *
 * `done` and on_lost have a seal each, because they may run at once in two threads. */
#pragma once
#include "base/config.h"
#include "base/threads.h"
#include "factory/factory.h"
#include "factory/binding.h"

/* Call before `done` receives the handle. The factory of an on_lost takes precedence. */
static void dlocki_lend_to_done(dlock_factory *factory, dlock_lock *handle, int64_t seal)
{
    factory->callbacks.answered = seal;
    dlocki_store_instant(&handle->_lent.done, seal);

    if (handle->_lent.on_lost == 0) {
        dlocki_ref_copy(&handle->_lent.factory, &factory->ref);
    }
}

/* Call when on_lost makes a call on the handle. Until then the handle's own seal is enough. */
static void dlocki_lend_to_on_lost(const dlock_factory *factory, dlock_lock *claimed, int64_t seal)
{
    dlocki_ref_copy(&claimed->_lent.factory, &factory->ref);
    dlocki_store_instant(&claimed->_lent.on_lost, seal);
}

/* Call when the handle gets another lock. The on_lost of its previous lock may still be running. */
static inline void dlocki_on_lost_expect(dlock_lock *handle, bool lock_has_on_lost)
{
    dlocki_store(&handle->_has_on_lost, lock_has_on_lost || handle->_lent.on_lost != 0);
}

/* Is this thread inside on_lost or on_event? */
static bool dlocki_is_telling(const dlock_factory *factory)
{
    return factory->callbacks.telling && dlocki_thread_is_self(factory->callbacks.teller);
}

/* Is on_lost running for the handle's lock, or for one that on_lost has taken out of the handle? */
static bool dlocki_is_told(const dlock_factory *factory, const dlock_lock *handle)
{
    int64_t told = factory->callbacks.told;
    return told != 0 && (told == dlocki_load_instant(&handle->_seal) ||
                         told == dlocki_load_instant(&handle->_lent.on_lost));
}

static bool dlocki_on_lost_runs_elsewhere(const dlock_factory *factory, const dlock_lock *handle)
{
    return dlocki_is_told(factory, handle) && !dlocki_is_telling(factory);
}

static bool dlocki_done_runs_elsewhere(const dlock_factory *factory, const dlock_lock *handle)
{
    const dlocki_callbacks *callbacks = &factory->callbacks;
    return callbacks->answered != 0 && !dlocki_thread_is_self(callbacks->processor) &&
           callbacks->answered == dlocki_load_instant(&handle->_lent.done);
}

/* Must this thread wait for a callback that has the handle? on_lost and on_event never wait for
 * `done`, because a call in that `done` may be waiting for them. */
static bool dlocki_is_called_back(const dlock_factory *factory, const dlock_lock *handle)
{
    if (dlocki_done_runs_elsewhere(factory, handle) && !dlocki_is_telling(factory)) {
        return true;
    }
    return dlocki_on_lost_runs_elsewhere(factory, handle);
}
