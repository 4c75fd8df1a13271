/* The socket calls of the program's copy of the library. They show whether a server has sent
 * anything, without trusting the library, and can cut one thread off from all servers. */
#ifndef TAP_H
#define TAP_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/types.h>

/* In each outage, no byte of a server reaches the library. */
enum tap_outage {
    TAP_DEAD,      /* a connection breaks when it is used, and new ones are refused      */
    TAP_CUT,       /* the same, but only when the reply to a request has come            */
    TAP_LOADING,   /* an error replaces each reply; a TLS connection breaks instead      */
    TAP_SILENT,    /* requests run, and replies vanish, also on new connections          */
    TAP_OUTAGES
};

int tap_connect(int fd, const struct sockaddr *address, socklen_t length);
ssize_t tap_send(int fd, const void *bytes, size_t count, int flags);
ssize_t tap_recv(int fd, void *bytes, size_t count, int flags);

/* How often the library has received bytes, in any thread that is not isolated. */
uint64_t tap_receipts(void);

/* ------------------------------------------------------- these affect only the calling thread */

/* `look` runs after each send and receive, and so inside blocking calls. NULL ends that. */
void tap_watch(void (*look)(void));

/* The thread has its own factories. They bypass the proxy, whose faults aim at other calls. */
void tap_isolate(void);

void tap_outage_begin(enum tap_outage outage);

/* The present outage spares the next connection that sends. */
void tap_spare_one(void);

/* A connection that has lost bytes stays broken. */
void tap_outage_end(void);

#endif /* TAP_H */
