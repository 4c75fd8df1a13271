/* The extension dlock._native. dlock/_native.pyi describes what Python sees of it.
 *
 * Python starts each call with a non-blocking function of dlock.h, and keeps the GIL meanwhile. One
 * thread of each factory, the driver, does the rest. It never takes the GIL, so Python cannot delay
 * a renewal. No thread waits for the GIL while it has a factory's mutex.
 *
 * A forked child has no driver, and may have a locked copy of that mutex. So it never uses the
 * mutex, the conditions or the pipes that it has inherited. */
#ifndef NATIVE_H
#define NATIVE_H

#define Py_LIMITED_API 0x03090000
#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "cli/base/library.h"

#include <pthread.h>

/* --- module.c */

/* Python stores functions as void pointers, which ISO C does not allow. */
#define SLOT(function) (__extension__(void *)(function))

/* Recognizes a type by its first slot. False: an exception is set. */
bool require_type(PyObject *object, const PyType_Spec *spec);

PyObject *none(void);
void object_free(PyObject *object);

/* --- block.c */

extern PyType_Spec block_spec;

/* --- password.c */

struct password;

PyObject *password_read(PyObject *module, PyObject *path);

/* Returns NULL without memory. */
struct password *password_open(const char *url, const char *path, const char *first);
void password_close(struct password *password);

/* This is dlock_config.login, and `user` is the struct password. */
void password_login(char *username, char *secret, size_t size, void *user);

/* --- pipe.c */

struct pipe;
extern PyType_Spec pipe_spec;

/* Needs no GIL, and never blocks. */
void pipe_notify(struct pipe *self, const void *handle);

/* --- factory.c */

struct factory {
    PyObject base;
    PyObject *exception_for;
    dlock_factory *locks;
    struct password *password;   /* NULL = there is no password file                     */
    pid_t pid;                   /* of the process that opened it                        */
    int fd;
    bool has_driver;
    pthread_t driver;
    pthread_mutex_t mutex;       /* for the members below, and the results of handles    */
    pthread_cond_t closed;
    bool is_closing;             /* is set with the GIL too, so no call starts afterward */
    bool is_closed;
    struct handle *finished;     /* calls whose callers have yet to be notified          */
};

extern PyType_Spec factory_spec;

/* Raises the exception for a code of dlock.h, and returns NULL. */
PyObject *raise_error(const struct factory *self, int code, const char *text);

bool factory_is_inherited(const struct factory *self);
bool factory_is_usable(const struct factory *self);

/* Starts the driver if there is none. False: an exception is set. */
bool factory_prepare(struct factory *self);

/* --- handle.c */

extern PyType_Spec handle_spec;

/* Notifies the callers of all finished calls. Needs the mutex. */
void handles_notify(struct factory *factory);

#endif /* NATIVE_H */
