/* Python's interface, and what the types share. Python.h must come before all other headers. */
#pragma once

#include <Python.h>

#include "cli/base/library.h"

/* Python stores functions as void pointers, which ISO C does not allow. */
#define SLOT(function) (__extension__(void *)(function))

/* The spec must be its type's Py_tp_token. False: an exception is set. */
bool require_type(PyObject *object, PyType_Spec *spec);

void object_free(PyObject *object);
