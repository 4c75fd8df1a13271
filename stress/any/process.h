/* A shell command and all its children, as one process group with pipes. */
#ifndef ANY_PROCESS_H
#define ANY_PROCESS_H

#include "stress/any/lines.h"

#include <sys/types.h>

struct process {
    pid_t pid;   /* also of the group and the session; 0 = not running */
    int input;
    int lifeline;
    struct lines output;
    struct lines errors;
};

/* The group dies with this program, however this program ends. On failure errno says why. */
bool process_start(struct process *process, const char *command);

/* Kills and reaps the group, if it runs. Returns the command's status as a shell would. */
int process_end(struct process *process);

/* Calls `is_wanted` for each process of a session that this process has started, until it returns
 * true. */
bool process_find(pid_t session, bool (*is_wanted)(void *user, pid_t pid), void *user);

/* Has the session a thread that runs, or waits for a processor or a disk? */
bool process_is_busy(pid_t session);

#endif /* ANY_PROCESS_H */
