/* The process that bench/defaults.cc measures. It acquires and releases one lock, and nothing else.
 *
 *     client URL EXPIRY_MS PAIRS */
#ifndef BENCH_CLIENT_H
#define BENCH_CLIENT_H

#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include <stdio.h>
#include <stdlib.h>

static inline int client_run(int count, char **words)
{
    dlock_error error = {.text = "usage: client URL EXPIRY_MS PAIRS"};
    const dlock_config settled = {.abstain_ms = DLOCK_NO_ABSTAIN};   /* the server is young */
    dlock_factory *factory = count == 4 ? dlock_open(words[1], &settled, &error) : NULL;
    if (factory == NULL) {
        fprintf(stderr, "%s\n", error.text);
        return 1;
    }

    const dlock_options options = {.expiry_ms = strtol(words[2], NULL, 10)};
    dlock_lock lock = DLOCK_INIT;
    bool works = true;
    for (long left = strtol(words[3], NULL, 10); works && left > 0; left--) {
        works = dlock_acquire(factory, &lock, "lock:bench", &options) && dlock_release(&lock);
    }

    if (!works) {
        fprintf(stderr, "%s\n", dlock_why(&lock)->text);
    }
    dlock_close(factory);
    return !works;
}

#endif /* BENCH_CLIENT_H */
