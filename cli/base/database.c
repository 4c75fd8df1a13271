/* See database.h. */
#include "cli/base/database.h"

#include "cli/base/library.h"

#define UNKNOWN_SCRIPT "0000000000000000000000000000000000000000"

/* A script without keys and commands needs only its own command, and the database. If the server
 * refuses scripts as such, or the whole connection, an inspection has another cause. */
static bool denies_database(dlock_factory *factory)
{
    dlock_error unwanted;
    return dlocki_tool_is_denied(factory, "EVAL return", "0") &&
           dlocki_tool_is_denied(factory, "EVALSHA " UNKNOWN_SCRIPT, "0") &&
           dlocki_tool_try_inspect(factory, "dlock-probe", &unwanted) == DLOCK_CAUSE_DENIED;
}

const char *database_advice(dlock_factory *factory, const dlock_error *error)
{
    bool may_be_denial =
        factory != NULL && error->code == DLOCK_REFUSED && !dlocki_tool_refuses_login(factory);
    if (!may_be_denial || !denies_database(factory)) {
        return NULL;
    }
    return "this user may not use the URL's database, which is 0 by default: name another one, as "
           "in redis://HOST/1, or change the user's rule db=";
}

void database_tell(dlock_factory *factory, const dlock_error *error)
{
    const char *advice = database_advice(factory, error);
    if (advice != NULL) {
        complain("%s", advice);
    }
}
