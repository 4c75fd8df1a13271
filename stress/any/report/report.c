#include "stress/any/report/report.h"

#include "stress/any/memory.h"
#include "stress/any/report/events.h"
#include "stress/shared/program/program.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static const char *const result_names[RESULTS] = {
    [PASSED] = "passed",   [VIOLATION] = "violated",    [UNAVOIDABLE] = "unavoidable",
    [SKIPPED] = "skipped", [NOT_PROVEN] = "not proven", [ACCEPTED] = "accepted",
};

static const char *const weight_names[] = {
    [WEIGHT_NOTE] = "note",
    [WEIGHT_UNAVOIDABLE] = "unavoidable",
    [WEIGHT_VIOLATION] = "violation",
};

static bool is_complete(const struct report *report)
{
    return *report->why_early == '\0';
}

static bool accepts_any(const struct report *report)
{
    return memchr(report->options.accepted, true, RULES) != NULL;
}

/* ----------------------------------------------------------------------------------------- text */

/* The number of events that explain the result. */
static size_t count_evidence(const struct run *run)
{
    bool has_violation = run->result == VIOLATION || run->result == ACCEPTED;
    size_t count = run->result == NOT_PROVEN ? run->timeline.count : 0;
    for (int rule = 0; rule < RULES; rule++) {
        const struct event *event = run->ruling.breaches[rule].event;
        if (event != NULL && has_violation && event >= run->timeline.events + count) {
            count = (size_t)(event - run->timeline.events) + 1;
        }
    }
    return count;
}

/* What there is to say besides the result. If there is a remark, `separator` comes before it. */
static void print_remarks(FILE *out, const struct run *run, const char *separator)
{
    bool has_caveat = run->timeline.ending == END_COMPLETE && *run->timeline.why != '\0';
    if (run->result == SKIPPED || run->result == NOT_PROVEN || has_caveat) {
        fprintf(out, "%s%s", separator, run->timeline.why);
        separator = "; ";
    }
    for (int rule = 0; rule < RULES; rule++) {
        if (run->ruling.breaches[rule].event != NULL) {
            fprintf(out, "%s%s%s", separator,
                    judge_rules[rule].weight == WEIGHT_NOTE ? "note " : "", judge_rules[rule].name);
            separator = ", ";
        }
    }
    if (run->attempts > 1) {
        fprintf(out, " (attempt %d, lease %" PRId64 " ms)", run->attempts,
                run->timeline.lease / MS);
    }
}

static void print_findings(FILE *out, const struct run *run)
{
    const char *separator = "";
    for (int rule = 0; rule < RULES; rule++) {
        const struct breach *breach = &run->ruling.breaches[rule];
        if (breach->event != NULL) {
            fprintf(out, "%s%s (%s)", separator, breach->text, judge_rules[rule].name);
            separator = "; ";
        }
    }
}

static void print_accepted(FILE *out, const struct report *report)
{
    for (int rule = 0; rule < RULES; rule++) {
        int runs = report->found[rule];
        if (report->options.accepted[rule] && runs == 0) {
            fprintf(out, "accepted: %s, which did not occur\n", judge_rules[rule].name);
        } else if (report->options.accepted[rule]) {
            fprintf(out, "accepted: %s, in %d %s\n", judge_rules[rule].name, runs,
                    runs == 1 ? "run" : "runs");
        }
    }
}

static void print_coverage(FILE *out, const struct coverage *coverage)
{
    const int *seen = coverage->seen;
    if (seen[0] + seen[1] == 0) {
        return;
    }
    fprintf(out,
            "The sweep injected faults into %d of %d different requests, and %d of %d replies.\n",
            coverage->struck[0], coverage->chosen[0], coverage->struck[1], coverage->chosen[1]);

    if (*coverage->missed != '\0') {
        fprintf(out, "Without faults, because all their runs were skipped: %s.\n",
                coverage->missed);
    }
    if (coverage->beyond_limits > 0) {
        fprintf(out, "Without faults, because of the sweep's limits: %d.\n",
                coverage->beyond_limits);
    }
    if (coverage->timeout > 0) {
        fprintf(out, "The lock stops waiting for a reply after %.2f s.\n",
                in_seconds(coverage->timeout));
    } else if (coverage->sought_timeout) {
        fputs("The lock showed no timeout within " TIMEOUT_SOUGHT ".\n", out);
    }
}

