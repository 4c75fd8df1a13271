/* The faults and findings that the picture can point at, and their names. */
#include "stress/shared/judge/painter.h"

static double seconds(const struct painter *painter, int64_t at)
{
    return (double)(at - painter->history->began) / 1e6;
}

bool is_kill(const struct fault_note *note)
{
    return note->fault == FAULT_KILL_HOLDER || note->fault == FAULT_KILL_WAITER;
}

static bool is_stop(const struct fault_note *note)
{
    return note->fault == FAULT_STOP_HOLDER || note->fault == FAULT_STOP_WAITER;
}

/* Who is killed while he is stopped is stopped no longer: another one has his row. Notes are in the
 * order of their ends. */
int64_t fault_end(const struct painter *painter, const struct fault_note *note)
{
    const struct fault_note *first = painter->history->faults->notes;
    int64_t end = note->to >= note->from ? note->to : painter->history->ended;
    for (const struct fault_note *other = note; other > first && other[-1].to >= note->from;) {
        other--;
        if (is_stop(note) && is_kill(other) && other->process == note->process &&
            other->from >= note->from) {
            end = other->from;
        }
    }
    return end;
}

uint32_t fault_count(const struct painter *painter)
{
    const struct fault_tape *faults = painter->history->faults;
    return faults == NULL ? 0 : atomic_load(&faults->count);
}

static const char *fault_text(int fault)
{
#define FAULT_TEXT(name, text, means, outside) text,
    static const char *const texts[] = {FAULTS(FAULT_TEXT) "network"};
#undef FAULT_TEXT
    return texts[fault];
}

static bool is_violation(const struct finding *event)
{
    return event->kind == IDLE || (event->kind != A_FAULT && finding_bad(event->kind));
}

/* What is drawn at the event that a title names. */
const char *event_ink(const struct finding *event)
{
    return is_violation(event) ? RED : INK;
}

/* The same in the title and at the event. */
const char *event_text(const struct finding *event)
{
    return event->kind == A_FAULT && event->change > 0 ? change_text((int)event->a)
           : event->kind == A_FAULT                    ? fault_text((int)event->a)
           : event->kind == IDLE                       ? "free for too long"
           : event->kind == FINDING_EXCUSED            ? finding_means(event->excused)
                                                       : finding_means(event->kind);
}

static bool is_first_violation(const struct painter *painter, const struct finding *event)
{
    const struct verdict *verdict = painter->verdict;
    for (int kind = 0; kind < FINDING_COUNT; kind++) {
        if (finding_bad(kind) && verdict->found[kind] > 0 &&
            finding_instant(&verdict->examples[kind][0]) < finding_instant(event)) {
            return false;
        }
    }
    return true;
}

void name_event(const struct painter *painter, const struct finding *event, char *text, size_t size)
{
    char who[60] = "";
    char which[30] = "";
    const char *first = is_first_violation(painter, event) ? "The first violation" : "A violation";
    const char *what = event->kind == A_FAULT ? (event->change > 0 ? "On your servers" : "A fault")
                       : event->kind == FINDING_EXCUSED ? "Not a violation (the server lost a lock)"
                       : event->kind == IDLE            ? "The worst violation"
                       : is_violation(event) ? first
                                             : "Not a violation (no lock can prevent it)";
    if (event->other >= 0) {
        snprintf(who, sizeof who, ", processes %d and %d", event->process, event->other);
    } else if (event->process >= 0) {
        snprintf(who, sizeof who, ", process %d", event->process);
    }
    if (event->key >= 0) {
        snprintf(which, sizeof which, ", key %d", event->key);
    }
    snprintf(text, size, "%s: %s, at %.3f s%s%s", what, event_text(event),
             seconds(painter, event->from), which, who);
}

/* What was found when all was over is shown at the end; an old fence when it was given, and not all
 * the time since the one that is larger. */
struct finding within_run(const struct painter *painter, const struct finding *finding)
{
    struct finding within = *finding;
    int64_t ended = painter->history->ended;
    within.from = within.kind == FINDING_FENCE ? within.to : within.from;
    within.from = within.from < ended ? within.from : ended;
    within.to = within.to < ended ? within.to : ended;
    return within;
}

bool same_event(const struct finding *a, const struct finding *b)
{
    return a->kind == b->kind && a->from == b->from && a->process == b->process &&
           a->other == b->other && a->key == b->key && a->a == b->a;
}

struct finding fault_event(const struct painter *painter, const struct fault_note *note)
{
    int which = note->change > 0 ? (int)painter->verdict->changes[note->change - 1].change.kind
                                 : note->fault;
    return (struct finding){.kind = A_FAULT,
                            .a = (uint64_t)which,
                            .change = note->change,
                            .key = -1,
                            .process = note->process,
                            .other = -1,
                            .from = note->from,
                            .to = fault_end(painter, note)};
}
