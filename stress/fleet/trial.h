/* Measures one row: starts its servers and clients, causes the fault, and watches the recovery. */
#ifndef TRIAL_H
#define TRIAL_H

#include "stress/fleet/meter.h"
#include "stress/fleet/row.h"

/* Returns GOOD if `result` is filled in, and otherwise the program's exit status. Leaves no process
 * and no file. `title` begins each line of progress. Call crew_watch() first. */
int trial_run(const struct row *row, const char *title, struct meter *meter, struct result *result);

#endif /* TRIAL_H */