static void print_totals(FILE *out, const struct report *report, const char *title)
{
    const char *separator = ":";
    fputs(*title != '\0' ? title : "the lock", out);
    for (int i = 0; i < RESULTS; i++) {
        if (report->totals[i] > 0) {
            fprintf(out, "%s %d %s", separator, report->totals[i], result_names[i]);
            separator = ",";
        }
    }
    fprintf(out, "%s%s\n", report->runs == 0 ? ": no results" : "",
            is_complete(report) ? "" : "; ended early");
    print_accepted(out, report);
    if (is_complete(report)) {
        print_coverage(out, &report->coverage);
    }
    for (int i = 0; i < REASONS_MAX && report->reasons[i].runs > 0; i++) {
        fprintf(out, "The sweep skipped %d of its runs: %s.\n", report->reasons[i].runs,
                report->reasons[i].why);
    }
    if (report->options.omits_sweep) {
        fputs("The sweep did not run: on a quorum, that needs --scenario sweep.\n", out);
    }
    if (report->totals[PASSED] + report->totals[SKIPPED] < report->runs) {
        fputs("\"Results\" in " MANUAL " explains each finding.\n", out);
    }
}

/* ----------------------------------------------------------------------------------------- JSON */

static void json_text(FILE *out, const char *name, const char *text, const char *after)
{
    fprintf(out, "\"%s\": \"", name);
    for (; *text != '\0'; text++) {
        unsigned char byte = (unsigned char)*text;
        fprintf(out, byte < ' ' ? "\\u%04x" : byte == '"' || byte == '\\' ? "\\%c" : "%c", byte);
    }
    fprintf(out, "\"%s", after);
}

static void json_run(FILE *out, const struct run *run, size_t events)
{
    const char *comma = "";
    json_text(out, "scenario", run->story->name, ", ");
    json_text(out, "result", result_names[run->result], ", ");
    json_text(out, "why", run->timeline.why, ", ");
    fprintf(out, "\"attempts\": %d, \"lease_ms\": %" PRId64 ", \"findings\": [", run->attempts,
            run->timeline.lease / MS);
    for (int rule = 0; rule < RULES; rule++) {
        const struct breach *breach = &run->ruling.breaches[rule];
        if (breach->event != NULL) {
            fprintf(out, "%s\n    {\"time_us\": %" PRId64 ", ", comma, breach->event->time);
            json_text(out, "name", judge_rules[rule].name, ", ");
            json_text(out, "kind", weight_names[judge_rules[rule].weight], ", ");
            json_text(out, "facts", breach->facts, ", ");
            json_text(out, "text", breach->text, "}");
            comma = ",";
        }
    }
    fprintf(out, "], \"timeline\": [");
    for (size_t i = 0; i < events; i++) {
        const struct event *event = &run->timeline.events[i];
        fprintf(out, "%s\n    {\"time_us\": %" PRId64 ", ", i > 0 ? "," : "", event->time);
        json_text(out, "actor", actor_of(event), ", ");
        json_text(out, "text", event->text, "}");
    }
    fprintf(out, "]}");
}

static void json_accepted(FILE *out, const struct report *report)
{
    const char *comma = "";
    fprintf(out, "\"accepted\": {");
    for (int rule = 0; rule < RULES; rule++) {
        if (report->options.accepted[rule]) {
            fprintf(out, "%s\"%s\": %d", comma, judge_rules[rule].name, report->found[rule]);
            comma = ", ";
        }
    }
    fprintf(out, "},\n");
}

static void json_coverage(FILE *out, const struct coverage *coverage)
{
    static const char *const names[] = {"requests", "replies"};
    fprintf(out, "\"sweep\": {");
    for (int i = 0; i < 2; i++) {
        fprintf(out, "\"%s\": {\"seen\": %d, \"different\": %d, \"struck\": %d}, ", names[i],
                coverage->seen[i], coverage->chosen[i], coverage->struck[i]);
    }
    fprintf(out, "\"timeout_ms\": %" PRId64 "},\n", coverage->timeout / MS);
}

static void json_gaps(FILE *out, const struct report *report)
{
    const int *left_out = report->left_out;
    fprintf(out, "\"without_redis\": %s,\n", report->without_redis ? "true" : "false");
    fprintf(out, "\"signals_missed\": %s,\n", report->signals_missed ? "true" : "false");
    fprintf(out, "\"uses_notifications\": %s,\n", report->uses_notifications ? "true" : "false");
    fprintf(out, "\"still_waited\": %d,\n", report->still_waited);
    fprintf(out, "\"kept_worker\": %d,\n", report->kept_worker);
    fprintf(out, "\"left_out\": {\"scenarios\": %d, \"situations\": %d, \"runs\": %d},\n",
            left_out[UNIT_SCENARIO], left_out[UNIT_SITUATION], left_out[UNIT_RUN]);
}

