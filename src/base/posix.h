/* The clock, randomness, names and wake-ups that Linux, macOS and FreeBSD have in common. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "base/descriptors.h"

#define DLOCKI_NO_WAKER "The system allows neither eventfd nor socketpair."
#define dlocki_nap() (void)poll(NULL, 0, 1)
#define dlocki_network_begin() true
#define dlocki_network_end() ((void)0)
/* getaddrinfo says "no such name" even if it is out of descriptors. */
#define dlocki_lookup_sets_errno(failed) \
    ((failed) == EAI_SYSTEM || errno == EMFILE || errno == ENFILE)

/* DLOCKI_CLOCK keeps running during suspend, as the server's clock does. */
static inline bool dlocki_clock_read(struct timespec *at)
{
    return clock_gettime(DLOCKI_CLOCK, at) == 0 || clock_gettime(CLOCK_MONOTONIC, at) == 0;
}

static int64_t dlocki_now(void *context)
{
    struct timespec at;
    (void)context;

    if (!dlocki_clock_read(&at)) {
        return DLOCKI_NEVER;   /* without a clock, every lease counts as expired */
    }
    return (int64_t)at.tv_sec * 1000 + (int64_t)at.tv_nsec / 1000000;
}

/* The same clock in its finest unit, or 0. */
static uint64_t dlocki_ticks(void)
{
    struct timespec at;
    return dlocki_clock_read(&at) ? (uint64_t)at.tv_sec * 1000000000 + (uint64_t)at.tv_nsec : 0;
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
static bool dlocki_random_system(unsigned char *bytes, size_t count)
{
    while (count > 0) {
#ifdef DLOCKI_BSD
        size_t piece = count < 256 ? count : 256;   /* the limit of getentropy */
        ssize_t got = getentropy(bytes, piece) == 0 ? (ssize_t)piece : -1;
#elif defined(DLOCKI_NO_GETRANDOM)
        ssize_t got = 0;   /* only the device is left */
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
