/* The windows of time in which faults disturbed a process, or may have lost a key. */
#include "stress/shared/judge/court.h"

#include <stdlib.h>

static int compare_windows(const void *left, const void *right)
{
    const struct window *a = left;
    const struct window *b = right;
    return COMPARE(a->from, b->from);
}

void windows_merge(struct windows *windows)
{
    size_t kept = 0;
    qsort(windows->list, windows->count, sizeof *windows->list, compare_windows);
    for (size_t i = 0; i < windows->count; i++) {
        struct window *last = kept > 0 ? &windows->list[kept - 1] : NULL;
        if (last != NULL && windows->list[i].from <= last->to) {
            last->to = larger(last->to, windows->list[i].to);
        } else {
            windows->list[kept++] = windows->list[i];
        }
    }
    windows->count = kept;
}

/* Where the first is that ends at `from` or later; `count` if there is none. */
static size_t windows_search(const struct windows *windows, int64_t from)
{
    size_t low = 0;
    size_t high = windows->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (windows->list[middle].to < from) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct window *windows_meet(const struct windows *windows, int64_t from, int64_t to)
{
    size_t i = windows_search(windows, from);
    return i < windows->count && windows->list[i].from <= to ? &windows->list[i] : NULL;
}

bool fault_outside(const struct history *history, const struct fault_note *note)
{
#define FAULT_OUTSIDE(name, text, means, outside) outside,
    static const bool outside[FAULT_KINDS] = {FAULTS(FAULT_OUTSIDE)};
#undef FAULT_OUTSIDE
    int fault = note->fault;
    bool unsafe = fault == FAULT_FAILOVER && note->plan != PLAN_KEPT && !note->unfinished;
    bool replaces = fault >= FAULT_FAILOVER && fault <= FAULT_STOP_MASTER;
    bool survived = (replaces && history->replicated) ||
                    (fault == FAULT_FAILOVER && history->setup == SETUP_CLUSTER) ||
                    (fault == FAULT_LOSE_SERVER && history->setup == SETUP_QUORUM);
    return (outside[fault] || unsafe) && !survived;
}

bool fault_exercises(const struct fault_note *note, int situation)
{
    bool is_spoiled =
        note->unfinished || (note->fault == FAULT_FAILOVER && note->plan != PLAN_KEPT);
    bool is_aim = situation >= SITUATION_FIRST_STRIKE && situation_fault(situation) == note->fault;
    if (!is_aim || is_spoiled) {
        return false;
    }

    switch (situation) {
    case SITUATION_OLD_GRANT:
        return note->late_grant;
    case SITUATION_OLD_EXTEND:
        return note->late_extend;
    case SITUATION_LATE_SWITCH:
        return note->late_switch;
    default:
        return note->contested;
    }
}

static int64_t fault_end(const struct history *history, const struct fault_note *note)
{
    return note->to >= note->from ? note->to : history->ended;
}

static bool may_have_lost(const struct court *court, const struct fault_note *note, int key,
                          struct window span)
{
    return note->from <= span.to && fault_end(court->history, note) >= span.from &&
           (key < 0 || (note->spared >> key & 1) == 0);
}

const struct fault_note *loss_of(const struct court *court, int key, int64_t from, int64_t to)
{
    const struct fault_note *first = NULL;
    size_t count = windows_meet(&court->outside, from, to) != NULL ? court->loss_count : 0;
    for (size_t i = 0; i < count; i++) {
        const struct fault_note *note = court->losses[i];
        if (may_have_lost(court, note, key, (struct window){from, to}) &&
            (first == NULL || note->from < first->from)) {
            first = note;
        }
    }
    return first;
}

/* `loss` is only the earliest explanation. An injected fault may have followed it, or may be the
 * very loss that was observed. */
static bool is_injected(const struct court *court, const struct fault_note *loss,
                        const struct finding *finding)
{
    const struct window span = {loss->from, finding->from};
    bool is_found = loss->change == 0;
    for (size_t i = 0; i < court->loss_count && !is_found; i++) {
        const struct fault_note *note = court->losses[i];
        is_found = note->change == 0 && may_have_lost(court, note, finding->key, span);
    }
    return is_found;
}

void find_unless_lost(struct court *court, const struct fault_note *loss, struct finding finding)
{
    finding.change = loss != NULL ? loss->change : 0;
    if (loss != NULL && (!is_two_holders(finding.kind) || is_injected(court, loss, &finding))) {
        finding.excused = finding.kind;
        finding.kind = FINDING_EXCUSED;
    }
    find(court, &finding);
}

/* Eviction comes from a wrong setting, so it must not relax any rule. */
static bool is_eviction(const struct history *history, const struct fault_note *note)
{
    return note->change > 0 && history->changes[note->change - 1].kind == CHANGE_EVICTION;
}

enum { OUTSIDE_THE_PROMISE = -2, ANY_PROCESS = -3 };

/* `whom`: a process, -1, or one of the above. Takes what it needs from the room. */
static void windows_make(struct court *court, struct windows *windows, int whom, int64_t settle)
{
    const struct fault_tape *faults = court->history->faults;
    uint32_t count = faults == NULL ? 0 : atomic_load(&faults->count);
    windows->list = court->window_room;
    windows->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct fault_note *note = &faults->notes[i];
        bool wanted = whom == OUTSIDE_THE_PROMISE ? fault_outside(court->history, note)
                                                  : whom == ANY_PROCESS || note->process == whom;
        if (wanted && !is_eviction(court->history, note)) {
            int64_t to = fault_end(court->history, note);
            windows->list[windows->count++] = (struct window){note->from, to + settle};
        }
    }
    court->window_room += windows->count;
    windows_merge(windows);
}

