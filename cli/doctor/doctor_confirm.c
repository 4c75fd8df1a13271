/* Under Sentinel and in a cluster, a lock waits for the master's replicas, or for the electors if a
 * replica is missing. The library silently skips a step that a server does not allow, so doctor
 * tries each step itself. */
#include "cli/base/words.h"
#include "cli/doctor/doctor.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Replicas in the zones of one region confirm sooner. */
enum { NEAR_MS = 5 };

/* A busy host delays some tries, but a distance delays each. So the fastest one counts. */
enum { COST_TRIES = 5 };

struct waited {
    int cause;      /* as from dlock_cause                     */
    int replicas;   /* that have confirmed; -1 = it has failed */
    int64_t took_us;
};

static struct waited try_wait(const struct report *report, int wanted)
{
    dlock_factory *factory = report->server.factory;
    char command[32];
    char limit[32];
    char reply[32] = "";
    snprintf(command, sizeof command, "WAIT %d", wanted);
    snprintf(limit, sizeof limit, "%lld", (long long)report->replicas_timeout_ms);

    dlock_error error;
    int64_t began = now_us();
    int cause = dlocki_tool_try_command(factory, command, limit,
                                        (dlocki_tool_buffer){reply, sizeof reply}, &error);
    int64_t took_us = now_us() - began;
    (void)words_take(factory);   /* no later line is about this error */

    bool has_number = error.code == DLOCK_OK && strspn(reply, "0123456789") > 0;
    return (struct waited){cause, has_number ? (int)strtol(reply, NULL, 10) : -1, took_us};
}

/* Reads INFO. Do locks wait for replicas here? */
static bool has_replicas_to_wait_for(struct report *report)
{
    struct server *server = &report->server;
    bool has_info = report->setup.finds_replicas && server_read_info(server);
    (void)words_take(server->factory);
    return has_info && strcmp(server_info(server, "role").text, "slave") != 0 &&
           server_number(server, "connected_slaves") > 0;
}

static bool has_field(const struct value *line, const char *name)
{
    return list_field(line->text, name).text[0] != '\0';
}

/* --- what keeps locks from being confirmed */

/* A backup that has got its copy has no line. The library only counts it as missing. */
static bool has_readable_lines(const struct server *server)
{
    struct value line;
    for (int i = 0; server_replica_line(server, i, &line); i++) {
        if (!has_field(&line, "state") || !has_field(&line, "offset") || !has_field(&line, "lag")) {
            return false;
        }
    }
    return true;
}

static const char *obstacle_to_waiting(const struct report *report)
{
    if (!has_readable_lines(&report->server)) {
        return "INFO does not show the state of each replica, so no lock waits for them";
    }

    struct waited wait = try_wait(report, 0);
    if (wait.cause == DLOCK_CAUSE_DENIED) {
        return "this user may not wait for them: allow +wait";
    }
    return wait.replicas < 0 ? "WAIT fails on this server, so no lock waits for them" : NULL;
}

/* A service that only imitates a cluster has no times. */
static bool shows_pongs(const char *nodes)
{
    bool is_empty = nodes[0] == '\0';
    int others = 0;
    int pongs = 0;
    for (struct node node; next_node(&nodes, &node);) {
        bool is_other_master = node.slots > 0 && !node.is_myself && !node.has_failed;
        others += is_other_master;
        pongs += is_other_master && node.has_pong;
    }
    return !is_empty && (others == 0 || pongs > 0);
}

/* A master's own list shows when the other masters have last replied to it. */
static const char *obstacle_to_asking_masters(struct server *server)
{
    if (dlocki_tool_is_denied(server->factory, "CLUSTER NODES", NULL)) {
        return "this user may not ask whether the master is cut off: allow +cluster|nodes";
    }
    if (dlocki_tool_is_denied(server->factory, "TIME", NULL)) {
        return "this user may not ask whether the master is cut off: allow +time";
    }

    char *nodes = read_nodes(server);
    bool is_readable = shows_pongs(nodes);
    free(nodes);
    (void)words_take(server->factory);
    return is_readable ? NULL : "CLUSTER NODES does not show when the other masters last replied";
}

void find_obstacles(struct report *report)
{
    report->obstacles = (struct obstacles){NULL, NULL};
    if (!has_replicas_to_wait_for(report)) {
        return;
    }

    report->obstacles.to_waiting = obstacle_to_waiting(report);
    if (report->in_cluster) {
        report->obstacles.to_asking = obstacle_to_asking_masters(&report->server);
    }
}

/* --- what the wait costs */

/* The library does not wait for a replica that is loading or silent. */
static bool is_wanted(const struct value *line)
{
    return strcmp(list_field(line->text, "state").text, "online") == 0 &&
           strtoll(list_field(line->text, "lag").text, NULL, 10) <= HEALTHY_LAG_S;
}

