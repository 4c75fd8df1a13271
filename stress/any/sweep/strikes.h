/* The dimensions of the sweep, and the story that one choice from each of them gives.
 *
 * A run's name has all its choices, so that it can be repeated alone:
 *
 *     SITUATION[/bare][/REQUEST/FAULT]/REQUEST/FAULT/MEANWHILE
 *
 * as in sweep-release/del/delay-request/late. The first of two faults only leads to a path that the
 * lock does not take otherwise. With "bare", the last fault hits one server of a bare majority.
 * SITUATION/observe strikes nothing. */
#ifndef ANY_STRIKES_H
#define ANY_STRIKES_H

#include "stress/any/story/story.h"

/* What A does when the observation begins. */
enum { ACQUIRES = 1, RELEASES = 2, HOLDS = 4, CHECKS = 8, ANY_ACTIVITY = 15 };

/* The texts are steps of a story. */
struct situation {
    const char *name;
    const char *purpose;
    unsigned activity;
    const char *before;     /* the trap is set after these                    */
    const char *start;      /* and these start the traffic                    */
    const char *observed;   /* the rest, if nothing is struck                 */
    const char *vacate;     /* lets another holder go, once the fault has hit */
};

struct fault {
    const char *name;
    bool is_for_replies;
    enum refusal refusal;
    const char *trap;   /* the end of its step; NULL = that of a stray       */
    const char *then;   /* steps that follow the hit                         */
    struct {
        unsigned activities;
        const char *meanwhiles;   /* separated by blanks */
    } plans[4];
};

/* The last of each has no name. */
extern const struct situation situations[];
extern const struct fault faults[];

/* The run that shows how long the lock waits for a reply. */
#define TIMEOUT_RUN "sweep-free/timeout"
#define TIMEOUT_FAULT "delay-reply"
#define TIMEOUT_SOUGHT "5.5 seconds"

/* The run that shows whether the lock renews by itself, and how the meanwhiles begin that are only
 * for such a lock. */
#define RENEWAL_RUN "sweep-free/renewal"
#define RENEWAL_MEANWHILES "renew"

/* How the meanwhiles begin in which the lock's timeout passes within the first half of a lease. */
#define AFTER_TIMEOUT "timeout-"

/* The meanwhile whose runs are observed, to find the paths after a fault. */
#define OBSERVED_MEANWHILE "alone"

/* The situation with which this name begins, or NULL. */
const struct situation *strikes_situation(const char *name);

/* The fault of this name, and the last one of the run of this name; or NULL. */
const struct fault *strikes_fault(const char *name);
const struct fault *strikes_last_fault(const char *name);

/* A list has commas between its names, and may be NULL. */
bool list_has(const char *list, const char *name);
bool strikes_has_fault_in(const char *name, const char *list);

/* Complains if it fails. */
bool strikes_load(struct story *story, const char *name);

#endif /* ANY_STRIKES_H */
