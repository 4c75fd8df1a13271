/* --once: skips a job that is done, and records one that has succeeded. dlock then exits with 0
 * only if the job is recorded as done, so that `dlock --once ... && NEXT` can rely on it. */
#ifndef ONCE_H
#define ONCE_H

#include "cli/holder/holder.h"

/* Counts an attempt, and returns its number. 0: the job must not run; the holder is then closed,
 * and `status` is the exit status. */
int once_begin(struct holder *holder, int *status);

/* Call after the command has exited with 0; `interrupted_by` is the signal that had told it to end,
 * or 0. Closes the holder, and returns the exit status. */
int once_finish(struct holder *holder, int interrupted_by);

/* --forget: deletes the job's record, and returns the exit status. It acquires the lock for that,
 * because a job that is running would write its record again. */
int once_forget(const struct settings *settings);

#endif /* ONCE_H */
