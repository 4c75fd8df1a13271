/* dlock.h with its private interface for the command, which src/tool.h describes. */
#ifndef LIBRARY_H
#define LIBRARY_H

#define DLOCKI_TOOL
#include "dlock.h"

enum {
    QUORUM_MAX = DLOCKI_TOOL_QUORUM_MAX,
    CLUSTER_SLOTS = DLOCKI_TOOL_SLOTS,
    STRANGE_ERROR_MAX = DLOCKI_TOOL_ERROR_MAX
};

#endif /* LIBRARY_H */
