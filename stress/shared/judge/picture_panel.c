/* Paints one panel of the picture: its rows, faults, labels and axis. */
#include "stress/shared/judge/painter.h"

#include <stdlib.h>
#include <string.h>

/* ------------------------------------------------------------------------------------- labels */

enum { NAMED, DETAIL, FAULTY };

/* What is said above the rows. Each label takes the first lane in which it does not touch another;
 * those that find none are counted. */
struct label {
    int64_t from;
    int64_t to;
    int rank;          /* who is the first to take a lane */
    int lane;          /* -1: none         */
    double bar;        /* where it begins  */
    double bar_end;
    double words;
    bool before;       /* the words stand before the bar */
    bool upon;         /* the words stand upon the bar, for there is no room beside it */
    char text[80];
};

struct labels {
    struct label list[LABELS_MAX];
    int count;
    int more;          /* that are not shown */
    int lanes;         /* that are used      */
};

static void add_label(struct painter *painter, struct labels *labels, int64_t from, int64_t to,
                      const char *text, int process, int rank)
{
    if (!in_panel(painter->panel, from, to)) {
        return;
    }
    if (labels->count == LABELS_MAX) {
        labels->more++;
        return;
    }
    struct label *label = &labels->list[labels->count++];
    *label = (struct label){.from = from, .to = to, .rank = rank};
    if (process >= 0) {
        snprintf(label->text, sizeof label->text, "%s %d", text, process);
    } else {
        snprintf(label->text, sizeof label->text, "%s", text);
    }
}

static int compare_labels(const void *left, const void *right)
{
    const struct label *a = left;
    const struct label *b = right;
    if (a->rank != b->rank) {
        return a->rank - b->rank;
    }
    return (a->from > b->from) - (a->from < b->from);
}

static double label_begin(const struct label *label)
{
    return label->words < label->bar ? label->words : label->bar;
}

static double label_end(const struct label *label)
{
    double end = label->words + (label->rank == NAMED ? 8.8 : 6.6) * (double)strlen(label->text);
    return end > label->bar_end ? end : label->bar_end;
}

/* The first lane where it touches none of those before it. */
static int free_lane(const struct labels *labels, const struct label *label)
{
    for (int lane = 0; lane < LANES; lane++) {
        bool fits = true;
        for (const struct label *other = labels->list; other < label && fits; other++) {
            fits = other->lane != lane || label_begin(other) - 8 > label_end(label) ||
                   label_end(other) + 8 < label_begin(label);
        }
        if (fits) {
            return lane;
        }
    }
    return -1;
}

static void place_labels(struct painter *painter, struct labels *labels)
{
    qsort(labels->list, (size_t)labels->count, sizeof *labels->list, compare_labels);
    for (int i = 0; i < labels->count; i++) {
        struct label *label = &labels->list[i];
        label->bar = pixel(painter, label->from);
        label->bar_end = pixel(painter, label->to);
        label->bar_end = label->bar_end < label->bar + 2 ? label->bar + 2 : label->bar_end;
        label->words = label->bar_end + 4;
        double length = label_end(label) - label->words;
        if (label->words + length > LEFT + WIDTH) {
            label->upon = label->bar - 4 - length < LEFT;
            label->before = !label->upon;
            label->words = label->upon ? label->bar + 6 : label->bar - 4 - length;
        }
        label->lane = free_lane(labels, label);
        labels->more += label->lane < 0;
        labels->lanes = label->lane >= labels->lanes ? label->lane + 1 : labels->lanes;
    }
}

static void paint_label(struct painter *painter, const struct label *label, double y)
{
    bool named = label->rank == NAMED;
    const char *red = event_ink(&painter->panel->event);
    const char *plain = label->upon ? "#ddd" : label->rank == DETAIL ? colours[0] : "#999";
    const char *fill = named ? red : plain;
    const char *ink = !named ? "#333" : label->upon ? "#fff" : red;
    fprintf(painter->out,
            "<rect x='%.1f' y='%.1f' width='%.1f' height='%d' fill='%s'/>"
            "<text x='%.1f' y='%.1f' fill='%s'%s%s>%s</text>\n",
            label->bar, label->upon ? y - 11 : y - 9, label->bar_end - label->bar,
            label->upon ? 13 : 9, fill, label->before ? label->bar - 4 : label->words, y - 0.5, ink,
            label->before ? " text-anchor='end'" : "",
            named ? " class='event' font-size='13' font-weight='bold'" : "", label->text);
}

