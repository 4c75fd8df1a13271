/* For the suites that use several.h with its default size. */
#define WORLD_SERVERS WORLD_SEVERAL
#include "tests/harness/linked/world.h"
