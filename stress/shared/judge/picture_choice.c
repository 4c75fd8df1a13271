/* Chooses the part of a run, and the processes, that the panel shows. */
#include "stress/shared/judge/painter.h"

enum {
    SAMPLE_HOLDS = 8,        /* at most, in the panel of a good run                         */
    OVERLAP_REACH = 2,       /* shown on each side of an overlap, in lengths of the overlap */
    NEXT_HOLDER_REACH = 20   /* searched after a lost lock, in lengths of its hold          */
};

/* How many bars this part has. */
static size_t bars_between(struct painter *painter, int64_t from, int64_t to)
{
    struct panel panel = {from, to, {.kind = NOTHING}, ""};
    painter->panel = &panel;
    collect(painter);
    painter->panel = NULL;
    return painter->bar_count;
}

/* The first violation of all if `wanted` is NOTHING, or the first of this kind; its own kind is
 * NOTHING if there is none. Of those of one instant it is the one that the table has first. */
static struct finding first_finding(const struct painter *painter, int wanted)
{
    const struct verdict *verdict = painter->verdict;
    struct finding first = {.kind = NOTHING};
    for (int kind = 0; kind < FINDING_COUNT; kind++) {
        const struct finding *finding = &verdict->examples[kind][0];
        if (verdict->found[kind] > 0 && (wanted == NOTHING ? finding_bad(kind) : kind == wanted) &&
            (first.kind == NOTHING || finding_instant(finding) < finding_instant(&first))) {
            first = *finding;
        }
    }
    return within_run(painter, &first);
}

/* Of these the verdict knows no more than how many there were, and the worst. */
static struct finding worst_idle(const struct painter *painter)
{
    const struct idleness *idleness = &painter->verdict->idleness;
    return (struct finding){.kind = idleness->too_long > 0 ? IDLE : NOTHING,
                            .key = -1,
                            .process = -1,
                            .other = -1,
                            .from = idleness->worst.from,
                            .to = idleness->worst.to};
}

/* Widens the panel to the holds that touch it: those of these two processes. */
static void include_holds(struct painter *painter, struct panel *panel, int process, int other)
{
    size_t count = bars_between(painter, panel->from, panel->to);
    for (size_t i = 0; i < count && i < BARS_MAX; i++) {
        const struct bar *bar = &painter->bars[i];
        if (bar->kind != BAR_WAIT && (bar->process == process || bar->process == other)) {
            panel->from = bar->from < panel->from ? bar->from : panel->from;
            panel->to = bar->to > panel->to ? bar->to : panel->to;
        }
    }
}

/* A finding that names no second process involves all that held its key in the panel's time. */
static void choose_rows(struct painter *painter, const struct panel *panel, bool with_waiters)
{
    const struct finding *event = &panel->event;
    bool by_key = event->other < 0 && painter->key >= 0;
    size_t count = by_key ? bars_between(painter, panel->from, panel->to) : 0;
    painter->rows = 0;
    for (int process = 0; process < painter->history->processes; process++) {
        bool involved = process == event->process || process == event->other ||
                        (event->process < 0 && count == 0);
        for (size_t i = 0; i < count && i < BARS_MAX && !involved; i++) {
            const struct bar *bar = &painter->bars[i];
            involved = bar->process == process && (bar->kind != BAR_WAIT || with_waiters);
        }
        painter->row_of[process] = involved ? painter->rows++ : -1;
    }
    painter->row = painter->rows <= COLOURS ? CLOSE_UP_ROW : painter->row;
}

/* Widens the panel to the next holder, unless the lost hold would then be too small to see. */
static void include_next_holder(struct painter *painter, struct panel *panel)
{
    struct lost_lock *lost = &painter->lost;
    int64_t reach = panel->event.to + NEXT_HOLDER_REACH * (panel->event.to - lost->lease.entered);
    reach = reach < lost->lease.until ? reach : lost->lease.until;
    size_t count = bars_between(painter, lost->lease.entered, reach);
    for (size_t i = 0; i < count && i < BARS_MAX; i++) {
        const struct bar *bar = &painter->bars[i];
        if (bar->kind == BAR_HOLD && bar->process != panel->event.process &&
            bar->from >= lost->lease.entered &&
            (lost->next.to == 0 || bar->from < lost->next.from)) {
            lost->next = *bar;
        }
    }
    int64_t to = lost->next.to < reach ? lost->next.to : reach;
    panel->to = to > panel->to ? to : panel->to;
}

