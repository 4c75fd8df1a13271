/* Locks that end sooner than their waiters expect. */
#ifndef SIM_SHORT_LEASES_H
#define SIM_SHORT_LEASES_H

#include "stress/sim/world/types.h"

/* Does this life have short leases among long ones, and short delayed releases? */
bool has_short_leases(const struct world *world);

/* The length of such a lease or delay. */
int64_t short_span_ms(struct world *world);

/* May shorten the lease in the options that the hand has just drawn. */
void short_lease_draw(struct hand *hand);

/* Does this holder leave a short lease to expire? */
bool short_lease_expires(const struct hand *hand);

#endif /* SIM_SHORT_LEASES_H */
