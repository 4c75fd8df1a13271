/* What belongs to the whole process: noticing a fork. */
#pragma once

#include "state.h"

/* Differs from the number of each process from which this one was forked. */
long process_number(void);

bool factory_is_inherited(const struct factory *self);
