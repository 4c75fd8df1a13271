/* The rules for clients whose grants and renewals the replicas or the electors must confirm. */
#ifndef SIM_CONFIRMATION_H
#define SIM_CONFIRMATION_H

#include "stress/sim/world/kernel.h"
#include "stress/sim/world/types.h"

/* Draws the client's option `replicas`. */
void confirmation_draw(struct client *client);

bool master_has_replicas(const struct world *world);

/* Does the client's URL name no electors? In a cluster, it then has one node. */
bool has_plain_url(const struct client *client);

/* May a lock that names no lease get the reserve? */
bool may_see_replicas(const struct client *client);

/* By how much may an acquire outlast wait_ms, because another call's WAIT has held it up? */
int64_t turn_us(const struct hand *hand);

/* Has the hand's acquire used up its wait_ms? */
bool wait_has_ended(const struct hand *hand);

/* Is the lock degraded? A grant whose wait_ms has ended just before its confirmation is not. */
bool goes_on_without_lock(const struct hand *hand);

/* Does the client send WAIT, with the option `replicas` or by default? */
bool awaits_replicas(const struct client *client);

/* Does it count a write only when all replicas have it? */
bool awaits_all_replicas(const struct client *client);

/* Must a new master have the write that the client has counted just now? */
bool loses_no_write(const struct client *client);

/* Before each step: excuses the delays that a missing replica may cause. */
void confirmation_watch(struct world *world);

/* Can the hand renew its lock in time, even if it has to wait for the electors? */
bool outlasts_confirmation(const struct hand *hand);

/* A server has executed a command. */
void confirmation_note_command(struct world *world, struct socket *socket,
                               const struct order *order);

/* The hand's lock is valid. */
void confirmation_note_belief(struct hand *hand);

/* The hand's lock is valid, and a failover has lost it. */
void judge_unconfirmed(struct world *world, struct hand *hand);

/* The hand has lost its lock. */
void judge_confirmed_loss(struct world *world, const struct hand *hand);

/* An acquire has ended. */
void judge_confirmed_acquire(struct world *world, const struct hand *hand, bool answer);

/* --- plain_url.c */

/* A managed master has executed a command. */
void judge_plain_command(struct world *world, struct socket *socket, const struct order *order);

/* May the lease that the hand has counted just now be missing on the next master? */
bool plain_lease_is_excused(const struct hand *hand);

#endif /* SIM_CONFIRMATION_H */
