/* Reads and shows one lock: `dlock status KEY`. */
#ifndef STATUS_H
#define STATUS_H

#include "cli/locks/once_record.h"
#include "cli/locks/snapshot.h"

#include <stdio.h>

#define JOB_ERROR_FORMAT "cannot read the job of --once: %s"

/* Start with all zeros. */
struct status {
    dlock_info lock;
    dlock_info *seats;   /* allocated; one for each holder that has a seat */
    int64_t seat_count;
    int64_t readers;
    struct job_record job;   /* of --once; the id "" = there is none to show */
    dlock_error job_error;   /* why it is unknown; the code OK = it is not */
    dlock_listing details;   /* names, times and waiters; points into `snapshot` */
    struct snapshot snapshot;
    dlock_error incomplete;   /* why holders are missing; the code OK = they are not */
};

/* Reads the lock of settings->key. */
bool status_read(struct status *status, dlock_factory *factory, const struct settings *settings,
                 dlock_error *error);
void status_print(FILE *out, const char *key, const struct status *status);
void status_free(struct status *status);

/* Reads and prints the lock of settings->key, and returns the exit status. */
int status_show(const struct settings *settings);

#endif /* STATUS_H */
