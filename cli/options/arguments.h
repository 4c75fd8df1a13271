/* Turns the arguments and the environment into settings. */
#ifndef ARGUMENTS_H
#define ARGUMENTS_H

#include "cli/base/command.h"

/* Reads the arguments and the environment. Exits after a usage error, --help or --version. */
void read_arguments(struct settings *settings, int argc, char **argv);

/* Uses this lease, unless --lease has named one. */
void set_default_lease(struct settings *settings, int64_t lease_ms);

#endif /* ARGUMENTS_H */
