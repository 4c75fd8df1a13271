/* The implementation for the C++ suite. It is C, and knows nothing of DLOCK_CXX. */
#include <assert.h>

#define DLOCK_ASSERT(x) assert(x)
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
