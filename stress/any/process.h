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

/* Finds out which of these sessions have a thread that runs, or waits for a processor or a disk. */
void process_find_busy(const pid_t *sessions, bool *busy, int count);

#endif /* ANY_PROCESS_H */
