/* The rule for how often a client connects. */
#ifndef SIM_RECONNECTS_H
#define SIM_RECONNECTS_H

#include "stress/sim/world/types.h"

/* It begins a connection. */
void judge_dial(struct client *client, int server);
void dials_forget(struct client *client, int server);

#endif /* SIM_RECONNECTS_H */
