/* What goes beyond one holder of one key, with a file of tests for each feature. They are one
 * program, because the library takes far longer to compile than they take to run. */
#include "tests/engine/features/acquire_all.h"
#include "tests/engine/features/adopt.h"
#include "tests/engine/features/fence_keys.h"
#include "tests/engine/features/many_keys.h"
#include "tests/engine/features/margin.h"
#include "tests/engine/features/once.h"
#include "tests/engine/features/other_servers.h"
#include "tests/engine/features/prefix.h"
#include "tests/engine/features/scriptless.h"
#include "tests/engine/features/shared.h"

int main(void)
{
    int failed = shared_tests();
    failed += acquire_all_tests();
    failed += fence_key_tests();
    failed += many_keys_tests();
    failed += adopt_tests();
    failed += margin_tests();
    failed += prefix_tests();
    failed += once_tests();
    failed += scriptless_tests();
    failed += other_servers_tests();
    return failed > 0;
}
