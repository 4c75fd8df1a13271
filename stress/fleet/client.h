/* One client of any kind. It has its own factory, as a separate program would. Times are those
 * of site_now(). */
#ifndef CLIENT_H
#define CLIENT_H

#include "dlock.h"
#include "stress/fleet/servers.h"

#include <stdatomic.h>

/* A caller acquires its lock this often, on average. */
enum { CALL_EVERY_MS = 5000 };

struct client {
    /* The parent process reads these. */
    atomic_bool works;
    _Atomic int64_t granted_at;   /* its last successful acquire or renewal */
    atomic_int lost;
    atomic_int failed;

    const struct row *row;
    dlock_factory *factory;
    dlock_lock lock;
    char key[24];
    uint64_t random;
    int64_t acquires_at;          /* 0 = no acquire is planned */
    bool last_acquire_won;
    unsigned command_links;       /* a bit for each server to which one is connected */
    unsigned inbox_links;
    struct call *holds;           /* of a busy client, which does not use `lock` and `key` */
};

/* Acquires the key that all waiters want, for longer than a row lasts. Complains on failure. */
bool client_block_waiters(const struct servers *servers);

/* Plans the first acquire. `client` must be all zero. Complains on failure. */
bool client_open(struct client *client, int number, const struct row *row,
                 const struct servers *servers);

/* Call this when the factory's descriptor is readable. */
void client_process(struct client *client);

/* Starts the acquires and releases that are due. */
void client_tick(struct client *client, int64_t now);

#endif /* CLIENT_H */