static bool json_close(const struct report *report, const char *title)
{
    FILE *out = report->json;
    fprintf(out, "\n],\n");
    json_text(out, "lock", title, ",\n");
    if (!is_complete(report)) {
        json_text(out, "error", report->why_early, ",\n");
    }
    if (accepts_any(report)) {
        json_accepted(out, report);
    }
    if (report->has_swept) {
        json_coverage(out, &report->coverage);
    }
    json_gaps(out, report);
    fprintf(out, "\"complete\": %s,\n\"totals\": {", is_complete(report) ? "true" : "false");
    for (int i = 0; i < RESULTS; i++) {
        if (i != ACCEPTED || accepts_any(report)) {
            fprintf(out, "%s\"%s\": %d", i > 0 ? ", " : "", result_names[i], report->totals[i]);
        }
    }
    fprintf(out, "}\n}\n");
    bool written = ferror(out) == 0;
    if (fclose(out) != 0 || !written) {
        complain("cannot write --json: %s", strerror(errno));
        return false;
    }
    return true;
}

/* -------------------------------------------------------------------------- JUnit and Markdown */

static const enum outcome outcomes[RESULTS] = {
    [PASSED] = OUTCOME_PASSED,   [VIOLATION] = OUTCOME_FAILED, [UNAVOIDABLE] = OUTCOME_PASSED,
    [SKIPPED] = OUTCOME_SKIPPED, [NOT_PROVEN] = OUTCOME_ERROR, [ACCEPTED] = OUTCOME_PASSED,
};

static char *case_name(const char *scenario, int round)
{
    struct text name;
    fputs(scenario, text_open(&name));
    if (round > 0) {
        fprintf(name.out, ", round %d", round);
    }
    return text_close(&name);
}

/* It leaves room for one more: see write_summary. */
static void add_case(struct report *report, struct summary_case added)
{
    size_t size = (size_t)(report->case_count + 2) * sizeof added;
    report->cases = allocated(realloc(report->cases, size));
    report->cases[report->case_count++] = added;
}

/* Its texts are allocated. */
static struct summary_case case_of(const struct run *run, size_t events)
{
    struct text message;
    text_open(&message);
    if (run->result == VIOLATION || run->result == ACCEPTED) {
        fputs(run->result == ACCEPTED ? "accepted: " : "", message.out);
        print_findings(message.out, run);
    } else {
        /* JUnit has no outcome for "unavoidable". */
        print_remarks(message.out, run, run->result == UNAVOIDABLE ? "unavoidable: " : "");
    }
    return (struct summary_case){
        .group = "scenario",
        .name = case_name(run->story->name, run->round),
        .outcome = outcomes[run->result],
        .message = text_close(&message),
        .details = events > 0 ? timeline_text(run, events) : NULL,
        .seconds = run->seconds,
    };
}

/* Why the test as a whole has failed, where no single run shows that; or NULL. */
static const char *why_incomplete(const struct report *report)
{
    if (!is_complete(report)) {
        return report->why_early;
    }
    return report->totals[SKIPPED] == report->runs ? "all scenarios were skipped" : NULL;
}

static bool write_summary(struct report *report, const char *verdict, const char *details)
{
    struct summary summary = {.program = program_name(),
                              .verdict = verdict,
                              .details = details,
                              .seconds = in_seconds(relay_clock_us() - report->began),
                              .cases = report->cases,
                              .count = (size_t)report->case_count};
    if (why_incomplete(report) != NULL) {
        report->cases[summary.count++] = (struct summary_case){
            .group = "scenario",
            .name = "the whole run",
            .outcome = OUTCOME_ERROR,
            .message = why_incomplete(report),
            .details = report->last_timeline,
        };
    }
    return summary_write(&summary, report->options.junit, report->options.markdown);
}

/* ----------------------------------------------------------------------------------- the report */

bool report_open(struct report *report, const struct report_options *options)
{
    *report = (struct report){.options = *options, .began = relay_clock_us()};
    if (options->json != NULL) {
        report->json = fopen(options->json, "we");
        if (report->json == NULL) {
            complain("cannot write %s: %s", options->json, strerror(errno));
            return false;
        }
        fprintf(report->json, "{\n\"program\": \"any\",\n\"runs\": [");
    }
    report->cases = allocated(calloc(1, sizeof *report->cases));   /* see write_summary */
    return true;
}

