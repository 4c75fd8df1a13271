#include "stress/shared/judge/picture.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    LEFT = 80,              /* where time begins, in pixels           */
    WIDTH = 1280,           /* of time                                */
    RIGHT = 28,
    PANELS_MAX = 3,
    BARS_MAX = 30000,       /* of one panel: what bounds the file     */
    BARS_WANTED = 400,      /* so many can be told apart              */
    LANES = 6,              /* of labels                              */
    LANE = 15,
    LABELS_MAX = 200,       /* that are looked at, of one panel       */
    COLOURS = 8,
    TICKS = 8,
    STRIP = 18,             /* the height of the faults, all in one   */
    SERVED = 52,            /* of the acquisitions above them         */
    CLOSE_UP_ROW = 30,
    CLOSE_UP_MIN_US = 100,
    POINTER = 12            /* of the sign at what a title names      */
};

/* Told apart by people who see red and green alike; red itself is kept for violations. */
static const char *const colours[COLOURS] = {"#0072b2", "#e69f00", "#009e73", "#b05fa0",
                                             "#56b4e9", "#8c6d31", "#5a5f9e", "#7a9a01"};
#define RED "#d00000"
#define INK "#111"

/* In the order of painting. BAR_LEASE is the rest of a dead holder's lease. It comes first, because
 * the process that replaces the holder uses the same row. */
enum bar_kind { BAR_LEASE, BAR_WAIT, BAR_HOLD, BAR_STAY, BAR_KINDS };

struct bar {
    int64_t from;
    int64_t to;
    int process;
    int key;
    int kind;
};

/* What a panel's title can name besides the kinds of findings. */
enum { NOTHING = -1, A_FAULT = FINDING_COUNT, IDLE };

struct panel {
    int64_t from;
    int64_t to;
    struct finding event;      /* what the title names; A_FAULT: `a` says which */
    char why[200];
};

struct painter {
    const struct history *history;
    const struct verdict *verdict;
    FILE *out;
    struct bar *bars;
    size_t bar_count;          /* may be larger than BARS_MAX: that many there would have been */
    struct panel panels[PANELS_MAX];
    int panel_count;
    const struct panel *panel; /* that is being painted       */
    bool close_up;             /* one event, in the only panel */
    int key;                   /* the only one that is shown; -1 = all */
    int *row_of;               /* each process's; -1 = it is not shown */
    int rows;
    double row;                /* the height of a process     */
    double top;                /* of the rows of this panel   */
    double y;                  /* what is above it is painted */
};

static double pixel(const struct painter *painter, int64_t at)
{
    const struct panel *panel = painter->panel;
    double x = (double)(at - panel->from) / (double)(panel->to - panel->from) * WIDTH;
    x = x < 0 ? 0 : x;
    return LEFT + (x > WIDTH ? WIDTH : x);
}

static double row_top(const struct painter *painter, int process)
{
    return painter->top + painter->row_of[process] * painter->row;
}

static double rows_height(const struct painter *painter)
{
    return painter->rows * painter->row;
}

/* -1 stands for all processes, or for all keys. */
static bool is_shown(const struct painter *painter, int process, int key)
{
    return (process < 0 || painter->row_of[process] >= 0) &&
           (key < 0 || painter->key < 0 || key == painter->key);
}

static double seconds(const struct painter *painter, int64_t at)
{
    return (double)(at - painter->history->began) / 1e6;
}

static bool in_panel(const struct panel *panel, int64_t from, int64_t to)
{
    return from <= panel->to && to >= panel->from;
}

static bool is_kill(const struct fault_note *note)
{
    return note->fault == FAULT_KILL_HOLDER || note->fault == FAULT_KILL_WAITER;
}

static bool is_stop(const struct fault_note *note)
{
    return note->fault == FAULT_STOP_HOLDER || note->fault == FAULT_STOP_WAITER;
}

/* Who is killed while he is stopped is stopped no longer: another one has his row. Notes are in the
 * order of their ends. */
static int64_t fault_end(const struct painter *painter, const struct fault_note *note)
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

static uint32_t fault_count(const struct painter *painter)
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

/* ------------------------------------------------------------------------------------- events */

static bool is_violation(const struct finding *event)
{
    return event->kind == IDLE || (event->kind != A_FAULT && finding_bad(event->kind));
}

