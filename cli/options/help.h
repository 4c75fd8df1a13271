/* The option --help. */
#ifndef HELP_H
#define HELP_H

/* Prints the help, and exits. */
void show_help(void) __attribute__((noreturn));

#endif /* HELP_H */
