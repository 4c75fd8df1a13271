/* Child processes: see children.h. */
#define _GNU_SOURCE
#include "tests/harness/children.h"
#include "tests/harness/cleanup.h"

#include <errno.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>

/* After fork: die with the test program, leave its handlers and its alarm behind. */
static void become_child(pid_t parent)
{
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) {
        _exit(98);
    }
    (void)setpgid(0, 0);
    (void)signal(SIGINT, SIG_DFL);
    (void)signal(SIGTERM, SIG_DFL);
    (void)signal(SIGABRT, SIG_DFL);
}

pid_t child_start(int (*body)(void *argument), void *argument)
{
    struct entry *entry = entry_new();
    pid_t parent = getpid();
    (void)fflush(NULL);
    pid_t pid = fork();
    if (pid < 0) {
        broken("fork: %s", strerror(errno));
    }
    if (pid == 0) {
        become_child(parent);
        _exit(body(argument));
    }
    (void)setpgid(pid, pid);
    entry->pid = pid;
    return pid;
}

int child_wait(pid_t pid)
{
    int status = 0;
    pid_t got = 0;
    do {
        got = waitpid(pid, &status, 0);
    } while (got < 0 && errno == EINTR);
    entry_forget(pid);
    if (got != pid) {
        broken("waitpid: %s", strerror(errno));
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

void child_fail(const char *condition, const char *file, int line)
{
    fprintf(stderr, "%s:%d: in a child: not so: %s\n", file, line, condition);
    _exit(1);
}

void *shared_memory(size_t size)
{
    void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
        broken("mmap: %s", strerror(errno));
    }
    return memory;
}
