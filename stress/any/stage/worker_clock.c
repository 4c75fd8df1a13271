#include "stress/any/stage/worker_clock.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *inherited(const char *name)
{
    const char *value = getenv(name);
    return value != NULL ? value : "";
}

bool worker_clock_open(struct worker_clock *clock, const char *directory, int index)
{
    struct wall_clock *wall = &clock->wall;
    if (!wall_clock_open(wall, directory, index)) {
        return false;
    }
    snprintf(clock->witness, sizeof clock->witness, "%s-read", wall->file);

    /* AddressSanitizer would refuse to start after another library. */
    snprintf(clock->texts[0], PATH_MAX, "%s %s", wall->under[0], inherited("LD_PRELOAD"));
    snprintf(clock->texts[1], PATH_MAX, "%s", wall->under[1]);
    snprintf(clock->texts[2], PATH_MAX, "ANY_CLOCK_READ=%s", clock->witness);
    snprintf(clock->texts[3], PATH_MAX, "ASAN_OPTIONS=%s:verify_asan_link_order=0",
             inherited("ASAN_OPTIONS"));
    for (int i = 0; i < CLOCK_VARIABLES; i++) {
        clock->variables[i] = clock->texts[i];
    }
    return true;
}

bool worker_clock_was_read(const struct worker_clock *clock)
{
    return access(clock->witness, F_OK) == 0;
}

bool worker_clock_was_ignored(const struct worker_clock *clock)
{
    struct stat status;
    return stat(clock->witness, &status) == 0 && status.st_size == 0;
}
