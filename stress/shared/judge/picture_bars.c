/* Turns the tapes into bars for waits, holds and leases, and paints them. */
#include "stress/shared/judge/painter.h"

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
        } else if (note->kind == NOTE_RENEWED && note->until > lease.until) {
            lease.until = note->until;
        }
    }
    return lease;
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
}

/* All bars of a kind and a colour are one path, which keeps the file small. Dashes across a thick
 * stroke are stripes. */
void paint_bars(struct painter *painter, int kind, int colour)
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
