/* Leads all connections that the library opens in one process through the proxy.
 *
 * The process connects to the server itself, and then gives that socket to the proxy, together with
 * one end of a socket pair. So any address that a sentinel or a redirection names leads through the
 * proxy, a dead server still refuses connections, and the servers need no special configuration.
 * Replication, the cluster bus and the sentinels' own connections never meet the proxy. */
#ifndef DETOUR_H
#define DETOUR_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

/* From now on, detour_connect uses this `door` of a proxy. -1 ends that. */
void detour_use(int door);

/* connect(), for the program's copy of the library. */
int detour_connect(int fd, const struct sockaddr *address, socklen_t length);

/* Gives the connection `fd` to the proxy. The same number then leads to the proxy. False: errno. */
bool detour_give(int door, int fd);

/* The proxy's side, which never waits. False: no connection is at the door. `given_at` is on
 * relay_clock_us. */
bool detour_take(int door, int *client, int *server, int64_t *given_at);

#endif /* DETOUR_H */
