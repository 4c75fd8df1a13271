/* Finds the process groups of a worker's command, and signals them. */
#ifndef ANY_GROUPS_H
#define ANY_GROUPS_H

#include "stress/any/stage/process.h"

enum { GROUPS_MAX = 64 };

struct groups {
    pid_t ids[GROUPS_MAX];
    int count;
};

/* Finds `inner` by the pipes that it uses. A daemon counts only if it has kept them. */
void process_locate(struct process *process);

/* Signals all groups of both sessions: timeout(1), for one, makes its own. */
void process_signal_all(const struct process *process, int number);

/* The same for a process that runs. Returns those groups. */
struct groups signal_groups(const struct process *process, int number);

#endif /* ANY_GROUPS_H */
