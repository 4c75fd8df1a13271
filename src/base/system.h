/* Chooses the files for the real system. Adds the waker for systems without eventfd, and mixes the
 * clock into the random bytes. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "base/descriptors.h"

#ifdef _WIN32
#include "windows/system.h"
#else
#include "base/posix.h"
#include "base/linux.h"
#include "base/bsd.h"

static int dlocki_wake_pair(void *context, int fds[2])
{
    const unsigned plugs = dlocki_plug();
    const bool made = socketpair(AF_UNIX, DLOCKI_STREAM, 0, fds) == 0;
    (void)context;

    fds[0] = dlocki_fd_keep(0, made ? fds[0] : -1);
    fds[1] = dlocki_fd_keep(plugs, made ? fds[1] : -1);
    if (fds[0] < 0 || fds[1] < 0) {
        (void)close((int)dlocki_most(fds[0], fds[1]));   /* the other one, if it is open */
        return (int)dlocki_least(fds[0], fds[1]);
    }

    dlocki_socket_prepare(fds[0]);
    dlocki_socket_prepare(fds[1]);
    return 0;
}
#endif

#if defined(DLOCKI_BSD) || defined(_WIN32)   /* only Linux has eventfd */
static int dlocki_wake_fd(void *context)
{
    (void)context;
    return -ENOSYS;
}
#endif

/* Copies of a virtual machine get the same bytes if their kernels do not know that they are copies.
 * But they hardly read the clock at the same tick. */
static bool dlocki_random(void *context, unsigned char *bytes, size_t count)
{
    (void)context;
    if (!dlocki_random_system(bytes, count)) {
        return false;
    }

    uint64_t ticks = dlocki_ticks();
    for (size_t i = 0; i < count && ticks != 0; i++, ticks >>= 8) {
        bytes[i] ^= (unsigned char)ticks;
    }
    return true;
}
