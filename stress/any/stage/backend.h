/* A private Redis server of one run, its replica, and their faults. These calls block, so workers
 * are not served meanwhile. A call that returns false has ended the timeline. */
#ifndef ANY_BACKEND_H
#define ANY_BACKEND_H

#include "stress/any/stage/gate.h"
#include "stress/shared/servers/wall_clock.h"

struct backend {
    struct timeline *timeline;
    int index;   /* in the quorum */
    struct server master;
    struct server replica;
    struct gate replication;   /* the replica reaches the master through it */
    struct monitor monitor;
    bool stopped;
    bool full;
    bool restarted;
    enum refusal refusal;
    struct redisContext *endless;   /* its script keeps the server busy; or NULL */
    struct wall_clock clock;
};

/* With a `clock_directory` for its files, the server gets a clock that can jump. On a quorum it
 * then seems to have run for a day, so that a library need not abstain from using it. */
bool backend_open(struct backend *backend, struct timeline *timeline, int index,
                  const char *clock_directory);
void backend_close(struct backend *backend);

/* Records the commands that the server has run, and keeps the replica supplied. */
void backend_run(struct backend *backend);

/* Ends the warm-up, whose keys are of no interest. */
bool backend_begin_story(struct backend *backend);

/* Records which keys the lock of that name has now, and the time that each has left. */
void backend_show_keys(struct backend *backend, const char *name);

bool backend_is_up(const struct backend *backend);

/* Ends every fault: the server runs, and accepts writes. */
bool backend_restore(struct backend *backend);

bool backend_stop(struct backend *backend);
bool backend_kill(struct backend *backend);
bool backend_restart_empty(struct backend *backend);
bool backend_flush_scripts(struct backend *backend);
bool backend_fill(struct backend *backend);
bool backend_demote(struct backend *backend);
bool backend_evict(struct backend *backend);
bool backend_shift_clock(struct backend *backend, int64_t jump);

/* Puts the server into the state in which it replies with this error, or ends that state. */
bool backend_refuse(struct backend *backend, enum refusal refusal);

bool backend_add_replica(struct backend *backend);
bool backend_cut_replica_off(struct backend *backend);

/* Kills the master, and promotes the replica, which has all writes unless it was cut off. */
bool backend_fail_over(struct backend *backend);

#endif /* ANY_BACKEND_H */
