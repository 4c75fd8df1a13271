/* The rule for waiters that do not notice a free lock. */
#ifndef SIM_SLEEPER_H
#define SIM_SLEEPER_H

#include "stress/sim/world/types.h"

/* It was told whether it is first in line. */
void judge_first(struct world *world, struct hand *hand, bool first);

/* A lock has another holder, or none, or its holder for another time. */
void judge_free(struct world *world, struct server *server, int lock);

void judge_sleeper(struct world *world, struct hand *hand);

#endif /* SIM_SLEEPER_H */
