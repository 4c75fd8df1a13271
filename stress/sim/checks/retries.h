/* The rules for when a waiter asks again. */
#ifndef SIM_RETRIES_H
#define SIM_RETRIES_H

#include "stress/sim/checks/witness.h"
#include "stress/sim/world/types.h"

/* Forgets all about its last wait. */
void judge_wait_begins(struct hand *hand);

/* It was told that somebody holds the lock, and its place in line; 0: none. Unless the server has
 * `heard` of its inbox, it polls. */
void judge_pause(struct world *world, struct server *server, struct hand *hand,
                 const struct holders *holders, int place, bool heard);

/* Before each turn. A waiter that has failed to confirm a grant pauses as after any failure. */
void judge_failed_confirmation(struct world *world, struct hand *hand);

/* It asks again. */
void judge_pace(struct world *world, struct hand *hand, const struct scene *scene, int place);

/* A command has run that may have sent the first waiter a hint. */
void pace_note_command(struct world *world, struct server *server, const struct order *order,
                       const struct scene *scene);

/* The acquire has ended with this code. It is UNREACHABLE if fail_open has applied. */
void judge_retries(struct world *world, const struct hand *hand, int code);

#endif /* SIM_RETRIES_H */
