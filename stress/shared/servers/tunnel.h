/* TLS for a hiredis connection, which cannot do it by itself in every version. A thread encrypts
 * what hiredis writes to a socket pair. It ends when either side closes. */
#ifndef TUNNEL_H
#define TUNNEL_H

#include <openssl/ssl.h>

/* Takes over both `tls` and the connected socket `server`, whose time-outs limit the handshake.
 * Returns the socket for plain text, or -1. */
int tunnel_open(SSL *tls, int server);

#endif /* TUNNEL_H */
