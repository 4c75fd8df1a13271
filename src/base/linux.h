/* What only Linux has: eventfd, epoll, timerfd, and its ways to check and reset a connection. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "base/descriptors.h"

#ifndef DLOCKI_BSD
#define DLOCKI_STREAM (SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC)
#define dlocki_socket_prepare(fd) ((void)(fd))
#define dlocki_set_refresh NULL

/* After close(), the kernel keeps retransmitting for about 15 minutes. Connecting to AF_UNSPEC
 * resets the connection instead, even if a forked child has it open. */
static void dlocki_abort(void *context, int fd)
{
    struct sockaddr nothing;
    (void)context;

    memset(&nothing, 0, sizeof nothing);
    nothing.sa_family = AF_UNSPEC;
    (void)connect(fd, &nothing, sizeof nothing);
}

/* Reads the beginning of struct tcp_info, which strict POSIX mode hides. An acknowledgement resets
 * both counts. A single probe may be a keepalive that has only just been sent. */
static bool dlocki_is_unheard(void *context, int fd)
{
    struct {
        unsigned char state, congestion, retransmits, probes;
    } info = {0, 0, 0, 0};
    socklen_t size = sizeof info;
    (void)context;

    (void)getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size);
    return info.retransmits > 0 || info.probes > 1;
}

static int dlocki_wake_fd(void *context)
{
    const unsigned plugs = dlocki_plug();
    (void)context;
    return dlocki_fd_keep(plugs, eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
}

static int dlocki_set_open(void *context)
{
    const unsigned plugs = dlocki_plug();
    (void)context;
    return dlocki_fd_keep(plugs, epoll_create1(EPOLL_CLOEXEC));
}

/* Adds, changes or removes a descriptor, whether or not it is in the set. */
static int dlocki_set_watch(void *context, int set, int fd, short events)
{
    struct epoll_event event;
    (void)context;

    memset(&event, 0, sizeof event);
    if ((events & POLLIN) != 0) {
        event.events |= EPOLLIN;
    }
    if ((events & POLLOUT) != 0) {
        event.events |= EPOLLOUT;
    }
    event.data.fd = fd;

    if (events == 0) {
        (void)epoll_ctl(set, EPOLL_CTL_DEL, fd, &event);
    } else if (epoll_ctl(set, EPOLL_CTL_MOD, fd, &event) != 0 &&
               epoll_ctl(set, EPOLL_CTL_ADD, fd, &event) != 0) {
        return -errno;
    }
    return 0;
}

static int dlocki_timer_open(void *context)
{
    const unsigned plugs = dlocki_plug();
    int fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    (void)context;
    if (fd < 0 && errno == EINVAL) {   /* an old kernel; the same choice as in dlocki_now */
        fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    }
    return dlocki_fd_keep(plugs, fd);
}

static void dlocki_timer_set(void *context, int timer, int64_t at)
{
    struct itimerspec when;
    (void)context;

    memset(&when, 0, sizeof when);   /* all zero stops it */
    if (at < DLOCKI_NEVER) {
        when.it_value.tv_sec = (time_t)(at / 1000);
        when.it_value.tv_nsec = at > 0 ? (long)(at % 1000) * 1000000 : 1;
    }

    (void)timerfd_settime(timer, TFD_TIMER_ABSTIME, &when, NULL);
}
#endif
