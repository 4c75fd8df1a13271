/* The rules for the results of dlock_release and dlock_release_after. */
#ifndef SIM_RELEASES_H
#define SIM_RELEASES_H

#include "stress/sim/world/kernel.h"
#include "stress/sim/world/types.h"

/* The hand is about to make one of the two calls. */
void release_note_call(struct hand *hand);

/* The server has run a command, and its reply is in server->reply. `before` held the lock. */
void release_note_command(struct world *world, struct server *server, const struct order *order,
                          const struct holders *before);

/* The client closes or parks a socket. */
void release_note_disconnect(struct world *world, const struct socket *socket);

/* A repeat dates the next grant in two ways. A slewed clock can falsify one, and a clock that is
 * set back during the hold the other. */
bool has_two_wrong_dates(const struct world *world, const struct hand *hand);

/* The call has ended with this code. */
void judge_release(struct world *world, const struct hand *hand, int code);

#endif /* SIM_RELEASES_H */
