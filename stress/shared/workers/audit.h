/* Compares what a holder relies on with what the servers store. A lease that is stored too short
 * gives two holders only if a rival asks in the gap, but it shows here every time. */
#ifndef AUDIT_H
#define AUDIT_H

#include "stress/shared/workers/worker.h"

struct claim {
    int key;
    const char *owner;
    bool is_shared;
};

/* The rest of a stored lease lies between these two. */
struct stored {
    int64_t least_ms;   /* negative if it is unknown  */
    int64_t ends_by;    /* INT64_MAX if it is unknown */
};

/* Asks for this holder's lease on its master, or on a majority of a quorum. */
struct stored audit_lease(const struct work *work, const struct claim *claim);

/* Runs the library's extend script with a very short lease, as if an earlier request had been
 * delayed in the network. True: a server has accepted it. */
bool audit_send_stale_extend(const struct work *work, const struct claim *claim);

enum remains { REMAINS_UNKNOWN, REMAINS_NONE, REMAINS_SOME };

/* Does the master, or any server of a quorum, store a lock or a ticket for this owner? */
enum remains audit_remains(const struct work *work, int key, const char *owner);

/* The same for any owner of this owner's factory. */
enum remains audit_factory_remains(const struct work *work, int key, const char *owner);

#endif /* AUDIT_H */
