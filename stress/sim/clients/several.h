/* dlock_acquire_all, and its rules. */
#ifndef SIM_SEVERAL_H
#define SIM_SEVERAL_H

#include "stress/sim/world/types.h"

void several_acquire(struct client *client);
void judge_key_order(const struct hand *hand);

#endif /* SIM_SEVERAL_H */
