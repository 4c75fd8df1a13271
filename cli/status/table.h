/* Prints locks as a table. */
#ifndef TABLE_H
#define TABLE_H

#include "cli/locks/snapshot.h"

#include <stdio.h>

/* Shortens keys and holders, and omits columns, so that a line fits `columns`. 0 = no limit. */
void table_print(FILE *out, const struct snapshot *snapshot, size_t columns);

#endif /* TABLE_H */
