/* What the simulated programs do. */
#ifndef SIM_CLIENT_H
#define SIM_CLIENT_H

#include "stress/sim/world/types.h"

/* A new process, in the place of the last one. */
void client_begin(struct world *world, int number);
void client_kill(struct client *client);

/* Each handle that is idle or holds a lock makes its next call now. */
void client_rush(struct client *client);

/* Runs until it waits. */
void client_run(struct client *client);

/* Lets the scheduler go on; the client comes back when it is run again. */
void client_yield(struct client *client);

/* At the end of each callback: perhaps this is one that takes long. */
void client_dawdle(struct client *client, enum callback callback);

/* NULL: its client does not use the hand's server. */
dlock_factory *hand_factory(const struct hand *hand);

/* Begins an acquire with the hand's server, key and options. The caller makes the call. */
void hand_prepare(struct hand *hand, enum asks asks);

/* Every answer comes here, that of a blocking verb as well. `user` is the hand. */
void hand_told(dlock_lock *lock, bool answer, void *user);

#endif /* SIM_CLIENT_H */
