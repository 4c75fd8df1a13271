/* Collects the findings of a verdict, and says them in words. */
#include "stress/shared/judge/verdict.h"

#include <inttypes.h>
#include <string.h>

#include "dlock.h"

/* ------------------------------------------------------------------------------- what was found */

bool finding_bad(int kind)
{
#define FINDING_IS_BAD(name, text, means, bad) bad,
    static const bool bad[] = {FINDINGS(FINDING_IS_BAD)};
#undef FINDING_IS_BAD
    return bad[kind];
}

const char *finding_means(int kind)
{
#define FINDING_MEANS(name, text, means, bad) means,
    static const char *const means[] = {FINDINGS(FINDING_MEANS)};
#undef FINDING_MEANS
    return means[kind];
}

bool is_two_holders(int kind)
{
    return kind >= FINDING_OVERLAP && kind <= FINDING_SEAT_TWICE && kind != FINDING_FALSE_HOLD;
}

uint64_t verdict_violations(const struct verdict *verdict)
{
    uint64_t count = 0;
    for (int kind = 0; kind < FINDING_COUNT; kind++) {
        count += finding_bad(kind) ? verdict->found[kind] : 0;
    }
    return count;
}

bool verdict_good(const struct verdict *verdict)
{
    return verdict_violations(verdict) == 0 && verdict->acquisitions > 0;
}

int64_t finding_instant(const struct finding *finding)
{
    switch (finding->kind) {
    case FINDING_FENCE:
    case FINDING_LOST_FENCED:
    case FINDING_LOST_UNFENCED:
    case FINDING_OVERTAKEN:
    case FINDING_STARVED:
        return finding->to;
    default:
        return finding->from;
    }
}

/* Keys and processes are judged one after the other, so what is found first need not be the first
 * that happened. */
void verdict_add(struct verdict *verdict, const struct finding *finding)
{
    struct finding *examples = verdict->examples[finding->kind];
    uint64_t place = verdict->found[finding->kind]++;
    int64_t at = finding_instant(finding);
    place = place < VERDICT_EXAMPLES ? place : VERDICT_EXAMPLES;
    for (; place > 0 && finding_instant(&examples[place - 1]) > at; place--) {
        if (place < VERDICT_EXAMPLES) {
            examples[place] = examples[place - 1];
        }
    }
    if (place < VERDICT_EXAMPLES) {
        examples[place] = *finding;
    }
    if (finding->kind == FINDING_EXCUSED) {
        verdict->excused[finding->excused]++;
    }
    if (finding->change > 0) {
        struct judged_change *judged = &verdict->changes[finding->change - 1];
        bool is_excused = finding->kind == FINDING_EXCUSED;
        judged->explains[is_excused ? finding->excused : finding->kind]++;
        judged->two_holders += !is_excused;
    }
    if (finding_bad(finding->kind) && verdict->lasted > 0) {
        double part = (double)(at - verdict->began) / (double)verdict->lasted;
        part = part < 0 ? 0 : part * VERDICT_PARTS;
        verdict->bad_parts[part < VERDICT_PARTS ? (int)part : VERDICT_PARTS - 1] = true;
    }
}

/* ------------------------------------------------------------------------------------- in words */

const char *const fault_texts[] = {
#define FAULT_TEXT(name, text, means, outside) text,
    FAULTS(FAULT_TEXT)
#undef FAULT_TEXT
};

/* NULL: no such code. */
const char *code_name(int code)
{
    switch (code) {
#define CODE_NAME(name, number, text) \
    case number: \
        return #name;
        DLOCK_CODES(CODE_NAME)
#undef CODE_NAME
    default:
        return NULL;
    }
}

static double ms(int64_t us)
{
    return (double)us / 1000;
}

static const struct {
    const char *means;
    int fault;
    int trait;
} situations[] = {
#define SITUATION_ROW(name, text, means, fault, trait) {means, FAULT_##fault, TRAIT_##trait},
    SITUATIONS(SITUATION_ROW)
#undef SITUATION_ROW
};

const char *situation_means(int situation)
{
    return situations[situation].means;
}

int situation_fault(int situation)
{
    return situations[situation].fault;
}

bool situation_applies(int traits, int situation)
{
    bool needs_queue = situation == SITUATION_DEAD_WAITER || situation == SITUATION_LONG_WAIT ||
                       situation == SITUATION_LOWER_LIMIT;
    bool lacks_queue = needs_queue && (traits & TRAIT_POLLS) != 0;
    return !lacks_queue && (situations[situation].trait & ~traits) == 0;
}

