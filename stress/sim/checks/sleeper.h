/* The rules for waiters that ask too late or too often. */
#ifndef SIM_SLEEPER_H
#define SIM_SLEEPER_H

#include "stress/sim/world/types.h"
#include "stress/sim/checks/witness.h"

/* Until then it is no wonder if a client's questions to a server have no answer. ALL: whoever. */
void hinder(struct world *world, int client, int server, int64_t until);

/* The same, but only if it needs a new connection. */
void hinder_dial(struct world *world, int client, int server, int64_t until);

/* Forgets all about its last wait. */
void judge_wait_begins(struct hand *hand);

/* It was told that somebody holds the lock, and its place in line; 0: none. Unless the server has
 * `heard` of its inbox, it polls. */
void judge_pause(struct world *world, struct server *server, struct hand *hand,
                 const struct holders *holders, int place, bool heard);

/* It asks again. */
void judge_pace(struct world *world, struct hand *hand, const struct scene *scene, int place);

/* It was told whether it is first in line. */
void judge_first(struct world *world, struct hand *hand, bool first);

/* It begins a connection. */
void judge_dial(struct client *client, int server);
void dials_forget(struct client *client, int server);

/* A lock has another holder, or none, or its holder for another time. */
void judge_free(struct world *world, struct server *server, int lock);

void judge_sleeper(struct world *world, struct hand *hand);

/* Has a fault kept it from asking the server since then? */
bool is_troubled(const struct world *world, const struct hand *hand, int64_t since);

/* Or the pause of a planned failover? This one is in failover_pause.c. */
bool is_hindered(const struct world *world, const struct hand *hand, int64_t since);

#endif /* SIM_SLEEPER_H */
