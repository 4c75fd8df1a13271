/* Rules that a worker sees broken by itself, in any of its threads and callbacks. Only its main
 * thread writes to its tape, so they are kept here until a round ends. */
#ifndef BREACHES_H
#define BREACHES_H

#include "dlock.h"
#include "stress/shared/workers/witness.h"

/* `finding` is an enum finding_kind. The fault that may explain it happened after `since`. */
void breach_note(int finding, int64_t since);

/* The same for something that happened earlier. */
void breach_note_at(int finding, int64_t since, int64_t at);

/* The same for a call that has ended with this code, or is CODE_PENDING. */
void breach_note_call(int finding, int64_t since, enum verb verb, int code);

/* Moves them to the tape, as notes about this key. */
void breaches_write(struct tape *tape, int key);

enum { ENDLESS_RETRIES = 1000000000 };   /* more than the longest run has time for */

/* Must an acquire with retries left go on, and not end with this code? TIMEOUT can end any acquire,
 * if its grant expires before it is delivered. */
static inline bool calls_for_retry(int code)
{
    return code == DLOCK_UNREACHABLE || code == DLOCK_BUSY;
}

void call_count(struct witness *witness, enum call_kind kind);

#endif /* BREACHES_H */
