/* What belongs to the whole process: noticing a fork, and the interpreter's exit. */
#pragma once

#include "state.h"

/* Differs from the number of each process from which this one was forked. */
long process_number(void);

bool factory_is_inherited(const struct factory *self);

/* Have Python's exit handlers run? From then on, only finalizers in this thread run Python code. */
bool process_is_exiting(void);
