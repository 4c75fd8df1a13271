/* While no process acquires a lock, asks the test's own sentinels and master for their state. Their
 * logs are deleted after the run, so only this can tell a fault of theirs from a bug in dlock. */
#ifndef STALL_H
#define STALL_H

#include "stress/mutex/faults/nemesis.h"

/* Times are in microseconds. All zero is the start. */
struct stall {
    uint64_t acquired;   /* by all processes so far              */
    int64_t since;       /* when that number last grew           */
    const char *state;   /* in this stall; NULL = not asked yet  */
    int64_t longest;
    const char *worst;   /* the state in the longest stall       */
};

/* Call it often. Without sentinels or workers it does nothing. */
void stall_watch(struct stall *stall, const struct nemesis_options *options, int64_t now);

#endif /* STALL_H */
