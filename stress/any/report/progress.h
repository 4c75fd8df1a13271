/* The line that says how many runs are done, and how long the rest will take. */
#ifndef ANY_PROGRESS_H
#define ANY_PROGRESS_H

#include "stress/any/sweep/sweep.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

struct progress_mark {
    int64_t time;
    int finished;
};

/* What the planned runs leave out. */
enum plan { PLAN_IS_WHOLE, PLAN_LACKS_SWEEP, PLAN_MAY_GROW, PLAN_LACKS_ROUNDS };

struct progress {
    /* Set by the owner. */
    FILE *out;
    bool is_terminal;
    bool may_advise;   /* to leave out the sweep; cleared by that advice */
    enum plan plan;

    int64_t shown_at;
    struct progress_mark older;   /* the pace is measured from here */
    struct progress_mark newer;
};

enum plan progress_plan(const struct sweep *sweep, int rounds);

/* Call it often. It writes seldom, unless it writes to a terminal. */
void progress_show(struct progress *progress, int64_t now, int finished, int planned);

#endif /* ANY_PROGRESS_H */
