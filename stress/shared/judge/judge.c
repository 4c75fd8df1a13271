/* Takes a history through the steps of the judge, which court.h lists. */
#include "stress/shared/judge/judge.h"
#include "stress/shared/judge/court.h"

#include <stdlib.h>

static bool court_open(struct court *court)
{
    const struct history *history = court->history;
    size_t asked = 0;
    size_t wrote = 0;
    size_t charged = 0;
    size_t faults = history->faults == NULL ? 0 : atomic_load(&history->faults->count);
    for (int process = 0; process < history->processes; process++) {
        const struct tape *tape = &history->tapes[process];
        uint32_t count = atomic_load_explicit(&tape->count, memory_order_acquire);
        for (uint32_t i = 0; i < count; i++) {
            int kind = tape->notes[i].kind;
            asked += kind == NOTE_ASKED;
            wrote += kind == NOTE_WROTE || kind == NOTE_FENCED;
            charged += (kind >= NOTE_CLASH && kind <= NOTE_DEGRADED) || kind == NOTE_FENCED ||
                       kind == NOTE_GUARDED;
        }
    }
    court->losses = malloc((faults + 1) * sizeof *court->losses);
    for (size_t i = 0; i < faults; i++) {
        if (court->losses == NULL || !read_fault(court, &history->faults->notes[i])) {
            return false;
        }
    }
    court->holds = malloc((asked + 1) * sizeof *court->holds);
    court->writes = malloc((wrote + 1) * sizeof *court->writes);
    court->charges = malloc((charged + 1) * sizeof *court->charges);
    court->by_low = malloc((asked + 1) * sizeof *court->by_low);
    court->by_high = malloc((asked + 1) * sizeof *court->by_high);
    court->solid = malloc((asked + 1) * sizeof *court->solid);
    court->reach = malloc((asked + 1) * sizeof *court->reach);
    court->gaps = malloc((asked + 1) * sizeof *court->gaps);
    court->waits = malloc((asked + 1) * sizeof *court->waits);
    court->wants = malloc((asked + 1) * sizeof *court->wants);
    court->last = calloc((size_t)history->processes + 1, sizeof *court->last);
    court->killed = calloc((size_t)history->keys + 1, sizeof *court->killed);
    court->disturbs = calloc((size_t)history->processes + 1, sizeof *court->disturbs);
    court->window_room = malloc((4 * faults + 1) * sizeof *court->window_room);
    court->outside.list = court->window_room;
    return court->holds != NULL && court->writes != NULL && court->charges != NULL &&
           court->by_low != NULL && court->by_high != NULL && court->solid != NULL &&
           court->reach != NULL && court->gaps != NULL && court->waits != NULL &&
           court->wants != NULL && court->killed != NULL && court->disturbs != NULL &&
           court->last != NULL && court->window_room != NULL;
}

static void court_close(struct court *court)
{
    free(court->losses);
    free(court->holds);
    free(court->writes);
    free(court->charges);
    free(court->by_low);
    free(court->by_high);
    free(court->solid);
    free(court->reach);
    free(court->gaps);
    free(court->waits);
    free(court->wants);
    free(court->last);
    free(court->killed);
    free(court->disturbs);
    free(court->outside.list);   /* the first to take from the room */
}

/* A fault lasts until so long after its end. */
static bool court_hear(struct court *court, int64_t settle)
{
    const struct history *history = court->history;
    *court->verdict = (struct verdict){.processes = history->processes,
                                       .keys = history->keys,
                                       .traits = history->traits,
                                       .began = history->began,
                                       .lasted = history->ended - history->began,
                                       .paused = paused_us(history, history->began, NEVER),
                                       .expiry_ms = history->expiry_ms};
    if (!court_open(court) || !read_tapes(court)) {
        return false;
    }
    make_all_windows(court, settle);
    settle_holds(court);
    return true;
}

static void judge_keys(struct court *court)
{
    size_t first = 0;
    qsort(court->holds, court->hold_count, sizeof *court->holds, compare_holds);
    while (first < court->hold_count) {
        struct hold *holds = &court->holds[first];
        size_t entered;
        size_t count = holds_of_key(holds, court->hold_count - first, &entered);
        for (size_t i = 0; i < count; i++) {
            if (in_line(&holds[i])) {
                judge_wait(court, &holds[i]);
            }
        }
        size_t solid = judge_overlaps(court, holds, entered);
        for (size_t i = entered; i < count; i++) {
            court->verdict->exercised[SITUATION_DEAD_WAITER] +=
                reached_dead_waiter(court, &holds[i], solid);
        }
        if (situation_applies(court->history->traits, SITUATION_LONG_WAIT)) {
            count_long_waits(court, solid);
        }
        judge_sharing(court, holds, entered);
        judge_fences(court, holds, entered, solid);
        if (court->history->setup != SETUP_QUORUM) {   /* a split grant can change the order */
            judge_order(court, holds, entered);
        }
        measure(court, holds, entered);
        first += count;
    }
    spread_out(&court->verdict->gaps, court->gaps);
    spread_out(&court->verdict->waits, court->waits);
}

static void hear(struct court *court, const struct charge *charge)
{
    if (charge->note->kind == NOTE_GUARDED) {
        hear_guarded(court, charge);
    } else if (charge->note->kind == NOTE_DEGRADED) {
        hear_degraded(court, charge);
    } else {
        hear_charge(court, charge);
    }
}

/* They belong to no hold. */
static void hear_breaches(struct court *court)
{
    for (int process = 0; process < court->history->processes; process++) {
        const struct tape *tape = &court->history->tapes[process];
        uint32_t count = atomic_load_explicit(&tape->count, memory_order_acquire);
        for (uint32_t i = 0; i < count; i++) {
            if (tape->notes[i].kind == NOTE_BREACH) {
                hear_breach(court, process, &tape->notes[i]);
            }
        }
    }
}

bool judge(const struct history *history, struct verdict *verdict)
{
    struct court court = {.history = history, .verdict = verdict};
    bool good = court_hear(&court, judge_settle_us(history));
    if (good) {
        for (size_t i = 0; i < court.charge_count; i++) {
            hear(&court, &court.charges[i]);
        }
        hear_breaches(&court);
        judge_calls(&court);
        measure_stall(&court);
        judge_keys(&court);
        judge_ledgers(&court);
        verdict->exercised[SITUATION_OVERSTAY] = verdict->found[FINDING_OVERSTAY];
        verdict->exercised[SITUATION_LOST_ACQUIRE] = history->lost_acquires;
        verdict->exercised[SITUATION_LOST_RELEASE] = history->lost_releases;
        verdict->exercised[SITUATION_RESUMED] = history->resumed_sockets;
        verdict->exercised[SITUATION_LOST_HAND_OFF] = verdict->faults[FAULT_LOSE_HAND_OFF];
        verdict->exercised[SITUATION_LATE_EXTEND] = verdict->faults[FAULT_DELAY_EXTEND];
    }
    court_close(&court);
    return good;
}

bool judge_idle(const struct history *history, int64_t slack, struct idleness *idleness)
{
    struct verdict verdict;
    struct court court = {.history = history, .verdict = &verdict};
    *idleness = (struct idleness){.slack = slack};
    bool good = court_hear(&court, 0);
    qsort(court.holds, good ? court.hold_count : 0, sizeof *court.holds, compare_holds);
    for (size_t first = 0; good && first < court.hold_count;) {
        size_t entered;
        size_t count = holds_of_key(&court.holds[first], court.hold_count - first, &entered);
        judge_gaps(&court, &court.holds[first], count, entered, idleness);
        first += count;
    }
    court_close(&court);
    return good;
}
