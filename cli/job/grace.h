/* Decides when a job gets KILL, and explains it. The times are on clock_ms(). */
#ifndef GRACE_H
#define GRACE_H

#include "cli/base/command.h"

/* What the guard knows of the lock. */
struct lock_state {
    int64_t valid_until;
    bool is_lost;
    bool is_orphaned;   /* dlock has died                     */
    bool is_overdue;    /* the time of --max-hold has passed  */
};

/* What has set the time for KILL. */
enum kill_cause { KILL_AFTER_GRACE, KILL_AT_ONCE, KILL_UNRENEWED, KILL_LOST, KILL_ORPHANED };

struct deadline {
    int64_t at;
    enum kill_cause cause;
};

enum { RENEWALS_MAX = 30 };   /* in one lease */

/* How much earlier than with the default options a job must get TERM; negative if it is later. */
int64_t grace_beyond_default_ms(const struct settings *settings);

/* The end of each lease that is needed to stop the job. */
int64_t grace_reserve_ms(const struct settings *settings);

/* When a job must get TERM, unless the lock is renewed first. */
int64_t grace_latest_start(const struct settings *settings, int64_t valid_until,
                           int64_t renewed_at);

/* The end of a grace period that started at `began`. Ask again whenever the state changes. */
struct deadline grace_end(const struct settings *settings, struct lock_state lock, int64_t began);

/* Says that dlock has killed `victims`, and how to allow them more time. */
void grace_tell_killed(const struct settings *settings, enum kill_cause cause, const char *victims);

#endif /* GRACE_H */
