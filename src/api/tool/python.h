/* For the Python package, which never blocks in the library, and opens its factories at import. */
#pragma once
#include "tool.h"
#include "base/sockets.h"
#include "factory/resources.h"
#include "api/requests.h"
#include "api/verbs.h"

DLOCK_DEF bool dlocki_tool_release_after_start(dlock_lock *lock, int64_t delay_ms, dlock_done *done,
                                               void *user)
{
    return dlocki_start(lock, dlocki_held_request(DLOCKI_EVENT_LEAVE, delay_ms), done, user);
}

DLOCK_DEF void dlocki_tool_limit_hold(dlock_lock *handle, int64_t max_hold_ms)
{
    dlocki_record *lock = dlocki_record_lock(handle, NULL);
    if (lock == NULL) {
        return;
    }

    dlock_factory *factory = lock->_factory;
    int64_t held_ms = factory->kernel->now(factory->context) - lock->_held_since;
    lock->_options.max_hold_ms = dlocki_plus(held_ms, max_hold_ms);
    if (lock->_phase == DLOCKI_PHASE_HELD && !dlocki_renews_at(lock, lock->_wake_at)) {
        lock->_wake_at = DLOCKI_NEVER;
        dlocki_phase_enter(factory, lock, DLOCKI_PHASE_HELD);
    }
    dlocki_factory_unlock(factory);
}

DLOCK_DEF void dlocki_tool_close_descriptors(dlock_factory *factory)
{
    dlocki_waker_close(factory, &factory->waker);
    dlocki_store(&factory->cancel_fd, -1);
}

DLOCK_DEF int dlocki_tool_reopen_descriptors(dlock_factory *factory)
{
    if (factory->waker.read_fd >= 0) {
        return 0;
    }

    const int error = -dlocki_waker_open(factory, &factory->waker);
    dlocki_store(&factory->cancel_fd, factory->waker.write_fd);
    return error;
}

DLOCK_DEF int dlocki_tool_open_set(dlock_factory *factory)
{
    return factory->kernel->set_open(factory->context);
}

DLOCK_DEF void dlocki_tool_close_set(dlock_factory *factory, int opened, bool is_forked)
{
    if (is_forked) {
        factory->forked = true;
    }
    dlocki_fd_close(factory, opened);
}

DLOCK_DEF void dlocki_tool_wake_loop(dlock_factory *factory)
{
    dlocki_wake(dlocki_load(&factory->cancel_fd));
}

DLOCK_DEF int *dlocki_tool_open_fork_mark(void)
{
    const int *mark = dlocki_system.mark_open != NULL ? dlocki_system.mark_open() : NULL;
    return (int *)(uintptr_t)mark;   /* NOLINT(performance-no-int-to-ptr): it only drops const */
}
