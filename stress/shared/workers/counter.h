/* A counter on the lock's own server. A holder reads it, and later writes it through DLOCK_IF_HELD,
 * on a connection of its own. Each seat of the lock has one counter; an exclusive holder uses that
 * of seat 0. */
#ifndef COUNTER_H
#define COUNTER_H

#include "stress/shared/servers/link.h"
#include "stress/shared/workers/worker.h"

/* The counter's name on the server. In a cluster it has the slot of its lock. */
void counter_key(const struct work *work, int key, int seat, char stored[LINK_KEY_MAX]);

/* False if the server cannot be reached, or replies with an error. */
bool counter_read(const struct work *work, int key, int seat, uint64_t *value);

/* Call it only after a successful read, because it uses the same connection. With GUARDED_WRITTEN,
 * *replaced is the value that the write has overwritten. */
enum guarded counter_write(const struct work *work, int key, int seat, const char *owner,
                           uint64_t value, uint64_t *replaced);

#endif /* COUNTER_H */
