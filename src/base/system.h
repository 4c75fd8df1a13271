/* The clock, randomness, wake-ups, epoll and kqueue of the real system. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "base/descriptors.h"

#ifdef _WIN32
#include "windows/system.h"
#else
#define DLOCKI_NO_WAKER "The system allows neither eventfd nor socketpair."
#define dlocki_nap() (void)poll(NULL, 0, 1)
#define dlocki_network_begin() true
#define dlocki_network_end() ((void)0)
/* getaddrinfo says "no such name" even if it is out of descriptors. */
#define dlocki_lookup_sets_errno(failed) \
    ((failed) == EAI_SYSTEM || errno == EMFILE || errno == ENFILE)

/* DLOCKI_CLOCK keeps running during suspend, as the server's clock does. */
static int64_t dlocki_now(void *context)
{
    struct timespec at;
    (void)context;

    if (clock_gettime(DLOCKI_CLOCK, &at) != 0 && clock_gettime(CLOCK_MONOTONIC, &at) != 0) {
        return DLOCKI_NEVER;   /* without a clock, every lease counts as expired */
    }
    return (int64_t)at.tv_sec * 1000 + (int64_t)at.tv_nsec / 1000000;
}

/* A sandbox may forbid getrandom and still have the device. */
static bool dlocki_random_device(unsigned char *bytes, size_t count)
{
    int fd;
    do {
        fd = dlocki_open_to_read("/dev/urandom", 0);
    } while (fd < 0 && errno == EINTR);
    if (fd < 0) {
        return false;
    }

    while (count > 0) {
        ssize_t got = read(fd, bytes, count);
        if (got > 0) {
            bytes += got;
            count -= (size_t)got;
        } else if (got == 0 || errno != EINTR) {
            break;
        }
    }

    (void)close(fd);
    return count == 0;
}

/* Cryptographically secure bytes. Fails rather than use a weaker source. */
static bool dlocki_random(void *context, unsigned char *bytes, size_t count)
{
    (void)context;
    while (count > 0) {
#ifdef DLOCKI_BSD
        size_t piece = count < 256 ? count : 256;   /* the limit of getentropy */
        ssize_t got = getentropy(bytes, piece) == 0 ? (ssize_t)piece : -1;
#else
        ssize_t got = getrandom(bytes, count, 0);
#endif
        if (got > 0) {
            bytes += got;
            count -= (size_t)got;
        } else if (got == 0 || errno != EINTR) {
            return dlocki_random_device(bytes, count);
        }
    }
    return true;
}

static long dlocki_pid(void *context)
{
    (void)context;
    return (long)getpid();
}

#ifdef __linux__
/* glibc, musl and bionic all have this variable, but declare it only on request, or not at all. */
extern const char *dlocki_program __asm__("__progname");
#else
#define dlocki_program getprogname()
#endif

static const char *dlocki_identify(char *host, size_t size)
{
    if (gethostname(host, size - 1) != 0) {
        host[0] = 0;
    }
    host[size - 1] = 0;
    return dlocki_program != NULL ? dlocki_program : "";
}

/* Detects fork() with a page that the kernel zeroes in the child. Process ids are not enough: in
 * containers, parent and child can both be process 1. */
static const int *dlocki_mark_open(void)
{
#if defined(MAP_ANONYMOUS) && defined(MADV_WIPEONFORK)
    size_t size = (size_t)sysconf(_SC_PAGESIZE);
    void *page = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (page == MAP_FAILED) {
        return NULL;
    }

    /* posix_madvise passes unknown advice on to the kernel. qemu-user accepts any advice and
     * follows none: success counts only if invalid advice is refused. */
    if (posix_madvise(page, size, -1) != 0 && posix_madvise(page, size, MADV_WIPEONFORK) == 0) {
        *(int *)page = 1;
        return (const int *)page;
    }

    (void)munmap(page, size);   /* an emulator, or Linux before 4.14: compare process ids */
#endif
    return NULL;
}

static void dlocki_mark_close(const int *mark)
{
    (void)munmap((void *)(uintptr_t)mark, (size_t)sysconf(_SC_PAGESIZE));
}

/* Returns zeroed memory that is never freed, or NULL. It must outlast the program's allocators, and
 * a dlclose() that would unmap a static variable. A mapping also leaves leak checkers quiet. */
static void *dlocki_allocate_for_good(size_t size)
{
#ifdef MAP_ANONYMOUS
    void *page = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (page != MAP_FAILED) {
        return page;
    }
#endif
    return calloc(1, size);
}

/* Wakes the thread that polls this eventfd. Async-signal-safe. The write fails if the counter is
 * full, but the descriptor is then readable already. */
static void dlocki_wake(int fd)
{
    const uint64_t one = 1;
    int kept = errno;
    ssize_t written = write(fd, &one, sizeof one);
    (void)written;
    errno = kept;
}

static void dlocki_drain(int fd)
{
    uint64_t wakes[16];   /* an eventfd returns one sum, a socket returns each wake-up */
    while (read(fd, wakes, sizeof wakes) == (ssize_t)sizeof wakes) {
    }
}

/* poll() fails if a sandbox has lowered RLIMIT_NOFILE below `count`, although the descriptors still
 * work. In that case, sleep for 1 ms and report all of them as ready. */
static int dlocki_wait_fds(void *context, struct pollfd *fds, int count, int timeout_ms)
{
    int ready = poll(fds, (nfds_t)count, timeout_ms);
    (void)context;

    if (ready < 0 && errno == EINVAL) {
        (void)poll(fds, 0, timeout_ms != 0);
        for (ready = 0; ready < count; ready++) {
            fds[ready].revents = fds[ready].fd >= 0 ? fds[ready].events : (short)0;
        }
    }
    return ready >= 0 ? ready : -errno;
}

#ifndef DLOCKI_BSD
/* --- Linux */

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

#else
/* --- macOS and FreeBSD */

#define DLOCKI_STREAM SOCK_STREAM
/* A second kqueue for the timer would add a level of nesting. macOS then refuses to add dlock_fd to
 * a kqueue that is itself polled. */
#define dlocki_timer_open NULL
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
