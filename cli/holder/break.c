#include "cli/holder/break.h"

#include "cli/base/database.h"
#include "cli/base/login.h"
#include "cli/base/words.h"

int break_lock(const struct settings *settings)
{
    dlock_factory *factory = open_factory(settings);
    dlock_error error;
    bool broken =
        (settings->force ? dlock_break_force : dlock_break)(factory, settings->key, 0, &error);
    if (!broken) {
        complain("%s", error.code == DLOCK_OK ? "the lock is not held" : error.text);
        words_tell(settings, factory);
        database_tell(factory, &error);
    }
    dlock_close(factory);
    return !broken && error.code == DLOCK_OK ? STATUS_FREE : status_of(settings, error.code);
}
