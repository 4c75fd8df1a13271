/* Plans the sweep: observes the lock in each situation, and strikes each new request and reply with
 * each fault. It also observes the paths that these faults lead to, and strikes those.
 *
 * Results arrive in the order of the plan, so the same lock gets the same runs each time. */
#ifndef ANY_SWEEP_H
#define ANY_SWEEP_H

#include "stress/any/points.h"
#include "stress/any/pool.h"
#include "stress/any/strikes.h"

enum { TARGETS_MAX = 120 };

/* A point that was chosen. Others with its signature are not struck. */
struct target {
    struct point point;
    char name[TEXT_MAX];   /* the start of its runs' names */
    bool was_hit;
};

struct sweep {
    struct pool *pool;
    struct target targets[TARGETS_MAX];
    int target_count;
    struct coverage coverage;
    bool has_begun;
};

/* Adds the runs that observe a situation to the pool. */
void sweep_begin(struct sweep *sweep, const struct situation *situation);

/* Adds the runs that follow from this one. */
void sweep_follow(struct sweep *sweep, const struct run *run);

/* Completes the coverage, after the last run. */
void sweep_end(struct sweep *sweep);

#endif /* ANY_SWEEP_H */
