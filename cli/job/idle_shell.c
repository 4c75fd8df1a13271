/* See idle_shell.h. */
#include "cli/job/idle_shell.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

/* The shell renames itself, because `killall sh` is not meant for a whole group either. */
void idle_shell_become(const char *name, const char *script)
{
    char *const no_environment[] = {NULL};
    char line[160];
    snprintf(line, sizeof line, "printf %s >/proc/self/comm; %s", name, script);

    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    execle("/bin/sh", "sh", "-c", line, name, (char *)NULL, no_environment);
    _exit(0);
}
