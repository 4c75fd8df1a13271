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
    const struct grant grant = {
        .owner = outer->client.owner, .fence = outer->fence, .seat = outer->client.seat};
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

void reenter_suggest(const struct settings *settings, const struct outer_holder *outer)
{
    bool helps = reenter_conflict(settings) == NULL && outer_covers(outer, settings);
    complain("waiting for %s, which an enclosing dlock holds%s", settings->key,
             helps ? "; --reenter would run at once" : "");
}
