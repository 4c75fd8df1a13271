/* The clock of all deadlines in the command. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE   /* for CLOCK_BOOTTIME */
#endif
#include "cli/base/command.h"

#include <time.h>

int64_t clock_ms(void)
{
    struct timespec now;
#if defined(__APPLE__)
    clock_gettime(CLOCK_MONOTONIC_RAW, &now);
#elif defined(CLOCK_BOOTTIME)
    clock_gettime(CLOCK_BOOTTIME, &now);
#else
    clock_gettime(CLOCK_MONOTONIC, &now);
#endif
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}
