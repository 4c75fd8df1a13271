/* The module, and what its types share. No static variable holds a Python object, because a web
 * server may load the module into several interpreters. */
#include "native.h"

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

static bool add_type(PyObject *module, PyType_Spec *spec)
{
    PyObject *type = PyType_FromSpec(spec);
    if (type == NULL) {
        return false;
    }

    bool is_added = PyObject_SetAttrString(module, strrchr(spec->name, '.') + 1, type) == 0;
    Py_DECREF(type);
    return is_added;
}

static int fill(PyObject *module)
{
    bool is_filled = add_type(module, &factory_spec) && add_type(module, &pipe_spec) &&
                     add_type(module, &handle_spec) && add_type(module, &block_spec) &&
                     PyModule_AddIntConstant(module, "VERSION", DLOCK_VERSION) == 0 &&
                     PyModule_AddIntConstant(module, "SHARED", DLOCK_SHARED) == 0 &&
                     PyModule_AddIntConstant(module, "KEY_MAX", DLOCK_KEY_MAX) == 0 &&
                     PyModule_AddIntConstant(module, "HOLDERS_MAX", DLOCK_HOLDERS_MAX) == 0 &&
                     PyModule_AddIntConstant(module, "LABEL_MAX", DLOCKI_TOOL_LABEL_MAX) == 0;
    return is_filled ? 0 : -1;
}

static PyObject *module_process(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(arguments))
{
    return PyLong_FromLong(process_number());
}

PyMODINIT_FUNC PyInit__native(void)
{
    static PyMethodDef functions[] = {
        {"process_number", module_process, METH_NOARGS, NULL},
        {"read_password", password_read, METH_O, NULL},
        {NULL, NULL, 0, NULL},
    };
    static PyModuleDef_Slot slots[] = {{Py_mod_exec, SLOT(fill)}, {0, NULL}};
    static PyModuleDef definition = {
        .m_base = PyModuleDef_HEAD_INIT,
        .m_name = "dlock._native",
        .m_slots = slots,
        .m_methods = functions,
    };

    return PyModuleDef_Init(&definition);
}
