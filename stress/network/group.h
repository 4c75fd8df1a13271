/* Sentinel or a cluster on two hosts of `network`. The lock's master is on SERVER_HOST, and most of
 * its electors are on FAR_HOST.
 *
 * The electors are patient until group_hurry(), so that a busy machine causes no failover. Those
 * on SERVER_HOST stay patient: the old master of a cluster then accepts writes for a minute. */
#ifndef NETWORK_GROUP_H
#define NETWORK_GROUP_H

#include "stress/network/hosts.h"
#include "tests/harness/servers/fleet.h"
#include "tests/harness/servers/nodes.h"

#define FAR_HOST HOST_C
#define GROUP_TAG "{b}"   /* its slot, 3300, belongs to the first master of a cluster */

enum layout {
    SENTINELS,       /* one of three sentinels is with the master; both replicas are far       */
    REPLICA_STAYS,   /* one replica is with the master, too                                    */
    ONE_SENTINEL,    /* as SENTINELS, but a URL lists one sentinel: for HOST_A the master's    */
    CLUSTER          /* three masters with a replica each; all but the lock's master are far   */
};

enum { GROUP_SIZE = FLEET_MEMBERS };

struct group {
    enum layout layout;
    struct member *members;   /* the master is the first; NULL = not opened */
    const char *why;          /* group_open() has failed for this reason    */
    struct member_host hosts[GROUP_SIZE];
    struct fleet fleet;
    struct nodes nodes;
};

/* Call group_close() after a failure, too. */
bool group_open(struct group *group, const struct hosts *hosts, enum layout layout);

/* A struct of zeros is ignored. */
void group_close(struct group *group);

/* Writes the URL for the clients on that host. */
void group_url(const struct group *group, enum host host, const char *query,
               char url[NODES_URL_MAX]);

/* Kills all members on the master's host. */
void group_crash_master(struct group *group);

/* Shortens the timeout of the far electors, and restores it. False: one did not reply. */
bool group_hurry(struct group *group);
bool group_calm(struct group *group);

/* Does each other master of the cluster owe the old master a pong? */
bool group_master_awaits_pongs(struct group *group);

/* Shortens the timeout of the old master too. Has it noticed the partition? */
bool group_master_has_timed_out(struct group *group);

/* If HOST_A's URL lists only the master's sentinel, tells that sentinel of the failover. Does it
 * name the new master? */
bool group_lone_sentinel_has_learned(struct group *group);

/* Have all replicas of the master confirmed a new write? */
bool group_is_replicated(struct group *group);

/* Has a far replica of the master been promoted? */
bool group_has_failed_over(struct group *group);

#endif /* NETWORK_GROUP_H */
