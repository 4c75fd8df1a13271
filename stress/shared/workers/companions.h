/* Further threads on a worker's factory. Those of all workers compete for one key of their own, so
 * that the main thread's keys have no holder that the judge does not know. */
#ifndef COMPANIONS_H
#define COMPANIONS_H

#include "dlock.h"
#include "stress/shared/workers/worker.h"

static inline int companions_key(const struct work *work)
{
    return work->keys + 1;
}

/* False: a thread could not be started. */
bool companions_start(const struct work *work, int self, dlock_factory *factory, uint64_t seed);

/* Cancels their waits with a token, and joins them. */
void companions_stop(void);

#endif /* COMPANIONS_H */
