/* What only macOS and FreeBSD have: kqueue, and their options for sockets. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "base/descriptors.h"
#include "base/posix.h"

#ifdef DLOCKI_BSD
#define DLOCKI_STREAM SOCK_STREAM
/* A second kqueue for the timer would add a level of nesting. macOS then refuses to add dlock_fd to
 * a kqueue that is itself polled. */
#define dlocki_timer_open NULL
#define dlocki_is_unheard NULL
#ifdef NOTE_MACH_CONTINUOUS_TIME   /* count sleep, and do not fire late to save power */
#define DLOCKI_TIMER_NOTES (NOTE_MACH_CONTINUOUS_TIME | NOTE_CRITICAL)
#else
#define DLOCKI_TIMER_NOTES 0
#endif

/* macOS cannot set these flags when it creates the socket. */
static void dlocki_socket_prepare(int fd)
{
#ifdef SO_NOSIGPIPE   /* unlike MSG_NOSIGNAL, it also covers write() */
    const int on = 1;
    (void)setsockopt(fd, SOL_SOCKET, SO_NOSIGPIPE, &on, sizeof on);
#endif

    (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
    (void)fcntl(fd, F_SETFL, O_NONBLOCK);
}

/* With a linger time of 0 the last close resets the connection. disconnectx resets it at once, even
 * if a forked child has it open. */
static void dlocki_abort(void *context, int fd)
{
    const struct linger none = {1, 0};
    (void)context;
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &none, sizeof none);
#ifdef SAE_ASSOCID_ANY
    (void)disconnectx(fd, SAE_ASSOCID_ANY, SAE_CONNID_ANY);
#endif
}

static int dlocki_set_open(void *context)
{
    const unsigned plugs = dlocki_plug();
    int fd = dlocki_fd_keep(plugs, kqueue());
    (void)context;
    if (fd >= 0) {
        (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
    }
    return fd;
}

/* Adds or deletes one filter. To delete a filter that is not there is no error. */
static int dlocki_set_filter(int set, int fd, short filter, bool wanted)
{
    struct kevent change;
    EV_SET(&change, (uintptr_t)fd, filter, wanted ? EV_ADD : EV_DELETE, 0, 0, NULL);

    if (kevent(set, &change, 1, NULL, 0, NULL) < 0 && wanted) {
        return -errno;
    }
    return 0;
}

static int dlocki_set_watch(void *context, int set, int fd, short events)
{
    int failed = dlocki_set_filter(set, fd, EVFILT_READ, (events & POLLIN) != 0);
    (void)context;
    if (failed != 0) {
        return failed;
    }

    return dlocki_set_filter(set, fd, EVFILT_WRITE, (events & POLLOUT) != 0);
}

static void dlocki_timer_set(void *context, int set, int64_t at)
{
    (void)dlocki_set_filter(set, 0, EVFILT_TIMER, false);

    if (at < DLOCKI_NEVER) {
        struct kevent change;
        int64_t span_ms = dlocki_most(dlocki_plus(at, -dlocki_now(context)), 0);
        EV_SET(&change, 0, EVFILT_TIMER, EV_ADD | EV_ONESHOT, DLOCKI_TIMER_NOTES, span_ms, NULL);
        (void)kevent(set, &change, 1, NULL, 0, NULL);
    }
}

/* A kqueue stays readable after its sockets were read, until kevent checks them again. That check
 * also consumes a timer that has fired, so such a timer is set again. */
static void dlocki_set_refresh(void *context, int set)
{
    const struct timespec no_wait = {0, 0};
    struct kevent events[16];   /* if more are true, the set stays readable and is checked again */
    int count = kevent(set, NULL, 0, events, (int)(sizeof events / sizeof *events), &no_wait);

    while (count-- > 0) {
        if (events[count].filter == EVFILT_TIMER) {
            dlocki_timer_set(context, set, 0);
        }
    }
}
#endif
