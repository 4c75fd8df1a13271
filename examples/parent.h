/* Ends a child process when its parent dies, even if the parent is killed with KILL. */
#ifndef PARENT_H
#define PARENT_H

#include <signal.h>
#include <stdbool.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#if defined(__linux__) && !defined(PORTABLE_ONLY)
#include <sys/prctl.h>

static void watch_parent(pid_t parent, int number)
{
    (void)parent;
    prctl(PR_SET_PDEATHSIG, (unsigned long)number, 0UL, 0UL, 0UL);
}
#else
/* Without the kernel's help, a third process checks both every 50 ms. It is forked twice, so that
 * the program which the child executes finds no unexpected child of its own. It can outlive both by
 * those 50 ms. */
static void watch_parent(pid_t parent, int number)
{
    const struct timespec pause = {0, 50000000};
    pid_t child = getpid();
    pid_t middle = fork();
    if (middle == 0) {
        setsid();
        if (fork() == 0) {
            /* On macOS getpgid() fails for a zombie, whereas kill() succeeds. */
            while (getpgid(parent) >= 0 && getpgid(child) >= 0) {
                nanosleep(&pause, NULL);
            }
            if (getpgid(child) >= 0) {
                kill(child, number);
            }
        }
        _exit(0);
    }
    if (middle > 0) {
        waitpid(middle, NULL, 0);
    }
}
#endif

/* Call it in the child, which then gets that signal. False: the parent has died already. */
static bool end_with_parent(pid_t parent, int number)
{
    watch_parent(parent, number);
    return getppid() == parent;
}

#endif /* PARENT_H */
