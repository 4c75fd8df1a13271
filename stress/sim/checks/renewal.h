/* The rules on leases, renewal and losses. */
#ifndef SIM_RENEWAL_H
#define SIM_RENEWAL_H

#include "stress/sim/world/types.h"

bool is_confirmed(struct world *world, const struct hand *hand, int64_t until);

/* After each command about a lock. */
void judge_believers(struct world *world, const struct server *server, int lock);

/* After each turn of a client. judge_step is for a handle whose state has changed. */
void judge_belief(struct world *world, struct hand *hand);
void judge_renewal(struct hand *hand);
void judge_default_lease(struct hand *hand);
void judge_step(struct hand *hand, enum state state);

/* An acquire has succeeded. */
void judge_first_lease(struct world *world, const struct hand *hand);

/* A call has ended. */
void judge_lease_after_call(struct world *world, const struct hand *hand, enum doing was,
                            bool answer);

/* on_lost was called. */
void judge_lost(struct hand *hand);

/* All the time, if there are sentinels. */
void judge_forgotten_lock(const struct hand *hand);

/* True: the lock may have less than half of its lease for a moment. */
bool renewal_is_under_way(const struct hand *hand);

#endif /* SIM_RENEWAL_H */
