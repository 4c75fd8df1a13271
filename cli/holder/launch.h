/* Gives the user's command its variables, and executes it. */
#ifndef LAUNCH_H
#define LAUNCH_H

#include "cli/base/command.h"

/* The lock that the command runs under. */
struct grant {
    const char *owner;
    uint64_t fence;   /* 0 = none  */
    int32_t seat;     /* -1 = none */
    int attempt;      /* 0 = none  */
};

/* Changes this process's environment. False: out of memory. */
bool launch_prepare(const struct settings *settings, const dlock_factory *factory,
                    struct grant grant);

/* Replaces this process with the command, or exits as a shell would. */
void launch(const struct settings *settings) __attribute__((noreturn));

#endif /* LAUNCH_H */
