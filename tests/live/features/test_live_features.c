/* The features of test_engine_features.c on real servers, and DLOCK_IF_HELD. */
#include "tests/live/features/if_held.h"
#include "tests/live/features/scriptless.h"
#include "tests/live/features/shared.h"

int main(void)
{
    int failed = shared_tests();
    failed += scriptless_tests();
    failed += if_held_tests();
    return failed > 0;
}
