#include "stress/mutex/report.h"

#include "stress/shared/program/program.h"
#include "stress/shared/program/summary.h"

#include <inttypes.h>
#include <string.h>

/* A rule covers the kinds of findings from `first` to `last`. */
static const struct rule {
    const char *name;
    int first;
    int last;
} rules[] = {
    {"holders exclude each other", FINDING_OVERLAP, FINDING_DEGRADED},
    {"fences grow", FINDING_SPLIT_FENCE, FINDING_TURNED_AWAY},
    {"no protected update is lost", FINDING_LOST_FENCED, FINDING_LEDGER},
    {"a lock lasts for its lease", FINDING_GONE, FINDING_EXPIRED},
    {"waiters are served in time, and in order except on a quorum", FINDING_OVERTAKEN,
     FINDING_STARVED},
    {"cancels, retries and callbacks keep their rules", FINDING_LEFTOVER, FINDING_SILENT_LOSS},
    {"processes end cleanly", FINDING_CRASHED, FINDING_LITTERED},
};

enum {
    RULES = sizeof rules / sizeof *rules,
    CASES_MAX = RULES + SITUATION_COUNT + CHANGES_MAX + VERDICT_LIMITS + 2,
    LINE_MAX_BYTES = 2 * VERDICT_LINE_MAX,   /* has room for the names of all faults */
    FINDINGS_MAX_BYTES = 4096,   /* a finding has at most four lines */
    REPORT_MAX_BYTES = 16384 + 1024 * CHANGES_MAX
};

static struct {
    size_t count;
    struct summary_case cases[CASES_MAX];
    char messages[CASES_MAX][LINE_MAX_BYTES];
    char changes[CHANGES_MAX][VERDICT_LINE_MAX];
    char limits[VERDICT_LIMITS][VERDICT_LINE_MAX];
    char findings[RULES][FINDINGS_MAX_BYTES];
    char verdict[LINE_MAX_BYTES];
    char report[REPORT_MAX_BYTES];
    const char *after_verdict;   /* in `report` */
} texts;

/* Returns the buffer for its message. */
static char *add_case(const char *group, const char *name, enum outcome outcome,
                      const char *details)
{
    char *message = texts.messages[texts.count];
    texts.cases[texts.count++] = (struct summary_case){group, name, outcome, message, details, 0};
    return message;
}

static void append(char *message, const char *between, const char *text)
{
    size_t length = strlen(message);
    (void)snprintf(message + length, LINE_MAX_BYTES - length, "%s%s", length > 0 ? between : "",
                   text);
}

static void append_count(char *message, uint64_t count, const char *noun, const char *rest)
{
    char text[VERDICT_LINE_MAX];
    if (count > 0) {
        (void)snprintf(text, sizeof text, "%" PRIu64 " %s%s%s", count, noun, count == 1 ? "" : "s",
                       rest);
        append(message, "; ", text);
    }
}

static bool add_rule(const struct verdict *verdict, const struct rule *rule, char *details)
{
    uint64_t found = 0;
    uint64_t excused = 0;
    FILE *out = fmemopen(details, FINDINGS_MAX_BYTES - 1, "w");
    if (out == NULL) {
        return false;
    }
    for (int kind = rule->first; kind <= rule->last; kind++) {
        found += verdict->found[kind];
        excused += verdict->excused[kind];
        verdict_print_finding(out, verdict, kind);
    }
    if (found == 0 && verdict->acquisitions == 0) {
        append(add_case("rules", rule->name, OUTCOME_SKIPPED, NULL), "", "nothing was acquired");
    } else {
        char *message = found > 0 ? add_case("rules", rule->name, OUTCOME_FAILED, details)
                                  : add_case("rules", rule->name, OUTCOME_PASSED, NULL);
        append_count(message, found, "violation", "");
        append_count(message, excused, "finding", " excused, because a server may have lost locks");
    }
    return fclose(out) == 0;
}

