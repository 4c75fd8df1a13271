/* See doctor_nodes.h. */
#include "cli/doctor/doctor_nodes.h"

#include <stdio.h>
#include <string.h>

static void read_address(struct node *node, char *address)
{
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
        } else if (field >= 8) {
            read_slots(node, word);
        }
    }
    return field > 0;
}