/* A stopped holder can hold its lock a thousand times longer than the overlap lasts. */
static void zoom_to_overlap(struct panel *panel)
{
    const struct finding *event = &panel->event;
    int64_t reach = OVERLAP_REACH * (event->to - event->from);
    panel->from = panel->from > event->from - reach ? panel->from : event->from - reach;
    panel->to = panel->to < event->to + reach ? panel->to : event->to + reach;
}

static void include_lease_ends(struct painter *painter, struct panel *panel)
{
    painter->overlong = overlong_at(painter, panel->event.process, panel->event.from);
    int64_t relied_until = painter->overlong.relied_until;
    panel->to = relied_until > panel->to ? relied_until : panel->to;
}

/* The holds that this event is about, and a little before and after them. */
static void show_close_up(struct painter *painter, const struct finding *event)
{
    const struct history *history = painter->history;
    struct panel *panel = &painter->chosen;
    *panel = (struct panel){event->from, event->to, *event, ""};
    if (event->kind == FINDING_FENCE) {   /* from the hold with the larger fence on */
        int64_t from = painter->verdict->examples[FINDING_FENCE][0].from;
        panel->from = from < panel->from ? from : panel->from;
    }
    name_event(painter, event, panel->why, sizeof panel->why);
    painter->close_up = true;
    painter->key = event->key;
    /* The second round finds the valid part of a hold that has outlived its lease. */
    include_holds(painter, panel, event->process, event->other);
    include_holds(painter, panel, event->process, event->other);
    if (panel->from == panel->to) {
        panel->from -= history->expiry_ms * 1000;
    }
    int kind = plain_kind(event);
    bool overlaps =
        event->to > event->from &&
        (kind == FINDING_OVERLAP || kind == FINDING_SEAT_TWICE || kind == FINDING_SPLIT_FENCE);
    if (overlaps) {
        zoom_to_overlap(panel);
    } else if (kind == FINDING_GONE) {
        painter->lost.lease = lease_at(painter, event->process, event->from);
        include_next_holder(painter, panel);
    } else if (kind == FINDING_OVERLONG) {
        include_lease_ends(painter, panel);
    }
    choose_rows(painter, panel, event->process < 0);
    int64_t margin = (panel->to - panel->from) / 4 + (overlaps ? 1 : CLOSE_UP_MIN_US);
    panel->from = panel->from - margin > history->began ? panel->from - margin : history->began;
    panel->to += margin;
}

/* Two holders at once are the easiest violation to see, above all if both leases are valid. */
static struct finding clearest_violation(const struct painter *painter)
{
    uint64_t count = painter->verdict->found[FINDING_OVERLAP];
    for (uint64_t i = 0; i < count && i < VERDICT_EXAMPLES; i++) {
        const struct finding *overlap = &painter->verdict->examples[FINDING_OVERLAP][i];
        if (lease_at(painter, overlap->process, overlap->from).until > overlap->from) {
            return within_run(painter, overlap);
        }
    }
    return first_finding(painter, count > 0 ? FINDING_OVERLAP : NOTHING);
}

/* What the reader has come for: a violation, or else what a change of the servers has caused. */
static struct finding main_event(const struct painter *painter)
{
    struct finding event = clearest_violation(painter);
    struct finding excused = first_finding(painter, FINDING_EXCUSED);
    event = event.kind != NOTHING ? event : worst_idle(painter);
    return event.kind == NOTHING && excused.change > 0 ? excused : event;
}

/* --------------------------------------------------------------------------------- a good run */

