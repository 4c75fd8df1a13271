/* The action hold: keeps a lock until standard input ends. */
#ifndef HOLD_H
#define HOLD_H

#include "cli/base/command.h"

/* Returns the exit status. */
int hold_lock(const struct settings *settings);

#endif /* HOLD_H */
