/* Counts heap allocations and instructions. It replaces malloc, so only one file of a program may
 * include it. */
#ifndef BENCH_SUPPORT_COUNTERS_H
#define BENCH_SUPPORT_COUNTERS_H

#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <cstring>

#include <hiredis/hiredis.h>
#include <linux/perf_event.h>
#include <sys/syscall.h>
#include <unistd.h>

/* ----------------------------------------------------------------------- heap allocations */

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__) || !defined(__GLIBC__)
#define BENCH_COUNTS_ALLOCATIONS 0
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define BENCH_COUNTS_ALLOCATIONS 0
#endif
#endif
#ifndef BENCH_COUNTS_ALLOCATIONS
#define BENCH_COUNTS_ALLOCATIONS 1
#endif

static uint64_t bench_allocations;

/* The program's own malloc stands before the C library's, for shared libraries too; --wrap would
 * miss what hiredis allocates. What takes aligned memory is not counted: nobody here does. */
#if BENCH_COUNTS_ALLOCATIONS
extern "C" {
void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *old, size_t size);

void *malloc(size_t size) noexcept
{
    __atomic_fetch_add(&bench_allocations, 1, __ATOMIC_RELAXED);
    return __libc_malloc(size);
}

void *calloc(size_t count, size_t size) noexcept
{
    __atomic_fetch_add(&bench_allocations, 1, __ATOMIC_RELAXED);
    return __libc_calloc(count, size);
}

void *realloc(void *old, size_t size) noexcept
{
    __atomic_fetch_add(&bench_allocations, 1, __ATOMIC_RELAXED);
    return __libc_realloc(old, size);
}
}
#endif

namespace bench {

/* Does hiredis's malloc really come here? If not, a count of 0 would say nothing. */
inline bool allocations_are_counted()
{
    uint64_t before = bench_allocations;
    redisReader *reader = redisReaderCreate();
    bool counted = bench_allocations > before;
    redisReaderFree(reader);
    return counted;
}

/* ---------------------------------------------------------------------- user instructions */

/* Instructions of this thread in user space; many virtual machines cannot count them. */
class instructions {
public:
    instructions()
    {
        perf_event_attr what = perf_event_attr();
        what.type = PERF_TYPE_HARDWARE;
        what.size = sizeof what;
        what.config = PERF_COUNT_HW_INSTRUCTIONS;
        what.exclude_kernel = 1;
        what.exclude_hv = 1;
        fd_ =
            static_cast<int>(syscall(SYS_perf_event_open, &what, 0, -1, -1, PERF_FLAG_FD_CLOEXEC));
        errno_ = errno;
    }
    ~instructions()
    {
        if (fd_ >= 0) {
            close(fd_);
        }
    }
    instructions(const instructions &) = delete;
    instructions &operator=(const instructions &) = delete;

    bool available() const { return fd_ >= 0; }
    const char *why_not() const { return strerror(errno_); }

    uint64_t read() const
    {
        uint64_t count = 0;
        return fd_ >= 0 && ::read(fd_, &count, sizeof count) == sizeof count ? count : 0;
    }

private:
    int fd_;
    int errno_;
};

}  // namespace bench

#endif /* BENCH_SUPPORT_COUNTERS_H */
