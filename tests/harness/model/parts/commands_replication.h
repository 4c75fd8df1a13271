/* INFO, WAIT and the commands of a sentinel. */
#ifndef MODEL_COMMANDS_REPLICATION_H
#define MODEL_COMMANDS_REPLICATION_H

#include "tests/harness/model/parts/arguments.h"

static bool wants_section(const struct call *call, const char *name)
{
    bool wanted = call->argc == 1;
    for (int i = 1; i < call->argc; i++) {
        wanted = wanted || word_is_like(call, i, name);
    }
    return wanted && call->model->switches.master == NULL;
}

/* Only the fields that the library reads. */
static void run_info(struct call *call)
{
    const struct model_switches *switches = &call->model->switches;
    char text[256] = "";
    int length = 0;
    if (wants_section(call, "server")) {
        const char *zeros = "0000000000000000000000000000000000000000";
        /* A real server subtracts whole seconds, so its uptime can be almost 1 s too long. */
        long long uptime = call->now_us / 1000000 - switches->started_us / 1000000;
        length = snprintf(text, sizeof text,
                          "# Server\r\nredis_mode:%s\r\nrun_id:%.40s\r\nuptime_in_seconds:%lld\r\n",
                          switches->cluster != NULL ? "cluster" : "standalone",
                          switches->run_id != NULL ? switches->run_id : zeros, uptime);
    }
    if (wants_section(call, "replication")) {
        (void)snprintf(text + length, sizeof text - (size_t)length,
                       "%s# Replication\r\nrole:%s\r\nconnected_slaves:%d\r\n"
                       "repl_backlog_active:%d\r\n",
                       length > 0 ? "\r\n" : "", switches->read_only ? "slave" : "master",
                       switches->replicas, switches->replicas > 0 || switches->had_replicas);
    }
    put_text(call->out, text);
}

static void run_wait(struct call *call)
{
    long long count;
    long long timeout;
    if (call->model->switches.read_only) {
        put_error(call, "ERR WAIT cannot be used with replica instances. Please also note that "
                        "since Redis 4.0 if a replica is configured to be writable (which is not "
                        "the default) writes to replicas are just local and are not propagated.");
    } else if (integer_at(call, 1, &count) && integer_at(call, 2, &timeout)) {
        if (timeout < 0) {
            put_error(call, "ERR timeout is negative");
        } else {
            put_number(call->out, ':', call->model->switches.replicas);
        }
    }
}

static void run_myid(struct call *call)
{
    put_text(call->out, call->model->switches.run_id);
}

static bool knows_master(const struct call *call)
{
    const char *name = call->model->switches.master->name;
    return name != NULL && same_bytes(call->argv[2], call->lengths[2], name, strlen(name));
}

/* Up to nine of the twenty fields that a real sentinel has, and one that only a leader has. */
static void run_master(struct call *call)
{
    const struct model_master *master = call->model->switches.master;
    char epoch[DIGITS_MAX];
    char port[DIGITS_MAX];
    char seen[DIGITS_MAX];
    const struct model_switches *switches = &call->model->switches;
    const char *id = switches->master_id != NULL ? switches->master_id : "";
    const char *flags = switches->master_lost ? "master,disconnected" : "master";
    const char *fields[][2] = {
        {"name", master->name},
        {"ip", master->host},
        {"port", port},
        {"runid", id},
        {"flags", switches->failover_state != NULL ? switches->failover_flags : flags},
        {"failover-state", switches->failover_state},
        {"info-refresh", seen},
        {"config-epoch", epoch},
        {"num-other-sentinels", switches->other_sentinels},
        {"quorum", "2"},
    };
    if (!knows_master(call)) {
        put_error(call, "ERR No such master with that name");
        return;
    }
    (void)snprintf(port, sizeof port, "%d", master->port);
    (void)snprintf(seen, sizeof seen, "%d", switches->master_seen_ms);
    (void)snprintf(epoch, sizeof epoch, "%d", master->epoch);
    int optional = (switches->failover_state != NULL) + (switches->other_sentinels != NULL);
    put_number(call->out, '*', 2 * (8 + optional));
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        if (fields[i][1] != NULL) {
            put_text(call->out, fields[i][0]);
            put_text(call->out, fields[i][1]);
        }
    }
}

static void run_get_master(struct call *call)
{
    const struct model_master *master = call->model->switches.master;
    char port[DIGITS_MAX];
    if (!knows_master(call)) {
        put(call->out, "*-1\r\n", 5);
        return;
    }
    (void)snprintf(port, sizeof port, "%d", master->port);
    put_number(call->out, '*', 2);
    put_text(call->out, master->host);
    put_text(call->out, port);
}

#endif /* MODEL_COMMANDS_REPLICATION_H */