void verdict_expect(struct verdict *verdict, const bool possible[FAULT_COUNT])
{
    for (int i = 0; i < SITUATION_COUNT; i++) {
        int fault = situations[i].fault;
        bool has_fault = fault == FAULT_NONE || possible[fault] || verdict->chosen[fault];
        verdict->expected[i] = has_fault && situation_applies(verdict->traits, i);
    }
}

bool is_missed(const struct verdict *verdict, int situation)
{
    return verdict->expected[situation] && verdict->exercised[situation] == 0;
}

int verdict_missed(const struct verdict *verdict)
{
    int count = 0;
    for (int i = 0; i < SITUATION_COUNT; i++) {
        count += is_missed(verdict, i);
    }
    return count;
}

void verdict_print_missed(FILE *out, const struct verdict *verdict)
{
    int count = verdict_missed(verdict);
    if (count > 0) {
        (void)fprintf(out, "; %d dangerous situation%s not exercised", count,
                      count == 1 ? " was" : "s were");
    }
}

void situation_needs(const struct verdict *verdict, int situation, char *text, size_t room)
{
    int fault = situations[situation].fault;
    if (verdict->processes < 2 &&
        (situation == SITUATION_STALE_WRITE || situation >= SITUATION_DEAD_WAITER)) {
        snprintf(text, room, "needs at least 2 processes");
    } else if (fault == FAULT_NONE) {
        snprintf(text, room, "needs a longer run");
    } else {
        snprintf(text, room, "needs %s %s",
                 verdict->chosen[fault] ? "a longer run with" : "the fault", fault_texts[fault]);
    }
}

/* A title is printed before the first of its rows, so that an empty section has none. */
static void print_title(FILE *out, const char **title)
{
    if (*title != NULL) {
        fprintf(out, "\n%s\n", *title);
    }
    *title = NULL;
}

/* Prints `before`, a number and `after`, unless the number is zero. */
static void print_count(FILE *out, const char *before, uint64_t count, const char *after)
{
    if (count > 0) {
        fprintf(out, "%s%" PRIu64 "%s", before, count, after);
    }
}

static void print_codes(FILE *out, const char *what, const uint64_t *codes)
{
    const char *before = what;
    for (int code = 0; code < VERDICT_CODES; code++) {
        if (codes[code] > 0) {
            print_count(out, before, codes[code], " ");
            fputs(code_name(code) != NULL ? code_name(code) : "of an unknown code", out);
            before = ", ";
        }
    }
    fputs(before != what ? "\n" : "", out);
}

static void print_spread(FILE *out, const char *what, const struct spread *spread)
{
    if (spread->count > 0) {
        fprintf(out, "%smedian %.1f ms, 99 %% within %.1f ms, longest %.1f ms\n", what,
                ms(spread->median), ms(spread->most_of), ms(spread->most));
    }
}

static void print_locks(FILE *out, const struct verdict *verdict)
{
    fprintf(out,
            "\nlocks\n  acquired          %" PRIu64 ", %" PRIu64 " to %" PRIu64
            " by each process\n",
            verdict->acquisitions, verdict->least, verdict->most);
    print_count(out, "  during faults     ", verdict->during_faults, "\n");
    if (verdict->shared > 0) {
        fprintf(out, "  shared            %" PRIu64 ", by up to %" PRId64 " at a time\n",
                verdict->shared, verdict->most_sharers);
    }
    print_codes(out, "  not acquired      ", verdict->refused);
    print_codes(out, "  released          ", verdict->released);
    print_count(out, "  holder killed     ", verdict->killed, "\n");
    print_spread(out, "  wait time         ", &verdict->waits);
    if (verdict->longest_wait > 0 && verdict->quiet >= 100000) {
        fprintf(out, "                    longest %.1f ms in the %.1f s without faults\n",
                ms(verdict->longest_wait), (double)verdict->quiet / 1e6);
    }
    print_spread(out, "  hand-off time     ", &verdict->gaps);
}

static void print_calls(FILE *out, const struct verdict *verdict)
{
#define CALL_MEANS(name, text, means) means,
    static const char *const means[] = {CALLS(CALL_MEANS)};
#undef CALL_MEANS
    const char *title = "calls";
    for (int i = 0; i < CALL_KINDS; i++) {
        if (verdict->calls[i] > 0) {
            print_title(out, &title);
            (void)fprintf(out, "%8" PRIu64 "  %s\n", verdict->calls[i], means[i]);
        }
    }
}

