/* If dlock dies, the guard takes its lock over: it renews the lock while any process of the job is
 * left, and then releases it. Each server gets its own connection and its own thread, so a server
 * that does not reply delays neither the guard's deadlines nor the other servers of a quorum. */
#ifndef TAKEOVER_H
#define TAKEOVER_H

#include "cli/base/command.h"
#include "cli/base/library.h"

#include <pthread.h>

/* The lock on one server. */
struct taken_lock {
    const struct takeover *takeover;
    int server;            /* its number in the quorum, or 0 */
    pthread_t thread;
    bool has_thread;
    dlock_error error;     /* of the release                 */
};

struct takeover {
    const struct settings *settings;
    dlocki_tool_tenure tenure;
    int64_t valid_until;           /* on clock_ms()                                     */
    _Atomic int64_t keep_until;    /* the same; if it has passed, the lock is released  */
    _Atomic bool is_done;          /* the job of --once is yet to be recorded           */
    dlock_factory *whole;          /* knows the servers, and connects to none           */
    int ending[2];                 /* a pipe that is closed when the job is over        */
    int count;
    struct taken_lock locks[QUORUM_MAX];
};

/* Begins to renew the lock. If that is impossible, the lock expires with its lease. */
void takeover_start(struct takeover *takeover, const struct settings *settings,
                    const dlocki_tool_tenure *tenure, int64_t valid_until);

/* Releases the lock, or lets it expire at `keep_until` if that is still to come. If the job
 * `is_done`, and is one of --once, it is recorded first. */
void takeover_finish(struct takeover *takeover, int64_t keep_until, bool is_done);

#endif /* TAKEOVER_H */
