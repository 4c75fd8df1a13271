/* The factory's own threads: one renews, one runs on_lost and on_event, and one runs `done`. */
#pragma once
#include "base/config.h"
#include "base/kernel.h"
#include "base/threads.h"
#include "base/errors.h"
#include "factory/state.h"
#include "factory/resources.h"
#include "factory/events.h"
#include "net/send.h"
#include "run/waits.h"
#include "run/callbacks.h"

#ifndef DLOCK_NO_THREADS
/* The renewal thread. It runs no callbacks, and leaves the command link to the leader, if any. */
static void *dlocki_renewer(void *argument)
{
    dlock_factory *factory = (dlock_factory *)argument;
    dlocki_factory_lock(factory);
    factory->now = factory->kernel->now(factory->context);
    while (!factory->crew.ends_threads) {
        bool commands = dlocki_commands_lack_poller(factory);
        dlocki_wait(factory, &factory->waits.renewal, factory->crew.renewer_waker, commands, true);
        dlocki_pump(factory);
    }
    dlocki_factory_unlock(factory);
    return NULL;
}

static void *dlocki_callback_thread(void *argument)
{
    dlock_factory *factory = (dlock_factory *)argument;
    const dlocki_crew *crew = &factory->crew;
    uint64_t seen = 0;
    bool closes;
    dlocki_factory_lock(factory);
    while (!crew->ends_threads && !dlocki_must_close(factory)) {
        dlocki_callbacks_run(factory, &seen);
        if (!crew->ends_threads && !dlocki_callbacks_due(factory) && !dlocki_must_close(factory)) {
            dlocki_factory_sleep(factory, &factory->waits.tellable);
        }
    }
    closes = !crew->ends_threads;
    dlocki_factory_unlock(factory);
    if (closes) {
        dlock_close(factory);
    }
    return NULL;
}

/* Starts the renewer for auto_renew, and the callback thread too once there are callbacks. */
static bool dlocki_threads_start(dlock_factory *factory, const dlock_options *options,
                                 dlock_error *error)
{
    dlocki_crew *crew = &factory->crew;
    int code = DLOCK_MEMORY;
    int failed = 0;
    dlocki_factory_lock(factory);
    crew->calls_back = crew->calls_back || factory->on_event != NULL || options->on_lost != NULL;
    if (options->auto_renew && !crew->has_renewer && !factory->closing) {
        failed = -dlocki_waker_open(factory, &crew->renewer_waker);
        code = failed != 0 ? DLOCK_UNREACHABLE : DLOCK_MEMORY;
        failed = failed != 0 ? failed : dlocki_thread_open(factory, &crew->renewer, dlocki_renewer);
        crew->has_renewer = failed == 0;
        if (failed != 0) {
            dlocki_waker_close(factory, &crew->renewer_waker);
        }
    }
    if (crew->has_renewer && crew->calls_back && !factory->waits.has_callback_thread &&
        !factory->closing) {
        failed = dlocki_thread_open(factory, &crew->callback_thread, dlocki_callback_thread);
        factory->waits.has_callback_thread = failed == 0;
    }
    dlocki_factory_unlock(factory);
    if (failed != 0) {
        dlocki_say(error, code, failed,
                   dlocki_is_shortage(failed)
                       ? "The system has no descriptor or thread left for renewals."
                       : "The system forbids the thread or descriptor that renewals need.");
    }
    return failed == 0;
}

/* Runs `done` until the program has an event loop. A coroutine may work here for long, so this is
 * neither the renewer nor the thread that reports losses. */
static void *dlocki_result_thread(void *argument)
{
    dlock_factory *factory = (dlock_factory *)argument;
    dlocki_callbacks *callbacks = &factory->callbacks;
    bool closes;
    dlocki_factory_lock(factory);
    while (!factory->crew.ends_threads && !dlocki_must_close(factory)) {
        if (dlocki_results_due(factory)) {
            callbacks->processing = true;
            callbacks->processor = dlocki_thread_self();
            factory->now = factory->kernel->now(factory->context);
            dlocki_done_call(factory);
            callbacks->processing = false;
        } else {
            dlocki_factory_sleep(factory, &factory->waits.answered);
        }
    }
    closes = !factory->crew.ends_threads;
    dlocki_factory_unlock(factory);
    if (closes) {
        dlock_close(factory);
    }
    return NULL;
}

/* Lets the factory's threads replace the event loop of a program that has none. The renewer then
 * drives the started calls, and so it must also learn of cancels. False: no thread can start. */
static bool dlocki_loop_provide(dlock_factory *factory, const dlock_options *options)
{
    dlock_options renewed = *options;
    dlock_error unused;
    bool provided;
    renewed.auto_renew = true;
    dlocki_factory_lock(factory);
    provided = factory->callbacks.has_loop;
    dlocki_factory_unlock(factory);
    if (provided || !dlocki_threads_start(factory, &renewed, &unused)) {
        return provided;
    }
    dlocki_factory_lock(factory);
    if (!factory->waits.has_result_thread && !factory->closing) {
        factory->waits.has_result_thread =
            dlocki_thread_open(factory, &factory->crew.result_thread, dlocki_result_thread) == 0;
        dlocki_store(&factory->cancel_fd, factory->crew.renewer_waker.write_fd);
    }
    provided = factory->waits.has_result_thread;
    dlocki_factory_unlock(factory);
    return provided;
}
#else
static bool dlocki_loop_provide(dlock_factory *factory, const dlock_options *options)
{
    (void)options;
    return factory->callbacks.has_loop;
}

static bool dlocki_threads_start(dlock_factory *factory, const dlock_options *options,
                                 dlock_error *error)
{
    (void)factory;
    return !options->auto_renew ||
           dlocki_say(error, DLOCK_ARGUMENT, 0,
                      "Without threads only dlock_process can renew: use dlock_acquire_start, or "
                      "turn renewal off.");
}
#endif
