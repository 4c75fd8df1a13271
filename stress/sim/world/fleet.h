/* A master with its replicas and sentinels. */
#ifndef SIM_FLEET_H
#define SIM_FLEET_H

#include "stress/sim/world/types.h"

void fleet_begin(struct world *world);
void fleet_end(struct world *world);
int64_t fleet_next(const struct world *world);
void fleet_run(struct world *world);
void fleet_strike(struct world *world, int fault);
void fleet_heal(struct world *world);

void fleet_publish(struct world *world, int number, struct news news, const char *channel,
                   const char *text);

/* The replica gets no writes until then. */
void fleet_lag(struct world *world, int host, int64_t until);

/* Restarts a replica or the old master. False: not now. */
bool fleet_restart(struct world *world, int host, int64_t until);

/* A sentinel has replied to a command. */
void fleet_replied(struct world *world, struct socket *socket, const struct request *request,
                   const char *reply);

/* Are fewer than so many replicas there to vouch for a lock now? */
bool fleet_is_short(const struct world *world, int replicas);

/* The sentinels are numbered after the hosts. */
int fleet_connect(struct client *client, int host);

/* A replica is away until then. That hinders only the clients that cannot do without it. */
void fleet_hinder_strict(struct world *world, int64_t until);

#endif /* SIM_FLEET_H */
