/* The action status: picks its form, and prints the forms that can cover many locks. */
#include "cli/status/overview.h"

#include "cli/base/database.h"
#include "cli/base/login.h"
#include "cli/base/words.h"
#include "cli/locks/describe.h"
#include "cli/status/metrics.h"
#include "cli/status/screen.h"
#include "cli/status/status.h"
#include "cli/status/table.h"
#include "cli/status/watch.h"

enum { METRICS_LOCKS_MAX = 500 };

static void print_overview_json(const struct snapshot *snapshot)
{
    fputs("{\"locks\": [", stdout);
    for (size_t i = 0; i < snapshot->count; i++) {
        fputs(i > 0 ? ",\n  {" : "\n  {", stdout);
        describe_json_lock(&snapshot->locks[i]);
        putchar('}');
    }
    puts(snapshot->count > 0 ? "\n]}" : "]}");
}

/* Prints nothing after an error, because a part of the locks would look like all of them. */
static int show_overview(const struct settings *settings)
{
    dlock_factory *factory = open_factory(settings);
    struct snapshot snapshot = {.locks = NULL};
    dlock_error error;
    bool known = snapshot_take(&snapshot, factory, settings, true, &error);
    if (error.text[0] != '\0') {   /* after a success, it is a warning */
        complain("%s", error.text);
    }

    if (!known) {
        words_tell(settings, factory);
        database_tell(factory, &error);
    } else if (settings->prometheus) {
        metrics_print(&snapshot,
                      settings->max_locks >= 0 ? (size_t)settings->max_locks : METRICS_LOCKS_MAX);
    } else if (settings->json) {
        print_overview_json(&snapshot);
    } else {
        table_print(stdout, &snapshot, screen_size().columns);
    }

    dlock_close(factory);
    snapshot_free(&snapshot);

    if (fflush(stdout) != 0 || ferror(stdout)) {
        complain("cannot write to standard output");
        return STATUS_SYSTEM;
    }
    return known ? STATUS_FINE : status_of(settings, error.code);
}

int show_status(const struct settings *settings)
{
    if (settings->watch) {
        return watch_status(settings);
    }
    if (settings->key != NULL && !settings->prometheus) {
        return status_show(settings);
    }
    return show_overview(settings);
}
