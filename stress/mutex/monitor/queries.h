/* Questions to servers that the test has not set up, and where it may have few rights. */
#ifndef GUEST_H
#define GUEST_H

#include "stress/shared/servers/link.h"

#include <stdint.h>

/* Sends a command. If no reply comes, closes the connection and sets *link to NULL. Returns NULL
 * then, or if *link was NULL. The caller frees the reply, which may be an error. */
redisReply *guest_ask(redisContext **link, const char *format, ...);

/* Closes the connection, if there is one, and sets *link to NULL. */
void guest_drop(redisContext **link);

bool guest_is_error(const redisReply *reply);

/* Is it an error that begins with `code`, such as "MOVED "? */
bool guest_has_code(const redisReply *reply, const char *code);

/* Does it say that the command is forbidden or does not exist? Send it no more then, because a
 * server logs each denial. */
bool guest_refuses(const redisReply *reply);

/* The text after `name`, as in "\nrun_id:", in a reply to INFO. NULL if there is none. */
const char *guest_field(const redisReply *reply, const char *name);

/* The same as a number; -1 if there is none. */
int64_t guest_number(const redisReply *reply, const char *name);

/* One life of a server process, from a reply to INFO server. */
struct guest_run {
    char id[48];          /* "" = the reply does not say                             */
    int64_t started_at;   /* microseconds; it started at most two seconds after this */
};

struct guest_run guest_run_of(const redisReply *info);

/* True only if both are known. */
bool guest_is_other_run(const struct guest_run *a, const struct guest_run *b);

/* False if a server refuses the commands of the fault kill-clients. */
bool guest_may_kill_clients(const char *url);

/* Servers of a quorum abstain after they start. Waits, with a progress line, until enough of them
 * vote. Does not wait for servers that are down, or for any other set-up. False: interrupted. */
bool guest_await_quorum(const char *url, bool (*is_interrupted)(void));

#endif /* GUEST_H */
