/* The action doctor. What its checks share is in doctor.h. */
#ifndef EXAMINE_H
#define EXAMINE_H

#include "cli/base/command.h"

/* Returns the exit status. */
int examine_server(const struct settings *settings);

#endif /* EXAMINE_H */
