/* Prints the results: a line for each scenario, then the verdict, the totals and one timeline for
 * each kind of violation. Also writes them with all timelines, as JSON, JUnit XML and Markdown. */
#ifndef ANY_REPORT_H
#define ANY_REPORT_H

#include "stress/any/judge.h"
#include "stress/any/story.h"
#include "stress/shared/program/summary.h"

#include <stdio.h>

/* An installed program has no checkout. */
#define MANUAL "any-lock.md (in docs/ or share/doc/dlock/)"

enum result { PASSED, VIOLATION, ACCEPTED, UNAVOIDABLE, SKIPPED, NOT_PROVEN, RESULTS };

/* The last attempt at a scenario. */
struct run {
    const struct story *story;
    bool is_of_sweep;   /* the sweep has planned it; it gets no line of its own */
    int round;        /* from 1; 0 if there is only one */
    int attempts;
    double seconds;   /* of all attempts                */
    struct timeline timeline;
    struct ruling ruling;
    enum result result;
};

/* What a sweep has reached. Each pair is of requests and replies. */
struct coverage {
    int seen[2];
    int chosen[2];   /* the others are on the same paths as these */
    int struck[2];
    int beyond_limits;
    int64_t timeout;   /* of the lock; 0 = none was seen */
    char missed[3 * TEXT_MAX];   /* the names of those that were chosen, and never came again */
};

/* The runs of the sweep in one situation. */
struct tally {
    int totals[RESULTS];
    bool found[RULES];
    double seconds;
    char why[2 * TEXT_MAX];   /* of the first run that was skipped */
};

enum { SITUATIONS_MAX = 16 };

/* Each path may be NULL. */
struct report_options {
    const char *json;
    const char *junit;
    const char *markdown;
    bool all_timelines;
    bool omits_sweep;
    bool accepted[RULES];   /* these violations do not fail the test */
};

/* The shortest of the timelines that show the same thing. */
struct example {
    char *text;      /* NULL = there was none                         */
    int steps;       /* of its story                                  */
    size_t length;   /* its events, before it was cut to fit a screen */
};

struct report {
    struct report_options options;
    int runs;
    int totals[RESULTS];
    int found[RULES];              /* the runs that broke each rule             */
    struct example examples[RULES];
    struct example not_proven;
    int64_t began;
    struct summary_case *cases;    /* it owns their texts                       */
    int case_count;
    int round;
    struct tally tallies[SITUATIONS_MAX];   /* of the current round             */
    struct coverage coverage;      /* of the last round                         */
    bool has_swept;
    char why_early[3 * TEXT_MAX];  /* empty unless the test has ended early     */
    char *last_timeline;           /* of the run that has ended it, or NULL     */
    FILE *json;                    /* or NULL                                   */
};

/* Both complain if they fail. */
bool report_open(struct report *report, const struct report_options *options);
bool report_close(struct report *report, const char *title);

void report_add(struct report *report, const struct run *run);

/* Ends a round of the sweep, and prints a line for each situation. */
void report_sweep(struct report *report, const struct coverage *coverage);

/* Call it often. It writes to standard error, and seldom unless that is a terminal. */
void report_progress(int finished, int planned);

/* Records why the test ends early, and the run that caused it, or NULL. The first call counts. */
void report_end_early(struct report *report, const char *why, const struct run *run);

/* GOOD, VIOLATED or COULD_NOT_RUN. */
int report_status(const struct report *report);

void report_timeline(FILE *out, const struct run *run);

/* Without memory the program ends. The files then still say that the run did not finish. */
void *allocated(void *pointer);

#endif /* ANY_REPORT_H */
