/* Handles that are moved, copied and dropped. */
#ifndef SIM_HANDLES_H
#define SIM_HANDLES_H

#include "stress/sim/world/types.h"

void handle_move(struct hand *hand, dlock_lock *to);

/* Between two calls on a lock: perhaps moves the handle, and perhaps uses a stale copy. */
void handle_shuffle(struct hand *hand);

/* These two make copies stale. */
void handle_released(struct hand *hand);
void handles_outlive(struct client *client, const dlock_factory *closed);

/* Before a call that needs a record. It may take that of an expired lock, which is then never
 * released, although a server whose clock was set back still has it. */
void handles_lapse(struct client *client);

/* Perhaps drops the handle with its lock. False: the hand still has it. */
bool handle_drop(struct hand *hand);
void judge_dropped(struct hand *hand);

#endif /* SIM_HANDLES_H */
