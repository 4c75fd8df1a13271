/* Independent servers, and the rules for a majority. */
#ifndef SIM_QUORUM_H
#define SIM_QUORUM_H

#include "stress/sim/world/kernel.h"
#include "stress/sim/world/types.h"
#include "stress/sim/checks/witness.h"

/* A dlock_break that began at that time has returned true. */
void quorum_broken(struct world *world, int lock, int64_t began_at);

void quorum_begin(struct world *world, int scale_ms);
void quorum_restart(struct world *world, struct server *server, int64_t at);

/* Those of a quorum that are not gone for the whole life; otherwise 1. */
int servers_of_a_lock(const struct world *world);

/* Of one value for each server: the smallest that a majority does not exceed. Sorts them. */
int64_t majority_value(const struct world *world, int64_t *values);

/* A fault outside the promise may have hit this lock, or ALL, on the server. */
void quorum_strike(struct world *world, const struct server *server, int lock);

/* The longest that a round trip takes without a fault. */
int64_t longest_trip_us(const struct world *world);

/* The server grants the lock to this hand, and issues a fence. */
void quorum_note_grant(struct hand *hand, const struct server *server);

/* Compares what the library knows of one server with the time until which it keeps the lock. */
void quorum_note_part(struct hand *hand, int server, struct part part, int64_t ends_at);

/* Could the hand have renewed its lock on this server, given a connection? */
bool quorum_can_renew(const struct hand *hand, int server);

/* The hand relies on its lock until then. */
void judge_majority(struct world *world, struct hand *hand, int64_t until);

/* Its acquire has returned this fence. */
void judge_quorum_fence(struct world *world, const struct hand *hand, uint64_t fence);

void judge_quorum_command(struct world *world, struct server *server, const struct order *order,
                          const struct scene *scene);

#endif /* SIM_QUORUM_H */
