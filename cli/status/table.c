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
        row.cells[i] = text_escape(texts[i], i == KEY ? key_length : strlen(texts[i]));
    }
    snprintf(row.note, sizeof row.note, "%s", note);
    return row;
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
        lock->key,
        describe_mode(lock),
        holders.first,
        lock->held_ms < 0 ? "?" : held.text,
        lock->info.remaining_ms < 0 ? "never" : expires.text,
        waiters,
    };
    return make_row(texts, lock->key_length, holders.note);
}

static void measure(const struct row *row, size_t widths[COLUMNS])
{
    for (int i = 0; i < COLUMNS; i++) {
        size_t width = text_width(row->cells[i]) + (i == HOLDER ? strlen(row->note) : 0);
        widths[i] = width > widths[i] ? width : widths[i];
    }
}

/* Keys and holders share what the other columns leave. The wider of the two is shortened first.
 * A narrow terminal loses whole columns, which then have the width 0. */
static void fit(size_t widths[COLUMNS], size_t columns)
{
    static const int dispensable[] = {MODE, EXPIRES, HELD};
    size_t fixed = (size_t)GAP * (COLUMNS - 1) + widths[MODE] + widths[HELD] + widths[EXPIRES] +
                   widths[WAITERS];
    size_t needed = widths[KEY] + widths[HOLDER];
    needed = needed < SHARED_WIDTH_MIN ? needed : SHARED_WIDTH_MIN;
    for (size_t i = 0; i < sizeof dispensable / sizeof *dispensable && fixed + needed > columns;
         i++) {
        fixed -= widths[dispensable[i]] + GAP;
        widths[dispensable[i]] = 0;
    }
    size_t room = columns > fixed + SHARED_WIDTH_MIN ? columns - fixed : SHARED_WIDTH_MIN;
    while (widths[KEY] + widths[HOLDER] > room) {
        widths[widths[KEY] > widths[HOLDER] ? KEY : HOLDER]--;
    }
}

/* A cut in the middle of "HOST:PID JOB" would hit the end of the host's name, which tells pods
 * apart. So the two parts are shortened separately, the host first. */
static size_t print_holder(FILE *out, const char *holder, size_t room)
{
    enum { HOST_LEAST = 13, REST_LEAST = 5 };
    int host_length = (int)strcspn(holder, ": ");
    const char *rest = holder + host_length;
    bool is_narrow = room < HOST_LEAST + REST_LEAST;
    if (*rest != ':' || room < REST_LEAST || (is_narrow && host_length <= (int)room)) {
        return text_print_within(out, holder, room);
    }
    if (is_narrow) {
        return (size_t)fprintf(out, "...%.*s", (int)room - 3, rest - (room - 3));
    }
    char host[sizeof((struct holders_text *)0)->first];
    snprintf(host, sizeof host, "%.*s", host_length, holder);
    size_t left = room > text_width(rest) + HOST_LEAST ? room - text_width(rest) : HOST_LEAST;
    size_t used = text_print_within(out, host, left);
    return used + text_print_within(out, rest, room - used);
}

static void print_row(FILE *out, const struct row *row, const size_t widths[COLUMNS])
{
    for (int i = 0; i < COLUMNS; i++) {
        if (widths[i] == 0) {
            continue;
        }
        const char *note = i == HOLDER ? row->note : "";
        size_t room = widths[i] > strlen(note) ? widths[i] - strlen(note) : 0;
        size_t used = (i == HOLDER ? print_holder : text_print_within)(out, row->cells[i], room);
        used += text_print_within(out, note, widths[i] - used);
        fprintf(out, "%*s", i < WAITERS ? (int)(widths[i] - used) + GAP : 0, "");
    }
    fputc('\n', out);
}

void table_print(FILE *out, const struct snapshot *snapshot, size_t columns)
{
    static const char *const titles[COLUMNS] = {"KEY",      "MODE",       "HOLDER",
                                                "HELD FOR", "EXPIRES IN", "WAITERS"};
    struct row *rows = allocated(calloc(snapshot->count + 1, sizeof *rows));
    size_t widths[COLUMNS] = {0};
    for (size_t i = 0; i <= snapshot->count; i++) {
        rows[i] = i > 0 ? row_of(&snapshot->locks[i - 1]) : make_row(titles, strlen("KEY"), "");
        measure(&rows[i], widths);
    }
    if (columns > 0) {
        fit(widths, columns);
    }
    for (size_t i = 0; i <= snapshot->count; i++) {
        print_row(out, &rows[i], widths);
        for (int column = 0; column < COLUMNS; column++) {
            free(rows[i].cells[column]);
        }
    }
    free(rows);
}
