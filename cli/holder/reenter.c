/* See reenter.h. */
#include "cli/holder/reenter.h"

#include "cli/holder/launch.h"
#include "cli/options/combinations.h"
#include "cli/system/signals.h"

#include <inttypes.h>

static int tell_uncovered(const struct settings *settings, const dlock_client *holder)
{
    if (holder->mode == DLOCK_MODE_READER) {
        complain("an enclosing dlock holds %s as a reader, so --reenter needs -s", settings->key);
    } else {
        complain("an enclosing dlock holds seat %" PRId32 " of %s, so --reenter needs the same "
                 "--holders",
                 holder->seat, settings->key);
    }
    return STATUS_USAGE;
}

int reenter(const struct settings *settings, dlock_factory *factory,
            const struct outer_holder *outer)
{
    const struct grant grant = {.owner = outer->client.owner,
                                .fence = outer->fence,
                                .seat = outer->client.seat,
                                .attempt = outer->attempt};
    bool is_prepared = launch_prepare(settings, factory, grant);
    dlock_close(factory);

    if (!outer_covers(outer, settings)) {
        return tell_uncovered(settings, &outer->client);
    }
    if (!is_prepared) {
        complain("%s", dlock_code_text(DLOCK_MEMORY));
        return STATUS_SYSTEM;
    }

    if (settings->verbose) {
        complain("reentered %s, which an enclosing dlock holds", settings->key);
    }
    signals_restore();
    launch(settings);
}

static const char *advice(const struct settings *settings, const struct outer_holder *outer)
{
    if (reenter_conflict(settings) != NULL) {
        return "";
    }
    if (!outer->is_found) {
        return "; --reenter works only while that dlock's command runs, and needs $DLOCK_OUTER, "
               "which sudo and env -i remove";
    }
    return outer_covers(outer, settings) ? "; --reenter would run at once" : "";
}

void reenter_suggest(const struct settings *settings, const struct outer_holder *outer)
{
    const char *outcome = "waiting for";
    if (!waits_for_lock(settings)) {
        outcome = settings->action == ACTION_RUN ? "skipped the command for" : "gave up on";
    }

    complain("%s %s, which an enclosing dlock %s%s", outcome, settings->key,
             outer->is_found ? "holds" : "may hold", advice(settings, outer));
}
