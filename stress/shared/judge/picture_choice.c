/* Chooses the parts of a run, and the processes, that the panels show. */
#include "stress/shared/judge/painter.h"

#include <stdlib.h>

enum {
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

/* A part around this event that shows what came before and behind, in which bars can be told apart.
 * Its effect lasts until `to`. What lasts too long is shown from its beginning. */
static void add_panel(struct painter *painter, const struct finding *event, int64_t to)
{
    const struct history *history = painter->history;
    int64_t from = event->from;
    int64_t lasted = history->ended - history->began;
    double rate = (double)(2 * painter->verdict->acquisitions + 1) / (double)lasted;
    int64_t length = (int64_t)(BARS_WANTED / rate);
    length = length > (to - from) * 3 / 2 ? length : (to - from) * 3 / 2;
    length = length < lasted ? length : lasted;
    struct panel *panel = &painter->panels[painter->panel_count];
    for (;;) {
        int64_t lead = length > to - from ? (length - (to - from)) / 2 : length / 8;
        panel->from = from - lead > history->began ? from - lead : history->began;
        panel->from = panel->from + length < history->ended ? panel->from : history->ended - length;
        panel->to = panel->from + length;
        if (length < 1000 || bars_between(painter, panel->from, panel->to) <= BARS_MAX) {
            break;
        }
        length -= length / 4;
    }
    for (int i = 0; i < painter->panel_count; i++) {
        const struct panel *other = &painter->panels[i];
        if (in_panel(other, from, from)) {
            return;   /* is seen there */
        }
        if (other->to < from && other->to > panel->from) {
            panel->from = other->to;
        } else if (other->from > from && other->from < panel->to) {
            panel->to = other->from;
        }
    }
    panel->event = *event;
    if (event->kind != NOTHING) {
        name_event(painter, event, panel->why, sizeof panel->why);
    }
    painter->panel_count++;
}

static int compare_panels(const void *left, const void *right)
{
    const struct panel *a = left;
    const struct panel *b = right;
    return (a->from > b->from) - (a->from < b->from);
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

/* The only panel, which names what is most worth it. */
static void show_whole(struct painter *painter, const struct finding *events, int count)
{
    const struct history *history = painter->history;
    struct panel *panel = painter->panels;
    char event[160];
    *panel = (struct panel){history->began, history->ended, {.kind = NOTHING}, "The whole run"};
    painter->panel_count = 1;
    for (int i = 0; i < count && panel->event.kind == NOTHING; i++) {
        if (events[i].kind != NOTHING) {
            panel->event = events[i];
            name_event(painter, &events[i], event, sizeof event);
            snprintf(panel->why, sizeof panel->why, "The whole run. %s", event);
        }
    }
}

/* When the lease ends that a killed holder has left behind; 0 if it has left none. */
static int64_t lease_end(struct painter *painter, const struct fault_note *kill)
{
    size_t count = bars_between(painter, kill->from, kill->to + 1);
    for (size_t i = 0; i < count && i < BARS_MAX; i++) {
        const struct bar *bar = &painter->bars[i];
        if (bar->kind == BAR_LEASE && bar->process == kill->process) {
            return bar->to;
        }
    }
    return 0;
}

/* Shows the first killed holder, until the end of its lease. */
static void add_dead_holder(struct painter *painter)
{
    for (uint32_t i = 0; i < fault_count(painter) && painter->panel_count < PANELS_MAX; i++) {
        const struct fault_note *note = &painter->history->faults->notes[i];
        int64_t end = note->fault == FAULT_KILL_HOLDER ? lease_end(painter, note) : 0;
        if (end > 0) {
            struct finding fault = fault_event(painter, note);
            add_panel(painter, &fault, end);
            return;
        }
    }
}

/* Fills the remaining panels with faults, spread over the run. */
static void add_faults(struct painter *painter, bool of_one_process)
{
    const struct history *history = painter->history;
    int64_t third = (history->ended - history->began) / PANELS_MAX;
    for (uint32_t i = 0; i < fault_count(painter) && painter->panel_count < PANELS_MAX; i++) {
        const struct fault_note *note = &history->faults->notes[i];
        if ((note->process >= 0) == of_one_process &&
            note->from >= history->began + painter->panel_count * third) {
            struct finding fault = fault_event(painter, note);
            add_panel(painter, &fault, fault.to);
        }
    }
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
static void choose_rows(struct painter *painter, const struct panel *panel)
{
    const struct finding *event = &panel->event;
    bool by_key = event->other < 0 && event->key >= 0;
    size_t count = by_key ? bars_between(painter, panel->from, panel->to) : 0;
    painter->rows = 0;
    for (int process = 0; process < painter->history->processes; process++) {
        bool involved = process == event->process || process == event->other ||
                        (event->process < 0 && count == 0);
        for (size_t i = 0; i < count && i < BARS_MAX && !involved; i++) {
            const struct bar *bar = &painter->bars[i];
            involved = bar->process == process && (bar->kind != BAR_WAIT || event->process < 0);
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

/* The only panel: the holds that this event is about, and a little before and after them. */
void show_close_up(struct painter *painter, const struct finding *event)
{
    const struct history *history = painter->history;
    struct panel *panel = painter->panels;
    *panel = (struct panel){event->from, event->to, *event, ""};
    if (event->kind == FINDING_FENCE) {   /* from the hold with the larger fence on */
        int64_t from = painter->verdict->examples[FINDING_FENCE][0].from;
        panel->from = from < panel->from ? from : panel->from;
    }
    name_event(painter, event, panel->why, sizeof panel->why);
    painter->panel_count = 1;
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
    }
    choose_rows(painter, panel);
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
struct finding main_event(const struct painter *painter)
{
    struct finding event = clearest_violation(painter);
    struct finding excused = first_finding(painter, FINDING_EXCUSED);
    event = event.kind != NOTHING ? event : worst_idle(painter);
    return event.kind == NOTHING && excused.change > 0 ? excused : event;
}

void choose_panels(struct painter *painter)
{
    const struct history *history = painter->history;
    const struct finding events[] = {first_finding(painter, FINDING_OVERSTAY),
                                     first_finding(painter, FINDING_EXCUSED)};
    int count = (int)(sizeof events / sizeof *events);
    if (bars_between(painter, history->began, history->ended) <= 2 * BARS_WANTED) {
        show_whole(painter, events, count);
        return;
    }
    for (int i = 0; i < count && painter->panel_count < PANELS_MAX; i++) {
        if (events[i].kind != NOTHING) {
            add_panel(painter, &events[i], events[i].to);
        }
    }
    add_dead_holder(painter);
    add_faults(painter, false);
    add_faults(painter, true);
    if (painter->panel_count == 0) {
        int64_t middle = history->began + (history->ended - history->began) / 2;
        add_panel(painter, &(struct finding){.kind = NOTHING, .from = middle, .to = middle},
                  middle);
        snprintf(painter->panels[0].why, sizeof painter->panels[0].why, "The middle of the run");
    }
    qsort(painter->panels, (size_t)painter->panel_count, sizeof *painter->panels, compare_panels);
}
