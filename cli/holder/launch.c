/* See launch.h. */
#include "cli/holder/launch.h"

#include "cli/base/library.h"
#include "cli/holder/outer.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* NULL means that this lock has none. The command must then not inherit the variable from an outer
 * dlock. */
static bool set_text(const char *variable, const char *text)
{
    if (text == NULL) {
        return unsetenv(variable) == 0;
    }
    return setenv(variable, text, 1) == 0;
}

/* A number below `least` counts as NULL. */
static bool set_number(const char *variable, int64_t number, int64_t least)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRId64, number);
    return set_text(variable, number >= least ? text : NULL);
}

bool launch_prepare(const struct settings *settings, const dlock_factory *factory,
                    struct grant grant)
{
    return outer_pass_on() && set_text("DLOCK_KEY", settings->key) &&
           set_text("DLOCK_REDIS_KEY", dlocki_tool_stored_key(factory, settings->key).text) &&
           set_text("DLOCK_OWNER", grant.owner) &&
           set_number("DLOCK_FENCE", (int64_t)grant.fence, 1) &&
           set_number("DLOCK_SEAT", grant.seat, 0) &&
           set_number("DLOCK_ATTEMPT", grant.attempt, 1) &&
           set_text("DLOCK_IF_HELD",
                    dlocki_tool_setup_of(factory).quorum == 0 ? DLOCK_IF_HELD : NULL);
}

void launch(const struct settings *settings)
{
    char **words = settings->command;
    execvp(words[0], words);

    bool is_missing = errno == ENOENT;
    bool is_shell_line = is_missing && strchr(words[0], ' ') != NULL;
    complain("%s: %s%s", words[0], strerror(errno),
             is_shell_line ? "; use -c to run a shell line" : "");
    _exit(is_missing ? STATUS_NOT_FOUND : STATUS_CANNOT_RUN);
}
