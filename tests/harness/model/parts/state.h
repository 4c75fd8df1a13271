/* The structs and limits that all parts of the model share. */
#ifndef MODEL_STATE_H
#define MODEL_STATE_H

#include "tests/harness/model/model.h"

#include <lauxlib.h>
#include <lua.h>
#include <lualib.h>

#include <errno.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/mman.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define POOLED 0
#else
#define POOLED 1
#endif

enum {
    FIRST_BUCKETS = 64,   /* of keys; doubled as they fill          */
    CHANNEL_BUCKETS = 64,
    DATABASES = 16,
    DIGITS_MAX = 40,      /* of a number, and a NUL                 */
    BLOCK_SIZES = 40,
    CHUNK = 1 << 20,
    SCRATCH = 1 << 16,
    FEW_WORDS = 16        /* of a command that need no more memory  */
};

/* Memory of our own, so that programs which watch malloc, or let it fail, see nothing of it. Blocks
 * are of 2^n bytes, and reused. Sanitizers see more in malloc's. */
struct pool {
    char *at; /* what is left of the last chunk */
    size_t left;
    struct chunk *chunks;
    struct block *free[BLOCK_SIZES];
};

/* How scores reach a script: see model.h. */
enum scores { SCORES_TEXT, SCORES_EXPONENT, SCORES_INTEGER, SCORES_FLOAT, SCORES_COUNT };

struct model_lua {
    bool checks_rights;   /* the table `redis` has acl_check_cmd */
    struct pool pool;
    enum scores scores;
    lua_State *state;
    int globals;           /* the table behind what scripts see, in the registry */
    int chunks;            /* what was compiled, by its SHA-1                    */
    struct call *running;  /* the EVAL that runs, or NULL                        */
    struct model_reply scratch; /* what commands of scripts answer                 */
    struct model_reply message; /* what is published                               */
};

struct channel {
    struct channel *next;
    struct model_subscription *first;
    struct model_subscription *last;
    uint64_t hash;
    size_t length;
    char name[];
};

struct model_subscription {
    struct model_client *client;
    struct channel *channel;
    struct model_subscription *before; /* in the channel                            */
    struct model_subscription *after;
    struct model_subscription *next; /* of the client, in the order of subscribing */
};

struct model {
    struct model_lua *lua;
    model_deliver *deliver;
    void *user;
    struct model_switches switches;
    size_t key_count;
    long long expired_keys;    /* since the start */
    long long expired_at_load;
    size_t bucket_count;
    struct model_key **buckets;
    struct model_key *first;
    struct model_key *last;
    struct channel *channels[CHANNEL_BUCKETS];
    size_t script_count; /* the server's cache: 40 digits each */
    size_t script_room;
    char (*scripts)[40];
};

/* One command, and what it may need to know. */
struct call {
    struct model *model;
    struct model_client *client;
    const struct command *command;
    int database;
    int argc;
    const char *const *argv;
    const size_t *lengths;
    int64_t now_us;
    struct model_reply *out;
    bool scripted;      /* by redis.call or redis.pcall                      */
    bool wrote;         /* an EVAL: one of its commands was one that writes  */
    const char *script; /* an EVAL: its SHA-1                                */
};

struct command {
    const char *name; /* as Redis calls it in errors: lower case, "pubsub|numsub" */
    int words;        /* so many; negative: or more                               */
    unsigned flags;
    void (*run)(struct call *call);
};

enum {
    WRITES = 1,
    NEEDS_MEMORY = 2,
    NOT_IN_SCRIPTS = 4,
    WHILE_SUBSCRIBED = 8,
    SENTINELS_TOO = 16,
    SENTINELS_ONLY = 32,
    KEYED = 64 /* its first argument is a key */
};

#endif /* MODEL_STATE_H */
