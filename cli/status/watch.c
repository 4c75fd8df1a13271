/* status --watch: reads the locks again and again, until a signal ends dlock. */
#include "cli/status/watch.h"

#include "cli/base/database.h"
#include "cli/base/login.h"
#include "cli/base/text.h"
#include "cli/base/words.h"
#include "cli/status/changes.h"
#include "cli/status/screen.h"
#include "cli/status/status.h"
#include "cli/status/table.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

/* A pause is at least REST times as long as the read before it, so that a long search takes at
 * most a fifth of the server's time. */
enum { KEY_PAUSE_MS = 400, LIST_PAUSE_MS = 1000, REST = 4, REDRAW_MS = 500 };

struct status_watch {
    const struct settings *settings;
    dlock_factory *factory;
    bool draws;
    struct status status;       /* the last state that was read, if one key is drawn */
    struct snapshot snapshot;   /* the same in the other cases                       */
    struct short_text read_at;  /* "" = never                                        */
    dlock_error error;          /* of the last read; after a success, a warning      */
    bool has_warned;
};

static bool read_drawn_key(struct status_watch *watch)
{
    struct status status = {.seats = NULL};
    if (!status_read(&status, watch->factory, watch->settings, &watch->error)) {
        status_free(&status);
        return false;
    }

    status_free(&watch->status);
    watch->status = status;
    watch->error.text[0] = '\0';
    return true;
}

static bool read_snapshot(struct status_watch *watch)
{
    struct snapshot snapshot = {.locks = NULL};
    bool first = watch->read_at.text[0] == '\0';
    if (!snapshot_take(&snapshot, watch->factory, watch->settings, first, &watch->error)) {
        snapshot_free(&snapshot);
        return false;
    }

    bool warns = watch->error.text[0] != '\0';
    if (warns && !watch->has_warned && !watch->draws) {
        complain("%s", watch->error.text);
    }
    watch->has_warned = warns;

    if (!watch->draws) {
        changes_print(&watch->snapshot, &snapshot, watch->settings->json);
    }

    snapshot_free(&watch->snapshot);
    watch->snapshot = snapshot;
    return true;
}

/* After an error the last state stays, so that an outage does not look like free locks. */
static bool read_locks(struct status_watch *watch)
{
    bool known;
    if (watch->draws && watch->settings->key != NULL) {
        known = read_drawn_key(watch);
    } else {
        known = read_snapshot(watch);
    }

    if (known) {
        watch->read_at = text_time(0);
        watch->error.code = DLOCK_OK;
    }
    return known;
}

static void print_wrapped(FILE *out, const char *text, size_t columns)
{
    for (size_t at = 0; columns > 0 && at < strlen(text); at += columns) {
        fprintf(out, "%.*s\n", (int)columns, text + at);
    }
}

static void draw(const struct status_watch *watch)
{
    char *lines = NULL;
    size_t size;
    size_t columns = screen_size().columns;
    FILE *out = allocated(open_memstream(&lines, &size));

    if (watch->error.code == DLOCK_OK) {
        fprintf(out, "As of %s. Ctrl-C quits.\n", watch->read_at.text);
    } else {
        fprintf(out, "OUT OF DATE, as of %s. Trying again. Ctrl-C quits.\n", watch->read_at.text);
    }
    print_wrapped(out, watch->error.text, columns);
    fputc('\n', out);

    if (watch->settings->key != NULL) {
        status_print(out, watch->settings->key, &watch->status);
        if (watch->status.job_error.code != DLOCK_OK) {
            fprintf(out, JOB_ERROR_FORMAT "\n", watch->status.job_error.text);
        }
    } else {
        table_print(out, &watch->snapshot, columns);
    }

    fclose(out);
    screen_draw(allocated(lines));
    free(lines);
}

/* Also redraws during the pause, in case the window's size changes or the job is resumed. */
static void pause_after_read(const struct status_watch *watch, int64_t began)
{
    int64_t least_ms = watch->settings->key != NULL ? KEY_PAUSE_MS : LIST_PAUSE_MS;
    int64_t now = clock_ms();
    int64_t rest_ms = REST * (now - began);
    int64_t until = now + (rest_ms > least_ms ? rest_ms : least_ms);

    for (; now < until; now = clock_ms()) {
        if (watch->draws) {
            draw(watch);
        }
        (void)poll(NULL, 0, (int)earlier(until - now, REDRAW_MS));
    }
}

static void read_again(struct status_watch *watch)
{
    bool had_failed = watch->error.code != DLOCK_OK;
    if (had_failed) {   /* a new factory reads a cluster's map again */
        dlock_close(watch->factory);
        watch->factory = open_factory(watch->settings);
    }

    bool known = read_locks(watch);
    if (watch->draws) {
        return;   /* the screen shows the error */
    }

    if (!known && !had_failed) {
        complain("%s Trying again.", watch->error.text);
        words_tell(watch->settings, watch->factory);
    } else if (known && had_failed) {
        complain("the server replies again");
    }
}

/* The first read must succeed, so that dlock does not watch a mistyped host name forever. */
static int read_and_show(struct status_watch *watch)
{
    int64_t began = clock_ms();
    if (!read_locks(watch)) {
        complain("%s", watch->error.text);
        words_tell(watch->settings, watch->factory);
        database_tell(watch->factory, &watch->error);
        return status_of(watch->settings, watch->error.code);
    }

    while (fflush(stdout) == 0 && !ferror(stdout)) {
        pause_after_read(watch, began);
        began = clock_ms();
        read_again(watch);
    }

    complain("cannot write to standard output");
    return STATUS_SYSTEM;
}

int watch_status(const struct settings *settings)
{
    struct status_watch watch = {.settings = settings,
                                 .factory = open_factory(settings),
                                 .draws = !settings->json && screen_can_draw()};
    screen_open();

    int status = read_and_show(&watch);

    dlock_close(watch.factory);
    status_free(&watch.status);
    snapshot_free(&watch.snapshot);
    return status;
}
