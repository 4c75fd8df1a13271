/* A lock waits for the master's replicas. If one is missing, it waits for the electors, of which a
 * plain URL has none. The library silently skips a step that a server does not allow, so doctor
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

/* Kvrocks rejects WAIT 0, so `wanted` must be 1 or more. */
static struct waited try_wait(const struct report *report, int wanted, int64_t limit_ms)
{
    dlock_factory *factory = report->server.factory;
    char command[32];
    char limit[32];
    char reply[32] = "";
    snprintf(command, sizeof command, "WAIT %d", wanted);
    snprintf(limit, sizeof limit, "%lld", (long long)limit_ms);

    dlock_error error;
    int64_t began = now_us();
    int cause = dlocki_tool_try_command(factory, command, limit,
                                        (dlocki_tool_buffer){reply, sizeof reply}, &error);
    int64_t took_us = now_us() - began;
    (void)words_take(factory);   /* no later line is about this error */

    bool has_number = error.code == DLOCK_OK && strspn(reply, "0123456789") > 0;
    return (struct waited){cause, has_number ? (int)strtol(reply, NULL, 10) : -1, took_us};
}

/* Reads INFO. Returns the number of a master's replicas, or REPLICAS_UNKNOWN. */
static int read_replicas(struct server *server)
{
    bool has_info = server_read_info(server);
    (void)words_take(server->factory);
    if (!has_info || server_info(server, "connected_slaves").text[0] == '\0') {
        return REPLICAS_UNKNOWN;
    }

    bool is_replica = strcmp(server_info(server, "role").text, "slave") == 0;
    return is_replica ? 0 : (int)earlier(server_number(server, "connected_slaves"), INT16_MAX);
}

/* --- what keeps locks from being confirmed */

/* A proxy may pass the script although it refuses INFO, and a server may do the opposite. */
static int count_by_script(const struct report *report)
{
    char key[DLOCK_KEY_MAX + 1];
    make_test_key(report, key);
    int count = dlocki_tool_count_replicas(report->server.factory, key);
    (void)words_take(report->server.factory);
    return count;
}

static const char *obstacle_to_waiting(const struct report *report, int shown)
{
    if (shown > 0 || report->counted_replicas > 0) {
        struct waited wait = try_wait(report, 1, 1);
        if (wait.cause == DLOCK_CAUSE_DENIED) {
            return "this user may not wait for them: allow +wait";
        }
        if (wait.replicas < 0) {
            return "WAIT fails on this server or its proxy, so no lock waits for them";
        }
    }

    bool is_uncounted = report->counted_replicas == REPLICAS_UNKNOWN;
    return is_uncounted ? "no script can count them, so no lock waits for them: allow +eval +info"
                        : NULL;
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
    if (!report->setup.finds_replicas) {
        return;
    }

    /* In a cluster, the script would run on the master of its key. */
    int shown = read_replicas(&report->server);
    bool uses_script = !has_electors(report) && !report->in_cluster && shown != 0;
    report->counted_replicas = uses_script ? count_by_script(report) : shown;
    report->obstacles.to_waiting = obstacle_to_waiting(report, shown);

    if (report->in_cluster && shown > 0) {
        report->obstacles.to_asking =
            has_electors(report)
                ? obstacle_to_asking_masters(&report->server)
                : "this URL does not ask the other masters: write redis+cluster://";
    }
}

/* --- what the wait costs */

/* The library does not wait for a replica that is loading or silent. Kvrocks shows no state, and
 * its lag is no time. */
static bool is_wanted(const struct value *line)
{
    const struct value state = list_field(line->text, "state");
    long long lag = strtoll(list_field(line->text, "lag").text, NULL, 10);
    return state.text[0] == '\0' || (strcmp(state.text, "online") == 0 && lag <= HEALTHY_LAG_S);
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
    return has_written ? try_wait(report, wanted, report->replicas_timeout_ms)
                       : (struct waited){.replicas = -1};
}

/* An error is a reply too. */
static int64_t round_trip_us(dlock_factory *factory)
{
    int64_t began = now_us();
    (void)dlock_server_command(factory, "TIME", NULL, NULL, 0, NULL);
    (void)words_take(factory);
    return now_us() - began;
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
        alone_us = earlier(alone_us, round_trip_us(report->server.factory));
        struct waited waited = wait_after_write(report, key, wanted);
        if (waited.replicas < 0) {
            return (struct cost){.is_known = false};
        }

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
    bool has_failed = wanted > 1 && wait_after_write(report, key, wanted - 1).replicas < 0;
    if (has_failed || !server_read_info(server) || count_wanted(server) != wanted) {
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
            "distance; with ?replicas=0 no lock waits for any replica",
            slowest.text, (long long)report->replicas_timeout_ms);
        return;
    }

    say(report, cost.us > SLOW_MS * INT64_C(1000) ? LEVEL_WARNING : LEVEL_ADVICE, "replica cost",
        "each acquire and renewal waits %.0f ms for %s, so a key can be acquired at most %.0f "
        "times a second: move that replica closer, or if it is only a backup, let it follow "
        "another replica; with ?replicas=0 no lock waits, but a failover can lose the newest locks",
        (double)cost.us / 1000, slowest.text, 1e6 / (double)cost.us);
}

void check_replica_cost(struct report *report, const char *key)
{
    /* Through a cluster's URL, INFO and WAIT may go to another node than the lock. */
    bool may_go_astray = report->in_cluster && report->config.host == NULL;
    bool may_wait = report->in_cluster ? report->setup.finds_replicas : waits_by_default(report);
    bool has_replicas = may_wait && !may_go_astray && read_replicas(&report->server) > 0;
    int wanted = has_replicas ? count_wanted(&report->server) : 0;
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
