/* The resolver of the simulated clients. `host` is a number below 32. */
#ifndef SIM_RESOLVER_H
#define SIM_RESOLVER_H

#include "stress/sim/faults/names.h"

#include <stdbool.h>
#include <stdint.h>

struct client;
struct world;

/* What is wrong with one client's lookups. */
struct resolver {
    int64_t until;
    uint32_t hosts;     /* a bit for each name that is affected */
    int64_t takes_us;
    bool fails;
};

/* What one factory is looking up: a bit for each name. */
struct lookups {
    uint32_t running;
};

struct lookup {
    int host;
    int64_t ends_at;
    struct answer answer;
};

void resolver_strike(struct world *world);

/* A lookup in the background. NULL: there is no memory. */
struct lookup *resolver_begin(struct client *client, struct lookups *lookups, int host);
void resolver_drop(struct lookups *lookups, struct lookup *lookup);

#endif