static void paint_labels(struct painter *painter, const struct labels *labels)
{
    bool names = painter->panel->event.kind != NOTHING;
    double bottom = painter->top - 6 - (names ? POINTER : 0);
    for (int i = 0; i < labels->count; i++) {
        if (labels->list[i].lane >= 0) {
            paint_label(painter, &labels->list[i], bottom - labels->list[i].lane * LANE);
        }
    }
    if (labels->more > 0) {
        fprintf(
            painter->out,
            "<text x='%d' y='%.1f' fill='#777' text-anchor='end'>%d more without a label</text>\n",
            LEFT + WIDTH, bottom - labels->lanes * LANE, labels->more);
    }
}

/* Without these words, a lost lock looks like any other hold. */
static void explain_lost_lock(struct painter *painter, struct labels *labels)
{
    const struct finding *event = &painter->panel->event;
    const struct lost_lock *lost = &painter->lost;
    char text[sizeof labels->list->text];
    snprintf(text, sizeof text, "the release returned LOST, with %.1f ms of the lease left",
             (double)(lost->lease.until - event->to) / 1000);
    add_label(painter, labels, event->from, event->to, text, -1, DETAIL);
    if (lost->next.to > 0) {
        snprintf(text, sizeof text, "process %d acquired the lock during that lease",
                 lost->next.process);
        add_label(painter, labels, lost->next.from, lost->next.to, text, -1, DETAIL);
    }
}

/* Work after a lease is no violation, unless the release then says that the lock was still held. */
static void explain_late_overlap(struct painter *painter, struct labels *labels)
{
    const struct finding *event = &painter->panel->event;
    char text[sizeof labels->list->text];
    if (lease_at(painter, event->process, event->from).until <= event->from) {
        snprintf(text, sizeof text,
                 "the later release of process %d returned OK, so it still held the lock",
                 event->process);
        add_label(painter, labels, event->from, event->to, text, -1, DETAIL);
    }
}

/* The two ends may be too close together to be seen apart. */
static void explain_overlong(struct painter *painter, struct labels *labels)
{
    const struct overlong *ends = &painter->overlong;
    char text[sizeof labels->list->text];
    add_label(painter, labels, ends->safe_until, ends->safe_until, "the lease may end here", -1,
              DETAIL);

    (void)snprintf(text, sizeof text, "the holder relies on it for %.1f ms more",
                   (double)(ends->relied_until - ends->safe_until) / 1000);
    add_label(painter, labels, ends->safe_until, ends->relied_until, text, -1, DETAIL);
}

/* The fences or the values that do not agree. */
static void explain_numbers(struct painter *painter, struct labels *labels)
{
    const struct finding *event = &painter->panel->event;
    char text[sizeof labels->list->text];
    bool is_finding = event->kind != NOTHING && event->kind < FINDING_COUNT;
    if (is_finding && finding_numbers(event, text, sizeof text)) {
        add_label(painter, labels, event->from, event->from, text, -1, DETAIL);
    }
}

static void collect_labels(struct painter *painter, struct labels *labels)
{
    const struct finding *event = &painter->panel->event;
    if (event->kind != NOTHING) {
        add_label(painter, labels, event->from, event->to, event_text(event), -1, NAMED);
    }
    if (painter->lost.lease.until > 0) {
        explain_lost_lock(painter, labels);
    } else if (plain_kind(event) == FINDING_OVERLAP) {
        explain_late_overlap(painter, labels);
    } else if (painter->overlong.relied_until > 0) {
        explain_overlong(painter, labels);
    } else if (plain_kind(event) != FINDING_SEAT_TWICE) {
        explain_numbers(painter, labels);
    }
    for (uint32_t i = 0; i < fault_count(painter); i++) {
        struct finding fault = fault_event(painter, &painter->history->faults->notes[i]);
        if (!same_event(&fault, event) && is_shown(painter, fault.process, -1)) {
            add_label(painter, labels, fault.from, fault.to, event_text(&fault), fault.process,
                      FAULTY);
        }
    }
    place_labels(painter, labels);
}

