/* See time_limit.h. */
#include "cli/holder/time_limit.h"

#include <string.h>

void complain_with_limit(const struct settings *settings, const dlock_error *error)
{
    const char *from = strstr(error->text, " within the ");
    const char *unit = from != NULL ? strstr(from, " ms that the call may ") : NULL;
    if (unit == NULL) {
        complain("%s", error->text);
        return;
    }

    int before = (int)(from - error->text);
    const char *rest = unit + strcspn(unit, ".");
    if (settings->wait_ms > 0) {
        complain("%.*s within the time of %s%s", before, error->text, settings->typed_wait, rest);
    } else {
        complain("%.*s in time; -w TIME waits for the server%s", before, error->text, rest);
    }
}
