/* The action status, in all its forms. */
#ifndef OVERVIEW_H
#define OVERVIEW_H

#include "cli/base/command.h"

/* Returns the exit status. */
int show_status(const struct settings *settings);

#endif /* OVERVIEW_H */
