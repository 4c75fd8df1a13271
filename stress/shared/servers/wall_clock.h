/* A time of day that the test can shift, for a private server. The server reads the shift from a
 * file, through the library of stress/any/preload/clock.c. */
#ifndef WALL_CLOCK_H
#define WALL_CLOCK_H

#include "stress/shared/servers/server.h"

#include <limits.h>
#include <stdint.h>

struct wall_clock {
    int64_t shift_us;
    char file[SERVER_PATH_MAX];
    char variables[2][SERVER_PATH_MAX + 16];
    const char *under[3];   /* start the server under this list */
};

/* Writes the path of the library. Returns false, with errno, if it cannot be read. */
bool wall_clock_find(char library[PATH_MAX]);

/* Creates the files of the clock with this index in the directory. False: errno. */
bool wall_clock_open(struct wall_clock *clock, const char *directory, int index);

/* Adds to the shift, also while the server runs. False: errno. */
bool wall_clock_shift(struct wall_clock *clock, int64_t jump_us);

/* What the server's clock should show now, in microseconds. */
int64_t wall_clock_read(const struct wall_clock *clock);

/* A script that returns what it does show. */
#define WALL_CLOCK_SCRIPT "local t = redis.call('TIME') return t[1] * 1e6 + t[2]"

#endif /* WALL_CLOCK_H */
