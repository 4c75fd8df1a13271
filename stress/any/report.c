#include "stress/any/report.h"

#include "stress/shared/program/program.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    CONTEXT = 6,   /* routine events that are shown on each side of another event, per server */
    WIDTH = 80     /* of what the server ran or replied                           */
};

static const char *const result_names[RESULTS] = {
    [PASSED] = "passed",   [VIOLATION] = "violated",    [UNAVOIDABLE] = "unavoidable",
    [SKIPPED] = "skipped", [NOT_PROVEN] = "not proven",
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

static const char *actor_of(const struct event *event)
{
    static const char *const workers[WORKERS] = {"A", "B", "C", "D"};
    switch (event->kind) {
    case PROXY_FORWARDED:
    case PROXY_DELIVERED:
    case PROXY_STRUCK:
        return "proxy";
    case SERVER_RAN:
    case SERVER_REPLIED:
    case SERVER_FULL:
    case SERVER_FORGOT:
    case SERVER_EMPTIED:
        return "server";
    case STORY_FAULT:
    case STORY_STEP:
        return "story";
    default:
        return workers[event->worker];
    }
}

/* ----------------------------------------------------------------------------------------- text */

static bool is_notable(const struct run *run, size_t index)
{
    const struct event *event = &run->timeline.events[index];
    bool notable = !event->routine;
    for (int rule = 0; rule < RULES; rule++) {
        notable = notable || run->ruling.breaches[rule].event == event;
    }
    return notable;
}

static bool is_shown(const struct run *run, size_t index)
{
    size_t context = CONTEXT * (size_t)run->timeline.servers;
    bool shown = index < context || index + context >= run->timeline.count;
    for (size_t i = index - context; !shown && i <= index + context; i++) {
        shown = is_notable(run, i);
    }
    return shown;
}

static void print_event(FILE *out, const struct run *run, const struct event *event)
{
    int width = event->kind == SERVER_RAN || event->kind == SERVER_REPLIED ? WIDTH : TEXT_MAX;
    fprintf(out, "%8.3f  %-6s %.*s%s\n", in_seconds(event->time), actor_of(event), width,
            event->text, (int)strlen(event->text) > width ? "..." : "");
    for (int rule = 0; rule < RULES; rule++) {
        const struct breach *breach = &run->ruling.breaches[rule];
        if (breach->event == event) {
            fprintf(out, "%8s  JUDGE  %s: %s\n", "==>", judge_rules[rule].name, breach->text);
        }
    }
}

static void print_events(FILE *out, const struct run *run, size_t count)
{
    size_t hidden = 0;
    for (size_t i = 0; i < count; i++) {
        if (!is_shown(run, i)) {
            hidden++;
            continue;
        }
        if (hidden > 0) {
            fprintf(out, "%17s(%zu more)\n", "", hidden);
        }
        hidden = 0;
        print_event(out, run, &run->timeline.events[i]);
    }
}

void report_timeline(FILE *out, const struct run *run)
{
    print_events(out, run, run->timeline.count);
}

/* The number of events that explain the result. */
static size_t count_evidence(const struct run *run)
{
    size_t count = run->result == NOT_PROVEN ? run->timeline.count : 0;
    for (int rule = 0; rule < RULES; rule++) {
        const struct event *event = run->ruling.breaches[rule].event;
        if (event != NULL && run->result == VIOLATION && event >= run->timeline.events + count) {
            count = (size_t)(event - run->timeline.events) + 1;
        }
    }
    return count;
}

/* What there is to say besides the result. If there is a remark, `separator` comes before it. */
static void print_remarks(FILE *out, const struct run *run, const char *separator)
{
    if (run->result == SKIPPED || run->result == NOT_PROVEN) {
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
    json_text(out, "scenario", run->scenario, ", ");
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

static bool json_close(const struct report *report, const char *title)
{
    FILE *out = report->json;
    fprintf(out, "\n],\n");
    json_text(out, "lock", title, ",\n");
    if (!is_complete(report)) {
        json_text(out, "error", report->why_early, ",\n");
    }
    fprintf(out, "\"complete\": %s,\n\"totals\": {", is_complete(report) ? "true" : "false");
    for (int i = 0; i < RESULTS; i++) {
        fprintf(out, "%s\"%s\": %d", i > 0 ? ", " : "", result_names[i], report->totals[i]);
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

/* Without memory the program ends. The files then still say that the run did not finish. */
static void *allocated(void *pointer)
{
    if (pointer == NULL) {
        complain("out of memory");
        exit(COULD_NOT_RUN);
    }
    return pointer;
}

/* A text in memory. */
struct text {
    char *bytes;
    size_t length;
    FILE *out;
};

static FILE *text_open(struct text *text)
{
    text->out = allocated(open_memstream(&text->bytes, &text->length));
    return text->out;
}

/* The caller frees the result. */
static char *text_close(struct text *text)
{
    return allocated(fclose(text->out) == 0 ? text->bytes : NULL);
}

static char *timeline_text(const struct run *run, size_t events)
{
    struct text text;
    FILE *out = text_open(&text);
    fprintf(out, "%s, with a lease of %.3f s:\n", run->scenario, in_seconds(run->timeline.lease));
    print_events(out, run, events);
    return text_close(&text);
}

/* Its texts are allocated. */
static struct summary_case case_of(const struct run *run, size_t events)
{
    static const enum outcome outcomes[RESULTS] = {
        [PASSED] = OUTCOME_PASSED,   [VIOLATION] = OUTCOME_FAILED, [UNAVOIDABLE] = OUTCOME_PASSED,
        [SKIPPED] = OUTCOME_SKIPPED, [NOT_PROVEN] = OUTCOME_ERROR,
    };
    struct text name;
    struct text message;
    fputs(run->scenario, text_open(&name));
    if (run->round > 0) {
        fprintf(name.out, ", round %d", run->round);
    }

    text_open(&message);
    if (run->result == VIOLATION) {
        print_findings(message.out, run);
    } else {
        /* JUnit has no outcome for "unavoidable". */
        print_remarks(message.out, run, run->result == UNAVOIDABLE ? "unavoidable: " : "");
    }
    return (struct summary_case){
        .group = "scenario",
        .name = text_close(&name),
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

static bool write_summary(struct report *report, const char *verdict, const char *totals)
{
    struct summary summary = {.program = program_name(),
                              .verdict = verdict,
                              .details = totals,
                              .seconds = report->seconds,
                              .cases = report->cases,
                              .count = (size_t)report->runs};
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

bool report_open(struct report *report, const struct report_options *options, size_t runs)
{
    *report = (struct report){.options = *options};
    if (options->json != NULL) {
        report->json = fopen(options->json, "we");
        if (report->json == NULL) {
            complain("cannot write %s: %s", options->json, strerror(errno));
            return false;
        }
        fprintf(report->json, "{\n\"program\": \"any\",\n\"runs\": [");
    }
    report->cases = allocated(calloc(runs + 1, sizeof *report->cases));   /* see write_summary */
    return true;
}

void report_add(struct report *report, const struct run *run)
{
    size_t events = report->options.all_timelines ? run->timeline.count : count_evidence(run);
    printf("%-15s %s", run->scenario, result_names[run->result]);
    print_remarks(stdout, run, ": ");
    printf("\n");
    fflush(stdout);
    if (report->json != NULL) {
        fprintf(report->json, "%s\n  {", report->runs > 0 ? "," : "");
        json_run(report->json, run, events);
    }
    report->cases[report->runs++] = case_of(run, events);
    report->totals[run->result]++;
    report->seconds += run->seconds;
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
    if (report_status(report) == GOOD) {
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

static void print_report(const struct report *report, const char *verdict, const char *totals)
{
    bool long_report = false;
    printf("\nverdict: %s\n%s", verdict, totals);
    for (int i = 0; i < report->runs; i++) {
        if (report->cases[i].details != NULL) {
            printf("\n%s", report->cases[i].details);
            long_report = true;
        }
    }

    /* The timelines have pushed the verdict off the screen. */
    if (long_report) {
        printf("\nverdict: %s\n", verdict);
    }
}

bool report_close(struct report *report, const char *title)
{
    struct text text;
    print_verdict(text_open(&text), report);
    char *verdict = text_close(&text);
    print_totals(text_open(&text), report, title);
    char *totals = text_close(&text);

    print_report(report, verdict, totals);
    fflush(stdout);   /* a report may go to /dev/stdout */
    bool written = report->json == NULL || json_close(report, title);
    written = write_summary(report, verdict, totals) && written;

    for (int i = 0; i < report->runs; i++) {
        free((char *)report->cases[i].name);
        free((char *)report->cases[i].message);
        free((char *)report->cases[i].details);
    }
    free(report->cases);
    free(report->last_timeline);
    free(verdict);
    free(totals);
    return written;
}
