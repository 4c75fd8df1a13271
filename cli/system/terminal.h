/* The terminal's foreground process group, which gets the input, Ctrl-C and Ctrl-Z. */
#ifndef TERMINAL_H
#define TERMINAL_H

#include <stdbool.h>
#include <sys/types.h>

/* Returns a descriptor, or -1 if there is no terminal. The other functions accept -1. */
int terminal_open(void);
bool terminal_is_of(int terminal, pid_t group);
void terminal_give(int terminal, pid_t group);

/* Has every process of the foreground group exited? */
bool terminal_is_abandoned(int terminal);

/* Is this process a shell with job control? Such a shell ignores both TSTP and TTOU. */
bool terminal_controls_jobs(pid_t pid);

#endif /* TERMINAL_H */
