/* The one file that compiles the implementation of dlock.h. */
#define DLOCK_TLS
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
