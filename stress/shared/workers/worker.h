/* One of the processes of `mutex` and `network`: takes locks, works inside, and notes what
 * happened. */
#ifndef WORKER_H
#define WORKER_H

#include "stress/shared/workers/witness.h"

enum { LIMITS_MAX = 8 };

struct work {
    const char *url;
    const char *counter_url;   /* for connections without the library; NULL = no guarded writes */
    const char *url_prefix;    /* its ?prefix=; needed only with `counter_url` or `mixed` */
    const char *prefix;   /* of the keys; and the name of every connection */
    int processes;
    int keys;
    int traits;           /* as in struct history */
    int replicas;         /* that have to know of a lock */
    int limit_count;      /* 0 = each process holds a lock alone */
    int limits[LIMITS_MAX];   /* values of options.holders to choose from */
    int64_t expiry_ms;
    int64_t hold_us;      /* in the middle, for one reading and writing */
    bool plain;           /* every asking is of one manner: in line, for `wait_ms`, and renewed if
                             `renews` */
    bool renews;
    bool mixed;           /* leases and holds vary, and are checked against the servers */
    bool one_server;      /* `counter_url` cannot lead to a former master */
    bool has_drills;      /* the first process also runs those of drills.h */
    bool anew;            /* each asking is the first of a factory */
    bool any_certificate; /* the proxy checks those of the servers, and presents its own */
    int64_t wait_ms;      /* 0 = as long as it takes */
    int64_t stay_ms;      /* inside, before it reads and writes */
    uint64_t seed;
    struct witness *witness;
};

enum { WORKER_KEY_MAX = 64 };

/* The name of a key on the server. -1 and `keys` are the partner keys of batches, and the next ones
 * are those of companions.h and drills.h. */
void worker_key(const struct work *work, int key, char name[WORKER_KEY_MAX]);

/* The work's traits, and those that the workers have found out so far. */
int worker_traits(const struct work *work);

/* A process's whole life; answers its exit status, 0: all went as it should. Ends when the witness
 * says so; SIGTERM ends a waiting. `birth` makes the random choices of one that takes the place of
 * another differ. */
int worker_run(const struct work *work, int self, uint64_t birth);

#endif /* WORKER_H */
