/* Checks what a handle claims during a call and after it, and whether the call's result can be
 * true. Each thread has one such call at a time:
 *
 *     call_begin((struct call){.verb = VERB_RELEASE, .handle = lock});
 *     bool released = call_end(dlock_release(lock));
 */
#ifndef HANDLES_H
#define HANDLES_H

#include "dlock.h"
#include "stress/shared/judge/history.h"

struct call {
    enum verb verb;
    const dlock_lock *handle;
    const dlock_options *options;   /* of an acquire; may be NULL without fail_open          */
    bool (*has_rival)(void);        /* does another holder claim the lock now? May be NULL   */
    int64_t since;                  /* only data that were lost after this explain a rival   */
};

void call_begin(struct call call);

/* A non-blocking call has started. Use this at each turn of its loop, and in its callback. */
void call_look(void);

/* Returns `answer`, which is the call's result. */
bool call_end(bool answer);

/* ------------------------------------------------------------------------------------ the rules */

struct result {
    enum verb verb;
    int code;                 /* DLOCK_OK if the call has succeeded                          */
    bool may_be_degraded;     /* fail_open may have applied to this lock                     */
    bool has_heard;           /* the process has received bytes from a server since the call */
};

/* Must dlock_is_acquired() be false now? */
bool result_ends_hold(struct result result);

bool result_is_possible(struct result result);

#endif /* HANDLES_H */