static void print_guarded(FILE *out, const struct verdict *verdict)
{
    if (verdict->guarded.writes + verdict->guarded.late + verdict->guarded.failed > 0) {
        fprintf(out,
                "  DLOCK_IF_HELD     %" PRIu64 " written, %" PRIu64 " lost, %" PRIu64
                " rejected as late",
                verdict->guarded.writes, verdict->guarded.lost, verdict->guarded.late);
        print_count(out, ", ", verdict->guarded.failed, " failed");
        fputs("\n", out);
    }
}

static void print_updates(FILE *out, const struct verdict *verdict)
{
    bool is_expected = verdict->lost_unfenced > 0 && verdict_violations(verdict) == 0;
    if (verdict->writes == 0) {
        return;
    }
    fprintf(out,
            "\nupdates of a counter under the lock\n"
            "  without a fence   %" PRIu64 " written, %" PRIu64 " lost%s\n"
            "  with a fence      %" PRIu64 " written, %" PRIu64 " lost",
            verdict->writes, verdict->lost_unfenced,
            is_expected ? ", as expected after these faults" : "", verdict->fenced_writes,
            verdict->lost_fenced);
    print_count(out, ", ", verdict->turned_away, " rejected as stale");
    fputs("\n", out);
    print_guarded(out, verdict);
}

bool finding_numbers(const struct finding *finding, char *text, size_t size)
{
    int kind = finding->kind == FINDING_EXCUSED ? finding->excused : finding->kind;
    if (kind == FINDING_TURNED_AWAY) {
        (void)snprintf(text, size, "fence %" PRIu64, finding->b);
    } else {
        (void)snprintf(text, size, "%s %" PRIu64 " and %" PRIu64,
                       kind <= FINDING_OLD_FENCE ? "fences" : "counter values", finding->a,
                       finding->b);
    }
    return finding->a != 0 || finding->b != 0;
}

/* A rule about the whole run has counts as its evidence, and no time. False: it is no such rule. */
static bool print_tally(FILE *out, const uint64_t *calls, int kind)
{
    static const char start[] = "           in the whole run,";
    switch (kind) {
    case FINDING_OVERDUE:
        (void)fprintf(out,
                      "%s %" PRIu64 " of %" PRIu64 " timeouts in event loops were over 50 ms late, "
                      "but only %" PRIu64 " of %" PRIu64 " in blocking calls\n",
                      start, calls[CALL_LOOP_LATE], calls[CALL_LOOP_TIMEOUT], calls[CALL_LATE],
                      calls[CALL_TIMEOUT]);
        return true;
    case FINDING_RETRIES:
        (void)fprintf(out, "%s %" PRIu64 " of the %" PRIu64 " calls that used up their retries\n",
                      start, calls[CALL_MISCOUNTED], calls[CALL_EXHAUSTED]);
        return true;
    case FINDING_UNRENEWED:
        (void)fprintf(out, "%s %" PRIu64 " locks expired although their server was near\n", start,
                      calls[CALL_NEAR_EXPIRY]);
        return true;
    default:
        return false;
    }
}

static void print_call(FILE *out, const struct finding *finding)
{
#define VERB(name, means) means,
    static const char *const verbs[] = {VERBS(VERB)};
#undef VERB
    if (finding->code == CODE_PENDING) {
        (void)fprintf(out, ", during %s", verbs[finding->verb]);
    } else {
        const char *code = code_name(finding->code);
        (void)fprintf(out, ", %s gave %s", verbs[finding->verb], code != NULL ? code : "no code");
    }
}

/* The first few, by the time since the run began. */
static void print_examples(FILE *out, const struct verdict *verdict, int kind)
{
    for (uint64_t i = 0; i < verdict->found[kind] && i < 3; i++) {
        const struct finding *finding = &verdict->examples[kind][i];
        if (finding->process < 0 && print_tally(out, verdict->calls, kind)) {
            continue;
        }

        fprintf(out, "%14s%.6f s", "at ", (double)(finding->from - verdict->began) / 1e6);
        if (finding->to > finding->from) {
            fprintf(out, " to %.6f s", (double)(finding->to - verdict->began) / 1e6);
        }
        if (finding->key >= 0) {
            fprintf(out, ", key %d", finding->key);
        }
        if (finding->process >= 0) {
            fprintf(out, ", process %d", finding->process);
        }
        if (finding->other >= 0) {
            fprintf(out, " and %d", finding->other);
        }
        if (finding->verb != VERB_NONE) {
            print_call(out, finding);
        }
        char numbers[VERDICT_LINE_MAX];
        if (finding_numbers(finding, numbers, sizeof numbers)) {
            fprintf(out, ", %s", numbers);
        }
        fprintf(out, "\n");
    }
}

