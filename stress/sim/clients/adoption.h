/* dlock_adopt, and its rules. */
#ifndef SIM_ADOPTION_H
#define SIM_ADOPTION_H

#include "stress/sim/world/types.h"

/* The hand is about to forget its lock. */
void adoption_offer(const struct hand *hand);

/* False: no lock was offered to this hand's client. */
bool adoption_try(struct hand *hand);

/* `kept`: until when the server kept the lock when the call began. */
void judge_adoption(const struct hand *hand, const struct offer *offer, int64_t kept, int code);

#endif /* SIM_ADOPTION_H */
