/* Starts, stops and restarts a test's own server. */
#ifndef SUPPORT_SERVER_H
#define SUPPORT_SERVER_H

#include "tests/harness/base.h"

struct server {
    pid_t pid;                          /* 0 = not running                                 */
    pid_t owner;                        /* the process that may use `raw`                  */
    int port;                           /* 0 = unix socket only                            */
    bool stopped;                       /* by server_pause                                 */
    redisContext *raw;                  /* connection of server_command                    */
    int64_t own_bytes;                  /* sent through `raw`                              */
    const char *password;               /* behind --requirepass                            */
    const char *options[SERVER_OPTIONS_MAX + 1];
    char directory[SERVER_PATH_MAX];    /* holds the socket, the log and data/             */
    char socket[SERVER_PATH_MAX];
    char url[SERVER_URL_MAX];           /* unix://... of the socket                        */
};

/* Starts $DLOCK_TEST_SERVER, or redis-server, with further options (NULL-terminated or NULL; the
 * strings must live as long as the server), and returns when it answers. `tcp` adds a free
 * loopback port for IPv4 and, where there is one, IPv6. */
void server_start(struct server *server, bool tcp, const char *const *options);

/* Ends it and removes its directory. Also after a failed start, and twice. */
void server_stop(struct server *server);

/* Ends it (SIGKILL) and starts it again on the same socket and port. `keep` saves the data first.
 * `options` replace the old ones unless NULL. */
void server_restart(struct server *server, bool keep, const char *const *options);

/* The two halves of server_restart: in between nobody listens. */
void server_kill(struct server *server);
void server_revive(struct server *server);

/* SIGSTOP, returning when it has stopped; SIGCONT. */
void server_pause(struct server *server);
void server_continue(struct server *server);

/* A new raw connection, past AUTH; the caller frees it. */
redisContext *server_connect(const struct server *server);

#endif /* SUPPORT_SERVER_H */
