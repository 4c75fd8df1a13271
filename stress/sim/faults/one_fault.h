/* Lives with exactly one fault: in a fleet, in the first shard of a cluster, or behind a plain URL.
 * The fault is a partition, a crash or a switchover that replaces the master, or a harmless event
 * that hits a replica or a sentinel. checks/confirmation.c and checks/plain_url.c have the rules
 * for these lives. In the lives of restarts.h, the one fault is a restart.
 *
 * A host is a node of a cluster, or a host of a fleet, whose sentinels are numbered after them. */
#ifndef SIM_ONE_FAULT_H
#define SIM_ONE_FAULT_H

#include "stress/sim/world/types.h"

enum {
    UNSENT_US = 100000,               /* a crash loses the writes of at most this time */
    SENTINEL_FAILOVER_US = 31000000   /* with default timers                           */
};

/* --- one_fault.c */

/* Chooses the fault, removes all other harmful ones, and sets the times of the life. */
void one_fault_begin(struct world *world, int scale_ms);

int64_t one_fault_next(const struct world *world);
void one_fault_run(struct world *world);

/* The master has executed a write, and has not sent it to its replicas yet. */
void one_fault_sees_write(struct world *world);

/* In some lives, the fault strikes between a hand-off and its proof instead, and an operator
 * unblocks the proof's WAIT if a replica is late. */
bool one_fault_aims_at_proof(const struct world *world);
void one_fault_sees_promise(struct world *world, struct server *server, int key);

bool one_fault_is_harmless(const struct world *world);

/* --- partition.c */

/* Draws the sides and the times. Returns the time from the fault to the end of its effects. */
int64_t partition_plan(struct world *world, int64_t lease_us);

/* The sentinels' down-after-milliseconds, which fits the time of the promotion. */
int64_t partition_down_after_us(const struct world *world);

void partition_strike(struct world *world);
int64_t partition_next(const struct world *world);
void partition_run(struct world *world);

/* Until when can these two hosts not reach each other? 0: they can. */
int64_t partition_separates_until(const struct world *world, int one, int other);

/* A client has dialled a host. */
void partition_apply(struct world *world, struct socket *socket, int host);

/* The sentinels have promoted a replica. Those at the old master's side learn that later. */
void partition_note_promotion(struct world *world, int64_t known_at);

/* --- managed.c */

void managed_begin(struct world *world);
void managed_end(struct world *world);

/* Draws the times. Returns the time from the fault to the end of its effects. */
int64_t managed_plan(struct world *world);

void managed_strike(struct world *world);
int64_t managed_next(const struct world *world);
void managed_run(struct world *world);

#endif /* SIM_ONE_FAULT_H */
