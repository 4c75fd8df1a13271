/* sentinels - a master, two replicas and three sentinels, to try things on. */
#define _GNU_SOURCE     /* program_invocation_short_name */
#include "tests/harness/servers/fleet.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static const char usage[] =
    "usage: sentinels [--tls] [PASSWORD]\n"
    "\n"
    "Starts them on ports of 127.0.0.1, in a temporary directory, and says how they are reached.\n"
    "PASSWORD is everybody's. A line orders a failover; the end of the input ends all.\n";

static void show(struct fleet *fleet)
{
    const struct fleet_plan *plan = &fleet->plan;
    int master = fleet_master(fleet);
    printf("%s", fleet->url);
    if (plan->sentinel_password != NULL) {
        printf("?sentinel_password=%s", plan->sentinel_password);
    }
    if (plan->tls) {
        printf("%ctls_ca_file=%s", plan->sentinel_password != NULL ? '&' : '?', fleet->authority);
    }
    printf("\n");
    for (int i = 0; i < FLEET_MEMBERS; i++) {
        const struct member *member = &fleet->members[i];
        printf("%-8s  port %d  pid %-7d  %s\n",
               i >= FLEET_SERVERS ? "sentinel"
               : i == master      ? "master"
                                  : "replica",
               member->port, (int)member->pid, member->socket);
    }
    fflush(stdout);
}

/* The former master takes writes for ten seconds more, and is shown as a replica all the same. */
static void fail_over(struct fleet *fleet)
{
    int master = fleet_master(fleet);
    if (fleet_failover(fleet) && fleet_await(fleet, master, 30000) >= 0) {
        show(fleet);
    } else {
        fprintf(stderr, "%s: %s\n", program_invocation_short_name, fleet->why);
    }
}

int main(int argc, char **argv)
{
    struct fleet fleet;
    struct fleet_plan plan = {0};
    char line[256];
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--tls") == 0) {
            plan.tls = true;
        } else if (argv[i][0] != '-' && plan.password == NULL) {
            plan.password = argv[i];
            plan.sentinel_password = argv[i];
        } else {
            fputs(usage, strcmp(argv[i], "--help") == 0 ? stdout : stderr);
            return strcmp(argv[i], "--help") == 0 ? 0 : 2;
        }
    }
    bool opened = fleet_open(&fleet, &plan);
    if (opened) {
        show(&fleet);
    } else {
        fprintf(stderr, "%s: %s\n", program_invocation_short_name, fleet.why);
    }
    while (opened && fgets(line, sizeof line, stdin) != NULL) {
        fail_over(&fleet);
    }
    fleet_close(&fleet);
    return opened ? 0 : 1;
}
