/* Plans the sweep: observes the lock in each situation, and strikes each new request and reply with
 * each fault. It also observes the paths that these faults lead to, and strikes those.
 *
 * Results arrive in the order of the plan, so the same lock gets the same runs each time. */
#ifndef ANY_SWEEP_H
#define ANY_SWEEP_H

#include "stress/any/sweep/points.h"
#include "stress/any/pool/pool.h"
#include "stress/any/sweep/strikes.h"

enum { TARGETS_MAX = 120 };

/* A point that was chosen. Others with its signature are not struck. */
struct target {
    struct point point;
    char name[TEXT_MAX];   /* the start of its runs' names */
    bool was_hit;
};

/* What a sweep has reached. Each pair is of requests and replies. */
struct coverage {
    int seen[2];
    int chosen[2];   /* the others are on the same paths as these */
    int struck[2];
    int beyond_limits;
    int left_out;      /* runs with a fault of --skip */
    bool sought_timeout;
    int64_t timeout;   /* of the lock; 0 = none was seen */
    char missed[3 * TEXT_MAX];   /* the names of those that were chosen, and never struck */
};

struct sweep {
    struct pool *pool;   /* NULL = the runs are only checked */
    const char *skip;    /* the list of --skip */
    struct target targets[TARGETS_MAX];
    int target_count;
    struct coverage coverage;
    int open_surveys;   /* runs that the first plan still waits for */
    int open_paths;     /* runs that may still show new requests after a fault */
    bool has_begun;
    bool renews;      /* the lock does so by itself */
    bool is_broken;   /* a run could not be planned */
};

/* Complains, and returns false, if the tables have a misspelt step or meanwhile. */
bool sweep_check(void);

/* Adds the runs that observe a situation to the pool. */
void sweep_begin(struct sweep *sweep, const struct situation *situation);

/* Adds the runs that follow from this one. */
void sweep_follow(struct sweep *sweep, const struct run *run);

/* Completes the coverage, after the last run. */
void sweep_end(struct sweep *sweep);

#endif /* ANY_SWEEP_H */
