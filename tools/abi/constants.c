/* Programs contain the values of dlock's enums and macros, but libabigail sees only the types that
 * an exported function uses. So abi.sh adds this function to the library that it describes. */
#include "dlock.h"

/* The macros that the library interprets, and the limit on which a program may size an array. */
enum macros {
    FOREVER = DLOCK_FOREVER,
    NO_ABSTAIN = DLOCK_NO_ABSTAIN,
    SHARED = DLOCK_SHARED,
    ONCE_DEFAULT = DLOCK_ONCE_DEFAULT,
    ONCE_FORGET = DLOCK_ONCE_FORGET,
    LISTED_MAX = DLOCK_LISTED_MAX
};

struct constants {
    enum dlock_code code;
    enum dlock_cause_kind cause;
    enum dlock_mode mode;
    enum dlock_event_kind event;
    enum macros macro;
};

void abi_constants(const struct constants *constants);
void abi_constants(const struct constants *constants)
{
    (void)constants;
}
