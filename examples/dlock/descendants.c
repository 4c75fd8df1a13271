#include "descendants.h"

#include "command.h"

#include <ctype.h>
#include <dirent.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* descendants_kill() gives up after this number of rounds that found no new process to kill. */
enum { IDLE_ROUNDS = 64 };

enum { NAMESPACES_MAX = 33 };

/* /proc may belong to an outer PID namespace (unshare without --mount-proc). An "id" is a number
 * in /proc, and a "pid" is a number in our namespace, which kill() understands. */
struct process {
    int id;
    int parent_id;
    pid_t pid;
    long long started;   /* in clock ticks since boot; tells a reused id from the earlier process */
    bool is_dead;
    bool is_descendant;
    bool is_killed;
};

/* How this process appears in /proc. */
struct view {
    int id;      /* 0: /proc is missing, or does not show this process */
    int depth;   /* of our PID namespace below that of /proc           */
};

/* ------------------------------------------------------------------------------- reading /proc */

static FILE *open_proc(int id, const char *name)
{
    char path[80];
    snprintf(path, sizeof path, "/proc/%d/%s", id, name);
    return fopen(path, "re");
}

/* The first record of a file that begins with the prefix, to be freed; or NULL. */
static char *read_record(int id, const char *name, int separator, const char *prefix)
{
    FILE *file = open_proc(id, name);
    char *record = NULL;
    size_t size = 0;
    bool found = false;
    if (file == NULL) {
        return NULL;
    }
    while (!found && getdelim(&record, &size, separator, file) > 0) {
        found = strncmp(record, prefix, strlen(prefix)) == 0;
    }
    fclose(file);
    if (!found) {
        free(record);
        return NULL;
    }
    return record;
}

/* The process's number in each of its namespaces, outermost first. Returns how many there are. */
static int read_pids(int id, pid_t pids[NAMESPACES_MAX])
{
    char *line = read_record(id, "status", '\n', "NSpid:");
    char *rest = line != NULL ? line + strlen("NSpid:") : NULL;
    int count = 0;
    while (rest != NULL && count < NAMESPACES_MAX && *rest == '\t') {
        pids[count++] = (pid_t)strtol(rest, &rest, 10);
    }
    free(line);
    return count;
}

static struct view read_view(void)
{
    char link[24] = "";
    pid_t pids[NAMESPACES_MAX];
    int id = readlink("/proc/self", link, sizeof link - 1) > 0 ? atoi(link) : 0;
    int count = read_pids(id, pids);
    if (count == 0) {
        return (struct view){.id = id == getpid() ? id : 0};
    }
    return (struct view){.id = id, .depth = count - 1};
}

/* 0: the process is gone, or lives in an outer namespace. */
static pid_t pid_of(struct view view, int id)
{
    pid_t pids[NAMESPACES_MAX];
    if (view.depth == 0) {
        return id;
    }
    return read_pids(id, pids) > view.depth ? pids[view.depth] : 0;
}

static bool read_process(struct view view, int id, struct process *process)
{
    char *line = read_record(id, "stat", '\0', "");
    const char *name_end = line != NULL ? strrchr(line, ')') : NULL;   /* a name may contain ')' */
    char state = 0;
    int threads = 0;
    *process = (struct process){.id = id, .pid = pid_of(view, id)};
    bool is_read =
        name_end != NULL &&
        sscanf(name_end,
               ") %c %d %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %d %*s %lld",
               &state, &process->parent_id, &threads, &process->started) == 4;
    free(line);
    process->is_dead = state == 'Z' && threads <= 1;   /* Z describes only the main thread */
    return is_read && process->pid > 0;
}

static int compare_ids(const void *one, const void *other)
{
    return ((const struct process *)one)->id - ((const struct process *)other)->id;
}

static void read_table(struct descendants *all, struct view view)
{
    DIR *proc = view.id != 0 ? opendir("/proc") : NULL;
    size_t capacity = 0;
    all->table = NULL;
    all->count = 0;
    if (proc == NULL) {
        return;
    }
    for (const struct dirent *entry; (entry = readdir(proc)) != NULL;) {
        if (all->count == capacity) {
            capacity = 2 * capacity + 256;
            struct process *larger = realloc(all->table, capacity * sizeof *larger);
            if (larger == NULL) {
                break;
            }
            all->table = larger;
        }
        if (isdigit((unsigned char)entry->d_name[0]) &&
            read_process(view, atoi(entry->d_name), &all->table[all->count])) {
            all->count++;
        }
    }
    closedir(proc);
    if (all->count > 0) {
        qsort(all->table, all->count, sizeof *all->table, compare_ids);
    }
}

/* --------------------------------------------------------------------- finding the descendants */

static const struct process *find(const struct descendants *all, int id)
{
    const struct process wanted = {.id = id};
    return all->count > 0 ? bsearch(&wanted, all->table, all->count, sizeof wanted, compare_ids)
                          : NULL;
}

/* The owner is random and new for each lock, so only the command can have passed it on. */
static bool has_our_owner(const struct process *process)
{
    char variable[128];
    snprintf(variable, sizeof variable, "DLOCK_OWNER=%s", getenv("DLOCK_OWNER"));
    char *record = read_record(process->id, "environ", '\0', variable);
    bool found = record != NULL;
    free(record);
    return found;
}

