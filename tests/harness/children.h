/* Runs a part of a test in a child process. */
#ifndef SUPPORT_CHILDREN_H
#define SUPPORT_CHILDREN_H

#include "tests/harness/base.h"

/* Runs body in a forked child that dies with us; what it returns is the exit status. */
pid_t child_start(int (*body)(void *argument), void *argument);
/* Exit status, or 128 + signal. */
int child_wait(pid_t pid);

/* Inside a child there is no cmocka: say what was wrong and leave. */
#define child_check(condition) \
    do { \
        if (!(condition)) { \
            child_fail(#condition, __FILE__, __LINE__); \
        } \
    } while (0)
_Noreturn void child_fail(const char *condition, const char *file, int line);

/* Zeroed memory that children share; lives as long as the program. */
void *shared_memory(size_t size);

#endif /* SUPPORT_CHILDREN_H */
