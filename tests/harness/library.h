/* The library under test, with all its code, so that what is static is in reach. What takes the
 * place of the system's functions is defined before. */
#ifndef LIBRARY_H
#define LIBRARY_H

#include <stdlib.h>

#define DLOCK_ASSERT(condition) ((condition) ? (void)0 : abort())
#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "tests/harness/record.h"
#include "tests/harness/support.h"

#endif /* LIBRARY_H */
