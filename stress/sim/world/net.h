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

/* The connection ends for the client, which closes or parks the socket. */
void net_leave(struct world *world, struct socket *socket);

/* Does the client have the socket, open or parked? */
bool net_is_kept(const struct socket *socket);

/* Names the socket in the trace. */
int net_number(const struct world *world, const struct socket *socket);

/* Sends the one byte of a handshake at that time. */
void net_signal(struct world *world, struct socket *socket, struct pipe *pipe, int64_t at);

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
