/* The TLS servers of one row, in any set-up. A fault hits all masters at once. */
#ifndef FLEET_SERVERS_H
#define FLEET_SERVERS_H

#include "stress/fleet/row.h"
#include "tests/harness/servers/fleet.h"
#include "tests/harness/servers/nodes.h"

/* The number of masters in a cluster or a quorum. */
enum { MASTERS = 3 };

struct servers {
    const char *url;
    const char *authority;   /* for tls_ca_file */
    struct member *masters;
    int master_count;
    char *why;               /* after a function has returned false */
    struct fleet sentinel;
    struct nodes nodes;      /* the other set-ups */
};

/* `servers` must be all zero. Call servers_close after a failure, too. */
bool servers_open(struct servers *servers, enum topology setup);
void servers_close(struct servers *servers);

/* Prints why servers_open has failed. */
void servers_complain(const struct servers *servers);

/* False if a master has ended by itself. */
bool servers_run(struct servers *servers);

/* Kills or freezes the masters. */
void servers_begin_outage(struct servers *servers, enum outage outage);

/* Starts them again with their data, or lets them continue. Does not wait for them. */
bool servers_end_outage(struct servers *servers, enum outage outage);

#endif /* FLEET_SERVERS_H */
