#include "terminal.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

/* Standard input will not do: it may be a file, and Ctrl-C must still work. */
int terminal_open(void)
{
    return open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY);
}

bool terminal_is_of(int terminal, pid_t group)
{
    return terminal >= 0 && tcgetpgrp(terminal) == group;
}

bool terminal_is_abandoned(int terminal)
{
    pid_t group = terminal >= 0 ? tcgetpgrp(terminal) : 0;
    return group > 1 && kill(-group, 0) != 0 && errno == ESRCH;
}

/* The caller blocks SIGTTOU, which would otherwise stop it if it is in the background. */
void terminal_give(int terminal, pid_t group)
{
    if (terminal >= 0) {
        (void)tcsetpgrp(terminal, group);
    }
}