void verdict_print_finding(FILE *out, const struct verdict *verdict, int kind)
{
    if (verdict->found[kind] > 0) {
        fprintf(out, "%8" PRIu64 "  %s\n", verdict->found[kind], finding_means(kind));
        if (finding_bad(kind)) {
            print_examples(out, verdict, kind);
        }
    }
}

/* An overstay is listed among the situations that were exercised. */
static void print_findings(FILE *out, const struct verdict *verdict, bool bad, const char *title)
{
    for (int kind = 0; kind < FINDING_COUNT; kind++) {
        if (finding_bad(kind) == bad && kind != FINDING_OVERSTAY && verdict->found[kind] > 0) {
            print_title(out, &title);
            verdict_print_finding(out, verdict, kind);
        }
    }
}

static void print_exercised(FILE *out, const struct verdict *verdict)
{
    const char *title = "exercised";
    for (int i = 0; i < SITUATION_COUNT; i++) {
        if (verdict->exercised[i] > 0) {
            print_title(out, &title);
            fprintf(out, "%8" PRIu64 "  %s\n", verdict->exercised[i], situations[i].means);
        }
    }
}

/* Lists the faults that happened, or those that were chosen and did not. */
static void print_faults(FILE *out, const struct verdict *verdict, bool happened, const char *title)
{
    int column = 0;
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        uint64_t count = verdict->faults[fault];
        if (happened ? count > 0 : count == 0 && verdict->chosen[fault]) {
            print_title(out, &title);
            fputs(column == 0 ? "  " : column > 60 ? ",\n  " : ", ", out);
            print_count(out, "", count, " ");
            column = (column > 60 ? 0 : column) + fprintf(out, "%s", fault_texts[fault]) + 5;
        }
    }
    fputs(column > 0 ? "\n" : "", out);
}

static const char *const plan_means[] = {
#define PLAN_MEANS(name, text, means) means,
    PLANS(PLAN_MEANS)
#undef PLAN_MEANS
};

static const struct {
    const char *text;
    const char *means;
} change_kinds[] = {
#define CHANGE_ROW(name, text, means) {text, means},
    CHANGES(CHANGE_ROW)
#undef CHANGE_ROW
};

const char *change_text(int kind)
{
    return change_kinds[kind].text;
}

void verdict_name_change(const struct verdict *verdict, int index, char text[VERDICT_LINE_MAX])
{
    const struct judged_change *judged = &verdict->changes[index];
    snprintf(text, VERDICT_LINE_MAX, "%.3f s to %.3f s: %s %s",
             (double)(judged->note.from - verdict->began) / 1e6,
             (double)(judged->note.to - verdict->began) / 1e6, judged->change.server,
             change_kinds[judged->change.kind].means);
}

static const char *why_it_excuses(const struct judged_change *judged)
{
    switch (judged->change.kind) {
    case CHANGE_PLANNED:
        return plan_means[judged->note.plan];
    case CHANGE_FAILOVER:
        return "an unplanned failover can lose locks";
    default:
        return "a server that loses data can lose locks";
    }
}

const char *change_advice(const struct judged_change *judged)
{
    if (judged->change.kind == CHANGE_EVICTION) {
        return "set maxmemory-policy to noeviction";
    }
    if (!judged->excuses) {
        return "";
    }

    switch (judged->change.kind) {
    case CHANGE_LOSSY_RESTART:
        return "set appendonly yes, and keep the server's dir on a lasting disk; "
               "against a crash of the host, also set appendfsync always";
    case CHANGE_FLUSH:
        return "deny those commands to all users, with the ACL rules -flushall -flushdb";
    case CHANGE_LOSS:
        return "the test did not see why; against a restart, set appendonly yes; "
               "against eviction, set maxmemory-policy to noeviction";
    default:
        return judged->note.fault == FAULT_FLUSHALL
                   ? "the new master had none of the test's data; set appendonly yes on every "
                     "server, and promote only a replica that has synced"
                   : "no server setting prevents that; "
                     "add ?replicas=N to the URL, where N counts all replicas";
    }
}

