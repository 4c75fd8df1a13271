/* Paints the strips that show the whole run. */
#include "stress/shared/judge/painter.h"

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

/* The whole run: acquisitions, when faults were on, what went wrong, and which part is above. */
void paint_overview(struct painter *painter)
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
    const struct panel *panel = &painter->chosen;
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
    painter->y = bottom + 30;
}
