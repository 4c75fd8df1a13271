/* Acquires that name no lease, which the library renews until the release. */
#ifndef SIM_DEFAULT_LEASES_H
#define SIM_DEFAULT_LEASES_H

#include "stress/sim/world/types.h"

/* Makes some lives test how soon a holder notices a break. */
void default_leases_begin(struct world *world, int scale_ms);

/* May leave the lease out of the hand's next acquire. Its `options` then have what the library is
 * to make of that, because the judge reads them. */
void default_lease_draw(struct hand *hand);

/* The lease that the library may store for the hand's acquire and renewals. */
int64_t longest_lease_ms(const struct hand *hand);

/* What the hand passes to its acquire. */
dlock_options call_options(const struct hand *hand);

/* The hand has got its lock. */
void default_lease_hold(struct hand *hand);

/* The hand is about to call dlock_release_after. */
void default_renewal_end(struct hand *hand);

/* True: the hand has called dlock_release_after with an invalid delay, and still has its lock. */
bool default_lease_abandon(struct hand *hand);

#endif /* SIM_DEFAULT_LEASES_H */
