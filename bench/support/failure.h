/* The reason why a benchmark cannot go on. */
#ifndef BENCH_SUPPORT_FAILURE_H
#define BENCH_SUPPORT_FAILURE_H

#include <string>

inline std::string failure;

#endif /* BENCH_SUPPORT_FAILURE_H */
