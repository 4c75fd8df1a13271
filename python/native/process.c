#include "process.h"

/* A fork in C runs no hook, and getpid() is a system call. The variables change only with the GIL,
 * or after the interpreter has stopped. */
long process_number(void)
{
    static long number;
    static int *mark;
    static pid_t pid;

    if (number == 0) {
        mark = dlocki_tool_open_fork_mark();
    }
    bool is_same = number != 0 && (mark != NULL ? *mark != 0 : pid == getpid());
    if (is_same) {
        return number;
    }

    if (mark != NULL) {
        *mark = 1;
    }
    pid = getpid();
    return ++number;
}

bool factory_is_inherited(const struct factory *self)
{
    return self->process != process_number();
}
