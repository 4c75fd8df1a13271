#define _GNU_SOURCE
#include "stress/any/stage/process.h"

#include "tests/harness/servers/servers.h"

#include <dirent.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#define ORPHAN_MARK "DLOCK_STRESS_ANY"

enum { INPUT, OUTPUT, ERRORS, LIFELINE, PIPES };
enum { READ_END, WRITE_END };
enum { ANY_SESSION = -1, GROUPS_MAX = 64 };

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

static bool kernel_lists_children(void)
{
    return access("/proc/thread-self/children", R_OK) == 0;
}

/* A search of all processes could find a daemon in the user's session that has got the pipes. */
void process_locate(struct process *process)
{
    if (process->inner == 0 && kernel_lists_children()) {
        process_find(ANY_SESSION, note_inner_session, process);
    }
}

struct groups {
    pid_t ids[GROUPS_MAX];
    int count;
};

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
static struct groups signal_groups(const struct process *process, int number)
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

/* The next process or thread in a directory of /proc, or 0. */
static pid_t next_id(DIR *directory)
{
    for (struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        if (isdigit((unsigned char)entry->d_name[0])) {
            return atoi(entry->d_name);
        }
    }
    return 0;
}

/* The text must be all zeros. It stays empty after a failure. */
static void read_at(DIR *directory, const char *path, char *text, size_t size)
{
    int fd = openat(dirfd(directory), path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)!read(fd, text, size - 1);
        close(fd);
    }
}

/* A thread or process that has just ended counts as busy, because it may have woken another. */
static bool thread_is_busy(DIR *threads, pid_t id)
{
    char path[32];
    char line[128] = "";
    snprintf(path, sizeof path, "%d/stat", id);
    read_at(threads, path, line, sizeof line);
    const char *name_end = strrchr(line, ')');
    return name_end == NULL || name_end[2] == 'R' || name_end[2] == 'D';
}

static DIR *open_threads(pid_t pid)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/task", pid);
    return opendir(path);
}

static bool is_busy(void *user, pid_t pid)
{
    (void)user;
    DIR *threads = open_threads(pid);
    if (threads == NULL) {
        return true;
    }
    bool busy = false;
    for (pid_t id; !busy && (id = next_id(threads)) != 0;) {
        busy = thread_is_busy(threads, id);
    }
    closedir(threads);
    return busy;
}

struct search {
    pid_t session;
    bool (*is_wanted)(void *user, pid_t pid);
    void *user;
};

static bool belongs(const struct search *search, pid_t pid)
{
    /* A new child may not have made its session yet. */
    return search->session == ANY_SESSION || pid == search->session ||
           getsid(pid) == search->session;
}

static bool search_children(const struct search *search, pid_t parent)
{
    DIR *threads = open_threads(parent);
    bool found = false;
    for (pid_t id; threads != NULL && !found && (id = next_id(threads)) != 0;) {
        char path[32];
        char children[4096] = "";
        snprintf(path, sizeof path, "%d/children", id);
        read_at(threads, path, children, sizeof children);

        char *at = children;
        for (pid_t pid; !found && (pid = (pid_t)strtol(at, &at, 10)) > 0;) {
            found = belongs(search, pid) &&
                    (search->is_wanted(search->user, pid) || search_children(search, pid));
        }
    }
    if (threads != NULL) {
        closedir(threads);
    }
    return found;
}

static bool search_all(const struct search *search)
{
    DIR *all = opendir("/proc");
    bool found = all == NULL;
    for (pid_t pid; !found && (pid = next_id(all)) != 0;) {
        found = belongs(search, pid) && search->is_wanted(search->user, pid);
    }
    if (all != NULL) {
        closedir(all);
    }
    return found;
}

static bool is_our_child(pid_t pid)
{
    siginfo_t info;
    return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
}

/* A search of all processes would cost each run as much as all runs have processes. This process
 * is a subreaper, so even a worker's daemons are below it. Some kernels do not list children. */
bool process_find(pid_t session, bool (*is_wanted)(void *user, pid_t pid), void *user)
{
    const struct search search = {session, is_wanted, user};
    if (!kernel_lists_children()) {
        return search_all(&search);
    }

    /* The leader of an inner session may be the child of another session. */
    bool is_nested = session > 0 && getsid(session) == session && !is_our_child(session);
    return (is_nested && (is_wanted(user, session) || search_children(&search, session))) ||
           search_children(&search, getpid());
}

bool process_is_busy(pid_t session)
{
    return process_find(session, is_busy, NULL);
}

/* A kernel that does not name a socket's protocol leaves it in doubt. */
static bool may_be_tcp(const char *path)
{
    struct stat status;
    char protocol[32] = "TCP";
    if (stat(path, &status) != 0 || !S_ISSOCK(status.st_mode)) {
        return false;
    }
    getxattr(path, "system.sockprotoname", protocol, sizeof protocol - 1);
    return strstr(protocol, "TCP") != NULL;
}

static bool may_use_tcp(void *user, pid_t pid)
{
    char path[64];
    (void)user;
    snprintf(path, sizeof path, "/proc/%d/fd", pid);
    DIR *fds = opendir(path);
    if (fds == NULL) {
        return kill(pid, 0) == 0;
    }

    bool found = false;
    for (struct dirent *entry; !found && (entry = readdir(fds)) != NULL;) {
        snprintf(path, sizeof path, "/proc/%d/fd/%.20s", pid, entry->d_name);
        found = may_be_tcp(path);
    }
    closedir(fds);
    return found;
}

bool process_may_use_tcp(const struct process *process)
{
    return process_find(process->pid, may_use_tcp, NULL) ||
           (process->inner != 0 && process_find(process->inner, may_use_tcp, NULL));
}

/* This program may have inherited children from a shell. The mark tells them from ours. */
void process_adopt_orphans(void)
{
    char id[16];
    snprintf(id, sizeof id, "%d", getpid());
    setenv(ORPHAN_MARK, id, 1);
    prctl(PR_SET_CHILD_SUBREAPER, 1UL, 0UL, 0UL, 0UL);
}

static bool has_mark(pid_t pid)
{
    char path[32];
    char mark[48];
    snprintf(path, sizeof path, "/proc/%d/environ", pid);
    snprintf(mark, sizeof mark, ORPHAN_MARK "=%d", getpid());
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }

    bool found = false;
    char *variable = NULL;
    for (size_t room = 0; !found && getdelim(&variable, &room, '\0', file) > 0;) {
        found = strcmp(variable, mark) == 0;
    }
    free(variable);
    fclose(file);
    return found;
}

static bool kill_orphan(void *user, pid_t pid)
{
    (void)user;
    return is_our_child(pid) && has_mark(pid) && kill(pid, SIGKILL) == 0 &&
           waitpid(pid, NULL, 0) == pid;
}

/* The children of each orphan become orphans in turn. */
void process_kill_orphans(void)
{
    bool has_proc = access("/proc/self", R_OK) == 0;
    do {
        while (waitpid(-1, NULL, WNOHANG) > 0) {
        }
    } while (has_proc && process_find(ANY_SESSION, kill_orphan, NULL));
}
