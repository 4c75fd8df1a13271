/* The rule for a quorum whose servers are split among waiters. */
#ifndef SIM_SPLIT_H
#define SIM_SPLIT_H

#include "stress/sim/world/types.h"

/* A server of the quorum has executed a command about this lock. */
void split_note(struct world *world, int lock);

/* Before each turn. */
void judge_splits(struct world *world);

#endif /* SIM_SPLIT_H */
