/* Python's interface, and what the types share. Python.h must come before all other headers. */
#pragma once

/* Use no format with '#': if it is compiled for Python 3.13 or later, it fails in earlier ones. */
#define Py_LIMITED_API 0x03090000
#include <Python.h>

#include "cli/base/library.h"

/* Python stores functions as void pointers, which ISO C does not allow. */
#define SLOT(function) (__extension__(void *)(function))

/* Recognizes a type by its first slot. False: an exception is set. */
bool require_type(PyObject *object, const PyType_Spec *spec);

PyObject *none(void);
void object_free(PyObject *object);
