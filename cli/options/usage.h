/* Reports an error in the arguments or the environment. */
#ifndef USAGE_H
#define USAGE_H

/* Prints the error, points to --help, and exits with STATUS_USAGE. */
void usage(const char *format, ...) __attribute__((format(printf, 1, 2), noreturn));

#endif /* USAGE_H */
