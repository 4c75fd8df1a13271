/* Reads what the server has about the jobs of --once. That needs no lock. */
#ifndef ONCE_RECORD_H
#define ONCE_RECORD_H

#include "cli/base/command.h"

#define UNRECORDED_FORMAT "job %s has succeeded, but may run again: %s"

/* The job that a lock's holder has begun, and has not finished. */
struct running_job {
    int attempt;   /* 0 = there is none */
    char id[DLOCK_ONCE_ID_MAX + 1];
};

/* Reads the job of the holder `owner`. A user who may not read it sees none. */
bool once_read_running(dlock_factory *factory, const char *key, const char *owner,
                       struct running_job *job, dlock_error *error);

/* Is the job of --once done? False also without that option, with --remember 0, and if the server
 * does not tell. */
bool once_is_done(const struct settings *settings, dlock_factory *factory);

/* Says that the job is skipped: with -v, or at a terminal. */
void once_tell_done(const struct settings *settings);

#endif /* ONCE_RECORD_H */