static void tally_run(struct report *report, const struct run *run)
{
    struct tally *tally = &report->tallies[strikes_situation(run->story->name) - situations];
    tally->totals[run->result]++;
    tally->seconds += run->seconds;
    for (int rule = 0; rule < RULES; rule++) {
        tally->found[rule] += run->ruling.breaches[rule].event != NULL;
    }
    if (run->result == SKIPPED && *tally->why == '\0') {
        strcpy(tally->why, run->timeline.why);
    }
    report->round = run->round;
}

/* RESULTS if there was no run. */
static enum result worst_of(const struct tally *tally)
{
    static const enum result order[] = {VIOLATION,   NOT_PROVEN, ACCEPTED,
                                        UNAVOIDABLE, PASSED,     SKIPPED};
    for (size_t i = 0; i < sizeof order / sizeof *order; i++) {
        if (tally->totals[order[i]] > 0) {
            return order[i];
        }
    }
    return RESULTS;
}

static char *remarks_of(const struct tally *tally, enum result result)
{
    struct text text;
    FILE *out = text_open(&text);
    int made = -tally->totals[SKIPPED];
    for (int i = 0; i < RESULTS; i++) {
        made += tally->totals[i];
    }

    for (int rule = 0; rule < RULES; rule++) {
        if (tally->found[rule] > 0 && judge_rules[rule].weight != WEIGHT_NOTE) {
            fprintf(out, "%s, ", judge_rules[rule].name);
        }
    }
    if (result == SKIPPED) {
        fputs(tally->why, out);
    } else if (result == PASSED) {
        fprintf(out, "%d %s", made, made == 1 ? "run" : "runs");
    } else {
        fprintf(out, "in %d of %d runs", tally->totals[result], made);
    }

    /* Notes are counted separately, because runs that pass have them too. */
    for (int rule = 0; rule < RULES; rule++) {
        if (tally->found[rule] > 0 && judge_rules[rule].weight == WEIGHT_NOTE) {
            fprintf(out, "; note %s in %d", judge_rules[rule].name, tally->found[rule]);
        }
    }
    return text_close(&text);
}

void report_sweep(struct report *report, const struct coverage *coverage)
{
    clear_progress();
    for (int i = 0; situations[i].name != NULL; i++) {
        const struct tally *tally = &report->tallies[i];
        enum result result = worst_of(tally);
        if (result == RESULTS) {
            continue;
        }

        char *remarks = remarks_of(tally, result);
        printf("%-15s %s: %s\n", situations[i].name, result_names[result], remarks);
        if (outcomes[result] == OUTCOME_FAILED || outcomes[result] == OUTCOME_ERROR) {
            free(remarks);   /* its failed runs are cases already */
            continue;
        }
        add_case(report, (struct summary_case){.group = "scenario",
                                               .name = case_name(situations[i].name, report->round),
                                               .outcome = outcomes[result],
                                               .message = remarks,
                                               .seconds = tally->seconds});
    }

    memset(report->tallies, 0, sizeof report->tallies);
    report->coverage = *coverage;
    report->left_out[UNIT_RUN] += coverage->left_out;
    report->has_swept = true;
}

void report_repeat(const struct run *run)
{
    if (!run->is_of_sweep) {
        clear_progress();
        complain("%s: repeating with twice the lease: %s", run->story->name, run->timeline.why);
    }
}

/* A run of the sweep has no line of its own for its reason. */
static void count_skipped(struct report *report, const struct run *run)
{
    report->signals_missed |= run->timeline.signals_missed;
    for (int i = 0; i < REASONS_MAX && run->is_of_sweep && run->result == SKIPPED; i++) {
        struct reason *reason = &report->reasons[i];
        if (reason->runs == 0 || strcmp(reason->why, run->timeline.why) == 0) {
            strcpy(reason->why, run->timeline.why);
            reason->runs++;
            return;
        }
    }
}

void report_add(struct report *report, const struct run *run)
{
    size_t events = report->options.all_timelines ? run->timeline.count : count_evidence(run);
    if (run->is_of_sweep) {
        tally_run(report, run);
    } else {
        clear_progress();
        printf("%-15s %s", run->story->name, result_names[run->result]);
        print_remarks(stdout, run, ": ");
        printf("\n");
        fflush(stdout);
    }
    if (report->json != NULL) {
        fprintf(report->json, "%s\n  {", report->runs > 0 ? "," : "");
        json_run(report->json, run, events);
    }
    if (!run->is_of_sweep || events > 0 || run->result == NOT_PROVEN) {
        add_case(report, case_of(run, events));
    }
    report->runs++;
    examples_offer(&report->examples, run, report->options.accepted);
    count_skipped(report, run);
    report->uses_notifications |= run->timeline.uses_notifications;
    report->still_waited += run->timeline.still_waited;
    report->kept_worker += run->timeline.has_used_victim;
    for (int rule = 0; rule < RULES; rule++) {
        report->found[rule] += run->ruling.breaches[rule].event != NULL;
    }
    report->totals[run->result]++;
}

