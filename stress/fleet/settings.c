#include "stress/fleet/settings.h"

#include "stress/shared/program/program.h"

#include <string.h>

static const char usage[] =
    "usage: fleet [options]\n"
    "\n"
    "Connects a fleet of clients to private TLS servers, and then restarts all\n"
    "masters with their data, or stalls them for 3 s. Prints a row for each fleet and\n"
    "fault. The table has 20 rows, and takes about 14 minutes on an idle machine.\n"
    "\n"
    "Any of these options replaces the table's fleets with one of your own:\n"
    "  --clients N        1 to 4500 (default: 500)\n"
    "  --kind KIND        holders: each renews its own lock (the default)\n"
    "                     waiters: all wait for one lock\n"
    "                     callers: each acquires and releases about every 5 s\n"
    "                     busy: each starts a call about every 2 s, which waits up to\n"
    "                     5 s and holds for 50 ms; there is one key for 5 clients\n"
    "  --lease SECONDS    1 to 30 (default: 30)\n"
    "  --setup NAME       single (the default), replica (one server with a replica),\n"
    "                     sentinel, cluster or quorum\n"
    "\n"
    "Other options:\n"
    "  --fault NAME       restart or stall (default: both, one after the other)\n"
    "  --handshake-ms N   from the fault on, a server sleeps this long in each\n"
    "                     handshake, so that few clients saturate it; 0 to 999\n"
    "  --help             show this text\n"
    "\n"
    "A row misses its target for one of these reasons:\n"
    "  lost     a lock was lost\n"
    "  late     not all clients were back within the row's limit\n"
    "  wasted   the clients of a single server wasted one handshake each, or more;\n"
    "           if it has a replica, more than two each\n"
    "\"wasted\" does not apply to busy clients, over 2000 clients, or leases under 30 s.\n"
    "Two of the table's fleets are beyond the limit on purpose: 4000 holders, and\n"
    "leases of 6 s. Only they may lose locks, and the verdict counts their losses.\n"
    "\n"
    "Exit status:\n"
    "  0        all rows met their targets\n"
    "  1        a row missed its target\n"
    "  2        the test could not run\n"
    "  128 + N  signal N ended the run, and no row had missed until then\n";

/* A client has two connections, and by default a server accepts 10,000. */
enum { DEFAULT_CLIENTS = 500, CLIENTS_MAX = 4500 };

static const struct row fleets[ROWS_MAX / 2] = {
    {USUAL_CLIENTS, HOLDERS, USUAL_LEASE_S, .setup = SINGLE},
    {USUAL_CLIENTS, WAITERS, USUAL_LEASE_S, .setup = SINGLE},
    {USUAL_CLIENTS, CALLERS, USUAL_LEASE_S, .setup = SINGLE},
    {USUAL_CLIENTS, BUSY, USUAL_LEASE_S, .setup = SINGLE},
    {USUAL_CLIENTS, HOLDERS, USUAL_LEASE_S, .setup = REPLICA},
    {4000, HOLDERS, USUAL_LEASE_S, .setup = SINGLE, .may_lose = true},
    {1000, HOLDERS, 6, .setup = SINGLE, .may_lose = true},
    {500, HOLDERS, USUAL_LEASE_S, .setup = SENTINEL},
    {500, HOLDERS, USUAL_LEASE_S, .setup = CLUSTER},
    {500, HOLDERS, USUAL_LEASE_S, .setup = QUORUM},
};

/* Zero for an option that is not given. */
static struct {
    int64_t clients;
    const char *kind;
    int64_t lease_s;
    const char *setup;
    const char *fault;
    int64_t handshake_ms;
} given;

static const struct setting options[] = {
    {"clients", .number = &given.clients, 1, CLIENTS_MAX},
    {"kind", .text = &given.kind},
    {"lease", .number = &given.lease_s, 1, USUAL_LEASE_S},
    {"setup", .text = &given.setup},
    {"fault", .text = &given.fault},
    {"handshake-ms", .number = &given.handshake_ms, 0, 999},
    {0},
};

/* Returns the index of `name`, or 0 for NULL. Complains and returns -1 if it is unknown. */
static int choose(const char *option, const char *name, const char *const *names)
{
    char list[80] = "";
    for (int i = 0; names[i] != NULL; i++) {
        if (name == NULL || strcmp(name, names[i]) == 0) {
            return i;
        }

        const char *separator = names[i + 1] != NULL ? ", " : " or ";
        size_t used = strlen(list);
        snprintf(list + used, sizeof list - used, "%s%s", i > 0 ? separator : "", names[i]);
    }

    complain("--%s takes %s, not \"%s\"", option, list, name);
    return -1;
}

static void add_fleet(struct table *table, struct row row)
{
    row.handshake_ms = (int)given.handshake_ms;
    for (row.outage = RESTART; row.outage <= STALL; row.outage++) {
        if (given.fault == NULL || strcmp(given.fault, outage_names[row.outage]) == 0) {
            table->rows[table->count++] = row;
        }
    }
}

static bool add_own_fleet(struct table *table)
{
    int kind = choose("kind", given.kind, kind_names);
    int setup = choose("setup", given.setup, setup_names);
    if (kind < 0 || setup < 0) {
        return false;
    }

    struct row row = {.kind = (enum kind)kind, .setup = (enum topology)setup};
    row.clients = given.clients != 0 ? (int)given.clients : DEFAULT_CLIENTS;
    row.lease_s = given.lease_s != 0 ? (int)given.lease_s : USUAL_LEASE_S;
    add_fleet(table, row);
    return true;
}

bool settings_read(int argc, char **argv, struct table *table, int *status)
{
    memset(&given, 0, sizeof given);
    if (!read_options(argc, argv, options, usage, status)) {
        return false;
    }

    *status = COULD_NOT_RUN;
    if (choose("fault", given.fault, outage_names) < 0) {
        return false;
    }

    bool has_own_fleet =
        given.clients != 0 || given.kind != NULL || given.lease_s != 0 || given.setup != NULL;
    if (has_own_fleet) {
        return add_own_fleet(table);
    }

    for (size_t i = 0; i < sizeof fleets / sizeof *fleets; i++) {
        add_fleet(table, fleets[i]);
    }
    return true;
}
