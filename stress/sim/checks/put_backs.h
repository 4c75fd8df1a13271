/* The rules for holders that put their locks back after a restart, or release them then. */
#ifndef SIM_PUT_BACKS_H
#define SIM_PUT_BACKS_H

#include "stress/sim/checks/witness.h"

/* The hand's lock is valid. */
void claim_note_belief(struct hand *hand);

/* An operator is about to delete the lock's key, or the key with its fence and sharers. */
void claims_note_deletion(struct world *world, struct server *server, int lock, bool is_fence);

/* The server has forgotten what happened from that time on. */
void claims_note_loss(struct world *world, const struct server *server, int64_t since);

/* Has an extend added its owner to the holders, on a server that has ever restarted? */
bool is_put_back(const struct world *world, const struct server *server, const struct order *order,
                 const struct scene *scene);

/* Judges and counts such an extend. */
void judge_put_back(struct world *world, struct server *server, const struct socket *socket,
                    const struct order *order, const struct scene *scene);

/* Has a release reported a lock as held that the server lacked? */
bool is_reclaim(const struct server *server, const struct order *order,
                const struct holders *before);

/* Judges and counts such a release. */
void judge_reclaim(struct world *world, struct server *server, const struct socket *socket,
                   const struct order *order, const struct scene *scene);

/* A master has executed any command about a lock. */
void judge_claims(struct world *world, struct server *server, const struct socket *socket,
                  const struct order *order, const struct scene *scene);

/* The hand has lost its lock. */
void judge_lost_claim(struct world *world, const struct hand *hand);

#endif /* SIM_PUT_BACKS_H */
