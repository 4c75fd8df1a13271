/* A Redis server in memory: as much of one as a lock needs, for one thread, with a clock that the
 * caller hands in. Its scripts are run by a real Lua 5.1, so that what is tested is the text that
 * goes to a server. It speaks RESP2 and words its errors as Redis 7.0 does; test_model.c compares
 * the two.
 *
 * The table in parts/dispatch.h lists what it knows. WAIT does not wait, and KEYS takes only *.
 * AUTH is the caller's business. Options that no script of ours uses are syntax errors.
 *
 * Its switches can make it a sentinel, or a node of a cluster.
 *
 * It also compiles with Lua 5.4, and then has the habits of Dragonfly and Garnet together: a float
 * reaches a command as Lua prints it ("1.0", "1e+15"), and a client as a string. With either Lua,
 * the environment variable DLOCK_TEST_SCORES says how scores reach a script:
 *
 *     text       as in Redis; the default
 *     exponent   as strings like "1.795398000123456E+15"
 *     integer    as integers, and so does TIME, in steps of 1 ms; as in Dragonfly
 *     float      as floats
 *
 * There are no globals: models are independent of each other. Nothing is random, and nothing
 * depends on an address. But for replies no memory comes from malloc, so that a test may watch it,
 * or let it fail. Memory that runs out ends the program. */
#ifndef MODEL_H
#define MODEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MODEL_NEVER INT64_MAX

/* ------------------------------------------------------------------------------------ replies */

/* Bytes that grow as they must. All zero is empty; the owner frees `bytes`. */
struct model_reply {
    char *bytes;
    size_t length;
    size_t room;
};

/* ----------------------------------------------------------------------------------- contents */

/* One member of a sorted set, or one field of a hash. */
struct model_member {
    double score;
    size_t length;
    char *bytes;
    size_t value_length;            /* of a field                                           */
    char *value;
};

/* One key with its value. Tests may look at all of it, and may set `ends`. */
struct model_key {
    int database;
    bool sorted;                    /* a sorted set                                         */
    bool hashed;                    /* a hash; if neither, a string                         */
    int64_t ends;                   /* ms by the model's clock; gone after it; MODEL_NEVER   */
    size_t length;                  /* of a string                                          */
    char *bytes;
    size_t count;                   /* of a sorted set or a hash                            */
    size_t room;
    struct model_member *members;   /* by score, then by bytes                              */
    struct model_key *in_bucket;    /* from here on private, but for the key itself         */
    struct model_key *before;
    struct model_key *after;
    uint64_t hash;
    size_t key_length;
    char key[];                     /* a NUL byte stands behind it                          */
};

/* ------------------------------------------------------------------------------------- models */

/* A Lua with what it has compiled. Any number of models of one thread may use it, one after the
 * other; it outlives them. To open one costs as much as some hundred scripts. */
struct model_lua;

struct model_lua *model_lua_open(void);
void model_lua_close(struct model_lua *lua);

/* One server. */
struct model;

struct model_subscription;

/* To which machine a connection leads. All have the same keys, but each counts its own subscribers.
 * What is published on the server reaches its replica, too; what is published there stays there. */
enum model_machine { MODEL_SERVER, MODEL_REPLICA, MODEL_STRANGER };

/* One connection. All zero is a new one. */
struct model_client {
    int machine;                    /* enum model_machine                                   */
    int database;
    int channel_count;
    struct model_subscription *subscriptions;
    bool asking;                    /* its last command was ASKING                          */
    void *user;                     /* the caller's                                         */
};

/* A published message, as the bytes that go out to this client. It may not call the model. */
typedef void model_deliver(void *user, struct model_client *to, const char *bytes, size_t length);

/* `deliver` may be NULL if nobody subscribes. */
struct model *model_open(struct model_lua *lua, model_deliver *deliver, void *user);

/* Its clients are unsubscribed as by model_client_close only as far as the model is concerned: they
 * are not to be used again until they are all zero. */
void model_close(struct model *model);

/* A master, as a sentinel knows it. */
struct model_master {
    const char *name;               /* NULL: it knows none                                  */
    const char *host;
    int port;
    int epoch;                      /* grows with each failover                             */
};

/* Another sentinel, as a sentinel knows it. */
struct model_peer {
    const char *host;
    int port;
    const char *id;                 /* 40 hex digits                                        */
    int64_t silent_ms;              /* last-ok-ping-reply                                   */
};

