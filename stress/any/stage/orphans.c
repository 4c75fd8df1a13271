#include "stress/any/stage/orphans.h"

#include "stress/any/stage/search.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define ORPHAN_MARK "DLOCK_STRESS_ANY"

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