static const char *why_it_excuses_nothing(const struct judged_change *judged)
{
    if (judged->change.kind == CHANGE_EVICTION) {
        return "eviction can delete a held lock";
    }
    switch (judged->note.fault) {
    case FAULT_RESTART_SERVER:
        return "no data was seen to be lost";
    case FAULT_ROLLING_RESTART:
        return "the locks were on another server";
    case FAULT_LOSE_SERVER:
        return "a quorum must keep every lock";
    default:
        return judged->change.kind == CHANGE_FAILOVER || judged->note.plan != PLAN_KEPT
                   ? "all replicas confirm each lock, so none may be lost"
                   : "dlock promises to keep every lock for its lease";
    }
}

/* Appends a remark that explains releases that return LOST in a healthy planned failover. */
static void name_short_leases(const struct verdict *verdict, char text[VERDICT_LINE_MAX])
{
    size_t length = strlen(text);
    if (verdict->expiry_ms < OUTLASTS_PAUSE_MS) {
        snprintf(text + length, VERDICT_LINE_MAX - length,
                 "%sleases of %" PRId64 " ms may expire while dlock pauses for the failover; "
                 "to test that locks outlast the pause, use --expiry-ms %d",
                 length > 0 ? "; " : "", verdict->expiry_ms, OUTLASTS_PAUSE_MS);
    }
}

static void count_effects(const struct judged_change *judged, char *text, size_t room)
{
    uint64_t excused = 0;
    for (int kind = 0; kind < FINDING_COUNT; kind++) {
        excused += judged->explains[kind];
    }
    excused -= judged->two_holders;

    size_t length = 0;
    if (judged->two_holders > 0) {
        (void)snprintf(text, room, "explains %" PRIu32 " violation%s", judged->two_holders,
                       judged->two_holders == 1 ? "" : "s");
        length = strlen(text);
    }
    if (excused > 0 || length == 0) {
        (void)snprintf(text + length, room - length, "%sexcuses %" PRIu64 " finding%s",
                       length > 0 ? ", and " : "", excused, excused == 1 ? "" : "s");
    }
}

void verdict_weigh_change(const struct verdict *verdict, int index, char text[VERDICT_LINE_MAX])
{
    const struct judged_change *judged = &verdict->changes[index];
    bool planned = judged->change.kind == CHANGE_PLANNED;
    const char *advice = change_advice(judged);

    if (judged->excuses) {
        char effects[80];
        count_effects(judged, effects, sizeof effects);
        snprintf(text, VERDICT_LINE_MAX, "%s: %s%s; %s", effects,
                 planned ? "the failover was " : "", why_it_excuses(judged), advice);
    } else {
        snprintf(text, VERDICT_LINE_MAX, "excuses nothing: %s%s%s", why_it_excuses_nothing(judged),
                 advice[0] != '\0' ? "; " : "", advice);
        if (planned) {
            name_short_leases(verdict, text);
        }
    }
}

/* Each part between semicolons gets a line of its own. */
static void print_clauses(FILE *out, int indent, const char *text)
{
    while (*text != '\0') {
        size_t length = strcspn(text, ";");
        fprintf(out, "%*s%.*s\n", indent, "", (int)length, text);
        text += length + strspn(text + length, "; ");
    }
}

static void print_changes(FILE *out, const struct verdict *verdict)
{
    const char *title = "events on your servers";
    for (int i = 0; i < verdict->change_count; i++) {
        char text[VERDICT_LINE_MAX];
        print_title(out, &title);
        verdict_name_change(verdict, i, text);
        fprintf(out, "  %s\n", text);
        verdict_weigh_change(verdict, i, text);
        print_clauses(out, 4, text);
        for (int kind = 0; kind < FINDING_COUNT; kind++) {
            uint32_t count = verdict->changes[i].explains[kind];
            if (count > 0) {
                fprintf(out, "%8" PRIu32 "  %s\n", count, finding_means(kind));
            }
        }
    }
    title = "NOT possible on your servers";
    for (int i = 0; i < VERDICT_LIMITS; i++) {
        if (verdict->limits[i] != NULL) {
            print_title(out, &title);
            fprintf(out, "  %s\n", verdict->limits[i]);
        }
    }
}

