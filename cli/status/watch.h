/* The action status with --watch. */
#ifndef WATCH_H
#define WATCH_H

#include "cli/base/command.h"

/* Returns the exit status. */
int watch_status(const struct settings *settings);

#endif /* WATCH_H */
