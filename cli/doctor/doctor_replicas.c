/* Visits a master's replicas. Settings and users are not replicated, and a failover brings those of
 * a replica into use. */
#include "cli/base/login.h"
#include "cli/doctor/doctor.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A healthy replica acknowledges once a second, and INFO counts whole seconds. */
enum { HEALTHY_LAG_S = 2 };

/* `fields` is the replica's line in the master's INFO. */
static void check_replica_lag(struct report *report, const char *name, const char *fields)
{
    struct value state = list_field(fields, "state");
    struct value shown = list_field(fields, "lag");
    long long lag = strtoll(shown.text, NULL, 10);

    if (strcmp(state.text, "online") != 0) {
        say(report, LEVEL_WARNING, "replica lag",
            "%s: not synchronized yet (%s): if that lasts, read the replica's log", name,
            state.text);
    } else if (shown.text[0] == '\0') {
        say(report, LEVEL_WARNING, "replica lag", "%s: not checked: INFO does not show it", name);
    } else if (lag > HEALTHY_LAG_S) {
        say(report, LEVEL_WARNING, "replica lag",
            "%s: %lld s; a failover to this replica can lose the locks of that time: check its "
            "load and its network",
            name, lag);
    } else {
        say(report, LEVEL_OK, "replica lag", "%s: %lld s", name, lag);
    }
}

/* Returns NULL, or the reason why the replica cannot be checked. The caller closes its factory. */
static const char *open_replica(const struct report *report, const char *host, long port,
                                struct server *replica)
{
    if (!is_address(host, port)) {
        return "The master reports no valid address for this replica.";
    }

    dlock_config config = report->config;
    config.host = host;
    config.port = (int)port;
    replica->factory = login_open(report->url, config, &replica->error);
    if (replica->factory == NULL || !server_read_info(replica)) {
        return replica->error.text;
    }

    /* The address is the one that the master sees. With NAT it may mean another server here. */
    if (!server_follows(replica, &report->server)) {
        return "The server at this address is not a synchronized replica of this master.";
    }
    return NULL;
}

static void warn_of_unread_clock(struct report *report, const char *name, const char *why)
{
    say(report, LEVEL_WARNING, "replica time", "%s: clock not checked: %s", name, why);
}

/* Expiries are replicated as absolute times, so the clocks of master and replica must agree. */
static void check_replica_clock(struct report *report, const char *name, struct server *replica)
{
    struct clock_offset clock = {0, 0};
    if (!report->has_clock) {
        warn_of_unread_clock(report, name, "The master's clock is unknown.");
        return;
    }
    if (!server_read_clock(replica, &clock)) {
        warn_of_unread_clock(report, name, replica->error.text);
        return;
    }

    int64_t ahead_ms = clock.ahead_ms - report->clock.ahead_ms;
    bool apart = llabs(ahead_ms) > CLOCK_MS + clock.error_ms + report->clock.error_ms;
    say(report, apart ? LEVEL_WARNING : LEVEL_OK, "replica time",
        "%s: clock is %+.3f s from the master's%s", name, (double)ahead_ms / 1000,
        apart ? "; after a failover locks expire early or late: synchronize the clocks" : "");
}

/* With NAT, the address that the master sees may mean another server here. Clients use that address
 * only if sentinels or a cluster announce it. */
static void report_refused_login(struct report *report, const char *failure)
{
    if (!report->has_sentinels && !report->in_cluster) {
        say_unchecked(report, WORKS_ALL, "rights",
                      "if this address leads to the replica, no lock works after a failover, so "
                      "give it the master's user and password: %s",
                      failure);
        return;
    }

    report->fails_later |= WORKS_ALL;
    say(report, LEVEL_PROBLEM, "rights",
        "no lock works after a failover, so give it the master's user and password: %s", failure);
}

/* A cluster's master can also have a plain replica, as for backups, which it never promotes. */
static bool is_cluster_member(const struct server *replica)
{
    return server_number(replica, "cluster_enabled") != 0;
}

static void check_own_replicas(struct report *report)
{
    if (server_number(&report->server, "connected_slaves") > 0) {
        say_unchecked(report, WORKS_ALL, "replicas",
                      "its own replicas, which can become the master after a second failover");
    }
}

/* report->server is the replica. `failure` is as from open_replica. */
static void check_as_master(struct report *report, const char *failure, long long connected)
{
    dlock_factory *factory = report->server.factory;
    bool refuses_login = failure != NULL && factory != NULL && dlocki_tool_refuses_login(factory);
    bool has_no_priority = strcmp(server_info(&report->server, "slave_priority").text, "0") == 0;

    if (refuses_login) {
        report_refused_login(report, failure);
    } else if (failure != NULL) {
        say_unchecked(report, WORKS_ALL, "settings",
                      "make sure that it has the master's settings and users");
    } else if (has_no_priority && !is_cluster_member(&report->server)) {
        say(report, LEVEL_OK, "role", "replica-priority 0 keeps it from becoming the master");
    } else {
        check_replica_rights(report);
        check_replica_settings(report, connected);
        check_own_replicas(report);
    }
}

/* True: it follows a node of a cluster without being a member. */
static bool check_replica(struct report *report, const char *fields, long long connected)
{
    struct value host = list_field(fields, "ip");
    long port = strtol(list_field(fields, "port").text, NULL, 10);
    struct value name = address_text(host.text, port);
    check_replica_lag(report, name.text, fields);

    struct server replica = {.factory = NULL};
    const char *failure = open_replica(report, host.text, port, &replica);
    if (failure != NULL) {
        warn_of_unread_clock(report, name.text, failure);
    } else {
        check_replica_clock(report, name.text, &replica);
    }

    const struct server master = report->server;
    const struct value master_name = report->name;
    report->server = replica;
    report->name = name;
    report->is_replica = true;
    check_as_master(report, failure, connected);

    report->is_replica = false;
    report->name = master_name;
    report->server = master;
    dlock_close(replica.factory);
    return report->in_cluster && failure == NULL && !is_cluster_member(&replica);
}

static void check_each_replica(struct report *report)
{
    long long connected = server_number(&report->server, "connected_slaves");
    int listed = 0;
    int outsiders = 0;
    for (;; listed++) {
        char name[32];
        snprintf(name, sizeof name, "slave%d", listed);
        struct value fields = server_info(&report->server, name);
        if (fields.text[0] == '\0') {
            break;
        }
        outsiders += check_replica(report, fields.text, connected);
    }

    bool has_hidden_a_member =
        connected >= report->known_replicas && connected - outsiders < report->known_replicas;
    if (has_hidden_a_member) {
        (void)warn_of_absent_replicas(report, connected - outsiders);
    }

    if (listed < connected) {
        say_unchecked(report, WORKS_ALL, "replicas", "INFO has the addresses of %d of %lld", listed,
                      connected);
    }
}

void check_server(struct report *report)
{
    if (check_master_settings(report)) {
        check_each_replica(report);
    }
}
