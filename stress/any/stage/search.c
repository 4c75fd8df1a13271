#include "stress/any/stage/search.h"

#include "stress/any/stage/threads.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

bool kernel_lists_children(void)
{
    return access("/proc/thread-self/children", R_OK) == 0;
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

bool is_our_child(pid_t pid)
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
