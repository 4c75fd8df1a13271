/* When a planned Sentinel failover must keep every lock. The rule is the same for the test's own
 * failovers and for those that it observes on the user's servers. */
#ifndef PLAN_H
#define PLAN_H

#include "stress/shared/judge/history.h"

enum {
    PLAN_PAUSE_MS = 2000,   /* dlock waits at most this long for the promotion               */
    PLAN_TOLD_MS = 500      /* after the sentinels agree, every process knows the new master */
};

/* `lagged`: the new master may lack a write from before the sentinel's warning. `took_us`: from the
 * warning to the promotion. */
static inline enum plan plan_measured(bool lagged, int64_t took_us)
{
    return took_us >= PLAN_PAUSE_MS * INT64_C(1000) ? PLAN_SLOW : lagged ? PLAN_LAGGED : PLAN_KEPT;
}

#endif /* PLAN_H */
