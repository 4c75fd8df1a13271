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
    return run_suite();
}
