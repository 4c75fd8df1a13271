/* A cluster: slots that move, and masters that are replaced. */
#ifndef SIM_CLUSTER_H
#define SIM_CLUSTER_H

#include "stress/sim/world/types.h"

void cluster_begin(struct world *world);
void cluster_end(struct world *world);
int64_t cluster_next(const struct world *world);
void cluster_run(struct world *world);
void cluster_strike(struct world *world, int fault);
void cluster_heal(struct world *world);
int cluster_connect(struct client *client, int address, bool counts);

/* The other node of the same shard. */
int cluster_partner(int node);
bool cluster_has_replica(const struct world *world, int shard);
void cluster_swap_roles(struct world *world, int shard);

/* The replica of shard 0 takes over with the writes that it has, and node 0 does not know that. */
void cluster_split(struct world *world);

/* Node 0 learns that it is a replica. Its connections stay open, except those of subscribers. */
void cluster_reunite(struct world *world);

/* Restarts a replica. False: not now. */
bool cluster_restart(struct world *world, int host, int64_t until);

/* Gives the server the view of the node that this connection leads to. */
void cluster_show(struct world *world, const struct socket *socket);

/* From now on the judge looks for the lock on this shard. */
void cluster_settle(struct world *world, int lock, int shard);

/* Has the lock's slot been moving at any time since then? */
bool cluster_has_moved(const struct world *world, int lock, int64_t since);

/* The server that keeps a lock which a client asks this server for. */
static inline struct server *server_for(struct world *world, int server, int lock)
{
    return &world->servers[world->cluster.stands ? world->cluster.slots[lock].home : server];
}

#endif /* SIM_CLUSTER_H */
