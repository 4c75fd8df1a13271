/* The calls of a busy client, which waits for its lock and renews it. They begin at random
 * times, as the requests of a service do, even while earlier ones wait. If a client made one call
 * at a time, a slow server would get less work, and the fleet would recover too easily. */
#ifndef BUSY_H
#define BUSY_H

#include "stress/fleet/client.h"

enum {
    BUSY_WAIT_MS = 5000,
    BUSY_PAUSE_MAX_MS = 10000   /* between the starts of two calls of one client */
};

/* Ends the holds and starts the call that are due. */
void busy_tick(struct client *client, int64_t now);

#endif /* BUSY_H */
