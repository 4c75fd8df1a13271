/* The one file that compiles the implementation of dlock.h. It has no code of its own. */
#define DLOCK_TLS
#define DLOCK_IMPLEMENTATION
#include "cli/base/library.h"
