/* What the electors have heard: the sentinels of a fleet, and the masters of a cluster. */
#ifndef SIM_ELECTORS_H
#define SIM_ELECTORS_H

#include "stress/sim/world/types.h"

void electors_begin(struct world *world);

/* The time has moved on, and nothing else has changed since the last call. */
void electors_listen(struct world *world);

/* Sets what SENTINEL MASTER and SENTINEL SENTINELS, or CLUSTER NODES, say on this connection. */
void electors_show_sentinel(struct world *world, const struct socket *socket);
void electors_show_node(struct world *world, const struct socket *socket);

/* Have most masters of a cluster owed this node a pong for longer than that? */
bool electors_owe_pongs(const struct world *world, int node, int64_t for_us);

/* The same for the node timeout, after which a node rejects all keys. */
bool electors_are_lost(const struct world *world, int node);

/* Does this node flag any other one as failing? */
bool electors_have_suspect(const struct world *world, int node);

#endif /* SIM_ELECTORS_H */
