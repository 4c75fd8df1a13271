/* Clocks, pauses and time limits: see timing.h. */
#define _GNU_SOURCE
#include "tests/harness/timing.h"
#include "tests/harness/cleanup.h"

#include <sys/sysinfo.h>
#include <time.h>

int64_t now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

int64_t cpu_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

void pause_ms(int64_t span)
{
    int64_t end = now_ms() + span;
    for (int64_t left = span; left > 0; left = end - now_ms()) {
        struct timespec rest = {(time_t)(left / 1000), (long)(left % 1000) * 1000000};
        (void)nanosleep(&rest, NULL);
    }
}

int64_t stretched(int64_t limit)
{
    struct sysinfo machine = {0};
    (void)sysinfo(&machine);
    return limit * (1 + (int64_t)(machine.loads[0] >> SI_LOAD_SHIFT) / get_nprocs());
}

void await(const atomic_int *value, int expected)
{
    int64_t end = now_ms() + stretched(20000);
    while (atomic_load(value) != expected) {
        if (now_ms() > end) {
            broken("still %d, not %d", atomic_load(value), expected);
        }
        pause_ms(1);
    }
}

void took(int64_t start, int64_t low, int64_t high, const char *file, int line)
{
    int64_t span = now_ms() - start;
    if (span < low - 2 || span > 2 * high + 500) {
        print_error("took %lld ms, expected %lld to %lld\n", (long long)span, (long long)low,
                    (long long)high);
        _fail(file, line);
    }
}

void watchdog(unsigned seconds)
{
    tidy_prepare();
    (void)alarm((unsigned)stretched(seconds));
}
