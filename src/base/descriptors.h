/* Keeps dlock's descriptors apart from the program's. */
#pragma once
#include "base/config.h"
#include "base/threads.h"

#ifdef _WIN32   /* sockets have their own numbers, and there is no fork() */
#define dlocki_plug() 0u
#define dlocki_unplug(plugs) ((void)(plugs))
#else
/* A program may close 0, 1 or 2 and still print. So while dlock or the resolver creates a
 * descriptor, a plug occupies each of these numbers that is free: a directory, which can be neither
 * read nor written, opened with flags that no program would combine.
 *
 * Threads share a plug, and its last user closes it. The plugs of a parent process, or of another
 * copy of dlock, have no users here, and are left alone like the program's own descriptors. */
#define DLOCKI_PLUG (O_RDONLY | O_APPEND | O_SYNC)
#define DLOCKI_PLUG_TRIES 200
#define DLOCKI_PLUG_WAIT_MS 1000

/* The mutex is a plain word. It needs no pthread library, and no fork handler that could outlive a
 * dlclose(): a child sees that its parent had locked it. */
typedef struct dlocki_plug_table {
    int locked_by;    /* atomic: a process id; 0 = unlocked  */
    int counted_by;   /* the process whose users are counted */
    int users[STDERR_FILENO + 1];
} dlocki_plug_table;

static dlocki_plug_table dlocki_plugs;

static bool dlocki_plugs_try_lock(void)
{
    const int self = (int)getpid();
    const int holder = dlocki_load(&dlocki_plugs.locked_by);
    if (holder == self || !dlocki_swap(&dlocki_plugs.locked_by, holder, self)) {
        return false;
    }

    /* A forked child has none of the threads that were counted. */
    if (dlocki_plugs.counted_by != self) {
        memset(dlocki_plugs.users, 0, sizeof dlocki_plugs.users);
        dlocki_plugs.counted_by = self;
    }
    return true;
}

static void dlocki_plugs_unlock(void)
{
    dlocki_store(&dlocki_plugs.locked_by, 0);
}

enum { DLOCKI_FD_FREE, DLOCKI_FD_PLUGGED, DLOCKI_FD_TAKEN };

static int dlocki_fd_state(int fd)
{
    const int flags = fcntl(fd, F_GETFL);
    if (flags < 0 && errno == EBADF) {
        return DLOCKI_FD_FREE;
    }

    const bool is_plug = (flags & (O_ACCMODE | DLOCKI_PLUG)) == DLOCKI_PLUG;
    return is_plug ? DLOCKI_FD_PLUGGED : DLOCKI_FD_TAKEN;
}

static bool dlocki_needs_plugs(void)
{
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        if (dlocki_fd_state(fd) != DLOCKI_FD_TAKEN) {
            return true;
        }
    }
    return false;
}

/* Opens plugs until this number is occupied, and returns a bit for each. */
static unsigned dlocki_plugs_open(int fd)
{
    unsigned plugs = 0;

    for (int i = 0; i < DLOCKI_PLUG_TRIES && dlocki_fd_state(fd) == DLOCKI_FD_FREE; i++) {
        /* With open(), TSan would report a race with other threads that use this number. */
        const int made = openat(AT_FDCWD, "/", DLOCKI_PLUG | O_CLOEXEC);
        if (made < 0) {
            break;
        }

        if (made > STDERR_FILENO) {   /* another thread is opening something on that number */
            (void)close(made);
        } else {   /* earlier users no longer count: the program has closed their plug */
            dlocki_plugs.users[made] = 1;
            plugs |= 1u << made;
        }
    }
    return plugs;
}

