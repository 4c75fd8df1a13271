/* Parses the reply to CLUSTER NODES. */
#ifndef DOCTOR_NODES_H
#define DOCTOR_NODES_H

#include "cli/base/library.h"

/* From a line of CLUSTER NODES:
 * id ip:port@bus[,hostname] flags master ping pong epoch link slot first-last [slot->-id] ... */
struct node {
    char id[41];
    char host[256];               /* "": the node does not know its own address yet */
    int port;
    bool is_myself;
    bool has_failed;
    int slots;
    int moving;
    bool serves[CLUSTER_SLOTS];   /* without the slots that are moving away         */
};

/* Reads one line, and advances `text`. False: there is none. */
bool next_node(const char **text, struct node *node);

#endif /* DOCTOR_NODES_H */
