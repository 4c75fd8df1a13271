/* A handle of dlock.h, with the result of its last call. */
#include "native.h"

/* Python runs signal handlers only between calls, so a thread waits in steps of this length. */
enum { STEP_NS = 50000000, SECOND_NS = 1000000000 };

struct handle {
    PyObject base;
    struct factory *factory;
    dlock_lock lock;
    dlock_info info;
    bool needs_release;

    /* These change only with the factory's mutex, or before a call starts. */
    _Atomic bool is_done;
    pthread_cond_t done;
    struct pipe *pipe;     /* of the event loop that waits; NULL = none */
    struct handle *next;   /* in the factory's list of finished calls   */
    bool answer;
    dlock_error error;
    uint64_t fence;
    int32_t seat;
};

/* ---------------------------------------------------------------------------- the end of a call */

/* The caller is notified later. Otherwise its next call could have to wait for this callback. */
static void on_done(dlock_lock *lock, bool answer, void *user)
{
    struct handle *self = user;
    struct factory *factory = self->factory;

    pthread_mutex_lock(&factory->mutex);
    self->answer = answer;
    self->error = *dlock_why(lock);
    self->fence = dlock_fence(lock);
    self->seat = dlock_seat(lock);
    self->next = factory->finished;
    factory->finished = self;
    pthread_mutex_unlock(&factory->mutex);
}

static void notify(struct handle *self)
{
    self->is_done = true;
    if (self->pipe != NULL) {
        pipe_notify(self->pipe, self);
    }
    pthread_cond_signal(&self->done);
}

void handles_notify(struct factory *factory)
{
    for (struct handle *each = factory->finished; each != NULL; each = each->next) {
        notify(each);
    }
    factory->finished = NULL;
}

static void unlist(struct handle *self)
{
    for (struct handle **at = &self->factory->finished; *at != NULL; at = &(*at)->next) {
        if (*at == self) {
            *at = self->next;
            return;
        }
    }
}

/* Afterwards the driver no longer uses the handle. */
static void abandon(struct handle *self)
{
    self->needs_release = false;
    if (factory_is_inherited(self->factory)) {
        return;
    }
    dlock_abandon(&self->lock);

    pthread_mutex_lock(&self->factory->mutex);
    self->answer = false;
    self->error = (dlock_error){.code = DLOCK_CANCELLED, .text = "The call was cancelled."};
    if (!self->is_done) {
        unlist(self);
        notify(self);
    }
    pthread_mutex_unlock(&self->factory->mutex);
}

/* -------------------------------------------------------------------------- the start of a call */

static PyObject *raise_why(const struct handle *self)
{
    dlock_error error = *dlock_why(&self->lock);
    return raise_error(self->factory, error.code, error.text);
}

static void replace_pipe(struct handle *self, PyObject *pipe)
{
    PyObject *former = (PyObject *)self->pipe;
    Py_XINCREF(pipe);

    pthread_mutex_lock(&self->factory->mutex);
    self->pipe = (struct pipe *)pipe;
    pthread_mutex_unlock(&self->factory->mutex);

    Py_XDECREF(former);
}

static PyObject *handle_acquire(PyObject *object, PyObject *arguments)
{
    struct handle *self = (struct handle *)object;
    const char *key;
    Py_ssize_t length;
    long long wait_ms;
    long long lease_ms;
    int holders;
    const char *label;
    if (!PyArg_ParseTuple(arguments, "y#LLiz", &key, &length, &wait_ms, &lease_ms, &holders,
                          &label) ||
        !factory_prepare(self->factory)) {
        return NULL;
    }

    const dlock_options options = {
        .expiry_ms = lease_ms,
        .wait_ms = wait_ms,
        .key_length = (size_t)length,
        .auto_renew = true,
        .label = label,
        .holders = holders,
    };
    if (!dlock_acquire_start(self->factory->locks, &self->lock, key, &options, on_done, self)) {
        return raise_why(self);
    }
    self->needs_release = true;
    return none();
}

