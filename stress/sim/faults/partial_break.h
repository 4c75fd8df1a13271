/* A break that misses some of a quorum's servers. */
#ifndef SIM_PARTIAL_BREAK_H
#define SIM_PARTIAL_BREAK_H

#include "stress/sim/world/types.h"

void partial_break_strike(struct world *world);

#endif /* SIM_PARTIAL_BREAK_H */
