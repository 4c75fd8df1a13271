/* Lets the proxy read a TLS connection. The worker has one TLS session with the proxy, which has
 * another one with the server. The proxy checks the server's certificate as the worker would have.
 * The streams of the pair stay encrypted, so faults also cut and delay the worker's TLS records. */
#ifndef BRIDGE_H
#define BRIDGE_H

#include "stress/shared/servers/exchange.h"
#include "tests/harness/proxy/relay.h"

#include <openssl/ssl.h>

struct bridge {
    SSL *inner;     /* to the worker; NULL = the connection has no TLS          */
    SSL *outer;     /* to the server; NULL until the worker has named its host  */
    BIO *waiting;   /* requests that came before the server's handshake ended   */
    struct ticket *ticket;   /* where to store the server's session; NULL = it is stored */
};

/* Opens the bridge if these first bytes of the client begin a handshake. */
void bridge_open(struct bridge *bridge, struct pair *pair);

/* All zero is nothing. */
void bridge_close(struct bridge *bridge);

/* Each replaces the bytes that the relay has just read, and passes the plain text to `exchange`.
 * After a failure the pair is cut. */
void bridge_request(struct bridge *bridge, struct pair *pair, struct exchange *exchange);
void bridge_reply(struct bridge *bridge, struct pair *pair, struct exchange *exchange);

#endif /* BRIDGE_H */
