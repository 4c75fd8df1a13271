#include "pipe.h"

#include "process.h"

#include <fcntl.h>
#include <stdatomic.h>

enum { READ_MAX = 512 };

struct pipe {
    PyObject base;
    long process;
    int ends[2];
    atomic_bool has_overflowed;
};

void pipe_notify(struct pipe *self, const void *handle)
{
    if (write(self->ends[1], (const void *)&handle, sizeof handle) < 0) {
        self->has_overflowed = true;

        /* The loop may have emptied the pipe before the flag was set. */
        (void)!write(self->ends[1], (const void *)&handle, sizeof handle);
    }
}

/* A daemon may have closed 0 to 2, and expect to get those numbers again. Returns an errno. */
static int open_ends(int ends[2])
{
    int first[2];
    if (pipe(first) != 0) {
        return errno;
    }

    int error = 0;
    for (int i = 0; i < 2; i++) {
        ends[i] = fcntl(first[i], F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
        if (ends[i] < 0 || fcntl(ends[i], F_SETFL, O_NONBLOCK) != 0) {
            error = errno;
        }
        close(first[i]);
    }
    return error;
}

static PyObject *pipe_new(PyTypeObject *type, PyObject *Py_UNUSED(arguments),
                          PyObject *Py_UNUSED(keywords))
{
    struct pipe *self = (struct pipe *)PyType_GenericAlloc(type, 0);
    if (self == NULL) {
        return NULL;
    }
    self->process = process_number();
    self->ends[0] = -1;
    self->ends[1] = -1;

    int error = open_ends(self->ends);
    if (error != 0) {
        Py_DECREF(self);
        errno = error;
        return PyErr_SetFromErrno(PyExc_OSError);
    }
    return &self->base;
}

/* A forked child may have reused the numbers, so it leaves them open. */
static void pipe_free(PyObject *object)
{
    struct pipe *self = (struct pipe *)object;
    for (int i = 0; i < 2; i++) {
        if (self->ends[i] >= 0 && self->process == process_number()) {
            close(self->ends[i]);
        }
    }
    object_free(object);
}

static PyObject *pipe_fileno(PyObject *object, PyObject *Py_UNUSED(arguments))
{
    return PyLong_FromLong(((struct pipe *)object)->ends[0]);
}

static PyObject *pipe_read(PyObject *object, PyObject *Py_UNUSED(arguments))
{
    struct pipe *self = (struct pipe *)object;
    if (self->process != process_number()) {
        Py_RETURN_NONE;
    }

    char addresses[READ_MAX * sizeof(void *)];
    ssize_t size = read(self->ends[0], addresses, sizeof addresses);
    if (atomic_exchange(&self->has_overflowed, false)) {
        Py_RETURN_NONE;
    }
    return PyBytes_FromStringAndSize(addresses, size > 0 ? size : 0);
}

static PyMethodDef methods[] = {
    {"fileno", pipe_fileno, METH_NOARGS, NULL},
    {"read", pipe_read, METH_NOARGS, NULL},
    {NULL, NULL, 0, NULL},
};

static PyType_Slot slots[] = {
    {Py_tp_new, SLOT(pipe_new)},
    {Py_tp_dealloc, SLOT(pipe_free)},
    {Py_tp_methods, methods},
    {Py_tp_token, Py_TP_USE_SPEC},
    {0, NULL},
};

PyType_Spec pipe_spec = {
    .name = "dlock._native.Pipe",
    .basicsize = sizeof(struct pipe),
    .flags = Py_TPFLAGS_DEFAULT,
    .slots = slots,
};
