/* The one copy of the implementation for the replays that tests/tests.mk lists in LINKED_REPLAYS.
 * It has the checks and limits of fuzz/fuzz.h. */
#define DLOCKI_TOOL
#include "fuzz/wire/shortage.h"
#include "fuzz/fuzz.h"
