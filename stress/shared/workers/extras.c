#include "stress/shared/workers/extras.h"

#include "stress/shared/workers/witness.h"

enum {
    UNFENCED_ONE_IN = 12,
    LABEL_ONE_IN = 16,
    MARGIN_ONE_IN = 8,
    RENEWED_ONE_IN = 4,
    UNLIMITED_ONE_IN = 3,    /* of these */
    MARGIN_PARTS = 4,        /* of the shortest lease                                        */
    LATE_US = 50000,         /* a later call may have met a timeout, on a busy machine       */
    GAVE_UP_US = 1000000,    /* a call that is so late has waited for a server in vain */
    OUTAGE_US = 2000000      /* after a sign of an outage, fail_open may skip the server       */
};

void extras_draw(dlock_options *options, enum manner manner, int64_t least_lease_ms,
                 uint64_t (*random_below)(uint64_t))
{
    /* A single attempt without a fence is a plain SET, and no script. */
    options->no_fence = random_below(manner == MANNER_ONCE ? 2 : UNFENCED_ONE_IN) == 0;

    bool gives_up_soon = manner == MANNER_ONCE || manner == MANNER_SHORT || manner == MANNER_POLL;
    options->fail_open = gives_up_soon && random_below(2) == 0;

    /* A renewed lease must outlast a planned failover, and has no time to spare. */
    if (manner != MANNER_RENEW && random_below(MARGIN_ONE_IN) == 0) {
        options->margin_ms = least_lease_ms / MARGIN_PARTS;
    }
    if (random_below(LABEL_ONE_IN) == 0) {
        options->label = "stress test";
    }
}

void extras_draw_renewal(dlock_options *options, uint64_t (*random_below)(uint64_t))
{
    if (options->auto_renew || random_below(RENEWED_ONE_IN) != 0) {
        return;
    }

    options->auto_renew = true;
    if (random_below(UNLIMITED_ONE_IN) != 0) {
        options->max_hold_ms = 1 + (int64_t)random_below((uint64_t)options->expiry_ms * 3 / 2);
    }
}

/* A cluster on a busy machine can be down without a fault. It then keeps its connections, and dlock
 * retries until the call's time is up. A prompt degraded hold is no sign, or a wrong one would
 * excuse the next. */
bool outages_note_call(struct outages *outages, int64_t now, int64_t late_us, uint64_t disconnects,
                       bool is_degraded)
{
    bool gave_up = is_degraded && late_us >= GAVE_UP_US;
    if (gave_up || disconnects != outages->disconnects) {
        *outages = (struct outages){disconnects, now};
    }
    return late_us < LATE_US && now - outages->seen_at > OUTAGE_US;
}

void attempt_begin(struct attempt *attempt, dlock_factory *factory, int64_t wait_ms)
{
    dlock_stats stats;
    dlock_stats_get(factory, &stats);
    *attempt = (struct attempt){.due_at = now_us() + wait_ms * 1000,
                                .ended_before = stats.acquired + stats.not_acquired};
}

uint64_t attempt_end(struct attempt *attempt, dlock_factory *factory, const dlock_lock *lock)
{
    static struct outages outages;
    const int64_t now = now_us();

    dlock_stats stats;
    dlock_stats_get(factory, &stats);
    attempt->was_smooth = outages_note_call(&outages, now, now - attempt->due_at, stats.disconnects,
                                            dlock_is_degraded(lock));
    return stats.acquired + stats.not_acquired - attempt->ended_before;
}