/* What a sentinel has heard. The caller owns it, and may change it between commands. */
struct model_watch {
    int64_t silent_ms;              /* last-ok-ping-reply of the master; negative: omitted  */
    int quorum;
    int replicas;                   /* num-slaves, which includes the dead ones             */
    const struct model_peer *peers;
    int peer_count;                 /* num-other-sentinels                                  */
};

/* A connected replica, as its master lists it. */
struct model_replica {
    const char *host;
    int port;
    const char *state;              /* NULL = online; or wait_bgsave, send_bulk             */
    int64_t offset;                 /* that it has acknowledged                             */
    int lag;                        /* seconds since its last acknowledgement               */
};

/* What INFO says about replicas. The caller owns it, and may change it between commands. The reply
 * to WAIT does not follow from it: that is the switch `replicas`. */
struct model_replication {
    const struct model_replica *replicas;
    int count;                      /* connected_slaves                                     */
    int64_t offset;                 /* master_repl_offset                                   */
};

enum { MODEL_SLOTS = 16384 };

struct model_node {
    struct model *model;            /* NULL: messages do not reach it                       */
    const char *host;               /* NULL: its endpoint is unknown                        */
    int port;
    const char *id;                 /* 40 hex digits                                        */
    const struct model_node *master;   /* NULL, unless it is a replica                      */
};

/* What one node has heard from another one on the cluster's bus. */
struct model_link {
    int64_t ping_sent_ms;           /* of the oldest ping without a pong; 0 = none. Both    */
    int64_t pong_received_ms;       /* times are by the clock of the node that is asked     */
    bool suspected;                 /* the flag "fail?"                                     */
    bool failed;                    /* the flag "fail"; CLUSTER SLOTS omits such a replica  */
    bool is_young;                  /* it also omits one whose offset is still 0            */
    bool disconnected;
};

struct model_slots {
    int first;
    int last;
    const struct model_node *owner;      /* NULL: they are not served                       */
    const struct model_node *importer;   /* NULL, unless they migrate to that node          */
};

/* A cluster as one node sees it, or all of them. The caller owns it, and may change it between
 * commands. A message reaches the subscribers of all nodes; PUBLISH counts only the local ones. */
struct model_cluster {
    const struct model_node *nodes;
    int node_count;
    const struct model_slots *slots;   /* a later range overrides an earlier one            */
    int slot_count;
    bool down;                      /* commands with keys get CLUSTERDOWN                   */
};

int model_slot(const void *key, size_t length);

/* What a server may forbid or lack. All zero at first. */
struct model_switches {
    bool out_of_memory;             /* SET ZADD ZINCRBY, but behind a script's first write  */
    bool read_only;                 /* it is a replica: nothing that writes                 */
    bool writable;                  /* unless it has replica-read-only no                   */
    bool had_replicas;              /* INFO shows a backlog, even without `replicas`        */
    bool no_publish;                /* the right to the command PUBLISH                     */
    bool no_pubsub;                 /* PUBSUB                                               */
    bool no_subscribe;              /* SUBSCRIBE                                            */
    bool no_channels;               /* the right to any channel: PUBLISH, SUBSCRIBE         */
    bool no_warnings;               /* the right to the channel +try-failover               */
    bool no_scripts;                /* EVAL, EVALSHA                                        */
    bool no_epoch;                  /* SENTINEL MASTER                                      */
    bool no_info;                   /* INFO                                                 */
    bool no_cluster_slots;          /* CLUSTER SLOTS                                        */
    bool no_cluster_nodes;          /* CLUSTER NODES                                        */
    bool no_peers;                  /* SENTINEL SENTINELS                                   */
    bool no_wait;                   /* WAIT                                                 */
    bool no_time;                   /* TIME                                                 */
    bool checks_rights;             /* scripts have redis.acl_check_cmd, as from Redis 7 on */
    bool lacks_load_count;          /* INFO has no rdb_last_load_keys_expired, as in 6.2    */
    bool lacks_wait;                /* WAIT is an unknown command                           */
    bool lacks_scripts;             /* EVAL and EVALSHA are unknown commands                */
    bool has_set_ifeq;              /* SET with IFEQ, as in Valkey 8.1 and Redis 8.4        */
    bool has_delifeq;               /* DELIFEQ, as in Valkey 9.0                            */
    bool has_delex;                 /* DELEX with IFEQ, as in Redis 8.4                     */
    bool nil_ranges;                /* GETRANGE of a missing key is nil, as in Kvrocks      */
    const char *time_error;         /* the reply to TIME in a script; NULL = the time       */
    void (*interrupt)(const char *command);   /* scripts are not atomic: this runs before
                                       each of their commands. It must not run a script     */
    const char *run_id;             /* for INFO; NULL = 40 zeros, and no SENTINEL MYID      */
    const char *master_id;          /* a sentinel has seen this run id; NULL = none,        */
    int master_seen_ms;             /* this long ago,                                       */
    bool master_lost;               /* and is not connected to that master now              */
    const char *down_after;         /* its down-after-milliseconds; NULL = omitted          */
    const char *failover_state;     /* NULL, unless this sentinel leads a failover,         */
    const char *failover_flags;     /* and the master's flags meanwhile                     */
    const char *other_sentinels;    /* how many this sentinel knows; NULL = it does not say */
    bool watched;                   /* a sentinel subscribes to its channel here            */
    bool appendonly;                /* as INFO says                                         */
    int64_t started_us;             /* INFO counts the uptime from here                     */
    const struct model_cluster *cluster;   /* NULL, unless it is a node of that cluster     */
    const struct model_link *links;        /* one for each of its nodes, in their order;
                                       NULL: CLUSTER NODES is unknown                       */
    int databases;                  /* 0 = 16                                               */
    int monitors;                   /* subscribed to all channels by PSUBSCRIBE *: PUBLISH
                                       counts them, PUBSUB NUMSUB does not                  */
    int replicas;                   /* that have all that was written, as WAIT says         */
    const struct model_replication *replication;   /* NULL: INFO only counts `replicas`     */
    const char *history;            /* master_replid in that INFO; NULL = omitted           */
    const struct model_watch *watch;     /* NULL: SENTINEL MASTER omits these fields, and
                                       SENTINEL SENTINELS is unknown                        */
    const struct model_master *master;   /* it is a sentinel, and says where that is; NULL:
                                       it is a server                                       */
};

