/* The default action: runs the user's command under the lock. */
#ifndef RUN_H
#define RUN_H

#include "cli/base/command.h"

/* Returns the exit status. */
int run_command(const struct settings *settings);

#endif /* RUN_H */