/* ---------------------------------------------------------------------- faults and frames */

/* Points down at x, y: beside a title, and at what it names. */
void paint_pointer(const struct painter *painter, double x, double y, const char *ink)
{
    fprintf(painter->out, "<path class='pointer' d='M%.1f %.1fl-7 -%dh14z' fill='%s'/>\n", x, y,
            POINTER, ink);
}

/* The rows that a fault struck are shaded for as long as it lasted. */
static void shade_fault(struct painter *painter, const struct fault_note *note)
{
    double x = pixel(painter, note->from);
    double width = pixel(painter, fault_end(painter, note)) - x;
    double top = painter->top;
    double height = rows_height(painter);
    if (note->process >= 0) {
        top = row_top(painter, note->process);
        height = painter->row;
    }
    fprintf(painter->out,
            "<rect x='%.1f' y='%.1f' width='%.1f' height='%.1f' fill='#000' fill-opacity='%s'/>\n",
            x, top, width < 1.5 ? 1.5 : width, height, note->process >= 0 ? "0.25" : "0.08");
}

static void cross_out(struct painter *painter, const struct fault_note *note)
{
    if (note->process >= 0) {
        fprintf(
            painter->out, "<path d='M%.1f %.1fl8 8m0 -8l-8 8' stroke='#000' stroke-width='2.2'/>\n",
            pixel(painter, note->from) - 4, row_top(painter, note->process) + painter->row / 2 - 4);
    }
}

/* As many as there can be labels: what bounds the file. */
static void paint_faults(struct painter *painter, bool kills)
{
    int painted = 0;
    for (uint32_t i = 0; i < fault_count(painter) && painted < LABELS_MAX; i++) {
        const struct fault_note *note = &painter->history->faults->notes[i];
        if (!in_panel(painter->panel, note->from, fault_end(painter, note)) ||
            !is_shown(painter, note->process, -1)) {
            continue;
        }
        if (!kills) {
            shade_fault(painter, note);
        } else if (is_kill(note)) {
            cross_out(painter, note);
        }
        painted++;
    }
}

/* A frame around what two processes did at that time, or one, or all. */
static void paint_frame(struct painter *painter, const struct finding *finding)
{
    const int rows[] = {finding->process, finding->other};
    const char *ink = event_ink(finding);
    double least = 8;
    double begin = pixel(painter, finding->from);
    double width = pixel(painter, finding->to) - begin;
    double x = width < least ? begin - (least - width) / 2 : begin;
    double last = painter->top;
    for (int i = 0; i < 2 && (i == 0 || rows[i] >= 0); i++) {
        double top = rows[i] >= 0 ? row_top(painter, rows[i]) : painter->top;
        double height = rows[i] >= 0 ? painter->row : rows_height(painter);
        last = top + height > last ? top + height : last;
        fprintf(painter->out,
                "<rect x='%.1f' y='%.1f' width='%.1f' height='%.1f' fill='none' stroke='%s' "
                "stroke-width='3'/>\n",
                x, top + 1, width < least ? least : width, height - 2, ink);
    }
    if (rows[0] >= 0) {
        fprintf(painter->out, "<path d='M%.1f %.1fV%.1f' stroke='%s' stroke-width='2'/>\n", begin,
                painter->top, last - 1, ink);
    }
}

/* ------------------------------------------------------------------------------------- panels */

/* The smallest of 1, 2, 5 times a power of ten microseconds that gives no more than TICKS. */
static int64_t tick_step(int64_t span)
{
    int64_t step = 1;
    while (span / step > TICKS) {
        int64_t digit = step;
        while (digit >= 10) {
            digit /= 10;
        }
        step = digit == 2 ? step / 2 * 5 : step * 2;
    }
    return step;
}

