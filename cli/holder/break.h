/* The action break: takes a lock away from its holder. */
#ifndef BREAK_H
#define BREAK_H

#include "cli/base/command.h"

/* Returns the exit status. */
int break_lock(const struct settings *settings);

#endif /* BREAK_H */
