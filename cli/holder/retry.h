/* The steps before and after a job must outlast a server's restart, or a token that is late. This
 * is the one loop that repeats them, for dlock and for the guard of a killed dlock. */
#ifndef RETRY_H
#define RETRY_H

#include "cli/base/command.h"
#include "cli/base/library.h"
#include "cli/system/signals.h"

/* For this long, dlock repeats an acquire or a release while a server is in maintenance. */
enum { MAINTENANCE_MS = 10000 };

enum {
    RETRY_MS = 200,
    CLOSE_MS = 250   /* for dlock_close(), once the time is up */
};

enum step {
    STEP_BEGIN,    /* counts an attempt at the job of --once                               */
    STEP_RECORD,   /* records that job as done                                             */
    STEP_RELEASE   /* releases the lock, or lets it expire at a `keep_until` in the future */
};

/* The times are on clock_ms(). Start with zeros in the members that you do not need. */
struct retry {
    const struct settings *settings;
    dlock_factory *factory;
    dlock_lock *lock;
    dlocki_tool_tenure tenure;   /* under which the job of --once was begun      */
    int64_t wait_began;          /* for the lock                                 */
    int64_t keep_until;
    bool is_in_guard;            /* it prints nothing here, and reads no signals */
    /* The results of the last step. */
    dlock_error why;
    int attempt;                 /* as from dlock_once_begin()                   */
    bool was_repeated;
    bool was_told;               /* the repetition has been printed              */
    struct signal ended_by;      /* no later step is repeated; number 0 = none   */
};

/* False: the step has failed for good, its time is up, or a signal has ended it. */
bool retry_step(struct retry *retry, enum step step);

#endif /* RETRY_H */
