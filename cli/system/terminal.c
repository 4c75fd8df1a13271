#include "cli/system/terminal.h"

#include "cli/system/processes.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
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

/* Orphans that the guard could not adopt stay in their group until process 1 reaps them. */
static bool has_only_zombies(pid_t group)
{
    struct process *table;
    size_t count = processes_list(&table);
    size_t members = 0;
    size_t dead = 0;
    for (size_t i = 0; i < count; i++) {
        members += table[i].group == group;
        dead += table[i].group == group && table[i].is_dead;
    }
    free(table);
    return members > 0 && dead == members;
}

bool terminal_is_abandoned(int terminal)
{
    pid_t group = terminal >= 0 ? tcgetpgrp(terminal) : 0;
    return group > 1 && (has_only_zombies(group) || (kill(-group, 0) != 0 && errno == ESRCH));
}

bool terminal_controls_jobs(pid_t pid)
{
    unsigned ignores = processes_find(pid).ignores;
    return (ignores & SIGNAL_BIT(SIGTSTP)) != 0 && (ignores & SIGNAL_BIT(SIGTTOU)) != 0;
}

/* The caller blocks SIGTTOU, which would otherwise stop it if it is in the background. */
void terminal_give(int terminal, pid_t group)
{
    if (terminal >= 0) {
        (void)tcsetpgrp(terminal, group);
    }
}
