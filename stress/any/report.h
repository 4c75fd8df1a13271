/* Prints the results: a line for each run, then the verdict, the totals and one timeline for each
 * kind of violation. Also writes them, with all timelines, as JSON, JUnit XML and Markdown. */
#ifndef ANY_REPORT_H
#define ANY_REPORT_H

#include "stress/any/judge.h"
#include "stress/shared/program/summary.h"

#include <stdio.h>

/* An installed program has no checkout. */
#define MANUAL "any-lock.md (in docs/ or share/doc/dlock/)"

enum result { PASSED, VIOLATION, ACCEPTED, UNAVOIDABLE, SKIPPED, NOT_PROVEN, RESULTS };

/* The last attempt at a scenario. */
struct run {
    const char *scenario;
    int round;        /* from 1; 0 if there is only one */
    int attempts;
    double seconds;   /* of all attempts                */
    struct timeline timeline;
    struct ruling ruling;
    enum result result;
};

/* Each path may be NULL. */
struct report_options {
    const char *json;
    const char *junit;
    const char *markdown;
    bool all_timelines;
    bool accepted[RULES];   /* these violations do not fail the test */
};

/* The shortest of the timelines that show the same thing. */
struct example {
    char *text;      /* NULL = there was none                         */
    size_t length;   /* its events, before it was cut to fit a screen */
};

struct report {
    struct report_options options;
    int runs;
    int totals[RESULTS];
    int found[RULES];              /* the runs that broke each rule             */
    struct example examples[RULES];
    struct example not_proven;
    double seconds;
    struct summary_case *cases;    /* one for each run; it owns their texts     */
    char why_early[3 * TEXT_MAX];  /* empty unless the test has ended early     */
    char *last_timeline;           /* of the run that has ended it, or NULL     */
    FILE *json;                    /* or NULL                                   */
};

/* Both complain if they fail. `runs` is the most that will be added. */
bool report_open(struct report *report, const struct report_options *options, size_t runs);
bool report_close(struct report *report, const char *title);

void report_add(struct report *report, const struct run *run);

/* Records why the test ends early, and the run that caused it, or NULL. The first call counts. */
void report_end_early(struct report *report, const char *why, const struct run *run);

/* GOOD, VIOLATED or COULD_NOT_RUN. */
int report_status(const struct report *report);

void report_timeline(FILE *out, const struct run *run);

#endif /* ANY_REPORT_H */