/* What is drawn at the event that a title names. */
static const char *event_ink(const struct finding *event)
{
    return is_violation(event) ? RED : INK;
}

/* The same in the title and at the event. */
static const char *event_text(const struct finding *event)
{
    return event->kind == A_FAULT && event->change > 0 ? change_text((int)event->a)
           : event->kind == A_FAULT                    ? fault_text((int)event->a)
           : event->kind == IDLE                       ? "free for too long"
           : event->kind == FINDING_EXCUSED            ? finding_means(event->excused)
                                                       : finding_means(event->kind);
}

static void name_event(const struct painter *painter, const struct finding *event, char *text,
                       size_t size)
{
    char who[60] = "";
    char which[30] = "";
    const char *what = event->kind == A_FAULT ? (event->change > 0 ? "On your servers" : "A fault")
                       : event->kind == FINDING_EXCUSED ? "Not a violation (the server lost a lock)"
                       : event->kind == IDLE            ? "The worst violation"
                       : is_violation(event)            ? "The first violation"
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

/* Points down at x, y: beside a title, and at what it names. */
static void paint_pointer(const struct painter *painter, double x, double y, const char *ink)
{
    fprintf(painter->out, "<path class='pointer' d='M%.1f %.1fl-7 -%dh14z' fill='%s'/>\n", x, y,
            POINTER, ink);
}

/* -------------------------------------------------------------------------------------- bars */

static void add_bar(struct painter *painter, int kind, int process, int key, int64_t from,
                    int64_t to)
{
    if (to > from && in_panel(painter->panel, from, to) && is_shown(painter, process, key)) {
        if (painter->bar_count < BARS_MAX) {
            painter->bars[painter->bar_count] = (struct bar){from, to, process, key, kind};
        }
        painter->bar_count++;
    }
}

/* What one process did: it asked at `asked`, and entered at `entered` unless that is 0. */
struct doing {
    int64_t asked;
    int64_t entered;
    int64_t until;
    int key;
};

static void end_doing(struct painter *painter, int process, struct doing *doing, int64_t at)
{
    if (doing->entered != 0) {
        int64_t valid = doing->until < at ? doing->until : at;
        valid = valid > doing->entered ? valid : doing->entered;
        add_bar(painter, BAR_HOLD, process, doing->key, doing->entered, valid);
        add_bar(painter, BAR_STAY, process, doing->key, valid, at);
    } else if (doing->asked != 0) {
        add_bar(painter, BAR_WAIT, process, doing->key, doing->asked, at);
    }
    *doing = (struct doing){0};
}

static void collect_process(struct painter *painter, int process)
{
    const struct tape *tape = &painter->history->tapes[process];
    uint32_t count = atomic_load_explicit(&tape->count, memory_order_acquire);
    struct doing doing = {0};
    for (uint32_t i = 0; i < count; i++) {
        const struct note *note = &tape->notes[i];
        switch (note->kind) {
        case NOTE_ASKED:
            end_doing(painter, process, &doing, note->at);
            doing = (struct doing){.asked = note->at, .key = note->key};
            break;
        case NOTE_ENTERED:
            add_bar(painter, BAR_WAIT, process, doing.key, doing.asked, note->at);
            doing.entered = note->at;
            doing.until = note->until;
            break;
        case NOTE_RENEWED:
            doing.until = note->until > doing.until ? note->until : doing.until;
            break;
        case NOTE_DIED:
            add_bar(painter, BAR_LEASE, process, doing.key, note->at, doing.until);
            end_doing(painter, process, &doing, note->at);
            break;
        case NOTE_REFUSED:
        case NOTE_STALE:
        case NOTE_LEAVING:
            end_doing(painter, process, &doing, note->at);
            break;
        default:
            break;
        }
    }
    end_doing(painter, process, &doing, painter->history->ended);
}

static void collect(struct painter *painter)
{
    painter->bar_count = 0;
    for (int process = 0; process < painter->history->processes; process++) {
        collect_process(painter, process);
    }
}

/* All bars of a kind and a colour are one path, which keeps the file small. Dashes across a thick
 * stroke are stripes. */
static void paint_bars(struct painter *painter, int kind, int colour)
{
    static const double thickness[BAR_KINDS] = {1, 0.22, 0.72, 0.72};
    static const char *const looks[BAR_KINDS] = {"class='lease' stroke-opacity='0.35'",
                                                 "stroke-opacity='0.55'", "",
                                                 "stroke-dasharray='3 2'"};
    bool any = false;
    for (size_t i = 0; i < painter->bar_count; i++) {
        const struct bar *bar = &painter->bars[i];
        if (bar->kind != kind || (painter->key < 0 ? bar->key % COLOURS : 0) != colour) {
            continue;
        }
        double x = pixel(painter, bar->from);
        double width = pixel(painter, bar->to) - x;
        if (!any) {
            fprintf(painter->out, "<path fill='none' stroke='%s' %s stroke-width='%.1f' d='",
                    colours[colour], looks[kind], painter->row * thickness[kind]);
        }
        fprintf(painter->out, "M%.1f %.1fh%.1f", x,
                row_top(painter, bar->process) + painter->row / 2, width < 0.4 ? 0.4 : width);
        any = true;
    }
    if (any) {
        fprintf(painter->out, "'/>\n");
    }
}

/* ------------------------------------------------------------------------------------- labels */

enum { NAMED, FAULTY };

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
    const char *fill = label->rank != FAULTY ? red : label->upon ? "#ddd" : "#999";
    const char *ink = label->rank == FAULTY ? "#333" : label->upon ? "#fff" : red;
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

/* What was found when all was over is shown at the end; an old fence when it was given, and not all
 * the time since the one that is larger. */
static struct finding within_run(const struct painter *painter, const struct finding *finding)
{
    struct finding within = *finding;
    int64_t ended = painter->history->ended;
    within.from = within.kind == FINDING_FENCE ? within.to : within.from;
    within.from = within.from < ended ? within.from : ended;
    within.to = within.to < ended ? within.to : ended;
    return within;
}

static bool same_event(const struct finding *a, const struct finding *b)
{
    return a->kind == b->kind && a->from == b->from && a->process == b->process &&
           a->other == b->other && a->key == b->key && a->a == b->a;
}

static struct finding fault_event(const struct painter *painter, const struct fault_note *note)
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

static void collect_labels(struct painter *painter, struct labels *labels)
{
    const struct finding *event = &painter->panel->event;
    if (event->kind != NOTHING) {
        add_label(painter, labels, event->from, event->to, event_text(event), -1, NAMED);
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

static void paint_axis(struct painter *painter, double bottom)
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
    paint_faults(painter, true);
    if (event->kind != NOTHING) {
        paint_frame(painter, event);
        paint_pointer(painter, pixel(painter, event->from), painter->top - 1, event_ink(event));
    }
}

static bool paint_panel(struct painter *painter, const struct panel *panel)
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

/* How often locks were acquired in each part of the run; the number is that of the highest. */
static void paint_served(struct painter *painter)
{
    const struct history *history = painter->history;
    uint32_t served[VERDICT_PARTS] = {0};
    uint32_t most = 1;
    double width = (double)WIDTH / VERDICT_PARTS;
    for (int process = 0; process < history->processes; process++) {
        const struct tape *tape = &history->tapes[process];
        uint32_t count = atomic_load_explicit(&tape->count, memory_order_acquire);
        for (uint32_t i = 0; i < count; i++) {
            const struct note *note = &tape->notes[i];
            if (note->kind == NOTE_ENTERED) {
                int part = (int)((pixel(painter, note->at) - LEFT) / width);
                part = part < VERDICT_PARTS ? part : VERDICT_PARTS - 1;
                served[part]++;
                most = served[part] > most ? served[part] : most;
            }
        }
    }
    double a_second = VERDICT_PARTS * 1e6 / (double)(history->ended - history->began);
    fprintf(
        painter->out,
        "<g text-anchor='end' fill='#333'><text class='scale' x='%d' y='%.1f'>%.*f</text>"
        "<text x='%d' y='%.1f'>acquired</text><text x='%d' y='%.1f'>per second</text></g>"
        "<path d='M%d %.1fh%d' stroke='#999'/><path fill='none' stroke='%s' stroke-width='%.1f' "
        "d='",
        LEFT - 8, painter->top + 8, most * a_second < 10 ? 2 : 0, most * a_second, LEFT - 8,
        painter->top + 22, LEFT - 8, painter->top + 35, LEFT - 4, painter->top, WIDTH + 4,
        colours[0], width);
    for (int part = 0; part < VERDICT_PARTS; part++) {
        if (served[part] > 0) {
            fprintf(painter->out, "M%.1f %.1fv-%.1f", LEFT + (part + 0.5) * width,
                    painter->top + SERVED, (double)served[part] / most * SERVED);
        }
    }
    fprintf(painter->out, "'/>\n");
    painter->top += SERVED;
}

static void paint_strip(struct painter *painter, const char *name)
{
    fprintf(painter->out,
            "<text x='%d' y='%.1f' text-anchor='end' fill='#333'>%s</text>"
            "<rect x='%d' y='%.1f' width='%d' height='%d' fill='#f4f5f7' stroke='#999'/>\n",
            LEFT - 8, painter->top + 13, name, LEFT, painter->top, WIDTH, STRIP);
}

static void paint_fault_strip(struct painter *painter)
{
    paint_strip(painter, "faults");
    fprintf(painter->out, "<path stroke='#000' stroke-opacity='0.3' stroke-width='%d' d='", STRIP);
    for (uint32_t fault = 0; fault < fault_count(painter) && fault < BARS_MAX / 2; fault++) {
        const struct fault_note *note = &painter->history->faults->notes[fault];
        double x = pixel(painter, note->from);
        double width = pixel(painter, fault_end(painter, note)) - x;
        if (note->change == 0) {
            fprintf(painter->out, "M%.1f %.1fh%.1f", x, painter->top + STRIP / 2.0,
                    width < 1 ? 1 : width);
        }
    }
    fprintf(painter->out, "'/>\n");
    painter->top += STRIP;
}

/* Numbered as in the list of paint_changes. */
static void paint_change_strip(struct painter *painter)
{
    paint_strip(painter, "events");
    for (int i = 0; i < painter->verdict->change_count; i++) {
        const struct fault_note *note = &painter->verdict->changes[i].note;
        double x = pixel(painter, note->from);
        double width = pixel(painter, note->to) - x;
        fprintf(painter->out,
                "<rect x='%.1f' y='%.1f' width='%.1f' height='%d' fill='#f0c060'/>"
                "<text x='%.1f' y='%.1f'>%d</text>\n",
                x, painter->top, width < 3 ? 3 : width, STRIP, x + 3, painter->top + 13, i + 1);
    }
    painter->top += STRIP;
}

/* All of them, also those of which the verdict keeps no example. */
static void paint_violation_strip(struct painter *painter)
{
    double width = (double)WIDTH / VERDICT_PARTS;
    paint_strip(painter, "violations");
    fprintf(painter->out, "<path stroke='" RED "' stroke-width='%d' d='", STRIP);
    for (int part = 0; part < VERDICT_PARTS; part++) {
        if (painter->verdict->bad_parts[part]) {
            fprintf(painter->out, "M%.1f %.1fh%.1f", LEFT + part * width,
                    painter->top + STRIP / 2.0, width);
        }
    }
    fprintf(painter->out, "'/>\n");
    painter->top += STRIP;
}

/* The whole run: acquisitions, when faults were on, what went wrong, and which parts are below. */
static void paint_overview(struct painter *painter)
{
    const struct panel whole = {
        painter->history->began, painter->history->ended, {.kind = NOTHING}, ""};
    double top = painter->y + POINTER + 6;
    painter->panel = &whole;
    painter->top = top;
    paint_served(painter);
    paint_fault_strip(painter);
    if (painter->verdict->change_count > 0) {
        paint_change_strip(painter);
    }
    if (verdict_violations(painter->verdict) > 0) {
        paint_violation_strip(painter);
    }
    double bottom = painter->top;
    paint_axis(painter, bottom);
    for (int i = 0; i < painter->panel_count; i++) {
        const struct panel *panel = &painter->panels[i];
        double x = pixel(painter, panel->from);
        double width = pixel(painter, panel->to) - x;
        fprintf(painter->out,
                "<rect x='%.1f' y='%.1f' width='%.1f' height='%.1f' fill='none' stroke='#0057d8' "
                "stroke-width='2'/>\n",
                x, top, width < 3 ? 3 : width, bottom - top);
        if (panel->event.kind != NOTHING) {
            paint_pointer(painter, pixel(painter, panel->event.from), top - 2,
                          event_ink(&panel->event));
        }
    }
    painter->y = bottom + 30;
}

/* ---------------------------------------------------------------------------- what to look at */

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

/* The only panel: the holds that this event is about, and a little before and after them. */
static void show_close_up(struct painter *painter, const struct finding *event)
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
    choose_rows(painter, panel);
    int64_t margin = (panel->to - panel->from) / 4 + CLOSE_UP_MIN_US;
    panel->from = panel->from - margin > history->began ? panel->from - margin : history->began;
    panel->to += margin;
}

/* What the reader has come for: a violation, or else what a change of the servers has caused. */
static struct finding main_event(const struct painter *painter)
{
    struct finding event = first_finding(painter, NOTHING);
    struct finding excused = first_finding(painter, FINDING_EXCUSED);
    event = event.kind != NOTHING ? event : worst_idle(painter);
    return event.kind == NOTHING && excused.change > 0 ? excused : event;
}

static void choose_panels(struct painter *painter)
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

/* ------------------------------------------------------------------------------------ the file */

static void paint_legend(struct painter *painter)
{
    double x = LEFT;
    double y = painter->y;
    FILE *out = painter->out;
    int keys = painter->history->keys;
    for (int key = 0; painter->key < 0 && key < keys && key < COLOURS; key++) {
        char also[30] = "";   /* has the same colour */
        if (key + COLOURS < keys) {
            snprintf(also, sizeof also, ", %d%s", key + COLOURS,
                     key + 2 * COLOURS < keys ? ", ..." : "");
        }
        fprintf(out,
                "<rect x='%.1f' y='%.1f' width='22' height='11' fill='%s'/>"
                "<text x='%.1f' y='%.1f'>key %d%s</text>\n",
                x, y, colours[key], x + 27, y + 10, key, also);
        x += keys > COLOURS ? 124 : 78;
    }
    x = LEFT;
    y += painter->key < 0 ? 22 : 0;
    static const struct {
        const char *shape;
        const char *text;
        double room;
    } entries[] = {
        {"<rect y='4' width='22' height='3' fill='#0072b2' fill-opacity='0.55'/>", "waiting", 88},
        {"<rect width='22' height='11' fill='#0072b2'/>", "holding", 88},
        {"<path d='M0 5.5h22' stroke='#0072b2' stroke-width='11' stroke-dasharray='3 2'/>",
         "still working after its lease", 200},
        {"<rect y='-2' width='22' height='15' fill='#0072b2' fill-opacity='0.35'/>",
         "remaining lease of a dead holder", 230},
        {"<rect y='-2' width='22' height='15' fill='#000' fill-opacity='0.25'/>",
         "fault in one process", 160},
        {"<rect y='-2' width='22' height='15' fill='#000' fill-opacity='0.08'/>", "fault for all",
         110},
        {"<path d='M7 1l8 8m0 -8l-8 8' stroke='#000' stroke-width='2.2'/>", "killed", 80},
        {"<rect width='22' height='11' fill='none' stroke='" RED "' stroke-width='2'/>",
         "violation", 90},
        {"<path d='M11 12l-7 -12h14z' fill='" INK "'/>", "the event in the title", 130},
    };
    for (size_t i = 0; i < sizeof entries / sizeof *entries; i++) {
        fprintf(out, "<g transform='translate(%.1f %.1f)'>%s<text x='27' y='10'>%s</text></g>\n", x,
                y, entries[i].shape, entries[i].text);
        x += entries[i].room;
    }
    painter->y = y + 30;
}

static void paint_changes(struct painter *painter)
{
    const struct verdict *verdict = painter->verdict;
    for (int i = 0; i < verdict->change_count; i++) {
        char name[VERDICT_LINE_MAX];
        char weight[VERDICT_LINE_MAX];
        verdict_name_change(verdict, i, name);
        verdict_weigh_change(verdict, i, weight);
        fprintf(painter->out,
                "<text x='%d' y='%.1f'><tspan font-weight='bold'>Event %d, %s</tspan>; %s</text>\n",
                LEFT, painter->y + 10, i + 1, name, weight);
        painter->y += LANE + (i + 1 == verdict->change_count ? LANE : 0);
    }
}

static bool paint(struct painter *painter)
{
    bool good = true;
    struct finding event = main_event(painter);
    if (event.kind != NOTHING) {
        show_close_up(painter, &event);
        good = paint_panel(painter, painter->panels);
        paint_legend(painter);
        paint_overview(painter);
        paint_changes(painter);
        return good;
    }
    choose_panels(painter);
    paint_changes(painter);
    paint_legend(painter);
    bool whole = painter->panels[0].from == painter->history->began &&
                 painter->panels[0].to == painter->history->ended;
    if (!whole) {
        paint_overview(painter);
    }
    for (int i = 0; i < painter->panel_count; i++) {
        good = paint_panel(painter, &painter->panels[i]) && good;
    }
    return good;
}

/* Its first line is the one that the terminal shows. */
static void write_head(FILE *file, const struct painter *painter)
{
    const struct verdict *verdict = painter->verdict;
    char line[120] = "";
    char part[60] = "";
    int64_t shown = 0;
    uint64_t bad = verdict_violations(verdict) + verdict->idleness.too_long;
    FILE *said = fmemopen(line, sizeof line, "w");
    if (said != NULL) {
        verdict_tell(said, verdict->acquisitions, bad);
        fclose(said);
        line[strcspn(line, "\n")] = 0;
    }
    for (int i = 0; i < painter->panel_count; i++) {
        shown += painter->panels[i].to - painter->panels[i].from;
    }
    if (shown < verdict->lasted) {
        snprintf(part, sizeof part, ", of which %.3f s are shown", (double)shown / 1e6);
    }
    fprintf(file,
            "<svg xmlns='http://www.w3.org/2000/svg' width='%d' height='%.0f' viewBox='0 0 %d "
            "%.0f' font-family='DejaVu Sans, Verdana, Helvetica, sans-serif' font-size='11' "
            "fill='#222'>\n<rect width='100%%' height='100%%' fill='#fff'/>\n",
            LEFT + WIDTH + RIGHT, painter->y, LEFT + WIDTH + RIGHT, painter->y);
    fprintf(file,
            "<text x='%d' y='28' font-size='17' font-weight='bold' fill='%s'>%s</text>\n"
            "<text x='%d' y='47'>%d process%s, %d key%s, leases of %" PRId64
            " ms; %.3f s%s</text>\n",
            LEFT, bad > 0 ? RED : "#222", line, LEFT, verdict->processes,
            verdict->processes == 1 ? "" : "es", verdict->keys, verdict->keys == 1 ? "" : "s",
            verdict->expiry_ms, (double)verdict->lasted / 1e6, part);
}

/* The painting comes first, for the head has to say how high it became. */
static bool write_file(FILE *file, struct painter *painter)
{
    char *text = NULL;
    size_t length = 0;
    painter->out = open_memstream(&text, &length);
    if (painter->out == NULL) {
        return false;
    }
    bool good = paint(painter);
    good = fclose(painter->out) == 0 && good;
    if (good) {
        write_head(file, painter);
        fwrite(text, 1, length, file);
        fprintf(file, "</svg>\n");
    }
    free(text);
    return good && ferror(file) == 0;
}

bool picture_write(const char *path, const struct history *history, const struct verdict *verdict)
{
    struct painter painter = {.history = history, .verdict = verdict, .key = -1, .y = 62};
    bool good = false;
    painter.row = history->processes > 40 ? 12 : history->processes > 20 ? 16 : 22;
    painter.bars = malloc(BARS_MAX * sizeof *painter.bars);
    painter.row_of = calloc((size_t)history->processes + 1, sizeof *painter.row_of);
    for (; painter.row_of != NULL && painter.rows < history->processes; painter.rows++) {
        painter.row_of[painter.rows] = painter.rows;
    }
    FILE *file = painter.bars != NULL && painter.row_of != NULL ? fopen(path, "w") : NULL;
    if (file != NULL) {
        good = write_file(file, &painter);
        good = fclose(file) == 0 && good;
    }
    free(painter.row_of);
    free(painter.bars);
    return good;
}
