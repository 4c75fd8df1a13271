/* For the suites that have one server. */
#include "tests/harness/linked/world.h"
