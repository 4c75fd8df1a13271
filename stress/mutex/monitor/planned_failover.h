/* When a planned Sentinel failover must keep every lock. The rule is the same for the test's own
 * failovers and for those that it observes on the user's servers. */
#ifndef PLAN_H
#define PLAN_H

#include "stress/shared/judge/history.h"

enum {
    PLAN_PAUSE_MS = 2000,   /* dlock waits at most this long for the promotion               */
    PLAN_AWAITED_MS = 200,  /* and this long for the first reply of a sentinel               */
    PLAN_TOLD_MS = 500      /* after the sentinels agree, every process knows the new master */
};

/* `plan` is what has been measured so far. `took_us` runs from the warning until every sentinel
 * that replies names the new master, or until now if they still disagree. After its pause, a
 * process that reaches only outdated sentinels uses the old master again. */
static inline enum plan plan_timed(enum plan plan, int64_t took_us)
{
    return took_us >= PLAN_PAUSE_MS * INT64_C(1000) ? PLAN_SLOW : plan;
}

/* `took_us` is the longest time from connecting to the leading sentinel until its first reply.
 * dlock starts its clock before it connects, so half of its wait is kept as a margin. */
static inline enum plan plan_reached(enum plan plan, int64_t took_us)
{
    bool is_late = took_us >= PLAN_AWAITED_MS * INT64_C(1000) / 2;
    return is_late && plan == PLAN_KEPT ? PLAN_UNWARNED : plan;
}

#endif /* PLAN_H */
