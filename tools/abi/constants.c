/* Programs contain the values of dlock's enums and macros, but libabigail sees only the types that
 * an exported symbol uses. So abi.sh adds these variables to the library that it describes. */
#undef DLOCK_IMPLEMENTATION
#include "dlock.h"

/* The macros that the library interprets, and the limit on which a program may size an array. */
enum macros {
    FOREVER = DLOCK_FOREVER,
    NO_ABSTAIN = DLOCK_NO_ABSTAIN,
    NO_REPLICAS = DLOCK_NO_REPLICAS,
    SHARED = DLOCK_SHARED,
    ONCE_DEFAULT = DLOCK_ONCE_DEFAULT,
    ONCE_FORGET = DLOCK_ONCE_FORGET,
    LISTED_MAX = DLOCK_LISTED_MAX
};

const enum dlock_code abi_code;
const enum dlock_cause_kind abi_cause;
const enum dlock_mode abi_mode;
const enum dlock_event_kind abi_event;
const enum macros abi_macro;
