/* Reads the bytes of requests and replies, to tell their kinds apart.
 *
 * A request's *shape* is its command in lower case, such as "set". A script also has a checksum, as
 * in "eval-3fa2". Keys, owners and times change with each run, and are no part of it. */
#ifndef ANY_SHAPE_H
#define ANY_SHAPE_H

#include "stress/any/judge/timeline.h"

enum refusal {
    REFUSAL_NONE,
    REFUSAL_NOSCRIPT,
    REFUSAL_OOM,
    REFUSAL_READONLY,
    REFUSAL_BUSY,
    REFUSAL_LOADING,
    REFUSALS
};

/* The first word of each error. */
extern const char *const refusal_names[REFUSALS];

/* Which request or reply a trap is for. In a polling loop, the number of all requests before it
 * would shift from run to run, so only those of one shape count. */
struct aim {
    char shape[SHAPE_MAX];   /* "" = the next request that names the key */
    int number;              /* from 1                                   */
    enum refusal refusal;
};

/* Reads "set", or "set.2" for the second one. Returns the text after it, or NULL. */
const char *aim_parse(const char *text, struct aim *aim);

enum { SHAPES_MAX = 128 };

/* The shapes of several commands or replies, oldest first. Each has a blank after it. A command
 * that only looks after the connection, as PING does, has the shape "". */
struct shapes {
    char list[SHAPES_MAX];
};

/* Does the command with which this text begins only look after the connection? */
bool command_is_upkeep(const char *name);

/* Reads the commands in these bytes, and appends them to those that are `unanswered`. */
struct shapes shapes_of_request(const char *bytes, size_t length, struct shapes *unanswered);

/* Reads replies, and takes their commands from `unanswered`. A notification is a "message".
 * `type` is what a client can tell without knowing the value, as in "+", "$nil" or "*:0". */
struct shapes shapes_of_reply(const char *bytes, size_t length, struct shapes *unanswered,
                              char type[SHAPE_MAX]);

/* Commands that are sent together are struck together, so the first shape names them all. */
void shapes_first(const struct shapes *shapes, char shape[SHAPE_MAX]);

int shapes_count(const struct shapes *shapes, const char *shape);

/* Does a command in these bytes subscribe to keyspace notifications? */
bool subscribes_to_notifications(const char *bytes, size_t length);

/* Checksums by which a command is recognized when the server reports it. */
struct digest {
    unsigned name;    /* of its first word */
    unsigned whole;
};

void digest_add_word(struct digest *digest, const char *word, size_t length);

/* Reads the first command in these bytes. Returns its length. */
size_t digest_of_command(const char *bytes, size_t length, struct digest *digest);

/* False if no server refuses this shape with that error. */
bool shape_may_meet(const char *shape, enum refusal refusal);

#endif /* ANY_SHAPE_H */
