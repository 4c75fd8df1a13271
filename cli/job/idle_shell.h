/* An idle shell shows by its death that its process group has got a signal: see relay.h and
 * bystander.h. It must be another program than dlock, or `kill $(pidof dlock)` would reach it. */
#ifndef IDLE_SHELL_H
#define IDLE_SHELL_H

/* For a forked process that has set up its descriptors and signal actions. Unblocks all signals,
 * and runs the script under that name. */
void idle_shell_become(const char *name, const char *script) __attribute__((noreturn));

#endif /* IDLE_SHELL_H */
