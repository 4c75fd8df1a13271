#include "stress/fleet/servers.h"

#include "stress/fleet/meter.h"
#include "stress/shared/program/program.h"
#include "tests/harness/servers/servers.h"

/* Sentinel's own default. With the harness's, a stall would cause a failover. */
enum { DOWN_AFTER_MS = 30000 };

enum { SYNC_MS = 30000 };

static bool open_sentinel(struct servers *servers)
{
    struct fleet *sentinel = &servers->sentinel;
    servers->url = sentinel->url;
    servers->authority = sentinel->authority;
    servers->masters = sentinel->members;
    servers->master_count = 1;
    servers->why = sentinel->why;

    struct fleet_plan plan = {
        .tls = true, .rsa = true, .down_after_ms = DOWN_AFTER_MS, .under = meter_variables()};
    return fleet_open(sentinel, &plan);
}

/* Makes the second of two servers a replica, and takes it out of the URL. */
static bool attach_replica(struct nodes *nodes)
{
    nodes_url_of(nodes, 0, nodes->url);
    if (!nodes_ask(nodes, 1, NULL, 0, "REPLICAOF 127.0.0.1 %d", nodes->members[0].port)) {
        return false;
    }

    for (int64_t end = site_now() + SYNC_MS; site_now() < end; site_rest()) {
        if (nodes_replica(nodes, 0) >= 0) {
            return true;
        }
    }
    return false;
}

static bool open_nodes(struct servers *servers, enum topology setup)
{
    struct nodes *nodes = &servers->nodes;
    servers->url = nodes->url;
    servers->authority = nodes->authority;
    servers->masters = nodes->members;
    servers->master_count = has_plain_url(setup) ? 1 : MASTERS;
    servers->why = nodes->why;

    static const char *const *under[MASTERS];
    for (int i = 0; i < MASTERS; i++) {
        under[i] = meter_variables();
    }

    struct nodes_plan plan = {.tls = true, .rsa = true, .durable = true, .under = under};
    if (setup == CLUSTER) {
        plan.masters = servers->master_count;
    } else if (setup == REPLICA) {
        plan.servers = 2;
        plan.settings = "repl-diskless-sync-delay 0";
    } else {
        plan.servers = servers->master_count;
    }
    return nodes_open(nodes, &plan) && (setup != REPLICA || attach_replica(nodes));
}

bool servers_open(struct servers *servers, enum topology setup)
{
    return setup == SENTINEL ? open_sentinel(servers) : open_nodes(servers, setup);
}

void servers_close(struct servers *servers)
{
    fleet_close(&servers->sentinel);
    nodes_close(&servers->nodes);
}

void servers_complain(const struct servers *servers)
{
    complain("cannot start the servers: %s", servers->why);
    if (servers->masters->directory[0] != '\0') {
        complain("it needs openssl, and a server built with TLS; DLOCK_TEST_SERVER can name one");
    }
}

bool servers_run(struct servers *servers)
{
    return site_runs(servers->masters, servers->master_count, servers->why);
}

void servers_begin_outage(struct servers *servers, enum outage outage)
{
    for (int i = 0; i < servers->master_count; i++) {
        if (outage == STALL) {
            member_freeze(&servers->masters[i]);
        } else {
            member_kill(&servers->masters[i]);
        }
    }
}

bool servers_end_outage(struct servers *servers, enum outage outage)
{
    for (int i = 0; i < servers->master_count; i++) {
        if (outage == STALL) {
            member_thaw(&servers->masters[i]);
        } else if (!member_start(&servers->masters[i], NULL, servers->why)) {
            return false;
        }
    }
    return true;
}
