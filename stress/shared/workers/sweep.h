/* What the main process does with the locks itself, before and after the workers run. */
#ifndef SWEEP_H
#define SWEEP_H

#include "stress/shared/workers/worker.h"

/* Takes and gives back a lock once. False: `why`. The process may fork afterwards. */
bool worker_probe(const struct work *work, char *why, size_t room);

/* What can cut the sweep short, through no fault of the lock. */
struct sweep_signs {
    bool (*is_interrupted)(void);
    bool (*has_paused)(int64_t since_us);   /* the whole machine */
};

/* When all have ended: can the lock be had, and is nothing left of it when it is given back, no
 * holder and no place in line? Else says what is wrong. An interrupted wait finds nothing wrong. */
bool worker_sweep(const struct work *work, int key, const struct sweep_signs *signs);

#endif /* SWEEP_H */
