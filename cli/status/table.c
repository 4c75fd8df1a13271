/* See table.h. */
#include "cli/status/table.h"

#include "cli/base/text.h"
#include "cli/locks/describe.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { KEY, MODE, HOLDER, HELD, EXPIRES, WAITERS, COLUMNS };
enum { GAP = 2, SHARED_WIDTH_MIN = 20 };

struct row {
    char *cells[COLUMNS];
    char note[48];   /* follows the holder, and is shortened last */
};

static struct row make_row(const char *const texts[COLUMNS], size_t key_length, const char *note)
{
    struct row row;
    for (int i = 0; i < COLUMNS; i++) {
        size_t length = i == KEY ? key_length : strlen(texts[i]);
        row.cells[i] = text_escape(texts[i], length);
    }
    snprintf(row.note, sizeof row.note, "%s", note);
    return row;
}

static struct row title_row(void)
{
    static const char *const titles[COLUMNS] = {
        [KEY] = "KEY",       [MODE] = "MODE",          [HOLDER] = "HOLDER",
        [HELD] = "HELD FOR", [EXPIRES] = "EXPIRES IN", [WAITERS] = "WAITERS",
    };
    return make_row(titles, strlen(titles[KEY]), "");
}

static struct row row_of(const dlock_listing *lock)
{
    struct holders_text holders = describe_holders(lock);
    struct short_text held = text_duration(lock->held_ms);
    struct short_text expires = text_duration(lock->info.remaining_ms);

    size_t dead = describe_dead_waiters(lock);
    char waiters[64];
    if (dead > 0) {
        snprintf(waiters, sizeof waiters, "%" PRId64 " (%zu dead)", lock->info.waiters, dead);
    } else {
        snprintf(waiters, sizeof waiters, "%" PRId64, lock->info.waiters);
    }

    const char *const texts[COLUMNS] = {
        [KEY] = lock->key,
        [MODE] = describe_mode(lock),
        [HOLDER] = holders.first,
        [HELD] = lock->held_ms < 0 ? "?" : held.text,
        [EXPIRES] = lock->info.remaining_ms < 0 ? "never" : expires.text,
        [WAITERS] = waiters,
    };
    return make_row(texts, lock->key_length, holders.note);
}

static void measure(const struct row *row, size_t widths[COLUMNS])
{
    for (int i = 0; i < COLUMNS; i++) {
        size_t width = text_width(row->cells[i]);
        if (i == HOLDER) {
            width += strlen(row->note);
        }

        if (width > widths[i]) {
            widths[i] = width;
        }
    }
}

static size_t room_left(size_t room, size_t taken, size_t least)
{
    if (room <= taken + least) {
        return least;
    }
    return room - taken;
}

/* Keys and holders share what the other columns leave. The wider of the two is shortened first.
 * A narrow terminal loses whole columns, which then have the width 0. */
static void fit(size_t widths[COLUMNS], size_t columns)
{
    static const int dispensable[] = {MODE, EXPIRES, HELD};
    size_t fixed = (size_t)GAP * (COLUMNS - 1) + widths[MODE] + widths[HELD] + widths[EXPIRES] +
                   widths[WAITERS];
    size_t needed = widths[KEY] + widths[HOLDER];
    if (needed > SHARED_WIDTH_MIN) {
        needed = SHARED_WIDTH_MIN;
    }

    for (size_t i = 0; i < sizeof dispensable / sizeof *dispensable; i++) {
        if (fixed + needed > columns) {
            fixed -= widths[dispensable[i]] + GAP;
            widths[dispensable[i]] = 0;
        }
    }

    size_t room = room_left(columns, fixed, SHARED_WIDTH_MIN);
    while (widths[KEY] + widths[HOLDER] > room) {
        int wider = widths[KEY] > widths[HOLDER] ? KEY : HOLDER;
        widths[wider]--;
    }
}

/* A cut in the middle of "HOST:PID JOB" would hit the end of the host's name, which tells pods
 * apart. So the two parts are shortened separately, the host first. */
static size_t print_holder(FILE *out, const char *holder, size_t room)
{
    enum { HOST_LEAST = 13, REST_LEAST = 5 };
    int host_length = (int)strcspn(holder, ": ");
    const char *rest = holder + host_length;

    bool has_host = *rest == ':';
    bool host_fits = host_length <= (int)room;
    bool is_narrow = room < HOST_LEAST + REST_LEAST;
    if (!has_host || room < REST_LEAST || (is_narrow && host_fits)) {
        return text_print_within(out, holder, room);
    }
    if (is_narrow) {
        return (size_t)fprintf(out, "...%.*s", (int)room - 3, rest - (room - 3));
    }

    char host[sizeof((struct holders_text *)0)->first];
    snprintf(host, sizeof host, "%.*s", host_length, holder);
    size_t used = text_print_within(out, host, room_left(room, text_width(rest), HOST_LEAST));
    return used + text_print_within(out, rest, room - used);
}

/* Returns the width that it has used. */
static size_t print_cell(FILE *out, const struct row *row, int column, size_t width)
{
    if (column != HOLDER) {
        return text_print_within(out, row->cells[column], width);
    }

    size_t used = print_holder(out, row->cells[HOLDER], room_left(width, strlen(row->note), 0));
    return used + text_print_within(out, row->note, width - used);
}

static void print_row(FILE *out, const struct row *row, const size_t widths[COLUMNS])
{
    for (int i = 0; i < COLUMNS; i++) {
        if (widths[i] == 0) {
            continue;
        }

        size_t used = print_cell(out, row, i, widths[i]);
        if (i < COLUMNS - 1) {
            fprintf(out, "%*s", (int)(widths[i] - used) + GAP, "");
        }
    }
    fputc('\n', out);
}

void table_print(FILE *out, const struct snapshot *snapshot, size_t columns)
{
    size_t row_count = snapshot->count + 1;
    struct row *rows = allocated(calloc(row_count, sizeof *rows));
    rows[0] = title_row();
    for (size_t i = 1; i < row_count; i++) {
        rows[i] = row_of(&snapshot->locks[i - 1]);
    }

    size_t widths[COLUMNS] = {0};
    for (size_t i = 0; i < row_count; i++) {
        measure(&rows[i], widths);
    }
    if (columns > 0) {
        fit(widths, columns);
    }

    for (size_t i = 0; i < row_count; i++) {
        print_row(out, &rows[i], widths);
        for (int column = 0; column < COLUMNS; column++) {
            free(rows[i].cells[column]);
        }
    }
    free(rows);
}
