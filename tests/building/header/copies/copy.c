/* A copy of dlock, under the name COPY. */
#define DLOCK_IMPLEMENTATION
#include "copy.h"

#ifndef COPY
#define COPY first_copy
#endif

static dlock_factory *open_patiently(const char *url)
{
    const dlock_config config = {.connect_timeout_ms = 30000, .command_timeout_ms = 30000};
    return dlock_open(url, &config, NULL);
}

const struct copy COPY = {open_patiently, dlock_close,       dlock_acquire, dlock_release,
                          dlock_move,     dlock_is_acquired, dlock_why};
