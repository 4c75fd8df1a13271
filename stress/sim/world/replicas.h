/* The replicas of each master: what they have, and what WAIT and INFO say. */
#ifndef SIM_REPLICAS_H
#define SIM_REPLICAS_H

#include "stress/sim/world/types.h"

/* Finds the replicas of a master, and returns their number. */
int replicas_of(struct world *world, int server, struct copy *found[REPLICAS]);

/* The replica is disconnected until then, and gets all that there is first. */
void copy_join(struct copy *copy, int64_t at);

/* The replica stays connected, and gets no writes until then. A silent one sends nothing either. */
void copy_stall(struct world *world, struct copy *copy, int64_t until, bool is_silent);

/* The master has something new for its replicas. */
void replicas_written(struct world *world, struct server *server);

/* Do enough replicas have what this connection wrote, or has it waited for long enough? */
bool replicas_end_wait(struct world *world, struct server *server, struct socket *socket,
                       const struct request *request);

/* Is a replica of this master missing, stalled or behind now? */
bool replicas_are_short(struct world *world, int server);

/* Sets what INFO says about the replicas. */
void replicas_show(struct world *world, struct server *server, const struct socket *socket);

/* Gives the replicas the writes that are due. */
void replicas_run(struct world *world);

#endif /* SIM_REPLICAS_H */