void report_end_early(struct report *report, const char *why, const struct run *run)
{
    if (is_complete(report)) {
        snprintf(report->why_early, sizeof report->why_early, "%s", why);
        report->last_timeline = run != NULL ? timeline_text(run, run->timeline.count) : NULL;
    }
}

int report_status(const struct report *report)
{
    if (report->totals[VIOLATION] > 0) {
        return VIOLATED;
    }
    return why_incomplete(report) == NULL && report->totals[NOT_PROVEN] == 0 ? GOOD : COULD_NOT_RUN;
}

static void print_verdict(FILE *out, const struct report *report)
{
    int made = report->runs - report->totals[SKIPPED];
    const char *runs = made == 1 ? "run" : "runs";
    if (report_status(report) == GOOD && report->totals[ACCEPTED] > 0) {
        fprintf(out, "good: only accepted violations in %d %s", made, runs);
    } else if (report_status(report) == GOOD) {
        fprintf(out, "good: no violation in %d %s", made, runs);
    } else if (report_status(report) == VIOLATED) {
        fprintf(out, "BAD: a violation in %d of %d %s", report->totals[VIOLATION], made, runs);
    } else if (why_incomplete(report) != NULL) {
        fprintf(out, "not proven: %s", why_incomplete(report));
    } else {
        fprintf(out, "not proven: no result in %d of %d %s", report->totals[NOT_PROVEN], made,
                runs);
    }
}

/* What the verdict does not cover. */
static void print_gaps(FILE *out, const struct report *report)
{
    static const char *const units[UNITS] = {"scenario", "situation", "run"};
    if (report->without_redis) {
        fputs("; the lock did not use REDIS_URL, so no server or connection had a fault", out);
    }
    if (report->signals_missed) {
        fputs("; signals did not reach the worker", out);
    }
    if (report->uses_notifications) {
        fputs("; the lock subscribes to keyspace notifications, which are on here "
              "but off by default",
              out);
    }
    if (report->still_waited > 0) {
        fprintf(out, "; %d %s tested nothing, because the client still waited",
                report->still_waited, report->still_waited == 1 ? "outage" : "outages");
    }
    if (report->kept_worker > 0) {
        fprintf(out, "; %d %s tested a kept worker (--new-worker turns that off)",
                report->kept_worker, report->kept_worker == 1 ? "run" : "runs");
    }

    const char *separator = "; --skip left out";
    for (int unit = 0; unit < UNITS; unit++) {
        int count = report->left_out[unit];
        if (count > 0) {
            fprintf(out, "%s %d %s%s", separator, count, units[unit], count == 1 ? "" : "s");
            separator = ",";
        }
    }
}

/* Returns false if there are none. */
static bool print_timelines(const struct report *report)
{
    bool printed = false;
    for (int i = 0; i < report->case_count; i++) {
        if (report->cases[i].details != NULL) {
            printf("\n%s", report->cases[i].details);
            printed = true;
        }
    }
    return printed;
}

static void print_report(const struct report *report, const char *verdict, const char *title)
{
    printf("\nverdict: %s\n", verdict);
    print_totals(stdout, report, title);
    bool long_report =
        report->options.all_timelines ? print_timelines(report) : examples_print(&report->examples);

    /* The timelines have pushed the verdict off the screen. */
    if (long_report) {
        printf("\nverdict: %s\n", verdict);
    }
    examples_print_notes(stdout, &report->examples, report->found);
}

bool report_close(struct report *report, const char *title)
{
    struct text text;
    print_verdict(text_open(&text), report);
    print_gaps(text.out, report);
    char *verdict = text_close(&text);
    print_totals(text_open(&text), report, title);
    examples_print_notes(text.out, &report->examples, report->found);
    char *details = text_close(&text);

    clear_progress();
    print_report(report, verdict, title);
    fflush(stdout);   /* a report may go to /dev/stdout */
    bool written = report->json == NULL || json_close(report, title);
    written = write_summary(report, verdict, details) && written;

    for (int i = 0; i < report->case_count; i++) {
        free((char *)report->cases[i].name);
        free((char *)report->cases[i].message);
        free((char *)report->cases[i].details);
    }
    examples_free(&report->examples);
    free(report->cases);
    free(report->last_timeline);
    free(verdict);
    free(details);
    return written;
}