static void print_failovers(FILE *out, const struct verdict *verdict)
{
    const char *title = "failovers";
    for (int plan = 0; plan < PLAN_COUNT; plan++) {
        if (verdict->failovers[plan] > 0) {
            print_title(out, &title);
            fprintf(out, "%8" PRIu64 "  %s\n", verdict->failovers[plan], plan_means[plan]);
        }
        /* The user's failovers have the remark among the events. */
        if (plan == PLAN_KEPT && verdict->failovers[plan] > 0 && verdict->change_count == 0) {
            char remark[VERDICT_LINE_MAX] = "";
            name_short_leases(verdict, remark);
            print_clauses(out, 10, remark);
        }
    }
}

static void print_not_exercised(FILE *out, const struct verdict *verdict)
{
    const char *title = "NOT exercised, so this run proves nothing about these cases";
    for (int i = 0; i < SITUATION_COUNT; i++) {
        if (verdict->exercised[i] == 0 && situation_applies(verdict->traits, i)) {
            print_title(out, &title);
            char needs[64];
            situation_needs(verdict, i, needs, sizeof needs);
            fprintf(out, "  %-35s %s\n", situations[i].means, needs);
        }
    }
    print_faults(out, verdict, false, "faults that were chosen, but did NOT happen in this run");
}

/* A failover can take 12 s, and a stopped holder can block its key for almost three leases. */
static bool has_stalled(const struct verdict *verdict)
{
    enum { FAILOVER_MS = 12000, LEASES = 3 };
    return verdict->acquisitions > 0 && verdict->stall_to - verdict->stall_from >
                                            (FAILOVER_MS + LEASES * verdict->expiry_ms) * 1000;
}

static void print_stall(FILE *out, const struct verdict *verdict)
{
    if (has_stalled(verdict)) {
        fprintf(out,
                "\nSTALLED, so that time proves nothing\n"
                "  nothing was acquired from %.1f s to %.1f s\n",
                (double)(verdict->stall_from - verdict->began) / 1e6,
                (double)(verdict->stall_to - verdict->began) / 1e6);
        if (verdict->stall_state != NULL) {
            fprintf(out, "  %s\n", verdict->stall_state);
        }
    }
}

static void print_pauses(FILE *out, const struct verdict *verdict)
{
    if (verdict->paused > 0) {
        (void)fprintf(
            out, "\nPAUSED: this machine stood still for %.1f s, which no call is blamed for\n",
            (double)verdict->paused / 1e6);
    }
}

void verdict_print_outcome(FILE *out, uint64_t acquisitions, uint64_t violations)
{
    if (violations > 0) {
        fprintf(out, "verdict: BAD: %" PRIu64 " violation%s", violations,
                violations == 1 ? "" : "s");
    } else if (acquisitions == 0) {
        fprintf(out, "verdict: none: nothing was acquired, so nothing is proven");
    } else {
        fprintf(out, "verdict: good: %" PRIu64 " acquisitions, no violation", acquisitions);
    }
}

void verdict_say(FILE *out, const struct verdict *verdict)
{
    verdict_print_outcome(out, verdict->acquisitions, verdict_violations(verdict));
    if (verdict_good(verdict) && has_stalled(verdict)) {
        (void)fprintf(out, "; but nothing was acquired for %.1f s",
                      (double)(verdict->stall_to - verdict->stall_from) / 1e6);
    }
    verdict_print_missed(out, verdict);
    (void)fputc('\n', out);
}

void verdict_tell(FILE *out, uint64_t acquisitions, uint64_t violations)
{
    verdict_print_outcome(out, acquisitions, violations);
    (void)fputc('\n', out);
}

void verdict_print(FILE *out, const struct verdict *verdict)
{
    verdict_say(out, verdict);
    print_findings(out, verdict, true, "violations");
    print_stall(out, verdict);
    print_pauses(out, verdict);
    print_changes(out, verdict);
    print_exercised(out, verdict);
    print_not_exercised(out, verdict);
    print_faults(out, verdict, true, "faults");
    print_failovers(out, verdict);
    print_findings(out, verdict, false, "not violations, because no lock can prevent them");
    if (verdict->acquisitions > 0) {
        print_locks(out, verdict);
    } else {
        print_codes(out, "\nnot acquired: ", verdict->refused);
    }
    print_calls(out, verdict);
    print_updates(out, verdict);
}
