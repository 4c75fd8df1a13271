/* The monotonic clock. */
#ifndef BENCH_SUPPORT_CLOCK_H
#define BENCH_SUPPORT_CLOCK_H

#include <cstdint>

#include <time.h>

namespace bench {

inline double seconds(const timespec &at)
{
    return static_cast<double>(at.tv_sec) + static_cast<double>(at.tv_nsec) * 1e-9;
}

inline double now_seconds()
{
    timespec now = {};
    clock_gettime(CLOCK_MONOTONIC, &now);
    return seconds(now);
}

/* All processes of a machine share this clock. */
inline int64_t now_ns()
{
    timespec now = {};
    clock_gettime(CLOCK_MONOTONIC, &now);
    return static_cast<int64_t>(now.tv_sec) * 1000000000 + now.tv_nsec;
}

inline void pause_ms(long span)
{
    timespec left = {span / 1000, span % 1000 * 1000000};
    nanosleep(&left, nullptr);
}

}  // namespace bench

#endif /* BENCH_SUPPORT_CLOCK_H */
