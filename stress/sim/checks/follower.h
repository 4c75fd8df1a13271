/* When a client must leave an old master. */
#ifndef SIM_FOLLOWER_H
#define SIM_FOLLOWER_H

#include "stress/sim/world/types.h"

/* The bytes just sent on this connection carry the news; the client has read more bytes. */
void news_send(struct socket *socket, struct news news);
void news_read(struct world *world, struct socket *socket, size_t count);

/* Since when have the votes that the client has read decided for the master? NEVER: not yet. */
int64_t knows_master_since(const struct client *client);

/* A client sends something; its turn has ended. */
void judge_sender(struct world *world, struct socket *socket, bool is_greeting);
void judge_follower(const struct client *client);

#endif /* SIM_FOLLOWER_H */