void paint_axis(struct painter *painter, double bottom)
{
    const struct panel *panel = painter->panel;
    int64_t began = painter->history->began;
    int64_t step = tick_step(panel->to - panel->from);
    int decimals = 0;
    for (int64_t unit = 1000000; unit > step && decimals < 6; unit /= 10) {
        decimals++;
    }
    int64_t first = (panel->from - began + step - 1) / step;
    for (int64_t tick = first; began + tick * step <= panel->to; tick++) {
        double x = pixel(painter, began + tick * step);
        fprintf(painter->out,
                "<path d='M%.1f %.1fV%.1f' stroke='#ddd'/>"
                "<text x='%.1f' y='%.1f' text-anchor='middle' fill='#555'>%.*f s</text>\n",
                x, painter->top, bottom + 4, x, bottom + 16, decimals, (double)(tick * step) / 1e6);
    }
}

static void paint_rows(struct painter *painter)
{
    int processes = painter->history->processes;
    for (int process = 0; process < processes; process++) {
        if (!is_shown(painter, process, -1)) {
            continue;
        }
        double top = row_top(painter, process);
        if (painter->row_of[process] % 2 == 0) {
            fprintf(painter->out,
                    "<rect x='%d' y='%.1f' width='%d' height='%.1f' fill='#f4f5f7'/>\n", LEFT, top,
                    WIDTH, painter->row);
        }
        fprintf(painter->out, "<text x='%d' y='%.1f' text-anchor='end' fill='#333'>%s%d</text>\n",
                LEFT - 8, top + painter->row / 2 + 4,
                painter->row_of[process] == 0 || painter->close_up ? "process " : "", process);
    }
}

static void paint_safe_end(struct painter *painter)
{
    (void)fprintf(painter->out,
                  "<path class='end' d='M%.1f %.1fv%.1f' stroke='" RED "' stroke-width='2' "
                  "stroke-dasharray='4 3'/>\n",
                  pixel(painter, painter->overlong.safe_until), painter->top - POINTER,
                  rows_height(painter) + POINTER);
}

static void paint_inside(struct painter *painter)
{
    const struct finding *event = &painter->panel->event;
    paint_faults(painter, false);
    collect(painter);
    painter->bar_count = painter->bar_count < BARS_MAX ? painter->bar_count : BARS_MAX;
    for (int look = 0; look < BAR_KINDS; look++) {
        for (int colour = 0; colour < COLOURS; colour++) {
            paint_bars(painter, look, colour);
        }
    }
    paint_sharers(painter);
    paint_faults(painter, true);
    if (painter->overlong.relied_until > 0) {
        paint_safe_end(painter);
    }
    if (event->kind != NOTHING) {
        paint_frame(painter, event);
        paint_pointer(painter, pixel(painter, event->from), painter->top - 1, event_ink(event));
    }
}

bool paint_panel(struct painter *painter, const struct panel *panel)
{
    struct labels *labels = calloc(1, sizeof *labels);
    if (labels == NULL) {
        return false;
    }
    bool names = panel->event.kind != NOTHING;
    painter->panel = panel;
    if (names) {
        paint_pointer(painter, LEFT + 7, painter->y + 16, event_ink(&panel->event));
    }
    fprintf(painter->out,
            "<text class='title' x='%d' y='%.1f' font-size='13' font-weight='bold'>%s</text>\n",
            names ? LEFT + 20 : LEFT, painter->y + 16, panel->why);
    collect_labels(painter, labels);
    painter->top = painter->y + 30 + (labels->lanes + (labels->more > 0)) * LANE;
    painter->top += names ? POINTER : 0;
    double bottom = painter->top + rows_height(painter);
    paint_rows(painter);
    paint_axis(painter, bottom);
    paint_inside(painter);
    paint_labels(painter, labels);
    fprintf(painter->out,
            "<rect x='%d' y='%.1f' width='%d' height='%.1f' fill='none' stroke='#999'/>\n", LEFT,
            painter->top, WIDTH, bottom - painter->top);
    painter->y = bottom + 34;
    free(labels);
    return true;
}
