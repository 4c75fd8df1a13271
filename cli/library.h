/* What the command needs to know beyond dlock.h's public functions. library.c takes it from the
 * implementation, so that the command never reads a URL or a key differently from the library. */
#ifndef LIBRARY_H
#define LIBRARY_H

#include "dlock.h"

enum { QUORUM_MAX = 9, CLUSTER_SLOTS = 16384 };

/* What a factory's URL says. */
struct setup {
    bool is_socket;
    bool is_cluster;
    int quorum;           /* the number of servers; 0 = not a quorum */
    int64_t abstain_ms;   /* 0 = none                                */
};

/* One server of a quorum. The strings point into the factory and its URL. */
struct quorum_server {
    const char *url;       /* does not end with NUL         */
    size_t url_length;
    const char *host;      /* or the socket's path          */
    int port;              /* 0 = a socket                  */
    dlock_config config;   /* the quorum's common TLS files */
};

struct setup library_setup(const dlock_factory *factory);
struct quorum_server library_quorum_server(const dlock_factory *factory, const char *url, int i);

/* Why the factory has rejected its next server, from number *i on. NULL: there is no more. */
const char *library_next_stranger(const dlock_factory *factory, int *i);

int library_key_slot(const char *key);
bool library_key_has_tag(const char *key);

/* Is this the error of a server that forbids scripts? */
bool library_lacks_scripts(const dlock_error *error);

/* Sends a command that dlock_server_command() does not offer. Does the server refuse it? */
bool library_is_refused(dlock_factory *factory, const char *command);

#endif /* LIBRARY_H */
