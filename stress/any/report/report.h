/* Prints the results: a line for each scenario, then the verdict, the totals, one timeline for each
 * kind of violation, and a sentence for each kind of note. Also writes them with all timelines, as
 * JSON, JUnit XML and Markdown. */
#ifndef ANY_REPORT_H
#define ANY_REPORT_H

#include "stress/any/report/examples.h"
#include "stress/any/sweep/sweep.h"
#include "stress/shared/program/summary.h"

#include <stdio.h>

/* An installed program has no checkout. */
#define MANUAL "any-lock.md (in docs/ or share/doc/dlock/)"

/* The runs of the sweep in one situation. */
struct tally {
    int totals[RESULTS];
    int found[RULES];   /* the number of runs */
    double seconds;
    char why[2 * TEXT_MAX];   /* of the first run that was skipped */
};

/* Why runs of the sweep were skipped. */
struct reason {
    int runs;
    char why[2 * TEXT_MAX];
};

enum { SITUATIONS_MAX = 16, REASONS_MAX = 16 };

/* What --skip can leave out. */
enum unit { UNIT_SCENARIO, UNIT_SITUATION, UNIT_RUN, UNITS };

/* Each path may be NULL. */
struct report_options {
    const char *json;
    const char *junit;
    const char *markdown;
    bool all_timelines;
    bool omits_sweep;
    bool accepted[RULES];   /* these violations do not fail the test */
};

struct report {
    struct report_options options;
    int runs;
    int totals[RESULTS];
    int found[RULES];              /* the runs that broke each rule             */
    struct examples examples;
    int64_t began;
    struct summary_case *cases;    /* it owns their texts                       */
    int case_count;
    int round;
    struct tally tallies[SITUATIONS_MAX];   /* of the current round             */
    struct coverage coverage;      /* of the last round                         */
    bool has_swept;
    struct reason reasons[REASONS_MAX];
    int left_out[UNITS];           /* in all rounds                             */
    bool without_redis;            /* the lock works, but not through REDIS_URL */
    bool signals_missed;           /* in any run                                */
    bool uses_notifications;       /* in any run                                */
    int still_waited;              /* runs whose outage has tested nothing      */
    int kept_worker;               /* runs whose A had served earlier runs      */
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

void report_repeat(const struct run *run);

/* Records why the test ends early, and the run that caused it, or NULL. The first call counts. */
void report_end_early(struct report *report, const char *why, const struct run *run);

/* GOOD, VIOLATED or COULD_NOT_RUN. */
int report_status(const struct report *report);

#endif /* ANY_REPORT_H */
