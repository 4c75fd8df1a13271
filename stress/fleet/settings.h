/* Turns the command line into the rows to measure. */
#ifndef FLEET_SETTINGS_H
#define FLEET_SETTINGS_H

#include "stress/fleet/row.h"

enum { ROWS_MAX = 20 };

struct table {
    struct row rows[ROWS_MAX];
    int count;
};

/* `table` must be all zero. False: the program should exit with *status. */
bool settings_read(int argc, char **argv, struct table *table, int *status);

#endif /* FLEET_SETTINGS_H */
