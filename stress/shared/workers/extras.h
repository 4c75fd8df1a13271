/* The options that only some requests have, and what is needed to judge fail_open. */
#ifndef EXTRAS_H
#define EXTRAS_H

#include "dlock.h"
#include "stress/shared/judge/history.h"

/* Adds no_fence, fail_open, a margin or a label, each at random. No lease of this hold will be
 * shorter than `least_lease_ms`. */
void extras_draw(dlock_options *options, enum manner manner, int64_t least_lease_ms,
                 uint64_t (*random_below)(uint64_t));

/* Sometimes adds auto_renew to a request that lacks it, whatever its lease and margin. Most of
 * these get a max_hold_ms, which may be shorter or longer than the lease. */
void extras_draw_renewal(dlock_options *options, uint64_t (*random_below)(uint64_t));

/* What a process has seen of outages. Start with zeros. */
struct outages {
    uint64_t disconnects;   /* by the factory's counter */
    int64_t seen_at;
};

/* Notes how a call has ended. True if it was on time, and no sign of an outage is recent. */
bool outages_note_call(struct outages *outages, int64_t now, int64_t late_us, uint64_t disconnects,
                       bool is_degraded);

/* One call that acquires. */
struct attempt {
    int64_t due_at;          /* when its wait ends */
    uint64_t ended_before;   /* acquires of a key, by the factory's counters */
    bool was_smooth;         /* see outages_note_call */
};

void attempt_begin(struct attempt *attempt, dlock_factory *factory, int64_t wait_ms);

/* Returns the number of acquires of a key that the call has ended. */
uint64_t attempt_end(struct attempt *attempt, dlock_factory *factory, const dlock_lock *lock);

#endif /* EXTRAS_H */
