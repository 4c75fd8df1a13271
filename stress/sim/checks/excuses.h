/* The faults that excuse a client which is late. */
#ifndef SIM_EXCUSES_H
#define SIM_EXCUSES_H

#include "stress/sim/world/types.h"

/* Until then it is no wonder if a client's questions to a server have no answer. ALL: whoever. */
void hinder(struct world *world, int client, int server, int64_t until);

/* The same, but only if it needs a new connection. */
void hinder_dial(struct world *world, int client, int server, int64_t until);

/* The client leaves a socket that a fault has silenced. */
void hinder_by_silence(struct world *world, const struct socket *socket);

/* Has a fault kept it from asking the server since then? */
bool is_troubled(const struct world *world, const struct hand *hand, int64_t since);

/* The same, but a silenced socket is no excuse. */
bool is_troubled_on_new_sockets(const struct world *world, const struct hand *hand, int64_t since);

/* Or the pause of a planned failover? This one is in failover_pause.c. */
bool is_hindered(const struct world *world, const struct hand *hand, int64_t since);

/* Has a fault or a pause kept a waiter from asking this server, which may be one of a quorum? */
bool is_hindered_on(const struct hand *hand, int server, int64_t since);

/* Until when may the client's asks wait for another of its connections to that server? */
int64_t asks_wait_until(const struct client *client, int server);

/* By how much may faults since then delay a client that can still ask? */
int64_t hold_up_us(const struct client *client, int64_t since);

/* May a message that this server has published since then be lost or late? */
bool may_miss_messages(const struct client *client, int server, int64_t since);

#endif /* SIM_EXCUSES_H */
