/* What the files of the picture share while they paint. Others include picture.h. */
#ifndef PAINTER_H
#define PAINTER_H

#include "stress/shared/judge/verdict.h"

#include <stdio.h>

enum {
    LEFT = 80,              /* where time begins, in pixels           */
    WIDTH = 1280,           /* of time                                */
    RIGHT = 28,
    BARS_MAX = 30000,       /* of one panel: what bounds the file     */
    BARS_WANTED = 800,      /* so many can be told apart              */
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
    int holders;   /* of a hold, as in its note */
    int seat;
};

/* What a panel's title can name besides the kinds of findings. */
enum { NOTHING = -1, A_FAULT = FINDING_COUNT, IDLE };

struct panel {
    int64_t from;
    int64_t to;
    struct finding event;      /* what the title names; A_FAULT: `a` says which */
    char why[200];
};

struct lease {
    int64_t entered;
    int64_t until;
};

/* What explains a lock that was lost during its lease. All 0 in other pictures. */
struct lost_lock {
    struct lease lease;
    struct bar next;   /* the next hold of another process during that lease; all 0 = none */
};

/* The two ends of a lease that was relied on for too long. Both 0 in other pictures. */
struct overlong {
    int64_t safe_until;
    int64_t relied_until;
};

struct painter {
    const struct history *history;
    const struct verdict *verdict;
    FILE *out;
    struct bar *bars;
    size_t bar_count;          /* may be larger than BARS_MAX: that many there would have been */
    struct panel chosen;       /* the part of the run that is shown */
    const struct panel *panel; /* that is being painted       */
    bool close_up;             /* one key, and not the whole run */
    struct lost_lock lost;
    struct overlong overlong;
    int key;                   /* the only one that is shown; -1 = all */
    int *row_of;               /* each process's; -1 = it is not shown */
    int rows;
    double row;                /* the height of a process     */
    double top;                /* of the rows of this panel   */
    double y;                  /* what is above it is painted */
};

static inline double pixel(const struct painter *painter, int64_t at)
{
    const struct panel *panel = painter->panel;
    double x = (double)(at - panel->from) / (double)(panel->to - panel->from) * WIDTH;
    x = x < 0 ? 0 : x;
    return LEFT + (x > WIDTH ? WIDTH : x);
}

static inline double row_top(const struct painter *painter, int process)
{
    return painter->top + painter->row_of[process] * painter->row;
}

static inline double rows_height(const struct painter *painter)
{
    return painter->rows * painter->row;
}

/* -1 stands for all processes, or for all keys. */
static inline bool is_shown(const struct painter *painter, int process, int key)
{
    return (process < 0 || painter->row_of[process] >= 0) &&
           (key < 0 || painter->key < 0 || key == painter->key);
}

static inline bool in_panel(const struct panel *panel, int64_t from, int64_t to)
{
    return from <= panel->to && to >= panel->from;
}

/* The kind of an excused finding is the one that it would have had. */
static inline int plain_kind(const struct finding *event)
{
    return event->kind == FINDING_EXCUSED ? event->excused : event->kind;
}

/* picture_events.c */
bool is_kill(const struct fault_note *note);
int64_t fault_end(const struct painter *painter, const struct fault_note *note);
uint32_t fault_count(const struct painter *painter);
const char *event_ink(const struct finding *event);
const char *event_text(const struct finding *event);
void name_event(const struct painter *painter, const struct finding *event, char *text,
                size_t size);
struct finding within_run(const struct painter *painter, const struct finding *finding);
bool same_event(const struct finding *a, const struct finding *b);
struct finding fault_event(const struct painter *painter, const struct fault_note *note);

/* picture_bars.c */
struct lease lease_at(const struct painter *painter, int process, int64_t at);
struct overlong overlong_at(const struct painter *painter, int process, int64_t at);
void collect(struct painter *painter);
void paint_sharers(struct painter *painter);
void paint_bars(struct painter *painter, int kind, int colour);

/* picture_panel.c */
void paint_pointer(const struct painter *painter, double x, double y, const char *ink);
void paint_axis(struct painter *painter, double bottom);
bool paint_panel(struct painter *painter, const struct panel *panel);

/* picture_overview.c */
void paint_overview(struct painter *painter);

/* picture_choice.c */
void choose_panel(struct painter *painter);

#endif /* PAINTER_H */
