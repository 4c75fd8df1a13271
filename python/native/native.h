/* The extension dlock._native. dlock/_native.pyi describes what Python sees of it.
 *
 * Python starts each call with a non-blocking function of dlock.h, and keeps the GIL meanwhile. One
 * thread of each factory, the driver, does the rest. It never takes the GIL, so Python cannot delay
 * a renewal. A thread that starts a blocking call may briefly stand in for the driver. No thread
 * waits for the GIL while it has one of a factory's mutexes.
 *
 * A forked child has no driver, and may have locked copies of those mutexes. So it never uses the
 * mutexes, the bells or the pipes that it has inherited. */
#ifndef NATIVE_H
#define NATIVE_H

/* Use no format with '#': if it is compiled for Python 3.13 or later, it fails in earlier ones. */
#define Py_LIMITED_API 0x03090000
#include <Python.h>

#include "cli/base/library.h"

#include <pthread.h>
#ifdef __linux__
#include <sys/syscall.h>
#endif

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

/* --- bell.c */

/* Python runs signal handlers only between calls, so a thread waits in steps of this length. */
enum { STEP_MS = 50 };

struct bell {
#ifdef SYS_futex
    _Atomic uint32_t rings;
    _Atomic int sleepers;
#else
    pthread_mutex_t mutex;
    pthread_cond_t condition;
#endif
};

void bell_open(struct bell *self);
void bell_close(struct bell *self);

/* Wakes all threads that wait. Set their flag first. */
void bell_ring(struct bell *self);

/* May return before the flag is set, and a brief wait soon does. */
void bell_wait(struct bell *self, const _Atomic bool *flag, bool is_brief);

/* --- factory.c */

/* The handles of a factory share this number of bells. */
enum { BELLS = 64 };

struct factory {
    PyObject base;
    PyObject *exception_for;
    dlock_factory *locks;
    struct password *password;   /* NULL = there is no password file            */
    long process;                /* the number of the process that opened it    */
    unsigned handle_count;
    struct bell bells[BELLS];
    struct factory *next;        /* among the factories that have a driver      */

    int fd;                      /* of dlock_fd()                               */
    int driver_fd;               /* what the driver polls: `fd`, or a set of it */
    bool has_driver;
    pthread_t driver;
    pthread_mutex_t joining;     /* for is_joined                               */
    bool is_joined;

    /* The driver or a stand-in has `driving` while it runs the library or uses these members. */
    pthread_mutex_t driving;
    int cancel_state;            /* that a stand-in had before                  */
    struct keeper *retrying;
    int64_t retry_at;

    /* The mutex protects the members after it, and the results of handles. */
    pthread_mutex_t mutex;
    _Atomic bool is_closing;     /* is set with the GIL too, so no call follows */
    struct handle *finished;     /* calls whose callers have yet to be notified */
};

extern PyType_Spec factory_spec;

/* Raises the exception for a code of dlock.h, and returns NULL. `key` may be NULL. */
PyObject *raise_error(const struct factory *self, int code, const char *text, PyObject *key);

bool factory_is_inherited(const struct factory *self);
bool factory_is_usable(const struct factory *self);

/* Starts the driver if there is none. False: an exception is set. */
bool factory_prepare(struct factory *self);

void factory_close_locks(struct factory *self);

/* --- driver.c */

/* Returns an errno. */
int driver_start(struct factory *self);

/* The first makes the driver release the locks and end, and the second waits for that. Both may be
 * repeated, in any thread. */
void driver_stop(struct factory *self);
void driver_join(struct factory *self);

/* --- stand_in.c */

/* The first sets `driver_fd`. The second may be repeated, and may come without the first. */
void stand_ins_open(struct factory *self);
void stand_ins_close(struct factory *self);

/* If the first returns true, the caller replaces the driver until it calls the third, and must run
 * no Python code. The second does the driver's work until the flag is set, for at most one step. */
bool stand_in_begin(struct factory *self);
void stand_in_drive(struct factory *self, const _Atomic bool *is_done);
void stand_in_end(struct factory *self);

/* --- process.c */

/* Differs from the number of each process from which this one was forked. */
long process_number(void);

/* Have Python's exit handlers run? From then on, only finalizers in this thread run Python code. */
bool process_is_exiting(void);

/* A factory that was added is closed after the interpreter has stopped. */
void process_add(struct factory *factory);
void process_remove(const struct factory *factory);

/* --- handle.c */

/* on_lost receives the address of `lock`, which moves from a handle to a keeper. */
struct grant {
    dlock_lock lock;
    struct handle *watch;    /* is done when the lock is lost or released; NULL = none */
};

struct handle {
    PyObject base;
    struct factory *factory;
    PyObject *key;           /* of an acquire; else NULL                    */
    struct grant grant;
    dlock_info info;
    bool needs_release;
    unsigned bell;           /* an index in the factory's bells             */

    /* These change only with the factory's mutex, or before a call starts. */
    _Atomic bool is_done;
    struct pipe *pipe;       /* of the event loop that waits; NULL = none   */
    struct keeper *keeper;   /* that carries out the call; NULL = none      */
    struct handle *next;     /* in the factory's list of finished calls     */
    bool answer;
    dlock_error error;
    uint64_t fence;
    int32_t seat;
    int64_t finished_at;
};

extern PyType_Spec handle_spec;

/* --- call.c */

/* Stores the result, unless the call was cancelled. Needs the mutex. */
void call_finish(struct handle *self, const dlock_lock *lock, bool answer);

/* Notifies the callers of all finished calls. */
void calls_notify(struct factory *factory);

/* Ends the caller's wait, but not the work of the library or of a keeper. */
void call_cancel(struct handle *self);

/* `pipe` may be NULL. */
void call_set_pipe(struct handle *self, PyObject *pipe);

bool call_is_over(const struct handle *self);

/* --- keeper.c */

/* Starts the call that makes the handle's lock expire at `until`, by clock_ms(). */
bool keeper_start(struct handle *handle, int64_t until, dlock_error *error);

/* Afterwards no keeper uses the handle. Needs the mutex. */
void keeper_detach(struct handle *handle);

/* For the driver: the limit of its poll, the attempts that are due, and the end of all retries. */
int keepers_pause_ms(const struct factory *factory);
void keepers_retry(struct factory *factory);
void keepers_end(struct factory *factory);

#endif /* NATIVE_H */
