#include "stress/any/report.h"

#include "stress/shared/program/program.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    CONTEXT = 6,   /* routine events that are shown on each side of another event */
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
    case SERVER_FORGOT:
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
    bool shown = index < CONTEXT || index + CONTEXT >= run->timeline.count;
    for (size_t i = index - CONTEXT; !shown && i <= index + CONTEXT; i++) {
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

static void print_result(const struct run *run)
{
    const char *separator = ": ";
    printf("%-15s %s", run->scenario, result_names[run->result]);
    if (run->result == SKIPPED || run->result == NOT_PROVEN) {
        printf(": %s", run->timeline.why);
        separator = "; ";
    }
    for (int rule = 0; rule < RULES; rule++) {
        if (run->ruling.breaches[rule].event != NULL) {
            printf("%s%s%s", separator, judge_rules[rule].weight == WEIGHT_NOTE ? "note " : "",
                   judge_rules[rule].name);
            separator = ", ";
        }
    }
    if (run->attempts > 1) {
        printf(" (attempt %d, lease %" PRId64 " ms)", run->attempts, run->timeline.lease / MS);
    }
    printf("\n");
    fflush(stdout);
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

static bool json_close(const struct report *report, const char *title, bool complete)
{
    FILE *out = report->json;
    fprintf(out, "\n],\n");
    json_text(out, "lock", title, ",\n");
    fprintf(out, "\"complete\": %s,\n\"totals\": {", complete ? "true" : "false");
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

/* ----------------------------------------------------------------------------------- the report */

bool report_open(struct report *report, const char *json_path, bool all_timelines)
{
    *report = (struct report){.all_timelines = all_timelines};
    if (json_path != NULL) {
        report->json = fopen(json_path, "we");
        if (report->json == NULL) {
            complain("cannot write %s: %s", json_path, strerror(errno));
            return false;
        }
        fprintf(report->json, "{\n\"program\": \"any\",\n\"runs\": [");
    }
    report->timelines = open_memstream(&report->text, &report->length);
    if (report->timelines == NULL) {
        complain("out of memory");
    }
    return report->timelines != NULL;
}

void report_add(struct report *report, const struct run *run)
{
    size_t events = report->all_timelines ? run->timeline.count : count_evidence(run);
    print_result(run);
    if (events > 0) {
        fprintf(report->timelines, "\n%s, with a lease of %.3f s:\n", run->scenario,
                in_seconds(run->timeline.lease));
        print_events(report->timelines, run, events);
    }
    if (report->json != NULL) {
        fprintf(report->json, "%s\n  {", report->runs > 0 ? "," : "");
        json_run(report->json, run, events);
    }
    report->runs++;
    report->totals[run->result]++;
}

bool report_close(struct report *report, const char *title, bool complete)
{
    if (fclose(report->timelines) == 0) {
        fputs(report->text, stdout);
    }
    free(report->text);
    if (report->totals[PASSED] + report->totals[SKIPPED] < report->runs) {
        printf("\n\"Results\" in docs/any-lock.md explains each finding, and its remedy.");
    }
    if (report->runs > 0) {
        printf("\n%s", *title != '\0' ? title : "the lock");
        for (int i = 0; i < RESULTS; i++) {
            printf("%s %d %s", i > 0 ? "," : ":", report->totals[i], result_names[i]);
        }
        printf("%s\n", complete ? "" : "; ended early");
    }
    return report->json == NULL || json_close(report, title, complete);
}
