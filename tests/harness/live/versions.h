/* For tests that need a newer server than the oldest that dlock supports. */
#ifndef SUPPORT_VERSIONS_H
#define SUPPORT_VERSIONS_H

#include "tests/harness/base.h"

/* Is the tests' server at least this version of Redis? Valkey reports 7.2. If not, it prints the
 * line with which tools/run.sh counts `what` as left out. */
bool has_redis_for(const char *what, const char *version, const char *why);

/* Ends the test, and counts it as left out, if the server is older. */
#define NEEDS_REDIS(version, why) \
    do { \
        if (!has_redis_for(__func__, version, why)) { \
            skip(); \
        } \
    } while (0)

#endif /* SUPPORT_VERSIONS_H */
