/* What belongs to the whole process: noticing a fork, and closing the factories at the exit.
 * These variables change only with the GIL, or after the interpreter has stopped. */
#include "native.h"

static struct factory *driven;   /* the factories that have a driver */
static bool has_exit_hook;

/* A fork in C runs no hook, and getpid() is a system call. */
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

bool process_is_exiting(void)
{
    return !Py_IsInitialized();
}

/* Python's own exit handlers would be too early: daemon threads and other handlers still run. */
static void close_factories(void)
{
    for (struct factory *each = driven; each != NULL; each = each->next) {
        if (!factory_is_inherited(each)) {
            driver_stop(each);
        }
    }

    for (; driven != NULL; driven = driven->next) {
        if (!factory_is_inherited(driven)) {
            driver_join(driven);
        }
    }
    has_exit_hook = false;   /* the program may start another interpreter */
}

void process_add(struct factory *factory)
{
    factory->next = driven;
    driven = factory;

    /* Python has room for only 32 hooks. C's would not run after an unhandled Ctrl-C. */
    if (!has_exit_hook) {
        has_exit_hook = Py_AtExit(close_factories) == 0 || atexit(close_factories) == 0;
    }
}

void process_remove(const struct factory *factory)
{
    for (struct factory **at = &driven; *at != NULL; at = &(*at)->next) {
        if (*at == factory) {
            *at = factory->next;
            return;
        }
    }
}
