/* Connections: bytes on their way, and what happens to them. */
#ifndef SIM_NET_H
#define SIM_NET_H

#include "stress/sim/world/types.h"

/* What has not arrived yet comes later, and so does what is sent meanwhile. */
void pipe_hold(struct pipe *pipe, int64_t until, int64_t now);

/* -errno, or the number of a socket. `counts`: towards the limit of DIALS. */
int net_connect(struct client *client, int server, bool counts);
long net_send(struct world *world, struct socket *socket, const void *bytes, size_t count);
long net_receive(struct world *world, struct socket *socket, void *bytes, size_t count);
void net_close(struct world *world, struct socket *socket);

/* What the client has sent, and has not arrived, never will. */
void net_abort(struct world *world, struct socket *socket);

/* False for an inbox and a scout, whose faults do not keep a client from asking. */
bool net_carries_requests(const struct socket *socket);
bool net_is_sound(const struct socket *socket);
int64_t net_readable_at(const struct socket *socket);
int64_t net_writable_at(const struct socket *socket);

/* The server's side: it sends, and hangs up. */
void net_reply(struct world *world, struct socket *socket, const char *bytes, size_t count);
void net_hang_up(struct world *world, struct socket *socket, bool reset);

/* A rolling restart ends the connections to this host of a fleet or a cluster. */
void net_retire(struct world *world, int host);

#endif /* SIM_NET_H */
