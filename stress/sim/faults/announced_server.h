/* An unrelated server at an announced address. */
#ifndef SIM_STRANGER_H
#define SIM_STRANGER_H

#include "stress/sim/world/kernel.h"
#include "stress/sim/world/types.h"

bool stranger_can_strike(const struct world *world);
void stranger_strike(struct world *world);
int stranger_host(const struct client *client);   /* -1 = none */

/* False: the connection leads to the right server. */
bool stranger_executes(struct world *world, struct socket *socket, const struct order *order);

#endif /* SIM_STRANGER_H */
