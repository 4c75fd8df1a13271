/* What the stress programs have in common: options, complaints, and how they end. */
#ifndef PROGRAM_H
#define PROGRAM_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* Exit statuses. */
enum { GOOD = 0, VIOLATED = 1, COULD_NOT_RUN = 2, SIGNALLED = 128 };

/* An option, and the one place where its value goes. */
struct setting {
    const char *name;
    const char **text;
    bool *given;      /* it has no value     */
    void (*list)(FILE *);   /* nor has this one: it says what there is, and that is all */
    int64_t *number;
    int64_t least;
    int64_t most;     /* 0 = as many as fit  */
};

/* Reads what was given of these, of which the last has no name, and does what --help and lists ask
 * for. False: *status is how to end. The word after "usage: " is replaced with program_name(). */
bool read_options(int argc, char **argv, const struct setting *settings, const char *usage,
                  int *status);

/* The name by which the program was called, without its directory. */
const char *program_name(void);

/* Writes the path of a library that comes with the program, for its servers to preload. Returns
 * false, with errno, if it cannot be read. */
bool find_library(const char *name, char path[PATH_MAX]);

/* One line to stderr, behind the program's name. */
__attribute__((format(printf, 1, 2))) void complain(const char *format, ...);

/* From now on, keeps the latest complaints of this process and its children for the reports. */
void keep_complaints(void);

/* These complaints, one a line and without URLs; "" if there are none. */
const char *complaints(void);

/* Empties the report of an earlier run, and complains now if the path is wrong. NULL is no file. */
bool can_write(const char *path);

/* Complains and returns false if two of these paths name one regular file. A path may be NULL. */
bool files_differ(const char *const *paths, size_t count);

/* Takes the line of progress off a terminal. */
void clear_progress(void);

/* The status to end with, which is not GOOD if what was printed arrived nowhere. */
int end_with(int status);

#endif /* PROGRAM_H */
