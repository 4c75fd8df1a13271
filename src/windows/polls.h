/* Waits for sockets on Windows, and makes the pairs of sockets that end such a wait. */
#pragma once
#include "base/config.h"
#include "base/kernel.h"
#include "base/threads.h"
#include "base/numbers.h"
#include "base/system.h"
#include "windows/sockets.h"

#define DLOCKI_POLL_MAX (2 * DLOCKI_NODES_MAX + 3)   /* links and wakers */
#define DLOCKI_WAIT_MAX_MS 1000   /* time-outs stand still while the machine sleeps */
#define DLOCKI_PAIR_MS 5000       /* for a connection on loopback */

/* A select() in progress. Winsock forbids closing a socket that another thread is using, so the
 * last poll that has the socket closes it. */
typedef struct dlocki_poll {
    struct dlocki_poll *next;
    const dlocki_pollfd *fds;
    int count;
    bool closes[DLOCKI_POLL_MAX];
} dlocki_poll;

/* The polls of one factory. The context of the system calls begins with this. */
typedef struct dlocki_polls {
    dlocki_mutex mutex;
    dlocki_poll *first;
} dlocki_polls;

/* The caller holds the mutex. */
static void dlocki_close_unless_polled(const dlocki_polls *polls, int fd)
{
    for (dlocki_poll *poll = polls->first; poll != NULL; poll = poll->next) {
        for (int i = 0; i < poll->count; i++) {
            if (poll->fds[i].fd == fd) {
                poll->closes[i] = true;
                return;
            }
        }
    }

    (void)closesocket((SOCKET)fd);
}

static void dlocki_poll_begin(dlocki_polls *polls, dlocki_poll *poll, const dlocki_pollfd *fds,
                              int count)
{
    memset(poll, 0, sizeof *poll);
    poll->fds = fds;
    poll->count = count;

    dlocki_mutex_lock(&polls->mutex);
    poll->next = polls->first;
    polls->first = poll;
    dlocki_mutex_unlock(&polls->mutex);
}

static void dlocki_poll_end(dlocki_polls *polls, const dlocki_poll *poll)
{
    dlocki_poll **at = &polls->first;
    dlocki_mutex_lock(&polls->mutex);

    while (*at != poll) {
        at = &(*at)->next;
    }
    *at = poll->next;

    for (int i = 0; i < poll->count; i++) {
        if (poll->closes[i]) {
            dlocki_close_unless_polled(polls, poll->fds[i].fd);
        }
    }
    dlocki_mutex_unlock(&polls->mutex);
}

/* An fd_set that the program's FD_SETSIZE does not limit. */
typedef struct dlocki_sockets {
    u_int count;
    SOCKET list[DLOCKI_POLL_MAX];
} dlocki_sockets;

/* Returns NULL for an empty set, which select() would reject. */
static fd_set *dlocki_sockets_fill(dlocki_sockets *set, const dlocki_pollfd *fds, int count,
                                   short events)
{
    set->count = 0;
    for (int i = 0; i < count; i++) {
        if (fds[i].fd >= 0 && (fds[i].events & events) != 0) {
            set->list[set->count++] = (SOCKET)fds[i].fd;
        }
    }
    return set->count > 0 ? (fd_set *)(void *)set : NULL;
}

static int dlocki_sockets_event(const dlocki_sockets *set, int fd, int event)
{
    for (u_int i = 0; i < set->count; i++) {
        if (set->list[i] == (SOCKET)fd) {
            return event;
        }
    }
    return 0;
}

/* Not WSAPoll: before Windows 10 version 2004, it does not report a failed connect. A long wait
 * ends early, so that the caller reads the clock soon after the machine has slept. */
