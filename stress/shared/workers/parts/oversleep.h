/* An event loop starts an acquire, and then blocks for longer than the lease. The callback must not
 * report that grant. This uses a partner key, so that it blocks no key that is judged. */
#ifndef WORKER_OVERSLEEP_H
#define WORKER_OVERSLEEP_H

#include "stress/shared/workers/parts/asking.h"

enum { OVERSLEEP_EVERY_US = 3000000, OVERSLEPT_LEASE_MS = 100 };

/* On average once in OVERSLEEP_EVERY_US. Only in a loop does no thread read replies meanwhile. */
static bool oversleep_is_due(void)
{
    static int64_t due_at;
    if (me.style != STYLE_LOOP || straggles() || now_us() < due_at) {
        return false;
    }

    bool is_first_round = due_at == 0;
    due_at = now_us() + (int64_t)random_below(2 * (uint64_t)OVERSLEEP_EVERY_US);
    return !is_first_round;
}

/* The grant either stays in the socket, or a blocking call reads it while it is still valid. */
static void loop_block(const char *name, int64_t span_us)
{
    if (random_below(3) != 0) {
        dlock_info info;
        (void)dlock_inspect(me.factory, name, 0, &info, NULL);
    }

    int64_t until = now_us() + span_us;
    for (int64_t left_us = span_us; left_us > 0; left_us = until - now_us()) {
        const struct timespec left = timespec_of(left_us);
        nanosleep(&left, NULL);
    }
}

/* dlock may send the request only now, or send it again. Such a grant is valid for almost a lease
 * from now, so one that is over sooner was over before the loop woke up. */
static void late_result_judge(int64_t lease_us)
{
    int64_t woke_at = now_us();
    if (!call_end(await_done())) {
        return;
    }

    if (!dlock_is_acquired(lock) && now_us() < woke_at + lease_us / 2) {
        breach_note(FINDING_STALE_GRANT, woke_at);
    }
    release_unjudged(lock);
}

static uint64_t acquires_ended(void)
{
    dlock_stats stats;
    dlock_stats_get(me.factory, &stats);
    return stats.acquired + stats.not_acquired;
}

static void oversleep(void)
{
    char name[WORKER_KEY_MAX];
    worker_key(me.work, -1, name);

    int64_t most_ms = me.work->expiry_ms;   /* a quorum may refuse a longer lease */
    int64_t lease_ms = most_ms < OVERSLEPT_LEASE_MS ? most_ms : OVERSLEPT_LEASE_MS;
    const dlock_options options = {.expiry_ms = lease_ms};
    uint64_t ended_before = acquires_ended();

    call_begin((struct call){.verb = VERB_ACQUIRE, .handle = lock});
    if (dlock_acquire_start(me.factory, lock, name, &options, on_done, start_next())) {
        loop_block(name, lease_ms * 1000 + ROUNDED_US);
        late_result_judge(lease_ms * 1000);
        call_count(me.witness, CALL_OVERSLEPT);
    } else {
        (void)call_end(false);
    }
    count_asked(acquires_ended() - ended_before);
}

#endif /* WORKER_OVERSLEEP_H */
