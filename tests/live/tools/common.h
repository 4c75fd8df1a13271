/* The options and the assertion that the parts of this suite share. */
#ifndef LIVE_TOOLS_COMMON_H
#define LIVE_TOOLS_COMMON_H

#include "tests/harness/library.h"

static const dlock_options once = {.expiry_ms = 30000};
static const dlock_options for_ever = {.wait_ms = DLOCK_FOREVER};

/* A tool was false, with this code and a proper text. */
static void check_error(bool answer, const dlock_error *error, int expected, const char *file,
                        int line)
{
    if (answer || error->code != expected) {
        print_error("%s, expected \"%s\", but it is \"%s\": %s\n", answer ? "true" : "false",
                    dlock_code_text(expected), dlock_code_text(error->code), error->text);
        _fail(file, line);
    }
    if (expected != DLOCK_OK) {
        check_text(error->text, file, line);
    }
}
#define assert_error(answer, error, expected) \
    check_error((answer), (error), (expected), __FILE__, __LINE__)

#endif /* LIVE_TOOLS_COMMON_H */
