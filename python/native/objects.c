#include "objects.h"

bool require_type(PyObject *object, const PyType_Spec *spec)
{
    PyTypeObject *type = Py_TYPE(object);
    bool matches = PyType_HasFeature(type, Py_TPFLAGS_HEAPTYPE) &&
                   PyType_GetSlot(type, spec->slots[0].slot) == spec->slots[0].pfunc;
    if (!matches) {
        PyErr_Format(PyExc_TypeError, "Expected a %s.", spec->name);
    }
    return matches;
}

/* Py_RETURN_NONE of Python 3.12 counts no reference, which older interpreters need. */
PyObject *none(void)
{
    return Py_BuildValue("");
}

void object_free(PyObject *object)
{
    PyObject *type = (PyObject *)Py_TYPE(object);
    PyObject_Free(object);
    Py_DECREF(type);
}
