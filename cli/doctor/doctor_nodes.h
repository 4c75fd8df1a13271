/* Parses the reply to CLUSTER NODES, and finds out from it whether a master can be replaced. */
#ifndef DOCTOR_NODES_H
#define DOCTOR_NODES_H

#include "cli/base/library.h"

/* From a line of CLUSTER NODES:
 * id ip:port@bus[,hostname] flags master ping pong epoch link slot first-last [slot->-id] ... */
struct node {
    char id[41];
    char host[256];               /* "": the node does not know its own address yet */
    char name[256];               /* its cluster-announce-hostname, or ""           */
    int port;
    char master_id[41];           /* "-": the node is no replica                    */
    bool is_myself;
    bool has_failed;
    bool refuses_failover;        /* it has cluster-replica-no-failover             */
    bool has_pong;                /* the list says when it last replied             */
    int slots;
    int moving;
    bool serves[CLUSTER_SLOTS];   /* without the slots that are moving away         */
};

/* Reads one line, and advances `text`. False: there is none. */
bool next_node(const char **text, struct node *node);

/* Would the cluster replace a dead master by itself, and if not, why? */
enum failover {
    FAILOVER_UNKNOWN,
    FAILOVER_POSSIBLE,
    FAILOVER_FEW_MASTERS,
    FAILOVER_FAILED_MASTERS,
    FAILOVER_NO_REPLICA
};

enum failover failover_of(const char *text, const char *master_id);

/* Counts those that have failed too. */
int replicas_of(const char *text, const char *master_id);

#endif /* DOCTOR_NODES_H */
