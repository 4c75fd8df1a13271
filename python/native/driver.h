/* The thread that drives a factory, and closes it at the end. */
#pragma once

#include "state.h"

/* Returns an errno. */
int driver_start(struct factory *self);

/* The first makes the driver release the locks and end, and the second waits for that. Both may be
 * repeated, in any thread. */
void driver_stop(struct factory *self);
void driver_join(struct factory *self);

/* The driver calls this at its end. A factory without a driver calls it itself. */
void factory_close_locks(struct factory *self);
