/* The copy of the implementation that the suites with TLS are linked with. See
 * tools/header/split.awk. */
#include <stdlib.h>

#define DLOCK_TLS
#define DLOCK_ASSERT(condition) ((condition) ? (void)0 : abort())
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
