/* The rules for the grace period: the second for which asks wait on a young server. */
#ifndef SIM_GRACE_H
#define SIM_GRACE_H

#include "stress/sim/checks/witness.h"

/* Has the command's script replied RESTARTED? */
bool is_deferred(const struct server *server);

/* A server that may still be young by its uptime, and one that certainly is. */
bool may_be_young(const struct world *world, const struct server *server);
bool is_young(const struct world *world, const struct server *server);

/* Any server has executed any command. */
void deferral_note(struct world *world, const struct server *server, const struct socket *socket,
                   const struct order *order);

/* Has the client's grace period just ended? It then repeats the undos that it has sent in it. */
bool may_repeat_undos(const struct world *world, const struct client *client);

/* The server has crashed, so no earlier wait counts. */
void deferrals_forget(struct world *world, const struct server *server);

/* A master has executed a command about a lock. */
void judge_grace(struct world *world, const struct server *server, const struct socket *socket,
                 const struct order *order, const struct scene *scene);

/* When does the grace period that this acquire has met end? 0: it has met none. */
int64_t grace_ends_at(const struct hand *hand);

/* For how long after its start may a young server make this acquire last? 0: it has met none. */
int64_t deferred_wait_us(const struct hand *hand);

/* An acquire has ended without the lock. */
void judge_deferred_acquire(struct world *world, const struct hand *hand, int code);

#endif /* SIM_GRACE_H */
