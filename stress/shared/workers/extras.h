/* The options that only some requests have, and what is needed to judge fail_open. */
#ifndef EXTRAS_H
#define EXTRAS_H

#include "dlock.h"
#include "stress/shared/judge/history.h"

/* Adds no_fence, fail_open, a margin or a label, each at random. No lease of this hold will be
 * shorter than `least_lease_ms`. */
void extras_draw(dlock_options *options, enum manner manner, int64_t least_lease_ms,
                 uint64_t (*random_below)(uint64_t));

/* Sometimes adds auto_renew to a request that lacks it, whatever its lease and margin. Most of these
 * get a max_hold_ms, which may be shorter or longer than the lease. */
void extras_draw_renewal(dlock_options *options, uint64_t (*random_below)(uint64_t));

/* One call that acquires. */
struct attempt {
    int64_t due_at;          /* when its wait ends */
    uint64_t ended_before;   /* acquires of a key, by the factory's counters */
    bool was_smooth;         /* it ended on time, and no connection had ended for a while */
};

void attempt_begin(struct attempt *attempt, dlock_factory *factory, int64_t wait_ms);

/* Returns the number of acquires of a key that the call has ended. */
uint64_t attempt_end(struct attempt *attempt, dlock_factory *factory);

#endif /* EXTRAS_H */
