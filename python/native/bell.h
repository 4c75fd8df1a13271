/* Lets a thread sleep until a flag is set. On Linux, a condition variable would cost one more
 * system call than a futex. */
#pragma once

#include "objects.h"

#include <pthread.h>
#ifdef __linux__
#include <sys/syscall.h>
#endif

/* Python runs signal handlers only between calls, so a thread waits in steps of this length. */
enum { STEP_MS = 50 };

struct bell {
#ifdef SYS_futex
    _Atomic uint32_t rings;
    _Atomic int sleepers;
#else
    pthread_mutex_t mutex;
    pthread_cond_t condition;
#endif
};

void bell_open(struct bell *self);
void bell_close(struct bell *self);

/* Wakes all threads that wait. Set their flag first. */
void bell_ring(struct bell *self);

/* May return before the flag is set, and a brief wait soon does. */
void bell_wait(struct bell *self, const _Atomic bool *flag, bool is_brief);
