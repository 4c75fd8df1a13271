#include "factory.h"

#include "driver.h"
#include "password.h"
#include "process.h"

/* These change only with the GIL, or after the interpreter has stopped. */
static struct factory *driven;   /* the factories that have a driver */
static bool has_exit_hook;

/* Python's own exit handlers would be too early: daemon threads and other handlers still run. */
static void close_factories(void)
{
    for (struct factory *each = driven; each != NULL; each = each->next) {
        if (!factory_is_inherited(each)) {
            driver_stop(each);
        }
    }

    for (; driven != NULL; driven = driven->next) {
        if (!factory_is_inherited(driven)) {
            driver_join(driven);
        }
    }
    has_exit_hook = false;   /* the program may start another interpreter */
}

static void add_driven(struct factory *factory)
{
    factory->next = driven;
    driven = factory;

    /* Python has room for only 32 hooks. C's would not run after an unhandled Ctrl-C. */
    if (!has_exit_hook) {
        has_exit_hook = Py_AtExit(close_factories) == 0 || atexit(close_factories) == 0;
    }
}

static void remove_driven(const struct factory *factory)
{
    for (struct factory **at = &driven; *at != NULL; at = &(*at)->next) {
        if (*at == factory) {
            *at = factory->next;
            return;
        }
    }
}

/* This runs early, because a finalizer cannot import while the interpreter exits. */
static bool import_exceptions(struct factory *self)
{
    self->exception_for = PyImport_ImportModuleAttrString("dlock._errors", "exception_for");
    return self->exception_for != NULL;
}

PyObject *raise_error(const struct factory *self, int code, const char *text, PyObject *key)
{
    PyObject *error =
        PyObject_CallFunction(self->exception_for, "isO", code, text, key != NULL ? key : Py_None);
    if (error != NULL) {
        PyErr_SetObject((PyObject *)Py_TYPE(error), error);
        Py_DECREF(error);
    }
    return NULL;
}

bool factory_is_usable(const struct factory *self)
{
    return !self->is_closing && !factory_is_inherited(self);
}

bool factory_prepare(struct factory *self)
{
    /* A finalizer could wait forever for the lock of a daemon thread that no longer runs. */
    if (!factory_is_usable(self) || Py_IsFinalizing()) {
        raise_error(self, DLOCK_CANCELLED, "The locks are closed.", NULL);
        return false;
    }
    if (self->has_driver) {
        return true;
    }

    int error = driver_start(self);
    if (error != 0) {
        char text[128];
        snprintf(text, sizeof text, "Cannot start dlock's thread: %s.", strerror(error));
        raise_error(self, DLOCK_UNREACHABLE, text, NULL);
        return false;
    }
    self->has_driver = true;
    add_driven(self);
    return true;
}

/* Each thread that calls this waits until the locks are released. */
static void shut_down(struct factory *self)
{
    if (self->has_driver && !factory_is_inherited(self)) {
        driver_stop(self);
        PyThreadState *state = PyEval_SaveThread();
        driver_join(self);
        PyEval_RestoreThread(state);
    } else if (!self->is_closing) {
        self->is_closing = true;
        factory_close_locks(self);   /* sends nothing */
    }
}

static bool open_locks(struct factory *self, const char *url, dlock_config config, const char *path,
                       const char *first)
{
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
        raise_error(self, error.code, error.text, NULL);
        return false;
    }
    dlocki_tool_omit_advice(self->locks);

    /* A daemon may close all descriptors before its first lock. To open the factory only then would
     * be too late for the TLS files, if the daemon has changed its directory or its user. */
    dlocki_tool_close_descriptors(self->locks);
    return true;
}

static PyObject *factory_new(PyTypeObject *type, PyObject *arguments, PyObject *Py_UNUSED(keywords))
{
    const char *url;
    int tls_insecure;
    const char *path = NULL;
    const char *first = "";
    if (!PyArg_ParseTuple(arguments, "yp|yy", &url, &tls_insecure, &path, &first)) {
        return NULL;
    }

    struct factory *self = (struct factory *)PyType_GenericAlloc(type, 0);
    if (self == NULL) {
        return NULL;
    }
    self->process = process_number();
    pthread_mutex_init(&self->mutex, NULL);
    pthread_mutex_init(&self->driving, NULL);
    pthread_mutex_init(&self->joining, NULL);

    const dlock_config config = {.tls_insecure = tls_insecure != 0};
    if (!import_exceptions(self) || !open_locks(self, url, config, path, first)) {
        Py_DECREF(self);
        return NULL;
    }
    return &self->base;
}

static void factory_free(PyObject *object)
{
    struct factory *self = (struct factory *)object;
    shut_down(self);
    remove_driven(self);

    bells_free(self->spare_bells, factory_is_inherited(self));
    if (!factory_is_inherited(self)) {
        pthread_mutex_destroy(&self->joining);
        pthread_mutex_destroy(&self->driving);
        pthread_mutex_destroy(&self->mutex);
    }
    Py_XDECREF(self->exception_for);
    object_free(object);
}

static PyObject *factory_close(PyObject *object, PyObject *Py_UNUSED(arguments))
{
    shut_down((struct factory *)object);
    Py_RETURN_NONE;
}

static PyMethodDef methods[] = {
    {"close", factory_close, METH_NOARGS, NULL},
    {NULL, NULL, 0, NULL},
};

static PyType_Slot slots[] = {
    {Py_tp_new, SLOT(factory_new)},
    {Py_tp_dealloc, SLOT(factory_free)},
    {Py_tp_methods, methods},
    {Py_tp_token, Py_TP_USE_SPEC},
    {0, NULL},
};

PyType_Spec factory_spec = {
    .name = "dlock._native.Factory",
    .basicsize = sizeof(struct factory),
    .flags = Py_TPFLAGS_DEFAULT,
    .slots = slots,
};
