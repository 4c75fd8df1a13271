/* The base class for `with`. Python can raise KeyboardInterrupt before the first statement of a
 * function, or after its last. So methods that are written in Python cannot promise a release.
 * A finalizer in Python would even swallow that exception, for every lock. */
#pragma once

#include "objects.h"

extern PyType_Spec block_spec;
