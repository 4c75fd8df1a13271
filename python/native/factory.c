/* A factory of dlock.h, and the thread that drives it. */
#include "native.h"

#include <poll.h>
#include <signal.h>

/* This runs early, because a finalizer cannot import while the interpreter exits. */
static bool import_exceptions(struct factory *self)
{
    PyObject *errors = PyImport_ImportModule("dlock._errors");
    if (errors == NULL) {
        return false;
    }

    self->exception_for = PyObject_GetAttrString(errors, "exception_for");
    Py_DECREF(errors);
    return self->exception_for != NULL;
}

PyObject *raise_error(const struct factory *self, int code, const char *text)
{
    PyObject *type = PyObject_CallFunction(self->exception_for, "i", code);
    if (type != NULL) {
        PyErr_SetString(type, text);
        Py_DECREF(type);
    }
    return NULL;
}

bool factory_is_inherited(const struct factory *self)
{
    return self->pid != getpid();
}

bool factory_is_usable(const struct factory *self)
{
    return !self->is_closing && !factory_is_inherited(self);
}

static void close_locks(struct factory *self)
{
    dlock_close(self->locks);
    password_close(self->password);
}

static void *drive(void *user)
{
    struct factory *self = user;
    struct pollfd work = {.fd = self->fd, .events = POLLIN};

    bool is_closing = false;
    while (!is_closing) {
        (void)poll(&work, 1, -1);
        dlock_process(self->locks);

        pthread_mutex_lock(&self->mutex);
        handles_notify(self);
        is_closing = self->is_closing;
        pthread_mutex_unlock(&self->mutex);
    }

    close_locks(self);
    return NULL;
}

/* The driver blocks all signals, which belong to the program. Returns an errno. */
static int start_driver(struct factory *self)
{
    self->fd = dlock_fd(self->locks);
    if (self->fd < 0) {
        return errno;
    }

    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = pthread_create(&self->driver, NULL, drive, self);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error;
}

bool factory_prepare(struct factory *self)
{
    if (!factory_is_usable(self)) {
        raise_error(self, DLOCK_CANCELLED, "The locks are closed.");
        return false;
    }
    if (self->has_driver) {
        return true;
    }

    int error = start_driver(self);
    if (error != 0) {
        char text[128];
        snprintf(text, sizeof text, "Cannot start dlock's thread: %s.", strerror(error));
        raise_error(self, DLOCK_UNREACHABLE, text);
        return false;
    }
    self->has_driver = true;
    return true;
}

/* Each thread that calls this waits until the locks are released. */
static void stop_driver(struct factory *self)
{
    pthread_mutex_lock(&self->mutex);
    bool is_first = !self->is_closing;
    if (is_first) {
        self->is_closing = true;
        dlock_stop(self->locks);   /* wakes the driver */
    }
    pthread_mutex_unlock(&self->mutex);

    PyThreadState *state = PyEval_SaveThread();
    if (is_first) {
        pthread_join(self->driver, NULL);
    }

    pthread_mutex_lock(&self->mutex);
    if (is_first) {
        handles_notify(self);
        self->is_closed = true;
        pthread_cond_broadcast(&self->closed);
    }
    while (!self->is_closed) {
        pthread_cond_wait(&self->closed, &self->mutex);
    }
    pthread_mutex_unlock(&self->mutex);
    PyEval_RestoreThread(state);
}

static void shut_down(struct factory *self)
{
    if (self->has_driver && !factory_is_inherited(self)) {
        stop_driver(self);
    } else if (!self->is_closing) {
        self->is_closing = true;
        close_locks(self);   /* sends nothing */
    }
}

static bool open_locks(struct factory *self, const char *url, const char *path, const char *first)
{
    dlock_config config = DLOCK_INIT;
    if (path != NULL) {
        self->password = password_open(url, path, first);
        if (self->password == NULL) {
            PyErr_NoMemory();
            return false;
        }
        config.login = password_login;
        config.user = self->password;
    }

    dlock_error error;
    self->locks = dlock_open(url, &config, &error);
    if (self->locks == NULL) {
        raise_error(self, error.code, error.text);
        return false;
    }

    dlocki_tool_omit_advice(self->locks);
    return true;
}

static PyObject *factory_new(PyTypeObject *type, PyObject *arguments, PyObject *Py_UNUSED(keywords))
{
    const char *url;
    const char *path = NULL;
    const char *first = "";
    if (!PyArg_ParseTuple(arguments, "y|yy", &url, &path, &first)) {
        return NULL;
    }

    struct factory *self = (struct factory *)PyType_GenericAlloc(type, 0);
    if (self == NULL) {
        return NULL;
    }
    self->pid = getpid();
    pthread_mutex_init(&self->mutex, NULL);
    pthread_cond_init(&self->closed, NULL);

    if (!import_exceptions(self) || !open_locks(self, url, path, first)) {
        Py_DECREF(&self->base);
        return NULL;
    }
    return &self->base;
}

static void factory_free(PyObject *object)
{
    struct factory *self = (struct factory *)object;
    shut_down(self);

    if (!factory_is_inherited(self)) {
        pthread_cond_destroy(&self->closed);
        pthread_mutex_destroy(&self->mutex);
    }
    Py_XDECREF(self->exception_for);
    object_free(object);
}

static PyObject *factory_close(PyObject *object, PyObject *Py_UNUSED(arguments))
{
    shut_down((struct factory *)object);
    return none();
}

static PyMethodDef methods[] = {
    {"close", factory_close, METH_NOARGS, NULL},
    {NULL, NULL, 0, NULL},
};

static PyType_Slot slots[] = {
    {Py_tp_new, SLOT(factory_new)},
    {Py_tp_dealloc, SLOT(factory_free)},
    {Py_tp_methods, methods},
    {0, NULL},
};

PyType_Spec factory_spec = {
    .name = "dlock._native.Factory",
    .basicsize = sizeof(struct factory),
    .flags = Py_TPFLAGS_DEFAULT,
    .slots = slots,
};