static int count_wanted(const struct server *server)
{
    int wanted = 0;
    struct value line;
    for (int i = 0; server_replica_line(server, i, &line); i++) {
        wanted += is_wanted(&line);
    }
    return wanted;
}

/* The library does not wait for the replicas after a release, so the WAIT that follows does. */
static struct waited wait_after_write(const struct report *report, const char *key, int wanted)
{
    dlock_factory *factory = report->server.factory;
    dlock_options options = test_options(report);
    dlock_lock lock = DLOCK_INIT;
    bool has_written = dlock_acquire(factory, &lock, key, &options) && dlock_release(&lock);
    return has_written ? try_wait(report, wanted) : (struct waited){.replicas = -1};
}

struct cost {
    bool is_known;
    bool times_out;   /* in each try */
    int64_t us;       /* beyond the master's own reply */
};

static struct cost measure_cost(const struct report *report, const char *key, int wanted)
{
    struct cost cost = {.times_out = true, .us = INT64_MAX};
    int64_t alone_us = INT64_MAX;
    int64_t waited_us = INT64_MAX;
    for (int i = 0; i < COST_TRIES && cost.us > NEAR_MS * INT64_C(1000); i++) {
        struct waited alone = try_wait(report, 0);
        struct waited waited = wait_after_write(report, key, wanted);
        if (alone.replicas < 0 || waited.replicas < 0) {
            return (struct cost){.is_known = false};
        }

        alone_us = earlier(alone_us, alone.took_us);
        waited_us = earlier(waited_us, waited.took_us);
        cost.is_known = true;
        cost.times_out = cost.times_out && waited.replicas < wanted;
        cost.us = waited_us - earlier(alone_us, waited_us);
    }
    return cost;
}

/* WAIT only counts. When all replicas but one have confirmed a write, the last has the lowest
 * offset, unless it confirms before INFO arrives. A frozen one may no longer be wanted by now. */
static struct value name_slowest(struct report *report, const char *key, int wanted)
{
    const struct value unknown = {"a replica"};
    struct server *server = &report->server;
    if (wait_after_write(report, key, wanted - 1).replicas < 0 || !server_read_info(server) ||
        count_wanted(server) != wanted) {
        return unknown;
    }

    struct value name = unknown;
    struct value line;
    long long lowest = INT64_MAX;
    for (int i = 0; server_replica_line(server, i, &line); i++) {
        long long offset = strtoll(list_field(line.text, "offset").text, NULL, 10);
        if (is_wanted(&line) && offset <= lowest) {
            long port = strtol(list_field(line.text, "port").text, NULL, 10);
            name = offset < lowest ? address_text(list_field(line.text, "ip").text, port) : unknown;
            lowest = offset;
        }
    }
    return name;
}

/* Locks are safe with a distant replica, so only a wait that makes them slow raises the status. */
static void warn_of_cost(struct report *report, struct cost cost, struct value slowest)
{
    /* An idle server ends a WAIT late, so a replica may confirm after the time limit. */
    if (cost.times_out || cost.us >= report->replicas_timeout_ms * 1000) {
        say(report, LEVEL_ADVICE, "replica cost",
            "%s does not confirm a lock within %lld ms (replicas_timeout_ms), so it counts as "
            "missing, and if it can take over, a failover can lose locks: check its load and its "
            "distance",
            slowest.text, (long long)report->replicas_timeout_ms);
        return;
    }

    say(report, cost.us > SLOW_MS * INT64_C(1000) ? LEVEL_WARNING : LEVEL_ADVICE, "replica cost",
        "each acquire and renewal waits %.0f ms for %s, so a key can be acquired at most %.0f "
        "times a second: move that replica closer, or if it is only a backup, let it follow "
        "another replica",
        (double)cost.us / 1000, slowest.text, 1e6 / (double)cost.us);
}

void check_replica_cost(struct report *report, const char *key)
{
    /* Through a cluster's URL, INFO and WAIT may go to another node than the lock. */
    bool may_go_astray = report->in_cluster && report->config.host == NULL;
    int wanted =
        !may_go_astray && has_replicas_to_wait_for(report) ? count_wanted(&report->server) : 0;
    if (wanted == 0) {
        return;
    }

    struct cost cost = measure_cost(report, key, wanted);
    if (!cost.is_known) {
        return;   /* another line says why WAIT or the lock fails */
    }
    if (cost.us > NEAR_MS * INT64_C(1000) || cost.times_out) {
        warn_of_cost(report, cost, name_slowest(report, key, wanted));
    } else {
        say(report, LEVEL_OK, "replica cost", "the replicas confirm a lock in %.2f ms",
            (double)cost.us / 1000);
    }
}
