/* System calls that fail on order, and a copy of the library that uses them. */

enum { DEVICE = 4242, STEPS_MAX = 12 };

/* What one call does: so many bytes, or the errno; ALL: as many as are wanted. */
enum { ALL = 1 << 20 };

typedef struct source {
    int steps[STEPS_MAX];   /* bytes if >= 0, else -errno; the last one is repeated */
    int count;
    int at;
    int calls;
} source;

static struct {
    bool on;   /* off: the real calls */
    source getrandom;
    source open;
    source read;
    int closes;
    int opened;
    unsigned flags_wrong;
    unsigned char next;   /* the bytes are numbered, whoever gives them */
} fake;

static struct {
    bool on;
    int fails;   /* that many calls */
    int calls;
    clockid_t asked[4];
    struct timespec at;
} fake_time;

static int step(source *of)
{
    int value = of->count > 0 ? of->steps[of->at] : -ENOSYS;
    of->calls++;
    if (of->at + 1 < of->count) {
        of->at++;
    }
    return value;
}

static ssize_t give(source *of, unsigned char *bytes, size_t count)
{
    int value = step(of);
    size_t i;
    if (value < 0) {
        errno = -value;
        return -1;
    }
    count = (size_t)value < count ? (size_t)value : count;
    for (i = 0; i < count; i++) {
        bytes[i] = ++fake.next;
    }
    return (ssize_t)count;
}

static ssize_t fake_getrandom(void *bytes, size_t count, unsigned flags)
{
    if (!fake.on) {
        return getrandom(bytes, count, flags);
    }
    fake.flags_wrong |= flags;   /* GRND_RANDOM, GRND_NONBLOCK: not asked for */
    return give(&fake.getrandom, (unsigned char *)bytes, count);
}

/* For a program without standard descriptors. */
static struct {
    int made_low;   /* descriptors that were created as 0, 1 or 2, apart from the plugs */
    int naps;       /* calls of poll() that only sleep */
    int (*plug)(void);         /* replaces the openat() of a plug */
    void (*in_lookup)(void);
} bare;

static int made(int fd)
{
    bare.made_low += fd >= 0 && fd <= 2;
    return fd;
}

static int fake_socket(int family, int type, int protocol)
{
    return made(socket(family, type, protocol));
}

static int fake_socketpair(int family, int type, int protocol, int fds[2])
{
    int failed = socketpair(family, type, protocol, fds);
    (void)made(failed == 0 ? fds[0] : -1);
    return failed;
}

static int fake_poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    if (count == 0) {
        (void)__atomic_add_fetch(&bare.naps, 1, __ATOMIC_RELAXED);
    }
    return poll(fds, count, timeout_ms);
}

static int fake_openat(int directory, const char *path, int flags)
{
    return bare.plug != NULL ? bare.plug() : openat(directory, path, flags);
}

static int fake_open(const char *path, int flags)
{
    int value;
    if (!fake.on) {
        return made(open(path, flags));
    }
    assert_string_equal(path, "/dev/urandom");
    assert_int_equal(flags & O_ACCMODE, O_RDONLY);
    assert_int_equal(flags & O_CLOEXEC, O_CLOEXEC);
    value = step(&fake.open);
    if (value < 0) {
        errno = -value;
        return -1;
    }
    fake.opened++;
    return DEVICE;
}

static ssize_t fake_read(int fd, void *bytes, size_t count)
{
    if (fd != DEVICE) {
        return read(fd, bytes, count);
    }
    return give(&fake.read, (unsigned char *)bytes, count);
}

static int fake_close(int fd)
{
    if (fd != DEVICE) {
        return close(fd);
    }
    fake.closes++;
    errno = EIO;
    return 0;
}

static int fake_clock_gettime(clockid_t clock, struct timespec *at)
{
    if (!fake_time.on) {
        return clock_gettime(clock, at);
    }
    if (fake_time.calls < 4) {
        fake_time.asked[fake_time.calls] = clock;
    }
    fake_time.calls++;
    if (fake_time.fails > 0) {
        fake_time.fails--;
        errno = EPERM;
        return -1;
    }
    *at = fake_time.at;
    return 0;
}

/* Descriptors, sockets, threads, names and texts: one call at a time is made to fail. */
static struct {
    source connect;   /* of a source without steps: the real call */
    source send;
    source recv;
    source epoll_create1;
    source timerfd_create;
    source eventfd;
    source pthread_create;
    source vsnprintf;
    source mmap;
    source posix_madvise;
    int pages;       /* mapped, and not unmapped yet */
    clockid_t timers[2];
    bool resolves;   /* getaddrinfo answers, and with errno, what stands here */
    int answer;
    int says_errno;
    struct addrinfo *list;
} fake_call;

