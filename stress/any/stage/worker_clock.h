/* A worker's time of day, which the library of preload/clock.c can shift. */
#ifndef ANY_WORKER_CLOCK_H
#define ANY_WORKER_CLOCK_H

#include "stress/shared/servers/wall_clock.h"

enum { CLOCK_VARIABLES = 4 };

struct worker_clock {
    struct wall_clock wall;
    char witness[SERVER_PATH_MAX + 8];   /* the library creates this file */
    char texts[CLOCK_VARIABLES][PATH_MAX];
    const char *variables[CLOCK_VARIABLES + 1];   /* for the worker; none unless it is open */
};

/* Creates the files of the clock with this index in the directory. False: errno. */
bool worker_clock_open(struct worker_clock *clock, const char *directory, int index);

/* Has the worker read any clock through the library, while there was a shift? A static program
 * does not, and nor does one in Go or in another container. */
bool worker_clock_was_read(const struct worker_clock *clock);

/* Has it read other clocks during the shift, but never the time of day? */
bool worker_clock_was_ignored(const struct worker_clock *clock);

#endif /* ANY_WORKER_CLOCK_H */
