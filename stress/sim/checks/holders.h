/* Reads who holds a lock on a server, and who waits. */
#ifndef SIM_HOLDERS_H
#define SIM_HOLDERS_H

#include "stress/sim/world/kernel.h"
#include "stress/sim/world/types.h"

void holders_read(struct world *world, struct server *server, int lock, struct holders *holders);

/* NULL: this owner is not among them. */
const struct holder *holder_find(const struct holders *holders, const char *owner);

/* Such a share no longer counts as a holder, but a repeated ask still finds it, with 0 ms left. */
bool share_ends_now(struct world *world, struct server *server, int lock, const char *owner);

/* Until when does the server keep the lock for this owner? 0: it does not. */
int64_t kept_until(struct world *world, struct server *server, int lock, const char *owner);

/* When will a request with this limit fit, by the server's clock? 0: it fits now. */
int64_t holders_fit_at(const struct holders *holders, int limit);

uint64_t fence_stored(struct world *world, struct server *server, int lock);

/* Counted from 1; 0: the owner has no ticket. */
int place_in_line(const struct model_key *queue, const char *owner);

/* Is the owner's inbox subscribed on the server itself? */
bool is_heard(struct server *server, const char *owner);

/* The line as this command finds it: with the client that asks, without one that leaves. */
void line_read(struct server *server, const struct model_key *queue, const struct order *order,
               bool is_free, struct line *line);

#endif /* SIM_HOLDERS_H */
