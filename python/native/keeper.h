/* The argument `keep`. A keeper takes a lock over from its handle, and sets its expiry. It never
 * releases the lock, because a late process would then repeat the work. It outlives the handle, so
 * that it can retry while the server is unreachable, and so that Ctrl-C does not stop it. */
#pragma once

#include "state.h"

/* Starts the call that makes the handle's lock expire at `until`, by clock_ms(). */
bool keeper_start(struct handle *handle, int64_t until, dlock_error *error);

/* For the driver: the limit of its poll, the attempts that are due, and the end of all retries. */
int keepers_pause_ms(const struct factory *factory);
void keepers_retry(struct factory *factory);
void keepers_end(struct factory *factory);