/* Returns a bit for each plug that the caller now uses. */
static unsigned dlocki_plug(void)
{
    if (!dlocki_needs_plugs()) {
        return 0;
    }

    /* The limit is for a child that has its parent's process id, as in a new container. */
    for (int ms = 0; !dlocki_plugs_try_lock(); ms++) {
        if (ms == DLOCKI_PLUG_WAIT_MS) {
            return 0;
        }
        (void)poll(NULL, 0, 1);
    }

    unsigned plugs = 0;
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        const bool is_shared = dlocki_plugs.users[fd] > 0 && (plugs >> fd & 1) == 0;
        if (is_shared && dlocki_fd_state(fd) == DLOCKI_FD_PLUGGED) {
            dlocki_plugs.users[fd]++;
            plugs |= 1u << fd;
        } else {
            plugs |= dlocki_plugs_open(fd);
        }
    }

    dlocki_plugs_unlock();
    return plugs;
}

/* The last user frees the number, unless the program has replaced the plug with dup2(). */
static void dlocki_plug_leave(int fd)
{
    if (dlocki_plugs.users[fd] == 0) {   /* the program has closed the caller's plug */
        return;
    }

    dlocki_plugs.users[fd]--;
    if (dlocki_plugs.users[fd] == 0 && dlocki_fd_state(fd) == DLOCKI_FD_PLUGGED) {
        (void)close(fd);
    }
}

/* Takes the result of dlocki_plug. Preserves errno. */
static void dlocki_unplug(unsigned plugs)
{
    if (plugs == 0) {
        return;
    }

    const int kept = errno;
    while (!dlocki_plugs_try_lock()) {
        (void)poll(NULL, 0, 1);
    }

    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        if ((plugs >> fd & 1) != 0) {
            dlocki_plug_leave(fd);
        }
    }

    dlocki_plugs_unlock();
    errno = kept;
}

/* Takes the result of a call that creates a descriptor, and returns one above 2, or -1 and errno.
 * A sandbox may have refused the plugs. Or the program, or another copy of dlock, may have freed a
 * number since. */
static int dlocki_fd_raise(unsigned plugs, int fd)
{
    if (fd >= 0 && fd <= STDERR_FILENO) {
        const int low = fd;
        fd = fcntl(low, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
        (void)close(low);
        errno = EMFILE;
    }

    dlocki_unplug(plugs);
    return fd;
}

static int dlocki_open_to_read(const char *path, int flags)
{
    const unsigned plugs = dlocki_plug();
    return dlocki_fd_raise(plugs, open(path, O_RDONLY | O_CLOEXEC | flags));
}

/* A forked child may have reused any number, and fstat() cannot tell two eventfds or epoll sets
 * apart. So dlock signs the open file itself, with two settings for O_ASYNC, which it never uses:
 * the process as the owner, and on Linux a signal that the C library allows no program to use. */
#define DLOCKI_SIGNATURE 32
#ifdef __F_SETSIG   /* glibc has the plain names only with _GNU_SOURCE */
#define DLOCKI_F(name) __F_##name
#else
#define DLOCKI_F(name) F_##name
#endif

/* The same as dlocki_fd_raise, for a descriptor that a factory keeps. Returns it, or -errno. */
static int dlocki_fd_keep(unsigned plugs, int made)
{
    const int fd = dlocki_fd_raise(plugs, made);
    if (fd < 0) {
        return -errno;
    }

    if (fcntl(fd, F_SETOWN, getpid()) == 0) {
#ifndef DLOCKI_BSD
        (void)fcntl(fd, DLOCKI_F(SETSIG), DLOCKI_SIGNATURE);
#endif
    }
    return fd;
}

/* Has dlock signed this descriptor in an ancestor? On Linux the opener's id is not needed, which
 * matters because F_GETOWN returns 0 for a process that has exited or is in another namespace. */
static bool dlocki_fd_is_inherited(int fd, long opener)
{
#ifdef DLOCKI_BSD
    return fcntl(fd, F_GETOWN) == opener;
#else
    (void)opener;
    return fcntl(fd, DLOCKI_F(GETSIG)) == DLOCKI_SIGNATURE && fcntl(fd, F_GETOWN) != getpid();
#endif
}
#endif
