/* The ranges of the public enums, which follow a new value. Include it after the library. */
#ifndef SUPPORT_ENUMS_H
#define SUPPORT_ENUMS_H

#ifndef DLOCK_IMPLEMENTATION   /* a linter or an editor reads this file alone */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
#endif

/* EVENT_KINDS_END is one more than the last kind. */
#define COUNTED_EVENT(name, number) COUNTED_EVENT_##name = (number),
enum { DLOCK_EVENTS(COUNTED_EVENT) EVENT_KINDS_END };
#undef COUNTED_EVENT

/* No macro lists the public causes. test_layers.sh checks that dlocki_public_cause returns only
 * values of their enum. */
static inline bool is_public_cause(int cause)
{
    for (int private_cause = 0; private_cause < DLOCKI_CAUSE_COUNT; private_cause++) {
        if (dlocki_public_cause(private_cause) == cause) {
            return true;
        }
    }
    return false;
}

#endif /* SUPPORT_ENUMS_H */
