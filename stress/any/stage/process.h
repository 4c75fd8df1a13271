/* A shell command and all its children, as one session with pipes. */
#ifndef ANY_PROCESS_H
#define ANY_PROCESS_H

#include "stress/any/stage/lines.h"

#include <sys/types.h>

struct process {
    pid_t pid;   /* also of the group and the session; 0 = not running */
    pid_t inner;   /* a further session that the command has made for the worker; 0 = none */
    int input;
    int lifeline;
    struct lines output;
    struct lines errors;
};

/* The first group dies with this program, however this program ends. `variables` are added to the
 * environment, and end with NULL. On failure errno says why. */
bool process_start(struct process *process, const char *command, const char *const *variables);

/* Finds `inner` by the pipes that it uses. A daemon does not count, since workers may share it. */
void process_locate(struct process *process);

/* Signals all groups of both sessions: timeout(1), for one, makes its own. */
void process_signal_all(const struct process *process, int number);

/* Kills and reaps these groups, if they run. Returns the command's status as a shell would. */
int process_end(struct process *process);

/* Calls `is_wanted` for each process of a session that this process has started, until it returns
 * true. */
bool process_find(pid_t session, bool (*is_wanted)(void *user, pid_t pid), void *user);

/* Has the session a thread that runs, or waits for a processor or a disk? */
bool process_is_busy(pid_t session);

/* False if no process of either session has a TCP socket. */
bool process_may_use_tcp(const struct process *process);

/* For the main process, before all runs and after each round. A daemon that a worker has started
 * lives until the second call, because other workers may use it. */
void process_adopt_orphans(void);
void process_kill_orphans(void);

#endif /* ANY_PROCESS_H */
