/* Turns the verdict of the stress test into test cases, for JUnit and Markdown. */
#ifndef MUTEX_REPORT_H
#define MUTEX_REPORT_H

#include "stress/shared/judge/verdict.h"

struct report {
    const char *junit;        /* paths, or NULL                                  */
    const char *markdown;
    const char *command;      /* repeats the run                                 */
    const char *unfinished;   /* why the run does not count; NULL if it does     */
};

/* Complains and returns false if a file cannot be written. */
bool report_write(const struct report *report, const struct verdict *verdict);

#endif /* MUTEX_REPORT_H */