static PyObject *handle_inspect(PyObject *object, PyObject *arguments)
{
    struct handle *self = (struct handle *)object;
    const char *key;
    Py_ssize_t length;
    if (!PyArg_ParseTuple(arguments, "y#", &key, &length) || !factory_prepare(self->factory)) {
        return NULL;
    }

    if (!dlock_inspect_start(self->factory->locks, &self->lock, key, (size_t)length, &self->info,
                             on_done, self)) {
        return raise_why(self);
    }
    return none();
}

static PyObject *handle_release(PyObject *object, PyObject *Py_UNUSED(arguments))
{
    struct handle *self = (struct handle *)object;
    if (!self->needs_release) {
        return PyBool_FromLong(false);
    }
    self->needs_release = false;

    if (factory_is_inherited(self->factory)) {
        return raise_error(self->factory, DLOCK_LOST, "The lock belongs to the parent process.");
    }
    if (self->factory->is_closing) {
        return raise_error(self->factory, DLOCK_LOST,
                           "The lock ended when its Locks object was closed.");
    }

    replace_pipe(self, NULL);
    self->is_done = false;
    if (!dlock_release_start(&self->lock, on_done, self)) {
        return raise_why(self);
    }
    return PyBool_FromLong(true);
}

/* -------------------------------------------------------------------------------------- waiting */

/* A change of the wall clock must not delay Ctrl-C. */
#ifdef __APPLE__
static void condition_open(pthread_cond_t *condition)
{
    pthread_cond_init(condition, NULL);
}

static void wait_one_step(struct handle *self)
{
    const struct timespec step = {.tv_nsec = STEP_NS};
    pthread_cond_timedwait_relative_np(&self->done, &self->factory->mutex, &step);
}
#else
static void condition_open(pthread_cond_t *condition)
{
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(condition, &attributes);
    pthread_condattr_destroy(&attributes);
}

static void wait_one_step(struct handle *self)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += (until.tv_nsec + STEP_NS) / SECOND_NS;
    until.tv_nsec = (until.tv_nsec + STEP_NS) % SECOND_NS;
    pthread_cond_timedwait(&self->done, &self->factory->mutex, &until);
}
#endif

static bool is_over(const struct handle *self)
{
    return self->is_done || factory_is_inherited(self->factory);
}

static PyObject *handle_wait(PyObject *object, PyObject *Py_UNUSED(arguments))
{
    struct handle *self = (struct handle *)object;
    if (!is_over(self)) {
        PyThreadState *state = PyEval_SaveThread();
        pthread_mutex_lock(&self->factory->mutex);
        if (!self->is_done) {
            wait_one_step(self);
        }
        pthread_mutex_unlock(&self->factory->mutex);
        PyEval_RestoreThread(state);
    }
    return PyBool_FromLong(is_over(self));
}

static PyObject *handle_notify_through(PyObject *object, PyObject *pipe)
{
    struct handle *self = (struct handle *)object;
    if (!require_type(pipe, &pipe_spec)) {
        return NULL;
    }

    if (!factory_is_inherited(self->factory)) {
        replace_pipe(self, pipe);
    }
    if (is_over(self)) {
        pipe_notify((struct pipe *)pipe, self);
    }
    return none();
}

static PyObject *handle_is_done(PyObject *object, PyObject *Py_UNUSED(arguments))
{
    return PyBool_FromLong(is_over((struct handle *)object));
}

static bool is_held(const struct handle *self)
{
    return self->needs_release && factory_is_usable(self->factory) &&
           dlock_is_acquired(&self->lock);
}

static PyObject *handle_result(PyObject *object, PyObject *Py_UNUSED(arguments))
{
    struct handle *self = (struct handle *)object;
    if (factory_is_inherited(self->factory)) {
        return raise_error(self->factory, DLOCK_CANCELLED,
                           "The call belongs to the parent process.");
    }
    if (self->needs_release && self->factory->is_closing) {
        return raise_error(self->factory, DLOCK_CANCELLED, "The locks are closed.");
    }
    if (!self->answer && self->error.code != DLOCK_OK) {
        return raise_error(self->factory, self->error.code, self->error.text);
    }

    /* A busy event loop may read the result of an acquire long after the lock was granted. */
    if (self->needs_release && !is_held(self)) {
        return raise_why(self);
    }
    return Py_BuildValue("NKi", PyBool_FromLong(self->answer), (unsigned long long)self->fence,
                         (int)self->seat);
}

