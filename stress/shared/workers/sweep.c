#include "stress/shared/workers/sweep.h"

#include "dlock.h"
#include "stress/shared/program/program.h"

#include <stdio.h>

enum {
    PROBE_RETRIES = 3,
    SWEEP_LEASES = 20,   /* of the dead, one after the other */
    SWEEP_MS = 5000,
    SWEEP_CALL_MS = 1000
};

static dlock_lock handle = DLOCK_INIT;
static dlock_lock *const lock = &handle;

/* A short lease can expire on a busy machine. That says nothing about the server. */
static bool probe(dlock_factory *factory, const char *name, int64_t expiry_ms, int holders)
{
    dlock_options options = {
        .expiry_ms = expiry_ms, .retry_count = PROBE_RETRIES, .holders = holders};
    return dlock_acquire(factory, lock, name, &options) &&
           (dlock_release(lock) || dlock_why(lock)->code == DLOCK_LOST);
}

bool worker_probe(const struct work *work, char *why, size_t room)
{
    dlock_config config = {.replicas = work->replicas};
    dlock_error error;
    char name[WORKER_KEY_MAX];
    dlock_factory *factory = dlock_open(work->url, &config, &error);
    if (factory == NULL) {
        snprintf(why, room, "%s", error.text);
        return false;
    }
    worker_key(work, 0, name);
    bool good = probe(factory, name, work->expiry_ms, 0);
    for (int i = 0; good && i < work->limit_count; i++) {
        good = probe(factory, name, work->expiry_ms, work->limits[i]);
    }
    if (!good) {
        snprintf(why, room, "%s", dlock_why(lock)->text);
    }
    dlock_close(factory);
    return good;
}

/* Acquires the lock and releases it. It waits in short calls, so that the user can end the wait
 * between them. A paused machine uses up only one of these, even if it lets the lease expire. */
static bool pass_through(dlock_factory *factory, const char *name, int64_t expiry_ms,
                         const struct sweep_signs *signs)
{
    const dlock_options options = {.expiry_ms = expiry_ms, .wait_ms = SWEEP_CALL_MS};
    int64_t calls_left = (SWEEP_LEASES * expiry_ms + SWEEP_MS) / SWEEP_CALL_MS;
    int64_t began_us = now_us();
    while (!dlock_acquire(factory, lock, name, &options) || !dlock_release(lock)) {
        int code = dlock_why(lock)->code;
        bool is_lost_in_pause = code == DLOCK_LOST && signs->has_paused(began_us);
        bool may_change = code == DLOCK_TIMEOUT || code == DLOCK_UNREACHABLE || is_lost_in_pause;
        if (!may_change || --calls_left == 0 || signs->is_interrupted()) {
            return false;
        }
        began_us = now_us();
    }
    return true;
}

/* What the dead have left in line is cleared by whoever comes after them, and what a connection
 * that does not know yet keeps alive lasts a lease. That no server answers is not the lock's, and
 * is waited for once, not again for each key. */
static bool swept(dlock_factory *factory, const char *name, int64_t expiry_ms,
                  const struct sweep_signs *signs)
{
    static bool unreachable;
    dlock_info info;
    dlock_error error;
    if (unreachable) {
        return true;
    }
    if (!pass_through(factory, name, expiry_ms, signs)) {
        unreachable = dlock_why(lock)->code == DLOCK_UNREACHABLE;
        if (signs->is_interrupted()) {
            return true;
        }
        complain("at the end, %s: %s", name, dlock_why(lock)->text);
        return unreachable;
    }
    bool held = dlock_inspect(factory, name, 0, &info, &error);
    if (held || error.code != DLOCK_OK) {
        complain("at the end, %s: %s", name, held ? "is held by nobody who lives" : error.text);
        return error.code == DLOCK_UNREACHABLE;
    }
    if (info.waiters > 0) {
        complain("at the end, %s: %lld in line who do not live", name, (long long)info.waiters);
    }
    return info.waiters == 0;
}

bool worker_sweep(const struct work *work, int key, const struct sweep_signs *signs)
{
    char name[WORKER_KEY_MAX];
    dlock_factory *factory = dlock_open(work->url, NULL, NULL);
    worker_key(work, key, name);
    int64_t lease_ms = full_lease_ms(work->traits, key, work->expiry_ms);
    bool good = factory != NULL && swept(factory, name, lease_ms, signs);
    dlock_close(factory);
    return good;
}
