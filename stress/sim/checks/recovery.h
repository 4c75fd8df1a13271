/* The rule against old evidence of a fault. */
#ifndef SIM_RECOVERY_H
#define SIM_RECOVERY_H

#include "stress/sim/world/types.h"

/* A new factory gets a free lock within this wait_ms. */
int64_t fair_wait_ms(const struct world *world);

/* A server has executed a command from this connection. */
void recovery_note_command(struct world *world, const struct socket *socket);

/* An acquire has ended with this code. DLOCK_OK includes a success by fail_open. */
void judge_recovery(const struct hand *hand, int code, bool is_degraded);

#endif /* SIM_RECOVERY_H */
