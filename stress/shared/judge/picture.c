/* Puts the picture together, adds its head and legend, and writes the file. */
#include "stress/shared/judge/picture.h"

#include "stress/shared/judge/painter.h"
#include "stress/shared/program/program.h"
#include "stress/shared/program/summary.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char dead_lease[] = "remaining lease of a dead holder";
static const char sharing[] = "sharing";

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
        {"<rect x='1' y='1' width='20' height='9' fill='#fff' stroke='#0072b2' stroke-width='2'/>",
         sharing, 88},
        {"<path d='M0 5.5h22' stroke='#0072b2' stroke-width='11' stroke-dasharray='3 2'/>",
         "still working after its lease", 200},
        {"<rect y='-2' width='22' height='15' fill='#0072b2' fill-opacity='0.35'/>", dead_lease,
         230},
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
        bool shows_own_lease = painter->lost.lease.until > 0 || painter->overlong.relied_until > 0;
        bool is_alive = shows_own_lease && entries[i].text == dead_lease;
        if (entries[i].text == sharing && painter->verdict->shared == 0) {
            continue;
        }
        fprintf(out, "<g transform='translate(%.1f %.1f)'>%s<text x='27' y='10'>%s</text></g>\n", x,
                y, entries[i].shape, is_alive ? "remaining lease" : entries[i].text);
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
        fprintf(painter->out, "<text x='%d' y='%.1f' font-weight='bold'>Event %d, %s</text>\n",
                LEFT, painter->y + 10, i + 1, name);
        painter->y += LANE;

        for (const char *clause = weight; *clause != '\0'; painter->y += LANE) {
            size_t length = strcspn(clause, ";");
            fprintf(painter->out, "<text x='%d' y='%.1f'>%.*s</text>\n", LEFT + 20, painter->y + 10,
                    (int)length, clause);
            clause += length + strspn(clause + length, "; ");
        }
        painter->y += i + 1 == verdict->change_count ? LANE : 0;
    }
}

static void paint_complaints(struct painter *painter)
{
    const char *text = complaints();
    if (text[0] == '\0') {
        return;
    }

    (void)fprintf(painter->out, "<text x='%d' y='%.1f' font-weight='bold'>Error messages</text>\n",
                  LEFT, painter->y + 10);
    painter->y = summary_svg_lines(painter->out, text, LEFT, painter->y + LANE) + LANE;
}

static bool paint(struct painter *painter)
{
    choose_panel(painter);
    paint_complaints(painter);
    bool good = paint_panel(painter, &painter->chosen);
    paint_legend(painter);
    if (painter->close_up) {
        paint_overview(painter);
    }
    paint_changes(painter);
    return good;
}

/* Its first line is the one that the terminal shows. */
static void write_head(FILE *file, const struct painter *painter)
{
    const struct verdict *verdict = painter->verdict;
    char line[120] = "";
    char part[60] = "";
    int64_t shown = painter->chosen.to - painter->chosen.from;
    uint64_t bad = verdict_violations(verdict) + verdict->idleness.too_long;
    FILE *said = fmemopen(line, sizeof line, "w");
    if (said != NULL) {
        verdict_print_outcome(said, verdict->acquisitions, bad);
        verdict_print_missed(said, verdict);
        fclose(said);
    }
    if (shown < verdict->lasted && shown < 10000) {
        snprintf(part, sizeof part, ", of which %.3f ms are shown", (double)shown / 1e3);
    } else if (shown < verdict->lasted) {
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
