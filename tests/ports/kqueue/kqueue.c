/* A kqueue made of epoll, so that the header's code for macOS can run on Linux. Link it with
 * -Wl,--wrap=close,--wrap=read,--wrap=recv. Where epoll differs, it behaves as macOS does:
 *
 *   - A forked child does not inherit a kqueue, and its number is free there.
 *   - A kqueue stays readable after a socket was read, until kevent checks or deletes that filter.
 *   - kevent consumes a timer that has fired.
 *   - Closing a descriptor deletes its filters, even if a copy of it is open.
 *
 * A descriptor can be in one kqueue, a kqueue has one timer, and kevent never waits. Anything
 * else aborts the program, so that no test passes on behaviour that is not emulated. */
#include "sys/event.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdbool.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

int __real_close(int fd);
ssize_t __real_read(int fd, void *bytes, size_t count);
ssize_t __real_recv(int fd, void *bytes, size_t count, int flags);

enum { FDS_MAX = 4096, READY_MAX = 64 };

/* Both tables are indexed by descriptor. */
static struct queue {
    bool open;
    int timer;
    int stale;   /* an eventfd that counts the stale watches, and so keeps the kqueue readable */
} queues[FDS_MAX];

static struct watch {
    uint32_t events;   /* 0: the descriptor is in no kqueue */
    int queue;
    bool stale;        /* it was readable after kevent last checked it */
} watches[FDS_MAX];

static int watches_end;   /* no descriptor from here on was ever watched */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void lock(void)
{
    (void)pthread_mutex_lock(&mutex);
}

static void unlock(void)
{
    (void)pthread_mutex_unlock(&mutex);
}

static int control(int queue, int operation, int fd, uint32_t events)
{
    return epoll_ctl(queue, operation, fd, &(struct epoll_event){.events = events, .data.fd = fd});
}

static void stale_set(struct watch *watch, bool stale)
{
    eventfd_t one = 1;
    if (stale != watch->stale) {
        int counter = queues[watch->queue].stale;
        (void)(stale ? eventfd_write(counter, one) : eventfd_read(counter, &one));
        watch->stale = stale;
    }
}

static int watch_set(int queue, int fd, uint32_t events)
{
    struct watch *watch = &watches[fd];
    int operation = watch->events == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
    assert(watch->events == 0 || watch->queue == queue);
    if (control(queue, events == 0 ? EPOLL_CTL_DEL : operation, fd, events) != 0) {
        return -1;
    }
    stale_set(watch, watch->stale && (events & EPOLLIN) != 0);
    watch->events = events;
    watch->queue = queue;
    watches_end = fd < watches_end ? watches_end : fd + 1;
    return 0;
}

/* Changes nothing that a parent shares. */
static int queue_close(int queue)
{
    for (int fd = 0; fd < watches_end; fd++) {
        if (watches[fd].queue == queue) {
            watches[fd] = (struct watch){0};
        }
    }
    queues[queue].open = false;
    (void)__real_close(queues[queue].timer);
    (void)__real_close(queues[queue].stale);
    return __real_close(queue);
}

static void in_child(void)
{
    for (int fd = 0; fd < FDS_MAX; fd++) {
        if (queues[fd].open) {
            (void)queue_close(fd);
        }
    }
    unlock();
}

__attribute__((constructor)) static void start(void)
{
    (void)pthread_atfork(lock, unlock, in_child);
}

int kqueue(void)
{
    lock();
    int fd = epoll_create1(EPOLL_CLOEXEC);
    assert(fd < FDS_MAX);
    if (fd >= 0) {
        struct queue *queue = &queues[fd];
        queue->open = true;
        queue->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
        queue->stale = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK | EFD_SEMAPHORE);
        if (control(fd, EPOLL_CTL_ADD, queue->timer, EPOLLIN) != 0 ||
            control(fd, EPOLL_CTL_ADD, queue->stale, EPOLLIN) != 0) {
            (void)queue_close(fd);
            fd = -1;
            errno = EMFILE;
        }
    }
    unlock();
    return fd;
}

static int timer_change(int queue, const struct kevent *change)
{
    struct itimerspec when = {0};
    assert(change->ident == 0);
    if (change->flags != EV_DELETE) {
        assert(change->flags == (EV_ADD | EV_ONESHOT) && change->data >= 0);
        assert(change->fflags == (NOTE_MACH_CONTINUOUS_TIME | NOTE_CRITICAL));
        when.it_value.tv_sec = change->data / 1000;
        when.it_value.tv_nsec = change->data % 1000 * 1000000 + 1;   /* 0 would stop it */
    }
    return timerfd_settime(queues[queue].timer, 0, &when, NULL);
}

