/* All clients of a row. They run in the event loops of a few child processes, and are stored in
 * shared memory, so that the parent can count them. */
#ifndef CROWD_H
#define CROWD_H

#include "stress/fleet/client.h"

/* More processes would take the processors of a small machine away from the servers. */
enum { CROWD_PROCESSES = 2 };

struct crowd {
    const struct row *row;
    struct client *clients;
    pid_t pids[CROWD_PROCESSES];
};

/* Raises the limit on descriptors. Complains if it is still too low for this row. */
bool crowd_fits(const struct row *row);

/* Starts the processes, and does not wait for them. `crowd` must be all zero. Complains on failure;
 * call crowd_close in that case, too. */
bool crowd_open(struct crowd *crowd, const struct row *row, const struct servers *servers);
void crowd_close(struct crowd *crowd);

/* False if a process has ended by itself. */
bool crowd_runs(struct crowd *crowd);

/* Sets the counts of lost locks and failed calls to zero. */
void crowd_reset(struct crowd *crowd);

/* Fills in `lost`, `failed` and `back`. Except for waiters, a client is back only if a server has
 * granted or renewed its lock after the time `since`. */
void crowd_count(const struct crowd *crowd, int64_t since, struct result *result);

#endif /* CROWD_H */
