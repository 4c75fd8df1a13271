/* The rules for clients whose grants and renewals the replicas or the electors must confirm. */
#ifndef SIM_CONFIRMATION_H
#define SIM_CONFIRMATION_H

#include "stress/sim/world/types.h"

/* Draws the client's option `replicas`. */
void confirmation_draw(struct client *client);

/* Does the client's URL lead to a cluster without naming one? */
bool has_plain_url(const struct client *client);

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
                               const struct request *request);

/* The hand's lock is valid. */
void confirmation_note_belief(struct hand *hand);

/* The hand's lock is valid, and a failover has lost it. */
void judge_unconfirmed(struct world *world, struct hand *hand);

/* The hand has lost its lock. */
void judge_confirmed_loss(struct world *world, const struct hand *hand);

/* An acquire has ended. */
void judge_confirmed_acquire(struct world *world, const struct hand *hand, bool answer);

#endif /* SIM_CONFIRMATION_H */
