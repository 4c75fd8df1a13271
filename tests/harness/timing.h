/* Clocks, pauses, and time limits that grow with the load of the machine. */
#ifndef SUPPORT_TIMING_H
#define SUPPORT_TIMING_H

#include "tests/harness/base.h"

/* The shortest lease, wait or timeout within which a test may expect replies from a real server. */
enum { SHORT_MS = 600 };

/* A lease or a wait that outlasts any test. */
enum { AMPLE_MS = 600000 };

/* A time limit for much work, times the number of processes that now share each processor. */
int64_t stretched(int64_t limit);

int64_t now_ms(void);
int64_t cpu_ms(void);                   /* processor time of this process */
void pause_ms(int64_t span);

/* Waits until another thread or process has set it so, for twenty stretched seconds at most. */
void await(const atomic_int *value, int expected);

/* The time since `start` is at least `low` and not much more than `high`. Two milliseconds are
 * granted below for rounding; above, a busy machine gets twice the time and half a second. */
#define assert_took(start, low, high) took((start), (low), (high), __FILE__, __LINE__)
void took(int64_t start, int64_t low, int64_t high, const char *file, int line);

/* The test program fails, with a text, if it runs for longer from now on. The time is stretched. */
void watchdog(unsigned seconds);

#endif /* SUPPORT_TIMING_H */
