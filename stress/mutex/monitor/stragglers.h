/* A straggler is an acquire or an extend that was sent before the warning of a planned Sentinel
 * failover, and reaches the old master after the promotion. It succeeds there, but the new master
 * never learns of it. So a holder that trusts the reply relies on more than the new master stores.
 *
 * The sentinels' "+switch-master" is late in the same failover. So only the leader's
 * "+promoted-slave" keeps a process from returning to the old master after its pause.
 *
 * The proxy's gate makes stragglers. maintenance.c calls these steps, which do nothing before
 * stragglers_begin. */
#ifndef STRAGGLERS_H
#define STRAGGLERS_H

#include "stress/shared/servers/proxy.h"
#include "stress/shared/workers/worker.h"

enum { STRAGGLER_LEASE_MS = 500 };   /* a shorter lease may end before the promotion */

struct stragglers {
    struct witness *witness;   /* NULL = this failover has none */
    struct proxy *proxy;
    bool are_held;
    bool have_arrived;
    int64_t switches_due;      /* when "+switch-master" arrives */
};

/* Can this run have stragglers? `work` may be NULL. */
bool stragglers_apply(const struct work *work);

/* Makes the workers send suitable requests. The proxy must be open. */
void stragglers_begin(struct stragglers *stragglers, const struct work *work, struct proxy *proxy);

/* From stragglers_begin until they arrive. Another fault might then stop or kill their senders. */
bool stragglers_are_pending(const struct stragglers *stragglers);

/* Holds requests back, and waits briefly for some. The warning must follow at once. */
void stragglers_hold(struct stragglers *stragglers);

/* Lets the requests pass without a promotion. */
void stragglers_release(struct stragglers *stragglers);

/* The server on `port` was promoted. Lets the requests pass, and makes holders check their leases
 * on that server, at most until `until`, the end of dlock's pause. */
void stragglers_arrive(struct stragglers *stragglers, int port, int64_t until);

/* Records in the failover's note what has arrived late, and makes the note last until then. */
void stragglers_end(struct stragglers *stragglers, struct fault_note *note);

#endif /* STRAGGLERS_H */