/* What a call that may be made to fail answers; false: it is the real one's turn. */
static bool fakes(source *of, long *answer)
{
    if (of->count == 0) {
        return false;
    }
    *answer = step(of);
    if (*answer < 0) {
        errno = (int)-*answer;
        *answer = -1;
    }
    return true;
}

static int fake_connect(int fd, const struct sockaddr *address, socklen_t length)
{
    long answer;
    return fakes(&fake_call.connect, &answer) ? (int)answer : connect(fd, address, length);
}

static ssize_t fake_send(int fd, const void *bytes, size_t count, int flags)
{
    long answer;
    return fakes(&fake_call.send, &answer) ? (ssize_t)answer : send(fd, bytes, count, flags);
}

static ssize_t fake_recv(int fd, void *bytes, size_t count, int flags)
{
    long answer;
    return fakes(&fake_call.recv, &answer) ? (ssize_t)answer : recv(fd, bytes, count, flags);
}

static int fake_epoll_create1(int flags)
{
    long answer;
    return fakes(&fake_call.epoll_create1, &answer) ? (int)answer : made(epoll_create1(flags));
}

static int fake_timerfd_create(clockid_t clock, int flags)
{
    int calls = fake_call.timerfd_create.calls;
    long answer;
    fake_call.timers[calls < 2 ? calls : 1] = clock;
    return fakes(&fake_call.timerfd_create, &answer) ? (int)answer
                                                     : made(timerfd_create(clock, flags));
}

static int fake_eventfd(unsigned value, int flags)
{
    long answer;
    return fakes(&fake_call.eventfd, &answer) ? (int)answer : made(eventfd(value, flags));
}

static int fake_pthread_create(pthread_t *thread, const pthread_attr_t *how, void *(*body)(void *),
                               void *argument)
{
    long answer;
    return fakes(&fake_call.pthread_create, &answer) ? errno
                                                     : pthread_create(thread, how, body, argument);
}

static int fake_vsnprintf(char *text, size_t size, const char *format, va_list arguments)
    __attribute__((format(printf, 3, 0)));

static int fake_vsnprintf(char *text, size_t size, const char *format, va_list arguments)
{
    long answer;
    int count = vsnprintf(text, size, format, arguments);
    return fakes(&fake_call.vsnprintf, &answer) ? (int)answer : count;
}

static void *fake_mmap(void *where, size_t size, int rights, int flags, int fd, off_t from)
{
    long answer;
    void *page =
        fakes(&fake_call.mmap, &answer) ? MAP_FAILED : mmap(where, size, rights, flags, fd, from);
    fake_call.pages += page != MAP_FAILED;
    return page;
}

static int fake_munmap(void *page, size_t size)
{
    fake_call.pages--;
    return munmap(page, size);
}

/* It answers the errno. */
static int fake_posix_madvise(void *page, size_t size, int advice)
{
    long answer;
    if (!fakes(&fake_call.posix_madvise, &answer)) {
        return posix_madvise(page, size, advice);
    }
    return answer < 0 ? errno : 0;
}

static int fake_getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
                            struct addrinfo **list)
{
    if (bare.in_lookup != NULL) {
        bare.in_lookup();
    }
    if (!fake_call.resolves) {
        return getaddrinfo(host, service, hints, list);
    }
    *list = fake_call.list;
    errno = fake_call.says_errno;
    return fake_call.answer;
}

static void fake_freeaddrinfo(struct addrinfo *list)
{
    if (!fake_call.resolves) {
        freeaddrinfo(list);
        return;
    }
    assert_ptr_equal(list, fake_call.list);
    fake_call.list = NULL;
}

#define getrandom fake_getrandom
#define socket fake_socket
#define socketpair fake_socketpair
#define connect fake_connect
#define send fake_send
#define recv fake_recv
#define epoll_create1 fake_epoll_create1
#define timerfd_create fake_timerfd_create
#define eventfd fake_eventfd
#define pthread_create fake_pthread_create
#define vsnprintf fake_vsnprintf
#define mmap fake_mmap
#define munmap fake_munmap
#define posix_madvise fake_posix_madvise
#define getaddrinfo fake_getaddrinfo
#define freeaddrinfo fake_freeaddrinfo
#define open fake_open
#define openat fake_openat
#define poll fake_poll
#define read fake_read
#define close fake_close
#define clock_gettime fake_clock_gettime
#include "dlock.h"
#include "tests/harness/record.h"
#undef getrandom
#undef socket
#undef socketpair
#undef connect
#undef send
#undef recv
#undef epoll_create1
#undef timerfd_create
#undef eventfd
#undef pthread_create
#undef vsnprintf
#undef mmap
#undef munmap
#undef posix_madvise
#undef getaddrinfo
#undef freeaddrinfo
#undef open
#undef openat
#undef poll
#undef read
#undef close
#undef clock_gettime

/* For the checks of support.h that need the library, too. */
#include "tests/harness/support.h"
