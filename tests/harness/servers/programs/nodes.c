/* nodes - a cluster or independent servers, for shell tests and to try things on. */
#include "tests/harness/servers/nodes.h"

#include <stdlib.h>
#include <string.h>

enum { WAIT_MS = 60000 };

static const char usage[] =
    "usage: nodes (--cluster MASTERS [--replicas EACH] | --servers COUNT)\n"
    "             [--tls] [--password PASSWORD] [--durable] [--node-timeout MS]\n"
    "\n"
    "Starts the nodes on ports of 127.0.0.1, in a temporary directory. Prints their URL, a line\n"
    "\"INDEX PORT PID SOCKET\" for each node, and \"ok\". Then it reads orders, and replies to "
    "each\n"
    "with \"ok\", an index or \"error: ...\". The end of the input ends all nodes.\n"
    "\n"
    "  kill|start|stop|continue INDEX\n"
    "  failover|takeover INDEX   promote this replica, with or without its master's consent\n"
    "  settle                    wait until the running nodes are ready and agree\n"
    "  master KEY                print the index of the key's master\n"
    "  move KEY                  move the key's slot to another master\n";

/* -1 if the text is not a number in range. */
static int number_of(const char *text)
{
    char *end = NULL;
    long number = strtol(text, &end, 10);
    return end != text && *end == '\0' && number >= 0 && number <= 1000000 ? (int)number : -1;
}

static bool read_plan(char **words, struct nodes_plan *plan)
{
    for (; *words != NULL; words++) {
        int *number = strcmp(*words, "--cluster") == 0        ? &plan->masters
                      : strcmp(*words, "--replicas") == 0     ? &plan->replicas
                      : strcmp(*words, "--servers") == 0      ? &plan->servers
                      : strcmp(*words, "--node-timeout") == 0 ? &plan->node_timeout_ms
                                                              : NULL;
        if (strcmp(*words, "--tls") == 0) {
            plan->tls = true;
        } else if (strcmp(*words, "--durable") == 0) {
            plan->durable = true;
        } else if (strcmp(*words, "--password") == 0 && words[1] != NULL) {
            plan->password = *++words;
        } else if (number == NULL || words[1] == NULL || (*number = number_of(*++words)) < 0) {
            return false;
        }
    }
    return plan->masters + plan->servers > 0;
}

static void show(const struct nodes *nodes)
{
    printf("%s%s%s\n", nodes->url, nodes->plan.tls ? "?tls_ca_file=" : "", nodes->authority);
    for (int i = 0; i < nodes->count; i++) {
        const struct member *member = &nodes->members[i];
        printf("%d %d %d %s\n", i, member->port, (int)member->pid, member->socket);
    }
    puts("ok");
}

static bool is_master(struct nodes *nodes, int node)
{
    char role[sizeof "master"];
    return nodes_ask(nodes, node, role, sizeof role, "ROLE") && strcmp(role, "master") == 0;
}

static bool promote(struct nodes *nodes, int replica, const char *how)
{
    if (!nodes_failover(nodes, replica, how)) {
        return false;
    }
    for (int64_t end = site_now() + WAIT_MS; !is_master(nodes, replica); site_rest()) {
        if (site_now() >= end) {
            return site_fail(nodes->why, "node %d is still a replica", replica);
        }
    }
    return true;
}

static int master_of(struct nodes *nodes, const char *key)
{
    int slot = nodes_slot(nodes, key);
    return slot >= 0 ? nodes_await(nodes, slot, -1, WAIT_MS) : -1;
}

static bool move_slot(struct nodes *nodes, const char *key)
{
    struct nodes_move move = {nodes_slot(nodes, key), master_of(nodes, key), 0};
    for (int i = 1; i < nodes->count && move.from >= 0; i++) {
        move.to = (move.from + i) % nodes->count;
        if (is_master(nodes, move.to)) {
            return nodes_move_begin(nodes, &move) && nodes_move_end(nodes, &move);
        }
    }
    return move.from >= 0 && site_fail(nodes->why, "no other master runs");
}

static bool obey(struct nodes *nodes, const char *verb, const char *object)
{
    static const struct {
        const char *verb;
        void (*send)(struct member *);
    } signals[] = {{"kill", member_kill}, {"stop", member_freeze}, {"continue", member_thaw}};
    int node = number_of(object);
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++) {
        if (strcmp(verb, signals[i].verb) == 0 && node >= 0 && node < nodes->count) {
            signals[i].send(&nodes->members[node]);
            return true;
        }
    }
    return strcmp(verb, "settle") == 0     ? nodes_settle(nodes, WAIT_MS)
           : strcmp(verb, "move") == 0     ? move_slot(nodes, object)
           : strcmp(verb, "start") == 0    ? nodes_begin(nodes, node)
           : strcmp(verb, "failover") == 0 ? promote(nodes, node, "")
           : strcmp(verb, "takeover") == 0 ? promote(nodes, node, "TAKEOVER")
                                           : site_fail(nodes->why, "no such order or node");
}

static void reply_to(struct nodes *nodes, const char *line)
{
    char verb[16] = "";
    char object[256] = "";
    int master = -1;
    sscanf(line, "%15s %255[^\n]", verb, object);
    if (strcmp(verb, "master") == 0 ? (master = master_of(nodes, object)) < 0
                                    : !obey(nodes, verb, object)) {
        printf("error: %s\n", nodes->why);
    } else if (master >= 0) {
        printf("%d\n", master);
    } else {
        puts("ok");
    }
}

int main(int argc, char **argv)
{
    static struct nodes nodes;
    struct nodes_plan plan = {0};
    char line[512];
    if (!read_plan(argv + 1, &plan)) {
        bool wanted = argc == 2 && strcmp(argv[1], "--help") == 0;
        fputs(usage, wanted ? stdout : stderr);
        return wanted ? 0 : 2;
    }
    bool opened = nodes_open(&nodes, &plan);
    if (opened) {
        show(&nodes);
    } else {
        fprintf(stderr, "nodes: %s\n", nodes.why);
    }
    while (opened && fflush(stdout) == 0 && fgets(line, sizeof line, stdin) != NULL) {
        reply_to(&nodes, line);
    }
    nodes_close(&nodes);
    return opened ? 0 : 1;
}
