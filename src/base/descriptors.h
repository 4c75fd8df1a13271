/* Keeps dlock's descriptors apart from the program's. */
#pragma once
#include "base/config.h"

#ifdef _WIN32   /* sockets have their own numbers, and there is no fork() */
#define dlocki_plug() 0u
#define dlocki_unplug(plugs) ((void)(plugs))
#else
/* A program may close 0, 1 or 2 and still print. So while dlock or the resolver creates a
 * descriptor, a plug occupies each of these numbers that is free: a directory, which can be neither
 * read nor written, opened with flags that no program would combine.
 *
 * Threads share a plug, even between copies of dlock, and its last user closes it. The file offset
 * is their semaphore, because lseek() is atomic and fails rather than go below 0. Each user
 * subtracts a share, so large that it cannot move a file that has just been given the number. */
#define DLOCKI_PLUG (O_RDONLY | O_APPEND | O_SYNC)
#define DLOCKI_PLUG_SHARE (1L << 20)
#define DLOCKI_PLUG_UNUSED (1L << 30)
#define DLOCKI_PLUG_TRIES 200

/* A plug that came through fork() shares its offset with the parent's, and is left alone. */
static bool dlocki_is_plug(int fd, int flags)
{
    const bool matches = (flags & (O_ACCMODE | DLOCKI_PLUG)) == DLOCKI_PLUG;
    const int owner = matches ? fcntl(fd, F_GETOWN) : 0;
    return matches && (owner <= 0 || owner == getpid());
}

/* Returns a bit for each plug that the caller now uses. */
static unsigned dlocki_plug(void)
{
    unsigned plugs = 0;
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        for (int i = 0; i < DLOCKI_PLUG_TRIES && (plugs >> fd & 1) == 0; i++) {
            const int flags = fcntl(fd, F_GETFL);
            const bool is_free = flags < 0 && errno == EBADF;
            /* TSan cannot see the semaphore, and would report a race between open() and close(). */
            const int made = is_free ? openat(AT_FDCWD, "/", DLOCKI_PLUG | O_CLOEXEC) : -1;
            if (made > STDERR_FILENO) {   /* another thread is opening something on that number */
                (void)close(made);
            } else if (made >= 0) {
                (void)fcntl(made, F_SETOWN, getpid());
                (void)lseek(made, DLOCKI_PLUG_UNUSED - DLOCKI_PLUG_SHARE, SEEK_SET);
                plugs |= 1u << made;
            } else if (!dlocki_is_plug(fd, flags)) {
                break;
            } else if (lseek(fd, -DLOCKI_PLUG_SHARE, SEEK_CUR) >= 0) {
                plugs |= 1u << fd;
            } else {   /* the offset is 0 while another thread sets the plug up or closes it */
                (void)poll(NULL, 0, 1);
            }
        }
    }
    return plugs;
}

/* Frees the numbers again, unless the program has replaced a plug with dup2(). Preserves errno. */
static void dlocki_unplug(unsigned plugs)
{
    const int kept = errno;
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        if ((plugs >> fd & 1) != 0 && dlocki_is_plug(fd, fcntl(fd, F_GETFL))) {
            const off_t at = lseek(fd, DLOCKI_PLUG_SHARE, SEEK_CUR);
            if (at < 0 || (at == DLOCKI_PLUG_UNUSED && lseek(fd, -at, SEEK_CUR) == 0)) {
                (void)close(fd);
            }
        }
    }
    errno = kept;
}

/* Takes the result of a call that creates a descriptor, and returns one above 2, or -1 and errno.
 * A sandbox may have refused the plugs, or the program may have freed a number since. */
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
    if (fd >= 0 && fcntl(fd, F_SETOWN, getpid()) == 0) {
#ifndef DLOCKI_BSD
        (void)fcntl(fd, DLOCKI_F(SETSIG), DLOCKI_SIGNATURE);
#endif
    }
    return fd >= 0 ? fd : -errno;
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
