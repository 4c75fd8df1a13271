#include "stress/any/stage/groups.h"

#include "stress/any/stage/search.h"
#include "tests/harness/servers/servers.h"

#include <sys/stat.h>

static bool has_pipe(pid_t pid, int its_fd, int our_fd)
{
    char path[48];
    struct stat its;
    struct stat ours;
    snprintf(path, sizeof path, "/proc/%d/fd/%d", pid, its_fd);
    return stat(path, &its) == 0 && fstat(our_fd, &ours) == 0 && its.st_dev == ours.st_dev &&
           its.st_ino == ours.st_ino;
}

static bool note_inner_session(void *user, pid_t pid)
{
    struct process *process = user;
    pid_t session = getsid(pid);
    bool is_new = session > 1 && session != process->pid && session != getsid(0);
    if (is_new && (has_pipe(pid, STDIN_FILENO, process->input) ||
                   has_pipe(pid, STDOUT_FILENO, lines_fd(&process->output)))) {
        process->inner = session;
    }
    return process->inner != 0;
}

/* A search of all processes could find a daemon in the user's session that has got the pipes. */
void process_locate(struct process *process)
{
    if (process->inner == 0 && kernel_lists_children()) {
        process_find(ANY_SESSION, note_inner_session, process);
    }
}

static bool add_group(void *user, pid_t pid)
{
    struct groups *groups = user;
    pid_t group = getpgid(pid);
    bool is_new = group > 1 && group != getpgrp();   /* a new child is still in our group */
    for (int i = 0; i < groups->count; i++) {
        is_new = is_new && groups->ids[i] != group;
    }
    if (is_new && groups->count < GROUPS_MAX) {
        groups->ids[groups->count++] = group;
    }
    return false;
}

/* The list comes first, because the children of a killed process move. A shell with job control
 * must not see that its child has stopped, so parents stop first, and continue last. */
struct groups signal_groups(const struct process *process, int number)
{
    struct groups groups = {{process->pid}, 1};
    process_find(process->pid, add_group, &groups);
    if (process->inner != 0) {
        process_find(process->inner, add_group, &groups);
    }

    for (int i = 0; i < groups.count; i++) {
        process_signal(groups.ids[number == SIGCONT ? groups.count - 1 - i : i], number);
    }
    return groups;
}

void process_signal_all(const struct process *process, int number)
{
    if (process->pid != 0) {
        signal_groups(process, number);
    }
}
