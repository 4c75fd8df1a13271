/* Tells an event loop which calls have finished: each writes its handle's address to one pipe. */
#pragma once

#include "state.h"

extern PyType_Spec pipe_spec;

/* Needs no GIL, and never blocks. */
void pipe_notify(struct pipe *self, const void *handle);
