/* Sends commands to a test's server, without the library. */
#ifndef SUPPORT_COMMANDS_H
#define SUPPORT_COMMANDS_H

#include "tests/harness/live/server.h"

/* One command on the kept raw connection, in hiredis's format (%s, %b, %d ...). The reply is the
 * caller's; an I/O error fails the test. */
redisReply *server_command(struct server *server, const char *format, ...);

/* The same, for replies that must not be an error; an integer; text (nil becomes "(nil)"). */
void server_do(struct server *server, const char *format, ...);
int64_t server_integer(struct server *server, const char *format, ...);
void server_text(struct server *server, char *text, size_t size, const char *format, ...);

/* A number out of INFO, such as server_info(s, "stats", "rejected_connections"). */
int64_t server_info(struct server *server, const char *section, const char *field);

/* How often a command was asked for since the start or CONFIG RESETSTAT, refused ones included. */
int64_t server_calls(struct server *server, const char *command);
/* EVAL and EVALSHA together. */
int64_t server_scripts(struct server *server);

/* Bytes that others than server_command have sent: equal values mean that nothing was sent. */
int64_t server_heard(struct server *server);

/* The server's clock in microseconds. */
int64_t server_time(struct server *server);

/* Asks until the answer is this integer, which must be within ten seconds: what we send without
 * waiting for it is on its way. */
void server_soon(struct server *server, const char *question, int64_t answer);

#endif /* SUPPORT_COMMANDS_H */
