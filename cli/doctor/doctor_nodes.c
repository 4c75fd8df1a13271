/* See doctor_nodes.h. */
#include "cli/doctor/doctor_nodes.h"

#include <stdio.h>
#include <string.h>

static void read_address(struct node *node, char *address)
{
    const char *comma = strchr(address, ',');
    if (comma != NULL) {
        snprintf(node->name, sizeof node->name, "%.*s", (int)strcspn(comma + 1, ","), comma + 1);
    }

    address[strcspn(address, "@,")] = '\0';
    const char *colon = strrchr(address, ':');
    if (colon != NULL && sscanf(colon, ":%6d", &node->port) == 1) {
        snprintf(node->host, sizeof node->host, "%.*s", (int)(colon - address), address);
    }
}

static void read_slots(struct node *node, const char *word)
{
    bool moves = strstr(word, "->-") != NULL;
    unsigned first = 0;
    unsigned last = 0;
    int numbers = sscanf(word + moves, "%5u-%5u", &first, &last);
    last = numbers == 2 ? last : first;
    for (unsigned slot = first; numbers > 0 && slot <= last && slot < CLUSTER_SLOTS; slot++) {
        node->slots += !moves && !node->serves[slot];
        node->serves[slot] = !moves;
    }
    node->moving += moves;
}

bool next_node(const char **text, struct node *node)
{
    int field = 0;
    memset(node, 0, sizeof *node);
    for (*text += strspn(*text, " \n"); **text != '\0' && **text != '\n'; field++) {
        char word[512];
        size_t length = strcspn(*text, " \n");
        snprintf(word, sizeof word, "%.*s", (int)length, *text);
        *text += length + strspn(*text + length, " ");
        if (field == 0) {
            snprintf(node->id, sizeof node->id, "%.40s", word);
        } else if (field == 1) {
            read_address(node, word);
        } else if (field == 2) {
            node->is_myself = strstr(word, "myself") != NULL;
            node->has_failed = strstr(word, ",fail") != NULL;
            node->refuses_failover = strstr(word, "nofailover") != NULL;
        } else if (field == 3) {
            snprintf(node->master_id, sizeof node->master_id, "%.40s", word);
        } else if (field == 5) {
            node->has_pong = word[0] >= '1' && word[0] <= '9';
        } else if (field >= 8) {
            read_slots(node, word);
        }
    }
    return field > 0;
}

/* A replica needs the votes of more than half of the masters that have slots. The dead master
 * counts among them, but does not vote. */
enum failover failover_of(const char *text, const char *master_id)
{
    struct node node;
    int masters = 0;
    int voters = 0;
    int candidates = 0;
    while (next_node(&text, &node)) {
        bool is_its_replica = strcmp(node.master_id, master_id) == 0;
        masters += node.slots > 0;
        voters += node.slots > 0 && !node.has_failed && strcmp(node.id, master_id) != 0;
        candidates += is_its_replica && !node.has_failed && !node.refuses_failover;
    }

    if (masters < 3) {
        return FAILOVER_FEW_MASTERS;
    }
    if (voters <= masters / 2) {
        return FAILOVER_FAILED_MASTERS;
    }
    return candidates > 0 ? FAILOVER_POSSIBLE : FAILOVER_NO_REPLICA;
}

int replicas_of(const char *text, const char *master_id)
{
    struct node node;
    int replicas = 0;
    while (next_node(&text, &node)) {
        replicas += strcmp(node.master_id, master_id) == 0;
    }
    return replicas;
}
