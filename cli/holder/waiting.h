/* Waits for an acquire, and says why nothing happens: at a terminal in a line that is updated, and
 * everywhere if the lock never expires, if an enclosing dlock holds it, or if the server gives no
 * usable reply for long. */
#ifndef WAITING_H
#define WAITING_H

#include "cli/base/library.h"
#include "cli/holder/look.h"
#include "cli/system/signals.h"

/* What tells one kind of trouble from another. The server does not count, because the error of a
 * quorum names any one of those that have failed. */
struct trouble {
    int code;
    int cause;
    int os_errno;
};

enum { TROUBLES_MAX = 8 };

/* It must live until dlock_close(). */
struct waiting {
    struct look look;
    bool is_at_terminal;
    bool has_told_expiry;
    bool has_told_outer;
    bool has_logged_in;   /* a server has replied to an acquire, and has not refused it */
    bool is_paused;   /* by a planned failover */
    int64_t began;
    int64_t draws_at;
    int64_t repairs_at;
    int64_t looks_at;
    int64_t trouble_since;   /* all results since are unreported trouble; 0 = none is       */
    int64_t refused_since;   /* the first refusal since the last accepted login; 0 = none   */
    dlock_error why;   /* of the last attempt that has failed; OK = none has */
    int64_t place;     /* in the queue, from 1; 0 = none                     */
    struct trouble trouble;              /* the kind of `why`                    */
    struct trouble told[TROUBLES_MAX];   /* reported since the last usable reply */
    int told_count;
};

void waiting_open(struct waiting *waiting, const struct settings *settings, dlock_factory *factory);

/* Each of the next five functions returns false if `signal` has ended the wait. */

/* Runs until the acquire on `lock` has ended. Cancels it at the time `until`. */
bool waiting_for_acquire(struct waiting *waiting, dlock_lock *lock, int64_t until,
                         struct signal *signal);

bool waiting_pause(struct waiting *waiting, int64_t until, struct signal *signal);

/* Brings waiting->look up to date, unless the time `until` comes first. */
bool waiting_find_holder(struct waiting *waiting, int64_t until, struct signal *signal);

/* The same, but only as far as waiting->look.outer needs it. */
bool waiting_find_outer(struct waiting *waiting, int64_t until, struct signal *signal);

/* Call if dlock gives up because the lock is held. With -v, it also finds the holder. */
bool waiting_explain_skip(struct waiting *waiting, struct signal *signal);

/* If a planned failover holds commands back, the line and -v name it. */
void waiting_note_pause(struct waiting *waiting);

/* Call with the result of each attempt. */
void waiting_note_result(struct waiting *waiting, const dlock_error *why, int cause);

#endif /* WAITING_H */
