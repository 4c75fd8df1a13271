/* Lives that put the result of a release in doubt. */
#ifndef SIM_CUT_RELEASES_H
#define SIM_CUT_RELEASES_H

#include "stress/sim/world/types.h"

/* Is this such a life? Its clients also use dlock_release_after. */
bool tests_releases(const struct world *world);

/* The hand is about to release its lock. Its connections may break before the reply. */
void release_cut_aim(const struct hand *hand);

#endif /* SIM_CUT_RELEASES_H */
