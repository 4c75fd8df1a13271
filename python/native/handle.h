/* A handle of dlock.h, with the result of its last call. */
#pragma once

#include "state.h"

extern PyType_Spec handle_spec;
