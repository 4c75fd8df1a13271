/* Prints locks in the text format of Prometheus. */
#ifndef METRICS_H
#define METRICS_H

#include "cli/locks/snapshot.h"

/* At most `locks_max` locks get series of their own. Changes the order of the snapshot. */
void metrics_print(struct snapshot *snapshot, size_t locks_max);

#endif /* METRICS_H */
