/* The socket of dlock_fd. Windows has no set of sockets that can itself be polled. So a thread
 * polls the members, and makes that socket readable. It then rests until the work is done. */
#pragma once
#include "base/config.h"
#include "base/threads.h"
#include "base/numbers.h"
#include "base/system.h"
#include "windows/polls.h"

/* The context of one factory's system calls. */
typedef struct dlocki_windows {
    dlocki_polls polls;
    dlocki_mutex mutex;   /* for the rest, which is the set */
    bool has_set;
    bool raised;          /* signal[0] was made readable */
    int signal[2];        /* signal[0] is dlock_fd */
    int waker[2];         /* for the thread */
    dlocki_thread thread;
    int64_t timer_at;
    int count;
    dlocki_pollfd fds[DLOCKI_POLL_MAX];   /* waker[0], then the members */
} dlocki_windows;

#ifdef DLOCK_NO_THREADS
static int dlocki_set_open(void *context)
{
    (void)context;
    return -ENOSYS;
}

#define dlocki_set_watch NULL
#define dlocki_timer_set NULL
#define dlocki_set_refresh NULL
#define dlocki_set_end(windows) ((void)(windows))
#else
/* Reads before it writes, so that loops that wait for an edge get a new one. */
static void dlocki_set_check(dlocki_windows *windows)
{
    const int members = windows->count - 1;
    const bool is_due = dlocki_now(windows) >= windows->timer_at;
    windows->raised =
        is_due || (members > 0 && dlocki_wait_fds(windows, windows->fds + 1, members, 0) > 0);

    dlocki_drain(windows->signal[0]);
    if (windows->raised) {
        dlocki_wake(windows->signal[1]);
    }
}

/* For how long the thread may poll; -1 = until it is woken. */
static int dlocki_set_timeout_ms(dlocki_windows *windows)
{
    if (windows->raised || windows->timer_at == DLOCKI_NEVER) {
        return -1;
    }
    return (int)dlocki_most(0, dlocki_least(windows->timer_at - dlocki_now(windows), INT_MAX));
}

static void *dlocki_set_run(void *context)
{
    dlocki_windows *windows = (dlocki_windows *)context;
    dlocki_pollfd fds[DLOCKI_POLL_MAX];

    dlocki_mutex_lock(&windows->mutex);
    while (windows->has_set) {
        int count = windows->raised ? 1 : windows->count;
        int timeout_ms = dlocki_set_timeout_ms(windows);
        memcpy(fds, windows->fds, (size_t)count * sizeof *fds);

        dlocki_mutex_unlock(&windows->mutex);
        (void)dlocki_wait_fds(windows, fds, count, timeout_ms);
        dlocki_drain(windows->waker[0]);
        dlocki_mutex_lock(&windows->mutex);

        if (!windows->raised) {
            dlocki_set_check(windows);
        }
    }
    dlocki_mutex_unlock(&windows->mutex);
    return NULL;
}

static void dlocki_pair_close(const int fds[2])
{
    (void)closesocket((SOCKET)fds[1]);
    (void)closesocket((SOCKET)fds[0]);
}

static int dlocki_set_open(void *context)
{
    dlocki_windows *windows = (dlocki_windows *)context;
    int failed = dlocki_wake_pair(windows, windows->signal);
    if (failed != 0) {
        return failed;
    }
    failed = dlocki_wake_pair(windows, windows->waker);
    if (failed != 0) {
        dlocki_pair_close(windows->signal);
        return failed;
    }

    windows->has_set = true;
    windows->raised = false;
    windows->timer_at = DLOCKI_NEVER;
    windows->fds[0].fd = windows->waker[0];
    windows->fds[0].events = POLLIN;
    windows->count = 1;

    failed = -dlocki_thread_open(windows, &windows->thread, dlocki_set_run);
    if (failed != 0) {
        windows->has_set = false;
        dlocki_pair_close(windows->waker);
        dlocki_pair_close(windows->signal);
        return failed;
    }
    return windows->signal[0];
}

/* Ends the thread, and closes all of the set's sockets except signal[0]. */
static void dlocki_set_end(dlocki_windows *windows)
{
    dlocki_mutex_lock(&windows->mutex);
    windows->has_set = false;
    dlocki_wake(windows->waker[1]);
    dlocki_mutex_unlock(&windows->mutex);

    dlocki_thread_join(windows->thread);
    dlocki_pair_close(windows->waker);
    (void)closesocket((SOCKET)windows->signal[1]);
}

static int dlocki_set_watch(void *context, int set, int fd, short events)
{
    dlocki_windows *windows = (dlocki_windows *)context;
    int i = 1;
    (void)set;

    dlocki_mutex_lock(&windows->mutex);
    while (i < windows->count && windows->fds[i].fd != fd) {
        i++;
    }

    if (events != 0) {
        DLOCK_ASSERT(i < DLOCKI_POLL_MAX);
        if (i == windows->count) {
            windows->count++;
        }
        windows->fds[i].fd = fd;
        windows->fds[i].events = events;
    } else if (i < windows->count) {
        windows->fds[i] = windows->fds[--windows->count];
    }

    dlocki_wake(windows->waker[1]);
    dlocki_mutex_unlock(&windows->mutex);
    return 0;
}

static void dlocki_timer_set(void *context, int set, int64_t at)
{
    dlocki_windows *windows = (dlocki_windows *)context;
    (void)set;

    dlocki_mutex_lock(&windows->mutex);
    windows->timer_at = at;
    dlocki_wake(windows->waker[1]);
    dlocki_mutex_unlock(&windows->mutex);
}

static void dlocki_set_refresh(void *context, int set)
{
    dlocki_windows *windows = (dlocki_windows *)context;
    bool was_raised;
    (void)set;

    dlocki_mutex_lock(&windows->mutex);
    was_raised = windows->raised;
    dlocki_set_check(windows);
    if (was_raised && !windows->raised) {
        dlocki_wake(windows->waker[1]);
    }
    dlocki_mutex_unlock(&windows->mutex);
}
#endif
