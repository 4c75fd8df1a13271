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

/* Kills and reaps its groups, if they run. Returns the command's status as a shell would. */
int process_end(struct process *process);

#endif /* ANY_PROCESS_H */
