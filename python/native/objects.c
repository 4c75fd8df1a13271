#include "objects.h"

bool require_type(PyObject *object, PyType_Spec *spec)
{
    if (PyType_GetBaseByToken(Py_TYPE(object), spec, NULL) != 1) {
        PyErr_Format(PyExc_TypeError, "Expected a %s.", spec->name);
        return false;
    }
    return true;
}

void object_free(PyObject *object)
{
    PyTypeObject *type = Py_TYPE(object);
    PyObject_Free(object);
    Py_DECREF(type);
}