void make_all_windows(struct court *court, int64_t settle)
{
    int64_t began = court->history->began;
    int64_t ended = court->history->ended;
    windows_make(court, &court->outside, OUTSIDE_THE_PROMISE, 0);
    windows_make(court, &court->active, ANY_PROCESS, 0);
    windows_make(court, &court->disturbed, ANY_PROCESS, settle);
    for (int process = 0; process < court->history->processes; process++) {
        windows_make(court, &court->disturbs[process], process, settle);
    }
    windows_make(court, &court->disturbs[court->history->processes], -1, settle);
    court->verdict->quiet = ended - began;
    for (size_t i = 0; i < court->disturbed.count; i++) {
        const struct window *window = &court->disturbed.list[i];
        int64_t length = smaller(window->to, ended) - larger(window->from, began);
        court->verdict->quiet -= larger(length, 0);
    }
}

int64_t paused_us(const struct history *history, int64_t from, int64_t to)
{
    int count = history->pauses == NULL ? 0 : history->pauses->count;
    int64_t sum = 0;
    for (int i = 0; i < count; i++) {
        const struct window *pause = &history->pauses->list[i];
        sum += larger(0, smaller(pause->to, to) - larger(pause->from, from));
    }
    return sum;
}

bool was_disturbed(const struct court *court, int process, int64_t from, int64_t to)
{
    return windows_meet(&court->disturbs[process], from, to) != NULL ||
           windows_meet(&court->disturbs[court->history->processes], from, to) != NULL ||
           paused_us(court->history, from, to) > 0;
}

struct window quiet_part(const struct windows *disturbed, int64_t from, int64_t to)
{
    struct window longest = {from, from};
    size_t i = windows_search(disturbed, from);
    for (; i < disturbed->count && disturbed->list[i].from <= to; i++) {
        if (disturbed->list[i].from - from > longest.to - longest.from) {
            longest = (struct window){from, disturbed->list[i].from};
        }
        from = larger(from, disturbed->list[i].to);
    }
    return to - from > longest.to - longest.from ? (struct window){from, to} : longest;
}
