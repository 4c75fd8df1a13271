/* A factory of dlock.h. If it has a driver, it is closed after the interpreter has stopped. */
#pragma once

#include "state.h"

extern PyType_Spec factory_spec;

/* Raises the exception for a code of dlock.h, and returns NULL. `key` may be NULL. */
PyObject *raise_error(const struct factory *self, int code, const char *text, PyObject *key);

bool factory_is_usable(const struct factory *self);

/* Starts the driver if there is none. False: an exception is set. */
bool factory_prepare(struct factory *self);