/* dlock may have older children, such as the tee of `dlock KEY COMMAND > >(tee log)`. */
static bool is_older_than_command(const struct descendants *all, const struct process *process)
{
    long long tick = all->started_at * sysconf(_SC_CLK_TCK) / 1000;
    return process->started < tick || (process->started == tick && process->pid < all->command);
}

/* Is the process known to be a descendant, without following its line of parents? */
static bool is_root(const struct descendants *all, struct view view, const struct process *process)
{
    if (all->is_ancestor) {
        return process->parent_id == view.id;
    }
    const struct process *self = find(all, view.id);
    if (self == NULL || process == self || is_older_than_command(all, process)) {
        return false;
    }
    return process->parent_id == view.id ||
           (getppid() == all->dlock && process->parent_id == self->parent_id) ||
           has_our_owner(process);
}

/* A descendant that an earlier scan found stays one, even if it has lost its parent since. */
static void scan(struct descendants *all)
{
    struct descendants earlier = *all;
    struct view view = read_view();
    read_table(all, view);
    for (size_t i = 0; i < all->count; i++) {
        struct process *process = &all->table[i];
        const struct process *known = find(&earlier, process->id);
        bool is_known = known != NULL && known->started == process->started;
        process->is_killed = is_known && known->is_killed;
        process->is_descendant = (is_known && known->is_descendant) || is_root(all, view, process);
    }
    free(earlier.table);
    for (bool found_more = true; found_more;) {
        found_more = false;
        for (size_t i = 0; i < all->count; i++) {
            const struct process *parent = find(all, all->table[i].parent_id);
            if (!all->table[i].is_descendant && parent != NULL && parent->is_descendant) {
                all->table[i].is_descendant = found_more = true;
            }
        }
    }
}

bool descendants_remain(struct descendants *all)
{
    siginfo_t info;
    if (all->is_ancestor) {   /* exact, whereas a scan can miss a process that forks and exits */
        return waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
    }
    scan(all);
    for (size_t i = 0; i < all->count; i++) {
        if (all->table[i].is_descendant && !all->table[i].is_dead) {
            return true;
        }
    }
    return kill(-all->command, 0) == 0;
}

/* --------------------------------------------------------------------------------- ending them */

/* What one kill() can reach: the command's group. If dlock is process 1 and has no /proc, it is the
 * whole PID namespace, which the kernel ends anyway when dlock exits. */
static pid_t group_target(const struct descendants *all)
{
    return all->dlock == 1 && read_view().id == 0 ? -1 : -all->command;
}

static void signal_other_groups(const struct descendants *all, int number)
{
    for (size_t i = 0; i < all->count; i++) {
        if (all->table[i].is_descendant && getpgid(all->table[i].pid) != all->command) {
            kill(all->table[i].pid, number);
        }
    }
}

/* The scan comes first, so that the programs which a handler starts to clean up get no TERM. */
void descendants_terminate(struct descendants *all, bool group_has_term)
{
    scan(all);
    if (!group_has_term) {
        kill(group_target(all), SIGTERM);
    }
    signal_other_groups(all, SIGTERM);
    kill(group_target(all), SIGCONT);
    signal_other_groups(all, SIGCONT);
}

/* No fork escapes a signal to a whole group. A group holds only descendants if a descendant leads
 * it or has created its session. */
static bool kill_with_group(pid_t pid)
{
    bool has_left_session = getsid(pid) != getsid(0);
    pid_t group = getpgid(pid);
    if (group > 1 && (group == pid || has_left_session)) {
        kill(-group, SIGKILL);
    }
    return kill(pid, SIGKILL) == 0;
}

/* Much quicker than a scan, so it also catches a process that forks and exits in a loop. */
static void kill_children(void)
{
    struct view view = read_view();
    FILE *file = view.id != 0 ? fopen("/proc/thread-self/children", "re") : NULL;
    if (file == NULL) {
        return;
    }
    for (int id; fscanf(file, "%d", &id) == 1;) {
        pid_t pid = pid_of(view, id);
        if (pid > 0) {
            kill_with_group(pid);
        }
    }
    fclose(file);
}

/* True: a process was killed that no earlier round had killed. */
static bool kill_round(struct descendants *all)
{
    bool killed_more = false;
    if (all->is_ancestor) {
        kill_children();
    }
    scan(all);
    for (size_t i = 0; i < all->count; i++) {
        struct process *process = &all->table[i];
        if (process->is_descendant && !process->is_killed && kill_with_group(process->pid)) {
            process->is_killed = killed_more = true;
        }
    }
    return killed_more;
}

bool descendants_kill(struct descendants *all)
{
    bool remain = true;
    kill(group_target(all), SIGKILL);
    for (int idle = 0; remain && idle < IDLE_ROUNDS;) {
        idle = kill_round(all) ? 0 : idle + 1;
        (void)poll(NULL, 0, 1 + idle);   /* two seconds for all idle rounds */
        while (waitpid(-1, NULL, WNOHANG) > 0) {
        }
        remain = descendants_remain(all);
    }
    free(all->table);
    all->table = NULL;
    all->count = 0;
    return !remain;
}
