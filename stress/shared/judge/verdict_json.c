/* Writes a verdict as JSON. */
#include "stress/shared/judge/verdict.h"

#include <inttypes.h>

static const char *const finding_texts[] = {
#define FINDING_TEXT(name, text, means, bad) text,
    FINDINGS(FINDING_TEXT)
#undef FINDING_TEXT
};

static const char *const plan_texts[] = {
#define PLAN_TEXT(name, text, means) text,
    PLANS(PLAN_TEXT)
#undef PLAN_TEXT
};

static const char *const situation_texts[] = {
#define SITUATION_TEXT(name, text, means, fault, trait) text,
    SITUATIONS(SITUATION_TEXT)
#undef SITUATION_TEXT
};

static const char *const call_texts[] = {
#define CALL_TEXT(name, text, means) text,
    CALLS(CALL_TEXT)
#undef CALL_TEXT
};

static void json_number(FILE *out, const char *name, uint64_t number)
{
    fprintf(out, "\"%s\": %" PRIu64 ", ", name, number);
}

static void json_spread(FILE *out, const char *name, const struct spread *spread)
{
    fprintf(out,
            "\"%s_us\": {\"count\": %" PRIu64 ", \"median\": %" PRId64 ", \"p99\": %" PRId64
            ", \"most\": %" PRId64 "},\n",
            name, spread->count, spread->median, spread->most_of, spread->most);
}

static void json_codes(FILE *out, const char *name, const uint64_t *codes)
{
    const char *between = "";
    fprintf(out, "\"%s\": {", name);
    for (int code = 0; code < VERDICT_CODES; code++) {
        if (code_name(code) != NULL) {
            fprintf(out, "%s\"%s\": %" PRIu64, between, code_name(code), codes[code]);
            between = ", ";
        }
    }
    fprintf(out, "},\n");
}

static void json_counts(FILE *out, const char *name, const char *const *names,
                        const uint64_t *counts, int count)
{
    fprintf(out, "\"%s\": {", name);
    for (int i = 0; i < count; i++) {
        fprintf(out, "%s\"%s\": %" PRIu64, i == 0 ? "" : ", ", names[i], counts[i]);
    }
    fprintf(out, "},\n");
}

static void json_ledger(FILE *out, const char *name, uint64_t writes, uint64_t lost, uint64_t holds,
                        uint64_t unnoted)
{
    fprintf(out,
            "\"%s\": {\"writes\": %" PRIu64 ", \"lost\": %" PRIu64 ", \"holds\": %" PRIu64
            ", \"unnoted\": %" PRIu64 "},\n",
            name, writes, lost, holds, unnoted);
}

static void json_examples(FILE *out, const struct verdict *verdict)
{
    const char *between = "";
    fprintf(out, "\"examples\": [");
    for (int kind = 0; kind < FINDING_COUNT; kind++) {
        for (uint64_t i = 0; i < verdict->found[kind] && i < VERDICT_EXAMPLES; i++) {
            const struct finding *finding = &verdict->examples[kind][i];
            fprintf(out,
                    "%s\n{\"kind\": \"%s\", \"key\": %d, \"process\": %d, \"other\": %d, "
                    "\"from_us\": %" PRId64 ", \"to_us\": %" PRId64 ", \"a\": %" PRIu64
                    ", \"b\": %" PRIu64 ", \"server_event\": %d}",
                    between, finding_texts[kind], finding->key, finding->process, finding->other,
                    finding->from - verdict->began, finding->to - verdict->began, finding->a,
                    finding->b, finding->change - 1);
            between = ",";
        }
    }
    fprintf(out, "],\n");
}

static void json_change(FILE *out, const struct verdict *verdict, int index)
{
    const struct judged_change *judged = &verdict->changes[index];
    const char *between = "";
    fprintf(out,
            "\n{\"kind\": \"%s\", \"server\": \"%s\", \"from_us\": %" PRId64 ", \"to_us\": %" PRId64
            ", \"excuses\": %s, \"explains\": {",
            change_text(judged->change.kind), judged->change.server,
            judged->note.from - verdict->began, judged->note.to - verdict->began,
            judged->excuses ? "true" : "false");
    for (int kind = 0; kind < FINDING_COUNT; kind++) {
        if (judged->explains[kind] > 0) {
            fprintf(out, "%s\"%s\": %" PRIu32, between, finding_texts[kind],
                    judged->explains[kind]);
            between = ", ";
        }
    }
    fprintf(out, "}, \"two_holders\": %" PRIu32 ", \"advice\": \"%s\"}", judged->two_holders,
            change_advice(judged));
}

