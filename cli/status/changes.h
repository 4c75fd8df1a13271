/* Prints one line for each lock that differs between two snapshots. */
#ifndef CHANGES_H
#define CHANGES_H

#include "cli/locks/snapshot.h"

void changes_print(const struct snapshot *before, const struct snapshot *after, bool json);

#endif /* CHANGES_H */
