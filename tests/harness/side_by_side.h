/* Runs the tests of one suite in parallel. */
#ifndef SUPPORT_SIDE_BY_SIDE_H
#define SUPPORT_SIDE_BY_SIDE_H

#include "tests/harness/base.h"

/* Runs tests that mostly sleep, each in a process of its own and several at once, and shows what
 * they have printed. One that failed while the machine stood still is run again, twice at most, and
 * what it printed is shown but does not count. What main returns. */
int run_side_by_side(int processes);

#endif /* SUPPORT_SIDE_BY_SIDE_H */