static void json_changes(FILE *out, const struct verdict *verdict)
{
    const char *between = "";
    fprintf(out, "\"server_events\": [");
    for (int i = 0; i < verdict->change_count; i++) {
        fputs(i > 0 ? "," : "", out);
        json_change(out, verdict, i);
    }
    fprintf(out, "],\n\"not_possible\": [");
    for (int i = 0; i < VERDICT_LIMITS; i++) {
        if (verdict->limits[i] != NULL) {
            fprintf(out, "%s\"%s\"", between, verdict->limits[i]);
            between = ", ";
        }
    }
    fprintf(out, "],\n");
}

static void json_missed(FILE *out, const struct verdict *verdict)
{
    const char *between = "";
    (void)fputs("\"not_exercised\": [", out);
    for (int i = 0; i < SITUATION_COUNT; i++) {
        if (is_missed(verdict, i)) {
            (void)fprintf(out, "%s\"%s\"", between, situation_texts[i]);
            between = ", ";
        }
    }
    (void)fputs("],\n", out);
}

void verdict_json(FILE *out, const struct verdict *verdict)
{
    json_number(out, "processes", (uint64_t)verdict->processes);
    json_number(out, "keys", (uint64_t)verdict->keys);
    json_number(out, "lasted_us", (uint64_t)verdict->lasted);
    json_number(out, "expiry_ms", (uint64_t)verdict->expiry_ms);
    json_number(out, "notes", verdict->notes);
    fprintf(out, "\n");
    json_number(out, "acquisitions", verdict->acquisitions);
    json_number(out, "during_faults", verdict->during_faults);
    json_number(out, "least", verdict->least);
    json_number(out, "most", verdict->most);
    json_number(out, "shared", verdict->shared);
    json_number(out, "most_sharers", (uint64_t)verdict->most_sharers);
    json_number(out, "killed", verdict->killed);
    json_number(out, "struck", verdict->struck);
    json_number(out, "turned_away", verdict->turned_away);
    json_number(out, "quiet_us", (uint64_t)verdict->quiet);
    json_number(out, "paused_us", (uint64_t)verdict->paused);
    json_number(out, "longest_wait_us", (uint64_t)verdict->longest_wait);
    json_number(out, "longest_stall_us", (uint64_t)(verdict->stall_to - verdict->stall_from));
    fprintf(out, "\n");
    json_spread(out, "waits", &verdict->waits);
    json_spread(out, "gaps", &verdict->gaps);
    json_codes(out, "released", verdict->released);
    json_codes(out, "refused", verdict->refused);
    json_counts(out, "faults", fault_texts, verdict->faults, FAULT_COUNT);
    json_counts(out, "failovers", plan_texts, verdict->failovers, PLAN_COUNT);
    json_counts(out, "exercised", situation_texts, verdict->exercised, SITUATION_COUNT);
    json_counts(out, "calls", call_texts, verdict->calls, CALL_KINDS);
    json_missed(out, verdict);
    json_ledger(out, "unfenced", verdict->writes, verdict->lost_unfenced, verdict->holds,
                verdict->unnoted);
    json_ledger(out, "fenced", verdict->fenced_writes, verdict->lost_fenced, verdict->fenced_holds,
                verdict->fenced_unnoted);
    fprintf(out,
            "\"if_held\": {\"writes\": %" PRIu64 ", \"lost\": %" PRIu64 ", \"late\": %" PRIu64
            ", \"failed\": %" PRIu64 "},\n",
            verdict->guarded.writes, verdict->guarded.lost, verdict->guarded.late,
            verdict->guarded.failed);
    json_counts(out, "found", finding_texts, verdict->found, FINDING_COUNT);
    json_examples(out, verdict);
    json_changes(out, verdict);
    json_number(out, "violations", verdict_violations(verdict));
    fprintf(out, "\"verdict\": \"%s\"\n", verdict_good(verdict) ? "good" : "bad");
}
