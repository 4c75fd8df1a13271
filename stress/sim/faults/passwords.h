/* Lives in which clients have a wrong password, or none. */
#ifndef SIM_PASSWORDS_H
#define SIM_PASSWORDS_H

#include "stress/sim/world/kernel.h"
#include "stress/sim/world/types.h"

/* Decides whether this is such a life, after its faults have been drawn. */
void passwords_begin(struct world *world);

/* NULL: the client has none. */
const char *password_of(const struct client *client);

void password_strike(struct world *world);

/* True: the command was a login, or lacked one, and the server has dealt with it. */
bool login_executes(struct world *world, struct socket *socket, const struct request *request);

/* An acquire has gone on without the lock. */
void judge_password_degraded(struct world *world, const struct hand *hand);

#endif /* SIM_PASSWORDS_H */
