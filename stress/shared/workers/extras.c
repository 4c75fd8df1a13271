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
    OUTAGE_US = 2000000      /* after a lost connection, fail_open may skip the server       */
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

void attempt_begin(struct attempt *attempt, dlock_factory *factory, int64_t wait_ms)
{
    dlock_stats stats;
    dlock_stats_get(factory, &stats);
    *attempt = (struct attempt){.due_at = now_us() + wait_ms * 1000,
                                .ended_before = stats.acquired + stats.not_acquired};
}

uint64_t attempt_end(struct attempt *attempt, dlock_factory *factory)
{
    static uint64_t disconnects;
    static int64_t disconnected_at;
    const int64_t now = now_us();

    dlock_stats stats;
    dlock_stats_get(factory, &stats);
    if (stats.disconnects != disconnects) {
        disconnects = stats.disconnects;
        disconnected_at = now;
    }

    attempt->was_smooth = now - attempt->due_at < LATE_US && now - disconnected_at > OUTAGE_US;
    return stats.acquired + stats.not_acquired - attempt->ended_before;
}
