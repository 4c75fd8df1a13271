/* Prints the results: a line for each run, then the timelines and the totals. Also writes JSON. */
#ifndef ANY_REPORT_H
#define ANY_REPORT_H

#include "stress/any/judge.h"

#include <stdio.h>

enum result { PASSED, VIOLATION, UNAVOIDABLE, SKIPPED, NOT_PROVEN, RESULTS };

/* The last attempt at a scenario. */
struct run {
    const char *scenario;
    int attempts;
    struct timeline timeline;
    struct ruling ruling;
    enum result result;
};

struct report {
    bool all_timelines;
    int runs;
    int totals[RESULTS];
    FILE *json;        /* or NULL                          */
    FILE *timelines;   /* collects them until the end, in: */
    char *text;
    size_t length;
};

/* Both complain if they fail. `json_path` may be NULL. */
bool report_open(struct report *report, const char *json_path, bool all_timelines);
bool report_close(struct report *report, const char *title, bool complete);

void report_add(struct report *report, const struct run *run);
void report_timeline(FILE *out, const struct run *run);

#endif /* ANY_REPORT_H */
