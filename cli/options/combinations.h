/* Checks that the options fit each other and the action. */
#ifndef COMBINATIONS_H
#define COMBINATIONS_H

#include "cli/base/command.h"

/* Exits after a usage error. Call it before --remember gets its default. */
void check_combinations(const struct settings *settings);

/* Why these settings do not allow --reenter, or NULL. */
const char *reenter_conflict(const struct settings *settings);

#endif /* COMBINATIONS_H */
