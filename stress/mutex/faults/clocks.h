/* The clocks of the private servers. They only go back: that makes leases longer, whereas a jump
 * forward would end them early, and no lock can prevent that. */
#ifndef CLOCKS_H
#define CLOCKS_H

#include "stress/shared/servers/wall_clock.h"

enum { CLOCKS_MAX = 9 };

struct clocks {
    int count;
    struct wall_clock each[CLOCKS_MAX];
    const char *const *under[CLOCKS_MAX];   /* server i has clock i % count; NULL until opened */
    char directory[SERVER_PATH_MAX];
};

/* False: errno. Call clocks_close after a failure, too. */
bool clocks_open(struct clocks *clocks, int count);

/* A struct of zeros is ignored. */
void clocks_close(struct clocks *clocks);

/* Sets the clocks back by `step_us`. The first call also spreads them over another such step,
 * with clock `fastest` ahead. False: errno. */
bool clocks_set_back(struct clocks *clocks, int64_t step_us, int fastest);

#endif /* CLOCKS_H */
