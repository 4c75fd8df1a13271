/* The lock is released before the block begins. */
#define DLOCK_CXX
#include "dlock.h"

int unprotected(const dlock::factory &locks)
{
    if (locks.acquire("k")) {   // NOLINT(clang-diagnostic-deprecated-declarations): it is the test
        return 1;
    }
    return 0;
}
