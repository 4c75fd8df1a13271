/* Sentinel or a cluster on two hosts: see group.h. */
#include "stress/network/group.h"

#include <stdlib.h>
#include <string.h>

#define HELLO_CHANNEL "__sentinel__:hello"

enum {
    MASTERS = 3,   /* of a cluster. Its next node is the replica of the first. */
    NEAR_SENTINEL = FLEET_SERVERS,
    FAR_REPLICA = FLEET_SERVERS - 1,
    PATIENT_MS = 60000,
    HURRIED_MS = 2000,
    REJOIN_MS = 5000,   /* with a shorter timeout, Redis would pause less after a partition */
    ASK_MS = 5000,
    REPLY_MAX = 256
};

static bool is_near(const struct group *group, int member)
{
    bool is_near_sentinel = group->layout != CLUSTER && member == NEAR_SENTINEL;
    bool is_near_replica = group->layout == REPLICA_STAYS && member == 1;
    return member == 0 || is_near_sentinel || is_near_replica;
}

static bool is_replica_of_master(const struct group *group, int member)
{
    return group->layout == CLUSTER ? member == MASTERS : member > 0 && member < FLEET_SERVERS;
}

bool group_open(struct group *group, const struct hosts *hosts, enum layout layout)
{
    const struct member_host near = {hosts->networks[SERVER_HOST], SUBNET4 "1"};
    const struct member_host far = {hosts->networks[FAR_HOST], SUBNET4 "4"};
    group->layout = layout;
    for (int i = 0; i < GROUP_SIZE; i++) {
        group->hosts[i] = is_near(group, i) ? near : far;
    }

    if (layout == CLUSTER) {
        const struct nodes_plan plan = {.masters = MASTERS,
                                        .replicas = 1,
                                        .node_timeout_ms = PATIENT_MS,
                                        .hosts = group->hosts};
        group->members = group->nodes.members;
        group->why = group->nodes.why;
        return nodes_open(&group->nodes, &plan);
    }

    const struct fleet_plan plan = {.down_after_ms = PATIENT_MS, .hosts = group->hosts};
    group->members = group->fleet.members;
    group->why = group->fleet.why;
    return fleet_open(&group->fleet, &plan);
}

void group_close(struct group *group)
{
    fleet_close(&group->fleet);
    nodes_close(&group->nodes);
}

void group_url(const struct group *group, enum host host, const char *query,
               char url[NODES_URL_MAX])
{
    if (group->layout == ONE_SENTINEL) {
        const struct member *sentinel = &group->members[NEAR_SENTINEL + (host != HOST_A)];
        snprintf(url, NODES_URL_MAX, "redis+sentinel://%s:%d/" FLEET_NAME "%s",
                 member_address(sentinel), sentinel->port, query);
    } else {
        snprintf(url, NODES_URL_MAX, "%.512s%s",
                 group->layout == CLUSTER ? group->nodes.url : group->fleet.url, query);
    }
}

void group_crash_master(struct group *group)
{
    for (int i = 0; i < GROUP_SIZE; i++) {
        if (is_near(group, i)) {
            member_kill(&group->members[i]);
        }
    }
}

/* Closes the link, as member_command() does. */
static bool ask(redisContext *link, char reply[REPLY_MAX], const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    bool has_reply = member_command(link, reply, REPLY_MAX, format, arguments);
    va_end(arguments);
    return has_reply;
}

/* It uses a unix socket, which no partition cuts. */
static redisContext *link_to(const struct group *group, int member)
{
    return member_login(&group->members[member], NULL, ASK_MS);
}

static bool set_far_timeout(const struct group *group, int timeout_ms)
{
    bool is_cluster = group->layout == CLUSTER;
    const char *command = is_cluster ? "CONFIG SET cluster-node-timeout %d"
                                     : "SENTINEL SET " FLEET_NAME " down-after-milliseconds %d";
    char reply[REPLY_MAX];
    bool good = true;
    for (int i = is_cluster ? 1 : NEAR_SENTINEL + 1; i < GROUP_SIZE && good; i++) {
        good = ask(link_to(group, i), reply, command, timeout_ms);
    }
    return good;
}

bool group_hurry(struct group *group)
{
    return set_far_timeout(group, HURRIED_MS);
}

bool group_calm(struct group *group)
{
    return set_far_timeout(group, PATIENT_MS);
}

/* In CLUSTER NODES, "master -" is followed by the time of the ping that awaits a pong, or by 0.
 * The node's own line has "myself,master". */
bool group_master_awaits_pongs(struct group *group)
{
    redisContext *link = link_to(group, 0);
    if (link == NULL) {
        return false;
    }

    redisReply *nodes = redisCommand(link, "CLUSTER NODES");
    bool is_text = nodes != NULL && nodes->type == REDIS_REPLY_STRING;
    bool has_pinged_all = is_text && strstr(nodes->str, " master - 0 ") == NULL;
    freeReplyObject(nodes);
    redisFree(link);
    return has_pinged_all;
}

/* Only a cluster's master has a timeout of its own. */
bool group_master_has_timed_out(struct group *group)
{
    char info[REPLY_MAX];
    return group->layout != CLUSTER ||
           (ask(link_to(group, 0), info, "CONFIG SET cluster-node-timeout %d", REJOIN_MS) &&
            ask(link_to(group, 0), info, "CLUSTER INFO") &&
            strstr(info, "cluster_state:fail") != NULL);
}

/* Carries the next hello of a far sentinel across the partition. They publish one on each server
 * every 2 s, and a sentinel also accepts it directly. */
static void relay_hello(const struct group *group)
{
    redisContext *link = link_to(group, FAR_REPLICA);
    if (link == NULL) {
        return;
    }

    redisReply *message = NULL;
    freeReplyObject(redisCommand(link, "SUBSCRIBE " HELLO_CHANNEL));
    if (redisGetReply(link, (void **)&message) == REDIS_OK && message->elements == 3) {
        char reply[REPLY_MAX];
        ask(link_to(group, NEAR_SENTINEL), reply, "PUBLISH " HELLO_CHANNEL " %s",
            message->element[2]->str);
    }
    freeReplyObject(message);
    redisFree(link);
}

bool group_lone_sentinel_has_learned(struct group *group)
{
    if (group->layout != ONE_SENTINEL) {
        return true;
    }

    relay_hello(group);
    return fleet_master(&group->fleet) > 0;   /* all sentinels name the same former replica */
}

/* WAIT covers only the writes of its own connection, and those before them. */
bool group_is_replicated(struct group *group)
{
    int replicas = group->layout == CLUSTER ? 1 : FLEET_SERVERS - 1;
    char reply[REPLY_MAX];
    redisContext *link = link_to(group, 0);
    if (link != NULL) {
        freeReplyObject(redisCommand(link, "SET " GROUP_TAG "probe 1"));
    }
    return ask(link, reply, "WAIT %d 100", replicas) && strtol(reply, NULL, 10) == replicas;
}

bool group_has_failed_over(struct group *group)
{
    static const char promoted[] = "master ";
    char role[REPLY_MAX];
    for (int i = 0; i < GROUP_SIZE; i++) {
        bool is_candidate = is_replica_of_master(group, i) && !is_near(group, i);
        if (is_candidate && ask(link_to(group, i), role, "ROLE") &&
            strncmp(role, promoted, strlen(promoted)) == 0) {
            return true;
        }
    }
    return false;
}
