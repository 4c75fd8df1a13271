/* Passes the result of a call from the driver to the thread or event loop that waits for it. */
#pragma once

#include "state.h"

/* Stores the result, unless the call was cancelled. Needs the mutex. */
void call_finish(struct handle *self, const dlock_lock *lock, bool answer);

/* Notifies the callers of all finished calls. */
void calls_notify(struct factory *factory);

/* Afterwards no keeper uses the handle. Needs the mutex. */
void keeper_detach(struct handle *handle);

/* Ends the caller's wait, but not the work of the library or of a keeper. */
void call_cancel(struct handle *self);

/* `pipe` may be NULL. */
void call_set_pipe(struct handle *self, PyObject *pipe);

bool call_is_over(const struct handle *self);
