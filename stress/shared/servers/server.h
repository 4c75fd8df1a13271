/* Throw-away redis-servers: each in a temporary directory of its own, on a unix socket. */
#ifndef SERVER_H
#define SERVER_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

enum { SERVER_PATH_MAX = 256 };

struct server {
    pid_t pid;                            /* 0 = does not run                                   */
    char directory[SERVER_PATH_MAX];      /* "" = there is none                                 */
    char socket[SERVER_PATH_MAX];
    char url[3 * SERVER_PATH_MAX];        /* unix:// or rediss://                               */
    char why[SERVER_PATH_MAX];            /* the last thing that failed                         */
    int probe;                            /* the connection of server_answers; 0 = none         */
    int port;                             /* of the network of who starts it; 0 = none          */
    const char *const *under;             /* a command that runs it, such as env; NULL = none   */
    int tls_port;                         /* of 127.0.0.1; 0 = none                             */
    const char *certificates;             /* with it: a directory with the files crt and key    */
};

/* Makes the directory in TMPDIR and starts a server that keeps on disk all that it acknowledged;
 * true: it answers. False: server->why. To be ended in either case. The server dies with this
 * process. */
bool server_open(struct server *server);

/* The same, and whoever can reach this port reaches the server, too. */
bool server_open_at(struct server *server, int port);

/* The same as server_open, under a command. The list ends with NULL and must outlive the server. */
bool server_open_under(struct server *server, const char *const *under);

/* The same, and its URL names a TLS port. `certificates` must outlive the server. */
bool server_open_tls(struct server *server, const char *const *under, int port,
                     const char *certificates);

/* Ends what runs and removes what was made. All zero is nothing. */
void server_close(struct server *server);

/* SIGKILL; it is gone when this returns. */
void server_crash(struct server *server);

/* Between server_crash and server_begin: it will know nothing of what it kept. */
void server_forget(const struct server *server);

/* Starts it again, and does not wait for it. False: server->why. */
bool server_begin(struct server *server);

/* Does it answer PING by now? Never waits. */
bool server_answers(struct server *server);

/* Has it ended although nobody ended it? server->why. */
bool server_ended(struct server *server);

/* SIGSTOP and SIGCONT. */
void server_freeze(const struct server *server);
void server_thaw(const struct server *server);

/* A new directory in TMPDIR for a socket of that name, whose path and URL are made, too. False:
 * `why`, and there is no directory. */
bool scratch_open(const char *name, char directory[SERVER_PATH_MAX], char socket[SERVER_PATH_MAX],
                  char url[3 * SERVER_PATH_MAX], char why[SERVER_PATH_MAX]);

/* Removes it, what is in it, and what is in the directories in it. "" is nothing. */
void scratch_close(const char *directory);

#endif /* SERVER_H */
