/* The one copy of the implementation that most suites are linked with. See
 * tools/header/split.awk. */
#include <stdlib.h>

#define DLOCK_ASSERT(condition) ((condition) ? (void)0 : abort())
#define DLOCKI_TOOL
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
