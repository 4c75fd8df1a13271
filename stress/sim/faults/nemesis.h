/* Chooses the faults of a life, and makes them happen. */
#ifndef SIM_NEMESIS_H
#define SIM_NEMESIS_H

#include "stress/sim/world/types.h"

/* Nothing that a client could suffer from. */
bool is_gentle(int fault);

/* Is the fault allowed, and does it fit the set-up of this life? */
bool may_strike(const struct world *world, int fault);

/* Chooses the faults of this life. */
void nemesis_begin(struct world *world);
int64_t nemesis_next(const struct world *world);
void nemesis_strike(struct world *world);
void clog_up(struct world *world, struct client *client, int server, int64_t until);

/* A server is about to send the message that grants a lock to this owner. */
void nemesis_sees_grant(struct world *world, const char *owner);

#endif /* SIM_NEMESIS_H */
