/* Starts a real Redis Cluster, or several independent servers for a quorum.
 *
 * All nodes run on loopback ports, in a temporary directory. They end, and the directory is
 * removed, when the thread that opened them ends. Nothing here needs cmocka: a function that fails
 * returns false or -1, and puts the reason into `why`. A node is named by its index. */
#ifndef NODES_H
#define NODES_H

#include "tests/harness/servers/members.h"

#ifdef __cplusplus
extern "C" {
#endif

enum { NODES_MAX = 128, NODES_SLOTS = 16384, NODES_URL_MAX = 2048 };

struct nodes_plan {
    int masters;            /* of a cluster: nodes 0 and up, with equal ranges of slots in order  */
    int replicas;           /* for each master; node i starts as a replica of node i % masters    */
    int servers;            /* instead of both: the number of independent servers                 */
    bool tls;               /* `authority` signed the certificate of all nodes                    */
    bool rsa;               /* its key is RSA-2048 instead of P-256                               */
    const char *password;   /* of the default user and of MEMBER_USER; NULL = none                */
    bool durable;           /* a node that is killed keeps all writes that it acknowledged        */
    int node_timeout_ms;    /* the silence after which a cluster fails over; 0 = 60000            */
    const char *settings;   /* further lines for the configuration file of each node              */
    const char *const *const *under;   /* for each node, as for redis_start; NULL = for none      */
    const struct member_host *hosts;   /* one for each node; NULL = all are on loopback           */
};

struct nodes {
    struct nodes_plan plan;
    int count;
    struct member members[NODES_MAX];   /* for member_kill, member_freeze and member_thaw         */
    /* redis+cluster:// with up to 8 nodes, or the URLs of the servers with blanks between them. It
     * has the password, and no query: the caller adds tls_ca_file or abstain_ms. */
    char url[NODES_URL_MAX];
    char authority[MEMBER_PATH_MAX];    /* the file of its certificate; "" without TLS            */
    char why[MEMBER_WHY_MAX];
    struct site site;
};

/* Starts all nodes, and waits as nodes_settle does. Call nodes_close after a failure, too. */
bool nodes_open(struct nodes *nodes, const struct nodes_plan *plan);

/* Ends the nodes and removes their files. A struct of zeros is ignored. */
void nodes_close(struct nodes *nodes);

/* Writes the redis:// or rediss:// URL of one node, and returns `url`. */
const char *nodes_url_of(const struct nodes *nodes, int node, char url[NODES_URL_MAX]);

/* Sends one command, formatted as by redisCommand. The reply is that of member_command. `text` may
 * be NULL. */
bool nodes_ask(struct nodes *nodes, int node, char *text, size_t size, const char *format, ...);

/* Starts a killed node again on its port, and does not wait for it. */
bool nodes_begin(struct nodes *nodes, int node);

/* Between member_kill and nodes_begin: a durable node loses its keys. */
void nodes_forget(struct nodes *nodes, int node);

/* Waits until all nodes reply, except those that are killed or frozen. In a cluster they must also
 * agree on the masters, serve all slots, and have their replicas connected. A timeout of 0 checks
 * once. */
bool nodes_settle(struct nodes *nodes, int timeout_ms);

/* ------------------------------------------------------------------------------- a cluster only */

int nodes_slot(struct nodes *nodes, const char *key);

/* The master of a slot; -1 while the running nodes disagree. */
int nodes_master(struct nodes *nodes, int slot);

/* A running replica that is connected to this master. */
int nodes_replica(struct nodes *nodes, int master);

/* Orders a replica to take its master's place, and does not wait. `how` is "" for a planned
 * failover, or "FORCE" or "TAKEOVER" if the master is dead. */
bool nodes_failover(struct nodes *nodes, int replica, const char *how);

/* Waits until the running nodes agree on a master other than `except`, and returns it. */
int nodes_await(struct nodes *nodes, int slot, int except, int timeout_ms);

/* A slot moves between two masters in three stages. */
struct nodes_move {
    int slot;
    int from;
    int to;
};

/* Stage 1: marks the slot as IMPORTING and MIGRATING. */
bool nodes_move_begin(struct nodes *nodes, const struct nodes_move *move);

/* Stage 2: moves this key, or any key if it is NULL. Returns 1, or 0 if there is no such key. */
int nodes_move_key(struct nodes *nodes, const struct nodes_move *move, const char *key);

/* Stage 3: moves the remaining keys, and assigns the slot. */
bool nodes_move_end(struct nodes *nodes, const struct nodes_move *move);

#ifdef __cplusplus
}
#endif

#endif /* NODES_H */
