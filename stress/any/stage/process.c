#define _GNU_SOURCE
#include "stress/any/stage/process.h"

#include "stress/any/stage/groups.h"
#include "tests/harness/servers/servers.h"

enum { INPUT, OUTPUT, ERRORS, LIFELINE, PIPES };
enum { READ_END, WRITE_END };

/* PR_SET_PDEATHSIG would reach only the shell. Instead, the kernel kills the whole group when the
 * parent's end of this pipe closes. Scripts reuse low descriptors, so it gets a high one. */
static void die_with_parent(int lifeline)
{
    int fd = fcntl(lifeline, F_DUPFD, 100);
    fcntl(fd, F_SETOWN, -getpid());
    fcntl(fd, F_SETSIG, SIGKILL);
    fcntl(fd, F_SETFL, O_ASYNC);
}

static _Noreturn void become(const char *command, const char *const *variables, int pipes[PIPES][2])
{
    for (; *variables != NULL; variables++) {
        putenv((char *)*variables);
    }
    setsid();
    signal(SIGPIPE, SIG_DFL);
    die_with_parent(pipes[LIFELINE][READ_END]);
    dup2(pipes[INPUT][READ_END], STDIN_FILENO);
    dup2(pipes[OUTPUT][WRITE_END], STDOUT_FILENO);
    dup2(pipes[ERRORS][WRITE_END], STDERR_FILENO);
    execl("/bin/sh", "sh", "-c", command, (char *)NULL);
    _exit(127);
}

bool process_start(struct process *process, const char *command, const char *const *variables)
{
    int pipes[PIPES][2];
    int made = 0;
    while (made < PIPES && pipe2(pipes[made], O_CLOEXEC) == 0) {
        made++;
    }
    prctl(PR_SET_CHILD_SUBREAPER, 1UL, 0UL, 0UL, 0UL);   /* so that process_end can wait for all */
    pid_t pid = made == PIPES ? fork() : -1;
    if (pid == 0) {
        become(command, variables, pipes);
    }
    for (int i = 0; i < made; i++) {
        bool child_writes = i == OUTPUT || i == ERRORS;
        close(pipes[i][child_writes ? WRITE_END : READ_END]);
        if (pid < 0) {
            close(pipes[i][child_writes ? READ_END : WRITE_END]);
        }
    }
    if (pid < 0) {
        return false;
    }
    process->pid = pid;
    process->input = pipes[INPUT][WRITE_END];
    process->lifeline = pipes[LIFELINE][WRITE_END];
    fcntl(process->input, F_SETFL, O_NONBLOCK);
    lines_open(&process->output, pipes[OUTPUT][READ_END]);
    lines_open(&process->errors, pipes[ERRORS][READ_END]);
    return true;
}

int process_end(struct process *process)
{
    int status = 0;
    if (process->pid == 0) {
        return 0;
    }
    process_locate(process);
    struct groups groups = signal_groups(process, SIGKILL);
    close(process->lifeline);
    waitpid(process->pid, &status, 0);
    for (int i = 0; i < groups.count; i++) {
        while (waitpid(-groups.ids[i], NULL, 0) > 0) {
        }
    }
    close(process->input);
    lines_close(&process->output);
    lines_close(&process->errors);
    process->pid = process->inner = 0;
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}