struct model_switches *model_switches(struct model *model);

/* Executes one command and appends its reply. `now_us` is the server's clock. */
void model_execute(struct model *model, struct model_client *client, int argc,
                   const char *const *argv, const size_t *lengths, int64_t now_us,
                   struct model_reply *out);

/* Sends a message to all who have subscribed, as a sentinel does of its own accord. */
void model_publish(struct model *model, const char *channel, const char *text);

/* The connection has ended. */
void model_client_close(struct model *model, struct model_client *client);

/* As by SCRIPT FLUSH. */
void model_forget_scripts(struct model *model);

/* Adds the scripts of one model to those of another. A snapshot of Redis 6.2 can have them. */
void model_copy_scripts(struct model *to, const struct model *from);

/* A new process loads the keys that the model has now, except those that have expired. It has no
 * scripts, and INFO counts from 0. The caller sets the switch `started_us`. */
void model_restart(struct model *model, int64_t now_us);

/* Does INFO count a key that has expired, at the start or since? */
bool model_has_expired_keys(const struct model *model);

/* As by SCRIPT LOAD, of a script that compiles. */
void model_load_script(struct model *model, const char *text, size_t length);

/* Would EVALSHA find it? */
bool model_knows_script(const struct model *model, const char *sha1);

/* How many clients of the server itself have subscribed to a channel? */
int model_subscribers(struct model *model, const char *channel, size_t length);

/* ------------------------------------------------------------------------------ the keys in it */

/* NULL: not there, or over at that time. It lives until the next command or change. */
struct model_key *model_key_find(struct model *model, int database, const void *key, size_t length,
                                 int64_t now_us);

/* The next one in the order in which they were made; NULL begins, and ends. */
struct model_key *model_key_next(struct model *model, struct model_key *after, int64_t now_us);

/* A string in place of what there was. */
struct model_key *model_key_set(struct model *model, int database, const void *key, size_t length,
                                const void *bytes, size_t count, int64_t ends);

void model_key_delete(struct model *model, struct model_key *key);

/* Copies a key to another model, with the same `ends`, and replaces what was there. */
struct model_key *model_key_copy(struct model *to, const struct model_key *key);

/* Copies and deletes it, as MIGRATE does. Returns the copy. */
struct model_key *model_key_move(struct model *from, struct model *to, struct model_key *key);

/* The score of a member of a sorted set; `otherwise` if there is none. */
double model_key_score(const struct model_key *key, const void *member, size_t length,
                       double otherwise);

/* -------------------------------------------------------------------------------------- hashes */

/* 40 hex digits and a NUL. */
void model_sha1(const void *bytes, size_t count, char *hex);

#endif /* MODEL_H */
