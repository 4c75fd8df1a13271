/* When a planned Sentinel failover must keep every lock. The rule is the same for the test's own
 * failovers and for those that it observes on the user's servers. */
#ifndef PLAN_H
#define PLAN_H

#include "stress/shared/judge/history.h"

enum {
    PLAN_PAUSE_MS = 2000,   /* dlock waits at most this long for the promotion               */
    PLAN_TOLD_MS = 500      /* after the sentinels agree, every process knows the new master */
};

/* `plan` is what has been measured so far. `took_us` runs from the warning until every sentinel
 * that replies names the new master, or until now if they still disagree. After its pause, a
 * process that reaches only outdated sentinels uses the old master again. */
static inline enum plan plan_timed(enum plan plan, int64_t took_us)
{
    return took_us >= PLAN_PAUSE_MS * INT64_C(1000) ? PLAN_SLOW : plan;
}

/* A process that is connecting between the warning and the promotion may miss the warning, and
 * write to the old master. Returns the keys that it used meanwhile: bit k for key k.
 *
 * The process itself need not be the one that suffers. For example, its release on the old master
 * hands the lock to a waiter there. */
uint64_t plan_keys_at_risk(const struct tape *tape, int64_t warned_at, int64_t promoted_at);

#endif /* PLAN_H */
