/* A worker's own connections to the masters of its locks. They bypass the library and the proxy. */
#ifndef ROUTES_H
#define ROUTES_H

#include "stress/shared/servers/link.h"
#include "stress/shared/workers/worker.h"

/* The connection for this key, or NULL. Pass each reply on it to route_read, and NULL for none. */
redisContext *route_link(const struct work *work, int key);

/* Frees the reply, and returns true if it has a value. After any error the server may no longer be
 * the lock's master, so the next read looks for that again. */
bool route_read(int key, redisReply *reply, uint64_t *value);

/* Closes all connections, because they may lead to former masters. */
void routes_forget(void);

/* Is it an error that begins with `code`, such as "MOVED "? */
bool reply_has_code(const redisReply *reply, const char *code);

#endif /* ROUTES_H */
