/* The keys at which faults of the servers aim. A broken rule shows only if the fault meets a valid
 * holder whose rival then gets the lock, so these keys are held for long. The others are held
 * briefly, which gives many grants and hand-offs. */
#ifndef TARGETS_H
#define TARGETS_H

#include "stress/shared/workers/worker.h"

/* Are many holds of this key long, all the time? */
bool target_is_slow(const struct work *work, int key);

/* Makes the holders of all target keys stay, for a fault that is about to strike. Without
 * `renews`, only some of them renew. */
void targets_gather(const struct work *work, bool renews);

/* Has targets_gather asked this key's holders to stay now? */
bool target_is_gathered(const struct work *work, int key);

/* Does a process hold this key with half a lease left, while another waits for it? */
bool target_is_contested(const struct work *work, int key);

/* May this holder of the long key leave? It may once a rival has waited for long enough, or has
 * got the lock from a server that lost it. */
bool target_is_overdue(const struct work *work, int holder);

/* The first contested target key from `first` on, in a circle; -1 if there is none. */
int targets_find(const struct work *work, int first);

#endif /* TARGETS_H */
