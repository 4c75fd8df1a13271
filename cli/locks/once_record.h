/* What the server has about the jobs of --once. None of this needs the lock to be held. */
#ifndef ONCE_RECORD_H
#define ONCE_RECORD_H

#include "cli/base/command.h"
#include "cli/base/library.h"

#define UNRECORDED_FORMAT "job %s has succeeded, but may run again: %s"

enum job_state { JOB_NONE, JOB_RUNNING, JOB_FAILED, JOB_DONE };

struct job_record {
    enum job_state state;
    int attempts;   /* that have been begun; 0 unless the job is running or has failed */
    char id[DLOCK_ONCE_ID_MAX + 1];
};

/* Reads the job settings->once, or else the key's latest job. If there is none, the id is "". */
bool once_read(const struct settings *settings, dlock_factory *factory, struct job_record *job,
               dlock_error *error);

/* One try to record the job as done. `tenure` is from the time when the lock was held. */
bool once_record_success(const struct settings *settings, dlock_factory *factory, dlock_lock *lock,
                         const dlocki_tool_tenure *tenure, dlock_error *error);

/* Is the job of --once done? False also without that option, with --remember 0, and if the server
 * does not tell. */
bool once_is_done(const struct settings *settings, dlock_factory *factory);

/* Says that the job is skipped: with -v, or at a terminal. */
void once_tell_done(const struct settings *settings);

#endif /* ONCE_RECORD_H */
