/* The features of test_engine_features.c on real servers, and DLOCK_IF_HELD. */
#include "tests/live/features/if_held.h"
#include "tests/live/features/scriptless.h"
#include "tests/live/features/shared.h"

int main(void)
{
    return run_side_by_side(2);
}