static int watch_change(int queue, const struct kevent *change)
{
    uint32_t event = change->filter == EVFILT_READ ? EPOLLIN : EPOLLOUT;
    int fd = (int)change->ident;
    assert(change->filter == EVFILT_READ || change->filter == EVFILT_WRITE);
    assert((change->flags == EV_ADD || change->flags == EV_DELETE) && fd < FDS_MAX);
    if (fd < 0 || (change->flags == EV_DELETE && (watches[fd].events & event) == 0)) {
        errno = fd < 0 ? EBADF : ENOENT;
        return -1;
    }
    uint32_t old = watches[fd].events;
    return watch_set(queue, fd, change->flags == EV_ADD ? old | event : old & ~event);
}

/* Reports one event for each descriptor that is ready. */
static int collect(int queue, struct kevent *events, int room)
{
    struct epoll_event ready[READY_MAX];
    assert(room <= READY_MAX);
    for (int fd = 0; fd < watches_end; fd++) {
        if (watches[fd].queue == queue) {
            stale_set(&watches[fd], false);
        }
    }
    int count = epoll_wait(queue, ready, room, 0);
    for (int i = 0; i < count; i++) {
        if (ready[i].data.fd == queues[queue].timer) {
            events[i] = (struct kevent){.filter = EVFILT_TIMER};
            (void)timer_change(queue, &(struct kevent){.flags = EV_DELETE});
        } else {
            int16_t filter = ready[i].events == EPOLLOUT ? EVFILT_WRITE : EVFILT_READ;
            events[i] = (struct kevent){.ident = (uintptr_t)ready[i].data.fd, .filter = filter};
        }
    }
    return count;
}

int kevent(int fd, const struct kevent *changes, int change_count, struct kevent *events, int room,
           const struct timespec *timeout)
{
    int result;
    lock();
    assert(fd >= 0 && fd < FDS_MAX && queues[fd].open);
    if (change_count == 0) {
        assert(timeout != NULL && timeout->tv_sec == 0 && timeout->tv_nsec == 0);
        result = collect(fd, events, room);
    } else {
        assert(change_count == 1 && room == 0);
        result = (changes->filter == EVFILT_TIMER ? timer_change : watch_change)(fd, changes);
    }
    unlock();
    return result;
}

/* Without this, a child would close whatever has the number of a former kqueue. */
int __wrap_close(int fd)
{
    static _Thread_local int just_closed = -1;
    if (fd < 0 || fd >= FDS_MAX) {
        return __real_close(fd);
    }
    lock();
    if (watches[fd].events != 0) {
        (void)watch_set(watches[fd].queue, fd, 0);
    }
    const bool is_queue = queues[fd].open;
    int result = is_queue ? queue_close(fd) : __real_close(fd);
    assert(result == 0 || fd != just_closed);   /* a kqueue was closed twice */
    just_closed = is_queue ? fd : -1;
    unlock();
    return result;
}

static ssize_t after_read(int fd, ssize_t got)
{
    if (got > 0 && fd < FDS_MAX) {
        lock();
        stale_set(&watches[fd], (watches[fd].events & EPOLLIN) != 0);
        unlock();
    }
    return got;
}

ssize_t __wrap_read(int fd, void *bytes, size_t count)
{
    return after_read(fd, __real_read(fd, bytes, count));
}

ssize_t __wrap_recv(int fd, void *bytes, size_t count, int flags)
{
    return after_read(fd, __real_recv(fd, bytes, count, flags));
}

/* Resets the connection only if its linger time is 0. */
int disconnectx(int fd, uint32_t association, uint32_t connection)
{
    const struct sockaddr nothing = {.sa_family = AF_UNSPEC};
    struct linger linger = {0};
    socklen_t size = sizeof linger;
    assert(association == SAE_ASSOCID_ANY && connection == SAE_CONNID_ANY);
    (void)getsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, &size);
    return linger.l_onoff != 0 && linger.l_linger == 0 ? connect(fd, &nothing, sizeof nothing)
                                                       : shutdown(fd, SHUT_RDWR);
}