static struct finding harmless_finding(const struct painter *painter)
{
    struct finding overstay = first_finding(painter, FINDING_OVERSTAY);
    return overstay.kind != NOTHING ? overstay : first_finding(painter, FINDING_EXCUSED);
}

static void show_whole(struct painter *painter)
{
    const struct history *history = painter->history;
    struct panel *panel = &painter->chosen;
    *panel =
        (struct panel){history->began, history->ended, harmless_finding(painter), "The whole run"};

    if (panel->event.kind != NOTHING) {
        char event[160];
        name_event(painter, &panel->event, event, sizeof event);
        (void)snprintf(panel->why, sizeof panel->why, "The whole run. %s", event);
    }
}

static int holds_between(struct painter *painter, int64_t from, int64_t to)
{
    size_t count = bars_between(painter, from, to);
    int holds = 0;
    for (size_t i = 0; i < count && i < BARS_MAX; i++) {
        holds += painter->bars[i].kind == BAR_HOLD;
    }
    return holds;
}

/* A few holds of one key around an event, whose effect lasts until `to`. An effect that lasts too
 * long is shown from its beginning. */
static void show_sample(struct painter *painter, const struct finding *event, int key, int64_t to)
{
    const struct history *history = painter->history;
    struct panel *panel = &painter->chosen;
    painter->close_up = true;
    painter->key = key;

    int64_t lasts = to - event->from;
    int64_t length = lasts > 0 ? lasts * 3 / 2 : history->expiry_ms * 1000;
    do {
        int64_t lead = length > lasts ? (length - lasts) / 2 : length / 8;
        panel->from = event->from - lead > history->began ? event->from - lead : history->began;
        panel->to = panel->from + length;
        length -= length / 4;
    } while (length > CLOSE_UP_MIN_US &&
             holds_between(painter, panel->from, panel->to) > SAMPLE_HOLDS);

    panel->event = *event;
    (void)snprintf(panel->why, sizeof panel->why, "The middle of the run, key %d", key);
    if (event->kind != NOTHING) {
        name_event(painter, event, panel->why, sizeof panel->why);
    }
    choose_rows(painter, panel, false);
}

/* Shows the first killed holder, until the end of its lease. False: none has left a lease. */
static bool show_dead_holder(struct painter *painter)
{
    for (uint32_t i = 0; i < fault_count(painter); i++) {
        const struct fault_note *note = &painter->history->faults->notes[i];
        bool is_holder = note->fault == FAULT_KILL_HOLDER;
        size_t count = is_holder ? bars_between(painter, note->from, note->to + 1) : 0;

        for (size_t at = 0; at < count && at < BARS_MAX; at++) {
            const struct bar bar = painter->bars[at];
            if (bar.kind == BAR_LEASE && bar.process == note->process) {
                const struct finding kill = fault_event(painter, note);
                show_sample(painter, &kill, bar.key, bar.to);
                return true;
            }
        }
    }
    return false;
}

/* The first key is the busiest one. */
static void show_first_key(struct painter *painter)
{
    const struct history *history = painter->history;
    int64_t middle = history->began + (history->ended - history->began) / 2;
    struct finding event = {
        .kind = NOTHING, .key = -1, .process = -1, .other = -1, .from = middle, .to = middle};

    if (fault_count(painter) > 0) {
        event = fault_event(painter, &history->faults->notes[0]);
    }
    show_sample(painter, &event, 0, event.to);
}

void choose_panel(struct painter *painter)
{
    const struct history *history = painter->history;
    const struct finding event = main_event(painter);
    const struct finding harmless = harmless_finding(painter);

    if (event.kind != NOTHING) {
        show_close_up(painter, &event);
    } else if (bars_between(painter, history->began, history->ended) <= BARS_WANTED) {
        show_whole(painter);
    } else if (harmless.kind != NOTHING) {
        show_sample(painter, &harmless, harmless.key, harmless.to);
    } else if (!show_dead_holder(painter)) {
        show_first_key(painter);
    }
}
