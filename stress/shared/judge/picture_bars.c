/* Turns the tapes into bars for waits, holds and leases, and paints them. */
#include "stress/shared/judge/painter.h"

enum { OUTLINE = 2, SEAT_TEXT_WIDTH = 100 };   /* of a sharer's bar, in pixels */
#define HOLD_THICKNESS 0.72                    /* of a row */

static void keep_bar(struct painter *painter, struct bar bar)
{
    bool is_visible = bar.to > bar.from && in_panel(painter->panel, bar.from, bar.to);
    if (is_visible && is_shown(painter, bar.process, bar.key)) {
        if (painter->bar_count < BARS_MAX) {
            painter->bars[painter->bar_count] = bar;
        }
        painter->bar_count++;
    }
}

static void add_bar(struct painter *painter, int kind, int process, int key, int64_t from,
                    int64_t to)
{
    keep_bar(painter, (struct bar){from, to, process, key, kind, 0, 0});
}

/* What one process did: it asked at `asked`, and entered at `entered` unless that is 0. */
struct doing {
    int64_t asked;
    int64_t entered;
    int64_t until;
    int key;
    int holders;
    int seat;
};

static void end_doing(struct painter *painter, int process, struct doing *doing, int64_t at)
{
    if (doing->entered != 0) {
        int64_t valid = doing->until < at ? doing->until : at;
        valid = valid > doing->entered ? valid : doing->entered;
        keep_bar(painter, (struct bar){doing->entered, valid, process, doing->key, BAR_HOLD,
                                       doing->holders, doing->seat});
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
            doing.holders = note->holders;
            doing.seat = note->seat;
            break;
        case NOTE_RENEWED:
            doing.until = note->until > doing.until ? note->until : doing.until;
            break;
        case NOTE_SHORTENED:
            doing.until = note->until;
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

/* The lease of the hold that this process had asked for by that time, with all its renewals. */
struct lease lease_at(const struct painter *painter, int process, int64_t at)
{
    const struct tape *tape = &painter->history->tapes[process];
    uint32_t count = atomic_load_explicit(&tape->count, memory_order_acquire);
    struct lease lease = {0};
    for (uint32_t i = 0; i < count; i++) {
        const struct note *note = &tape->notes[i];
        if (note->kind == NOTE_ASKED && note->at > at) {
            break;
        }
        if (note->kind == NOTE_ENTERED) {
            lease = (struct lease){note->at, note->until};
        } else if (note->kind == NOTE_SHORTENED ||
                   (note->kind == NOTE_RENEWED && note->until > lease.until)) {
            lease.until = note->until;
        }
    }
    return lease;
}

/* What this process has noted at that time about the end of its lease. */
struct overlong overlong_at(const struct painter *painter, int process, int64_t at)
{
    const struct tape *tape = &painter->history->tapes[process];
    uint32_t count = atomic_load_explicit(&tape->count, memory_order_acquire);
    for (uint32_t i = 0; i < count; i++) {
        const struct note *note = &tape->notes[i];
        if (note->kind == NOTE_OVERLONG && note->at == at) {
            return (struct overlong){note->until, (int64_t)note->after};
        }
    }
    return (struct overlong){0, 0};
}

void collect(struct painter *painter)
{
    const struct finding *event = &painter->panel->event;
    painter->bar_count = 0;
    for (int process = 0; process < painter->history->processes; process++) {
        collect_process(painter, process);
    }
    if (painter->lost.lease.until > 0 && event->kind != NOTHING) {
        add_bar(painter, BAR_LEASE, event->process, event->key, event->from,
                painter->lost.lease.until);
    }
    if (event->kind != NOTHING) {
        add_bar(painter, BAR_LEASE, event->process, event->key, event->from,
                painter->overlong.relied_until);
    }
}

/* All bars of a kind and a colour are one path, which keeps the file small. Dashes across a thick
 * stroke are stripes. */
void paint_bars(struct painter *painter, int kind, int colour)
{
    static const double thickness[BAR_KINDS] = {1, 0.22, HOLD_THICKNESS, HOLD_THICKNESS};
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

static void name_seat(struct painter *painter, const struct bar *bar, double x, double y)
{
    char name[40] = "reader";
    if (bar->seat >= 0) {
        (void)snprintf(name, sizeof name, "seat %d, limit %d", bar->seat, bar->holders);
    }
    (void)fprintf(painter->out, "<text x='%.1f' y='%.1f'>%s</text>\n", x + 6, y + 4, name);
}

/* Hollows the holds of sharers out, so that they do not look like two holders of a mutex. */
void paint_sharers(struct painter *painter)
{
    for (size_t i = 0; i < painter->bar_count; i++) {
        const struct bar *bar = &painter->bars[i];
        double x = pixel(painter, bar->from) + OUTLINE;
        double width = pixel(painter, bar->to) - OUTLINE - x;
        if (bar->holders == 0 || width <= 0) {
            continue;
        }

        double y = row_top(painter, bar->process) + painter->row / 2;
        (void)fprintf(painter->out,
                      "<path class='shared' stroke='#fff' stroke-width='%.1f' "
                      "d='M%.1f %.1fh%.1f'/>\n",
                      painter->row * HOLD_THICKNESS - 2 * OUTLINE, x, y, width);
        if (painter->close_up && width >= SEAT_TEXT_WIDTH) {
            name_seat(painter, bar, x, y);
        }
    }
}
