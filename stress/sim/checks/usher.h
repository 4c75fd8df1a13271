/* Whom a command may admit to a lock, and to which seat. */
#ifndef SIM_USHER_H
#define SIM_USHER_H

#include "stress/sim/world/kernel.h"
#include "stress/sim/world/types.h"
#include "stress/sim/checks/witness.h"

void judge_admission(struct world *world, const struct order *order, const struct scene *scene);

#endif /* SIM_USHER_H */