static void add_missed_faults(const struct verdict *verdict)
{
#define FAULT_TEXT(name, text, means, outside) text,
    static const char *const names[] = {FAULTS(FAULT_TEXT)};
#undef FAULT_TEXT
    char missed[LINE_MAX_BYTES] = "";
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        if (verdict->chosen[fault] && verdict->faults[fault] == 0) {
            append(missed, ", ", names[fault]);
        }
    }
    if (missed[0] != '\0') {
        char *message = add_case("faults", "every chosen fault happens", OUTCOME_SKIPPED, NULL);
        append(message, "", "did not happen in this run");
        append(message, ": ", missed);
    }
}

static void add_situation(const struct verdict *verdict, int situation)
{
    uint64_t count = verdict->exercised[situation];
    char *message = add_case("situations", situation_means(situation),
                             count > 0 ? OUTCOME_PASSED : OUTCOME_SKIPPED, NULL);
    if (count > 0) {
        (void)snprintf(message, LINE_MAX_BYTES, "exercised %" PRIu64 " time%s", count,
                       count == 1 ? "" : "s");
    } else {
        situation_needs(verdict, situation, message, LINE_MAX_BYTES);
    }
}

static void add_changes(const struct verdict *verdict)
{
    static const char group[] = "your servers";
    for (int i = 0; i < verdict->change_count; i++) {
        enum outcome outcome =
            verdict->changes[i].two_holders > 0 ? OUTCOME_FAILED : OUTCOME_PASSED;
        verdict_name_change(verdict, i, texts.changes[i]);
        verdict_weigh_change(verdict, i, add_case(group, texts.changes[i], outcome, NULL));
    }
    for (int i = 0; i < VERDICT_LIMITS; i++) {
        const char *limit = verdict->limits[i];   /* "what was not possible: why" */
        if (limit != NULL) {
            size_t length = strcspn(limit, ":");
            (void)snprintf(texts.limits[i], VERDICT_LINE_MAX, "%.*s", (int)length, limit);
            (void)snprintf(add_case(group, texts.limits[i], OUTCOME_SKIPPED, NULL), LINE_MAX_BYTES,
                           "not possible%s", limit + length);
        }
    }
}

static bool add_texts(const struct report *report, const struct verdict *verdict)
{
    FILE *out = fmemopen(texts.report, sizeof texts.report - 1, "w");
    if (out == NULL) {
        return false;
    }
    verdict_print(out, verdict);
    (void)fprintf(out, "\n%s%s", report->command, complaints());
    bool good = fclose(out) == 0;
    size_t length = strcspn(texts.report, "\n");
    (void)snprintf(texts.verdict, sizeof texts.verdict, "%.*s", (int)length, texts.report);
    texts.after_verdict = texts.report + length + strspn(texts.report + length, "\n");
    return good;
}

bool report_write(const struct report *report, const struct verdict *verdict)
{
    memset(&texts, 0, sizeof texts);
    bool good = add_texts(report, verdict);
    if (report->unfinished != NULL) {
        (void)snprintf(add_case("run", "the whole run", OUTCOME_ERROR, NULL), LINE_MAX_BYTES, "%s",
                       report->unfinished);
    }
    if (report->unfinished != NULL && verdict_violations(verdict) == 0) {
        (void)snprintf(texts.verdict, sizeof texts.verdict, "verdict: not proven: %s",
                       report->unfinished);
    }
    for (size_t i = 0; good && i < RULES; i++) {
        good = add_rule(verdict, &rules[i], texts.findings[i]);
    }
    add_changes(verdict);
    for (int i = 0; i < SITUATION_COUNT; i++) {
        if (situation_applies(verdict->traits, i)) {
            add_situation(verdict, i);
        }
    }
    add_missed_faults(verdict);
    if (!good) {
        complain("no memory for the reports");
        return false;
    }
    const struct summary summary = {.program = program_name(),
                                    .verdict = texts.verdict,
                                    .details = texts.after_verdict,
                                    .seconds = (double)verdict->lasted / 1e6,
                                    .cases = texts.cases,
                                    .count = texts.count};
    return summary_write(&summary, report->junit, report->markdown);
}