static int dlocki_wait_fds(void *context, dlocki_pollfd *fds, int count, int timeout_ms)
{
    dlocki_sockets sets[3];
    fd_set *reads = dlocki_sockets_fill(&sets[0], fds, count, POLLIN);
    fd_set *writes = dlocki_sockets_fill(&sets[1], fds, count, POLLOUT);
    fd_set *failures = dlocki_sockets_fill(&sets[2], fds, count, POLLOUT);
    int span_ms = timeout_ms < DLOCKI_WAIT_MAX_MS ? timeout_ms : DLOCKI_WAIT_MAX_MS;
    struct timeval span;
    dlocki_poll poll;
    int ready;

    if (reads == NULL && writes == NULL) {   /* select() needs a socket */
        Sleep((DWORD)dlocki_most(span_ms, 0));
        return 0;
    }

    span.tv_sec = span_ms / 1000;
    span.tv_usec = span_ms % 1000 * 1000;
    dlocki_poll_begin((dlocki_polls *)context, &poll, fds, count);
    ready = select(0, reads, writes, failures, timeout_ms < 0 ? NULL : &span);
    if (ready < 0) {
        ready = -dlocki_errno_of(WSAGetLastError());
    }
    dlocki_poll_end((dlocki_polls *)context, &poll);
    if (ready < 0 && timeout_ms != 0) {
        dlocki_nap();   /* usually a socket was closed just before; a lasting error must not spin */
    }

    for (int i = 0; i < count; i++) {
        int events = dlocki_sockets_event(&sets[0], fds[i].fd, POLLIN) |
                     dlocki_sockets_event(&sets[1], fds[i].fd, POLLOUT) |
                     dlocki_sockets_event(&sets[2], fds[i].fd, POLLERR);
        fds[i].revents = (short)(ready > 0 ? events : 0);
    }
    return ready;
}

/* --- wakers: TCP on loopback, because a firewall that drops UDP would lose wake-ups silently */

static bool dlocki_pair_await(void *context, int fd, short events, int64_t until)
{
    dlocki_pollfd entry = {fd, events, 0};
    while (dlocki_wait_fds(context, &entry, 1, DLOCKI_WAIT_MAX_MS) == 0 &&
           dlocki_now(context) < until) {
    }
    return entry.revents == events;
}

/* Accepts the connection of `writer`. Any other program could connect to the listener too. */
static int dlocki_pair_accept(void *context, int listener, int writer)
{
    int64_t until = dlocki_plus(dlocki_now(context), DLOCKI_PAIR_MS);
    struct sockaddr_in ours;
    int size = sizeof ours;
    if (!dlocki_pair_await(context, writer, POLLOUT, until) ||
        getsockname((SOCKET)writer, (struct sockaddr *)&ours, &size) != 0) {
        return -ECONNREFUSED;
    }

    while (dlocki_pair_await(context, listener, POLLIN, until)) {
        struct sockaddr_in peer;
        int fd = dlocki_socket_adopt(accept((SOCKET)listener, (struct sockaddr *)&peer, &size));
        if (fd < 0) {
            return fd;
        }

        const bool is_writer =
            peer.sin_port == ours.sin_port && peer.sin_addr.s_addr == ours.sin_addr.s_addr;
        if (is_writer) {
            return fd;
        }
        (void)closesocket((SOCKET)fd);
    }
    return -ETIMEDOUT;
}

/* Returns a listener on a free port of 127.0.0.1, and its address. */
static int dlocki_pair_listen(dlocki_address *address)
{
    struct sockaddr_in any;
    int fd = dlocki_socket(AF_INET);
    if (fd < 0) {
        return fd;
    }

    memset(&any, 0, sizeof any);
    any.sin_family = AF_INET;
    any.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address->length = sizeof address->at;

    dlocki_option(fd, SOL_SOCKET, (int)SO_EXCLUSIVEADDRUSE, 1);
    if (bind((SOCKET)fd, (struct sockaddr *)&any, sizeof any) != 0 || listen((SOCKET)fd, 8) != 0 ||
        getsockname((SOCKET)fd, (struct sockaddr *)&address->at, &address->length) != 0) {
        return dlocki_socket_fail((SOCKET)fd);
    }
    return fd;
}

static int dlocki_wake_pair(void *context, int fds[2])
{
    dlocki_address address;
    int listener;
    memset(&address, 0, sizeof address);
    listener = dlocki_pair_listen(&address);
    if (listener < 0) {
        return listener;
    }

    fds[1] = dlocki_connect(context, &address);
    if (fds[1] < 0) {
        (void)closesocket((SOCKET)listener);
        fds[0] = fds[1];
        return fds[1];
    }

    fds[0] = dlocki_pair_accept(context, listener, fds[1]);
    (void)closesocket((SOCKET)listener);
    if (fds[0] < 0) {
        (void)closesocket((SOCKET)fds[1]);
        return fds[0];
    }

    dlocki_option(fds[1], SOL_SOCKET, SO_KEEPALIVE, 0);
    dlocki_abort(context, fds[1]);   /* so that the port is free again right after the close */
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): a socket is a handle */
    (void)SetHandleInformation((HANDLE)(SOCKET)fds[0], HANDLE_FLAG_INHERIT, 0);
    return 0;
}
