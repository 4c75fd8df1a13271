/* The rolling restart of a quorum. */
#ifndef SIM_ROLLING_H
#define SIM_ROLLING_H

#include "stress/sim/world/types.h"

void rolling_begin(struct world *world);
void rolling_strike(struct world *world);

/* Is the lock renewed, with a lease that outlasts maintenance? */
bool must_survive(const struct hand *hand);

/* The hand has just lost its lock. */
void judge_rolling_loss(struct world *world, const struct hand *hand);

#endif /* SIM_ROLLING_H */
