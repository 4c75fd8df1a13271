/* Random faults rarely make an extend or a release fail, and leave open what the library has heard.
 * So one thread makes each kind of call in each outage of tap.h, on a factory and keys of its own.
 * Such a drill has only one right result, however busy the machine is: UNREACHABLE. */
#ifndef DRILLS_H
#define DRILLS_H

#include "stress/shared/workers/companions.h"

/* Drills use this key and the one before it. */
static inline int drills_last_key(const struct work *work)
{
    return companions_key(work) + 2;
}

/* False: the thread could not be started. */
bool drills_start(const struct work *work);

/* Does nothing if they were not started. */
void drills_stop(void);

#endif /* DRILLS_H */