/* ----------------------------------------------------------------------------------- the object */

static PyObject *handle_needs_release(PyObject *object, PyObject *Py_UNUSED(arguments))
{
    return PyBool_FromLong(((struct handle *)object)->needs_release);
}

static PyObject *handle_is_held(PyObject *object, PyObject *Py_UNUSED(arguments))
{
    return PyBool_FromLong(is_held((struct handle *)object));
}

static PyObject *handle_is_inherited(PyObject *object, PyObject *Py_UNUSED(arguments))
{
    return PyBool_FromLong(factory_is_inherited(((struct handle *)object)->factory));
}

static PyObject *handle_abandon(PyObject *object, PyObject *Py_UNUSED(arguments))
{
    abandon((struct handle *)object);
    return none();
}

static PyObject *handle_new(PyTypeObject *type, PyObject *arguments, PyObject *Py_UNUSED(keywords))
{
    PyObject *factory;
    if (!PyArg_ParseTuple(arguments, "O", &factory) || !require_type(factory, &factory_spec)) {
        return NULL;
    }

    struct handle *self = (struct handle *)PyType_GenericAlloc(type, 0);
    if (self == NULL) {
        return NULL;
    }
    Py_INCREF(factory);
    self->factory = (struct factory *)factory;
    condition_open(&self->done);
    return &self->base;
}

static void warn_of_drop(bool was_held)
{
    PyObject *type;
    PyObject *value;
    PyObject *traceback;
    PyErr_Fetch(&type, &value, &traceback);

    if (PyErr_WarnFormat(PyExc_RuntimeWarning, 1, "A garbage-collected lock was %s: use `with`.",
                         was_held ? "released" : "lost") != 0) {
        PyErr_WriteUnraisable(NULL);
    }
    PyErr_Restore(type, value, traceback);
}

static void handle_free(PyObject *object)
{
    struct handle *self = (struct handle *)object;
    bool is_dropped = self->needs_release && factory_is_usable(self->factory);
    bool was_held = is_held(self);
    abandon(self);

    if (!factory_is_inherited(self->factory)) {
        pthread_cond_destroy(&self->done);
    }
    Py_XDECREF((PyObject *)self->pipe);
    Py_DECREF(&self->factory->base);
    object_free(object);

    if (is_dropped) {
        warn_of_drop(was_held);
    }
}

static PyMethodDef methods[] = {
    {"acquire", handle_acquire, METH_VARARGS, NULL},
    {"inspect", handle_inspect, METH_VARARGS, NULL},
    {"release", handle_release, METH_NOARGS, NULL},
    {"abandon", handle_abandon, METH_NOARGS, NULL},
    {"wait", handle_wait, METH_NOARGS, NULL},
    {"notify_through", handle_notify_through, METH_O, NULL},
    {"result", handle_result, METH_NOARGS, NULL},
    {"is_done", handle_is_done, METH_NOARGS, NULL},
    {"needs_release", handle_needs_release, METH_NOARGS, NULL},
    {"is_held", handle_is_held, METH_NOARGS, NULL},
    {"is_inherited", handle_is_inherited, METH_NOARGS, NULL},
    {NULL, NULL, 0, NULL},
};

static PyType_Slot slots[] = {
    {Py_tp_new, SLOT(handle_new)},
    {Py_tp_dealloc, SLOT(handle_free)},
    {Py_tp_methods, methods},
    {0, NULL},
};

PyType_Spec handle_spec = {
    .name = "dlock._native.Handle",
    .basicsize = sizeof(struct handle),
    .flags = Py_TPFLAGS_DEFAULT,
    .slots = slots,
};
