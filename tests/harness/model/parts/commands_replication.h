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

static void put_server_section(struct call *call)
{
    const struct model_switches *switches = &call->model->switches;
    const char *zeros = "0000000000000000000000000000000000000000";
    /* A real server subtracts whole seconds, so its uptime can be almost 1 s too long. */
    long long uptime = call->now_us / 1000000 - switches->started_us / 1000000;
    put_format(call->out, "# Server\r\nredis_mode:%s\r\nrun_id:%.40s\r\nuptime_in_seconds:%lld\r\n",
               switches->cluster != NULL ? "cluster" : "standalone",
               switches->run_id != NULL ? switches->run_id : zeros, uptime);
}

static void put_replicas(struct model_reply *out, const struct model_replication *replication)
{
    for (int i = 0; i < replication->count; i++) {
        const struct model_replica *replica = &replication->replicas[i];
        put_format(out, "slave%d:ip=%s,port=%d,state=%s,offset=%lld,lag=%d\r\n", i,
                   replica->host != NULL ? replica->host : "127.0.0.1", replica->port,
                   replica->state != NULL ? replica->state : "online", (long long)replica->offset,
                   replica->lag);
    }
    put_format(out, "master_repl_offset:%lld\r\n", (long long)replication->offset);
}

static void put_replication_section(struct call *call)
{
    const struct model_switches *switches = &call->model->switches;
    const struct model_replication *replication = switches->replication;
    const int connected = replication != NULL ? replication->count : switches->replicas;
    put_format(call->out, "# Replication\r\nrole:%s\r\nconnected_slaves:%d\r\n",
               switches->read_only ? "slave" : "master", connected);
    if (replication != NULL) {
        put_replicas(call->out, replication);
    }
    if (switches->history != NULL) {
        put_format(call->out, "master_replid:%s\r\n", switches->history);
    }
    put_format(call->out, "repl_backlog_active:%d\r\n", connected > 0 || switches->had_replicas);
}

static void put_persistence_section(struct call *call)
{
    const struct model *model = call->model;
    put_format(call->out, "# Persistence\r\n");
    if (!model->switches.lacks_load_count) {
        put_format(call->out, "rdb_last_load_keys_expired:%lld\r\n", model->expired_at_load);
    }
    put_format(call->out, "aof_enabled:%d\r\n", model->switches.appendonly);
}

/* A key counts only once it is looked up. A real server also finds it by itself, a little later. */
static void put_stats_section(struct call *call)
{
    put_format(call->out, "# Stats\r\nexpired_keys:%lld\r\n", call->model->expired_keys);
}

/* Only the fields that the library reads. */
static void run_info(struct call *call)
{
    static const struct {
        const char *name;
        void (*put)(struct call *call);
    } sections[] = {{"server", put_server_section},
                    {"persistence", put_persistence_section},
                    {"stats", put_stats_section},
                    {"replication", put_replication_section}};
    const size_t start = call->out->length;
    for (size_t i = 0; i < sizeof sections / sizeof *sections; i++) {
        if (wants_section(call, sections[i].name)) {
            put_format(call->out, "%s", call->out->length > start ? "\r\n" : "");
            sections[i].put(call);
        }
    }
    put_as_bulk(call->out, start);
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

/* A field of a sentinel's reply. One without a value is omitted. */
struct field {
    const char *name;
    const char *value;
};

static void put_fields(struct model_reply *out, const struct field *fields, size_t count)
{
    long long present = 0;
    for (size_t i = 0; i < count; i++) {
        present += fields[i].value != NULL;
    }
    put_number(out, '*', 2 * present);
    for (size_t i = 0; i < count; i++) {
        if (fields[i].value != NULL) {
            put_text(out, fields[i].name);
            put_text(out, fields[i].value);
        }
    }
}

static const char *as_text(long long number, char *text)
{
    (void)integer_text(number, text);
    return text;
}

/* Of the twenty fields that a real sentinel has, those that the library reads. Only a leader has
 * failover-state. */
static void run_master(struct call *call)
{
    const struct model_switches *switches = &call->model->switches;
    const struct model_master *master = switches->master;
    const struct model_watch *watch = switches->watch;
    const bool tells_silence = watch != NULL && watch->silent_ms >= 0;
    const char *flags = switches->master_lost ? "master,disconnected" : "master";
    char texts[7][DIGITS_MAX];
    const struct field fields[] = {
        {"name", master->name},
        {"ip", master->host},
        {"port", as_text(master->port, texts[0])},
        {"runid", switches->master_id != NULL ? switches->master_id : ""},
        {"flags", switches->failover_state != NULL ? switches->failover_flags : flags},
        {"failover-state", switches->failover_state},
        {"last-ok-ping-reply", tells_silence ? as_text(watch->silent_ms, texts[1]) : NULL},
        {"down-after-milliseconds", switches->down_after},
        {"info-refresh", as_text(switches->master_seen_ms, texts[2])},
        {"config-epoch", as_text(master->epoch, texts[3])},
        {"num-slaves", watch != NULL ? as_text(watch->replicas, texts[4]) : NULL},
        {"num-other-sentinels",
         watch != NULL ? as_text(watch->peer_count, texts[5]) : switches->other_sentinels},
        {"quorum", watch != NULL ? as_text(watch->quorum, texts[6]) : "2"},
    };
    if (knows_master(call)) {
        put_fields(call->out, fields, sizeof fields / sizeof *fields);
    } else {
        put_error(call, "ERR No such master with that name");
    }
}

static void put_peer(struct model_reply *out, const struct model_peer *peer)
{
    char texts[2][DIGITS_MAX];
    const struct field fields[] = {
        {"name", peer->id},
        {"ip", peer->host},
        {"port", as_text(peer->port, texts[0])},
        {"runid", peer->id},
        {"flags", "sentinel"},
        {"last-ok-ping-reply", as_text(peer->silent_ms, texts[1])},
    };
    put_fields(out, fields, sizeof fields / sizeof *fields);
}

static void run_sentinels(struct call *call)
{
    const struct model_watch *watch = call->model->switches.watch;
    if (!knows_master(call)) {
        put_error(call, "ERR No such master with that name");
        return;
    }
    put_number(call->out, '*', watch->peer_count);
    for (int i = 0; i < watch->peer_count; i++) {
        put_peer(call->out, &watch->peers[i]);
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
