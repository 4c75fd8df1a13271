/* A cluster's map, and then redirections, up to more than the table of members holds. */
#ifndef FUZZ_SMALL_CLUSTER_H
#define FUZZ_SMALL_CLUSTER_H

#include "fuzz/small/plain.h"

/* Chooses an address and writes its host as a node would. Port 0 in `want`: it is invalid. */
static inline int cluster_address(char host[DLOCKI_HOST_MAX + 2], dlocki_place *want, size_t most)
{
    const int port = dice_one_in(4) ? (int)DICE_NUMBER(0, 1, 65535, 65536) : 7000;
    dice_string(host, most, "azAZ09.-:");
    if (dice_one_in(8)) {
        snprintf(host, 2, "%s", DICE_WORD("", "?"));
    }

    const bool is_valid = host[0] != '?' && strlen(host) <= DLOCKI_HOST_MAX && port <= 65535;
    *want = (dlocki_place){.port = is_valid ? port : 0};
    snprintf(want->host, sizeof want->host, "%.255s", host[0] != 0 ? host : "seed");
    return port;
}

static inline bool cluster_serves(const dlocki_cluster *cluster, int slot, const dlocki_place *want)
{
    if (cluster->masters[slot] == 0) {
        return want->port == 0;
    }

    const dlocki_place *got = &cluster->members[cluster->masters[slot] - 1].place;
    return got->port == want->port && strcmp(got->host, want->host) == 0;
}

static inline void cluster_map_check(dlocki_node *node)
{
    char host[DLOCKI_HOST_MAX + 2];
    dlocki_place master;
    const int port = cluster_address(host, &master, DLOCKI_HOST_MAX + (size_t)dice(2));
    const int first = (int)DICE_NUMBER(0, 5, 16380);
    const int last = first + dice(5);

    struct draft draft = {0};
    const int replicas = 1 + dice(3);
    draft_add(&draft, "*1\r\n*%d\r\n:%d\r\n:%d\r\n*4\r\n", 3 + replicas, first, last);
    plain_bulk(&draft, host);
    draft_add(&draft, ":%d\r\n+0123456789abcdef0123\r\n*2\r\n+hostname\r\n+other\r\n", port);
    for (int i = 0; i < replicas; i++) {
        draft_add(&draft, "*2\r\n$-1\r\n:%d\r\n", 2 + i);   /* on the node's own host */
    }
    plain_receive(&node->link.reply, &draft, &node->greeting, true);
    dlocki_map_read(node);

    const dlocki_cluster *cluster = node->factory->cluster;
    const dlocki_place none = {0};
    for (int slot = first - (first > 0); slot <= last + 1 && slot < 16384; slot++) {
        const bool is_mapped = slot >= first && slot <= last && last < 16384;
        DRAFT_CHECK(&draft, cluster_serves(cluster, slot, is_mapped ? &master : &none));
    }

    const dlocki_member *added = &cluster->members[1];
    DRAFT_CHECK(&draft, cluster->count == 1 + replicas + (master.port != 0));
    DRAFT_CHECK(&draft, added->replicas == (master.port != 0 && last < 16384 ? replicas : 0));
    DRAFT_CHECK(&draft, strcmp(added->id, master.port != 0 ? "0123456789abcdef" : "") == 0);
    DRAFT_CHECK(&draft, added->announcer == &cluster->members[0].place);
}

static inline void cluster_redirection_check(dlocki_node *node)
{
    char host[DLOCKI_HOST_MAX + 2];
    dlocki_place want;
    const int port = cluster_address(host, &want, DLOCKI_HOST_MAX);
    const int slot = (int)DICE_NUMBER(0, 5, 9, 16383, 16384);
    const bool is_moved = dice_one_in(2);
    snprintf(node->link.reply.text, sizeof node->link.reply.text, "%s %d %.255s:%d",
             is_moved ? "MOVED" : "ASK", slot, host, port);

    const dlocki_cluster *cluster = node->factory->cluster;
    const dlocki_member *got = dlocki_redirection_read(node, is_moved);
    FUZZ_CHECK((got != NULL) == (want.port != 0 && slot < 16384));
    if (got != NULL) {
        FUZZ_CHECK(got->place.port == port && strcmp(got->place.host, want.host) == 0);
        FUZZ_CHECK(!is_moved || cluster_serves(cluster, slot, &want));
    }
}

static inline void cluster_case(void)
{
    static dlock_factory factory;
    static dlocki_cluster cluster;
    static char greeting[1024];
    memset(&cluster, 0, sizeof cluster);
    cluster.count = cluster.seeds = 1;
    cluster.members[0] = (dlocki_member){.place = {.host = "seed", .port = 6379}, .listed = true};
    factory.cluster = &cluster;

    dlocki_node *node = &factory.node;
    node->factory = &factory;
    node->member = cluster.members;
    node->place = cluster.members[0].place;
    node->greeting = (dlocki_text){.bytes = greeting, .size = sizeof greeting};

    cluster_map_check(node);
    for (int left = dice_one_in(16) ? 2 * DLOCKI_MEMBERS_MAX : 2; left > 0; left--) {
        cluster_redirection_check(node);
    }
}

#endif /* FUZZ_SMALL_CLUSTER_H */
