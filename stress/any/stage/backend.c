#include "stress/any/stage/backend.h"

#include "tests/harness/servers/servers.h"

#include <hiredis/hiredis.h>
#include <limits.h>
#include <stdarg.h>
#include <sys/param.h>

enum { TIMEOUT_S = 60, PAUSE = 5 * MS, PAUSES_MAX = TIMEOUT_S * 1000 * MS / PAUSE };

#define DAY (INT64_C(86400000) * MS)

/* ------------------------------------------------------------------------------------- commands */

static redisContext *connect_to(struct backend *backend, const struct server *server)
{
    struct timeval timeout = {.tv_sec = TIMEOUT_S};
    if (server->pid == 0 || backend->stopped) {
        timeline_end(backend->timeline, END_FATAL, "the story needs a %s that is running",
                     server == &backend->master ? "server" : "replica");
        return NULL;
    }
    redisContext *context = redisConnectUnix(server->socket);
    if (context == NULL || context->err != 0 || redisSetTimeout(context, timeout) != REDIS_OK) {
        timeline_end(backend->timeline, END_FATAL, "cannot connect to the server: %s",
                     context != NULL ? context->errstr : "out of memory");
        redisFree(context);
        return NULL;
    }
    return context;
}

/* Returns an integer reply, 0 for any other reply, and -1 after a failure. */
static long long command(struct backend *backend, const struct server *server, const char *format,
                         ...)
{
    redisContext *context = connect_to(backend, server);
    if (context == NULL) {
        return -1;
    }
    va_list arguments;
    va_start(arguments, format);
    redisReply *reply = redisvCommand(context, format, arguments);
    va_end(arguments);
    long long result = -1;
    if (reply == NULL || reply->type == REDIS_REPLY_ERROR) {
        timeline_end(backend->timeline, END_FATAL, "the server did not run %s: %s", format,
                     reply != NULL ? reply->str : context->errstr);
    } else {
        result = reply->type == REDIS_REPLY_INTEGER ? reply->integer : 0;
    }
    freeReplyObject(reply);
    redisFree(context);
    return result;
}

static bool configure(struct backend *backend, const char *name, const char *value)
{
    return command(backend, &backend->master, "CONFIG SET %s %s", name, value) >= 0;
}

static bool notify_of_keys(struct backend *backend)
{
    return configure(backend, "notify-keyspace-events", "KEA");
}

static bool start_monitor(struct backend *backend)
{
    redisContext *context = connect_to(backend, &backend->master);
    if (context == NULL) {
        return false;
    }
    freeReplyObject(redisCommand(context, "MONITOR"));
    freeReplyObject(redisCommand(context, "PSUBSCRIBE " MONITOR_CHANNELS "*"));
    int fd = redisFreeKeepFd(context);
    fcntl(fd, F_SETFD, FD_CLOEXEC);
    lines_close(&backend->monitor.lines);
    lines_open(&backend->monitor.lines, fd);
    return notify_of_keys(backend);
}

/* A library may have chosen fewer notifications at its start. */
bool backend_begin_story(struct backend *backend)
{
    bool good = notify_of_keys(backend);
    backend_run(backend);
    monitor_restart(&backend->monitor);
    return good;
}

static void show_key(struct backend *backend, redisContext *context, const struct stored_key *key)
{
    enum { NO_EXPIRY = -1 };
    freeReplyObject(redisCommand(context, "SELECT %d", key->database));
    redisReply *reply = redisCommand(context, "PTTL %s", key->name);

    if (reply != NULL && reply->type == REDIS_REPLY_INTEGER && reply->integer >= NO_EXPIRY) {
        int64_t left = MIN(reply->integer, INT64_MAX / MS) * MS;
        char expiry[WORD_MAX] = "no expiry";
        if (left >= 0) {
            snprintf(expiry, sizeof expiry, "%.3f s left", in_seconds(left));
        }
        struct event *event =
            timeline_add_at(backend->timeline, SERVER_HAS, NO_WORKER, backend->index,
                            "has %s, with %s", key->quoted, expiry);
        event->left = left;
        memcpy(event->key, key->quoted, WORD_MAX);
    }
    freeReplyObject(reply);
}

/* A faulty lock may still renew the keys of earlier stories. Some locks hash their key. */
void backend_show_keys(struct backend *backend, const char *name)
{
    const struct stored_key *keys = backend->monitor.keys;
    bool is_named = false;
    for (int i = 0; i < KEYS_MAX; i++) {
        is_named = is_named || strstr(keys[i].name, name) != NULL;
    }

    bool replies = backend->master.pid != 0 && !backend->stopped;
    redisContext *context = replies ? connect_to(backend, &backend->master) : NULL;
    for (int i = 0; i < KEYS_MAX && context != NULL; i++) {
        if (is_named ? strstr(keys[i].name, name) != NULL : *keys[i].quoted != '\0') {
            show_key(backend, context, &keys[i]);
        }
    }
    redisFree(context);
}

void backend_run(struct backend *backend)
{
    monitor_run(&backend->monitor);
    gate_run(&backend->replication);
    if (backend->master.pid != 0 && server_ended(&backend->master)) {
        timeline_end(backend->timeline, END_BROKEN, "%s", backend->master.why);
    }
}

static void note(struct backend *backend, enum event_kind kind, const char *text)
{
    timeline_add_at(backend->timeline, kind, NO_WORKER, backend->index, "%s", text);
}

/* ------------------------------------------------------------------------------------ the clock */

static bool write_clock(struct backend *backend, int64_t jump)
{
    return wall_clock_shift(&backend->clock, jump) ||
           timeline_end(backend->timeline, END_FATAL, "cannot write %s: %s", backend->clock.file,
                        strerror(errno));
}

static bool prepare_clock(struct backend *backend, const char *directory, int64_t shift)
{
    char library[PATH_MAX];
    if (!wall_clock_find(library) || !wall_clock_open(&backend->clock, directory, backend->index)) {
        return timeline_end(backend->timeline, END_BROKEN, "%s: %s", library, strerror(errno));
    }
    return write_clock(backend, shift);
}

bool backend_shift_clock(struct backend *backend, int64_t jump)
{
    if (jump > 0) {
        note(backend, SERVER_FORGOT, "ends its leases early");
    }
    if (!write_clock(backend, jump)) {
        return false;
    }
    int64_t before = wall_clock_read(&backend->clock);
    int64_t shown = command(backend, &backend->master, "EVAL %s 0", WALL_CLOCK_SCRIPT);
    return (shown >= before - MS && shown <= wall_clock_read(&backend->clock) + MS) ||
           timeline_end(backend->timeline, END_SKIPPED, "this server's clock cannot be shifted");
}

/* ----------------------------------------------------------------------------------- the master */

static bool launch(struct backend *backend, struct server *server)
{
    return server_open_under(server, backend->clock.under) ||
           timeline_end(backend->timeline, END_FATAL, "%s", server->why);
}

bool backend_open(struct backend *backend, struct timeline *timeline, int index,
                  const char *clock_directory)
{
    *backend = (struct backend){.timeline = timeline, .index = index};
    backend->monitor.timeline = timeline;
    backend->monitor.server = index;
    int64_t age = timeline->servers > 1 ? DAY : 0;
    bool good = (clock_directory == NULL || prepare_clock(backend, clock_directory, -age)) &&
                launch(backend, &backend->master);
    return good && (clock_directory == NULL || write_clock(backend, age)) && start_monitor(backend);
}

void backend_close(struct backend *backend)
{
    lines_close(&backend->monitor.lines);
    redisFree(backend->endless);
    gate_close(&backend->replication);
    server_close(&backend->replica);
    server_close(&backend->master);
}

bool backend_is_up(const struct backend *backend)
{
    return backend->master.pid != 0 && !backend->stopped && !backend->full &&
           backend->refusal == REFUSAL_NONE;
}

static bool restart(struct backend *backend)
{
    struct server *master = &backend->master;
    bool begun = server_begin(master);
    backend->restarted = true;
    backend->refusal = REFUSAL_NONE;
    for (int i = 0; begun && i < PAUSES_MAX && !server_ended(master); i++) {
        if (server_answers(master)) {
            return start_monitor(backend);
        }
        usleep(PAUSE);
    }
    return timeline_end(backend->timeline, END_FATAL, "the server did not restart. %s",
                        master->why);
}

bool backend_restore(struct backend *backend)
{
    bool was_full = backend->full;
    backend->stopped = backend->full = false;
    if (backend->master.pid == 0) {
        return restart(backend);
    }
    server_thaw(&backend->master);
    return backend_refuse(backend, REFUSAL_NONE) &&
           (!was_full || configure(backend, "maxmemory", "0"));
}

bool backend_stop(struct backend *backend)
{
    server_freeze(&backend->master);
    backend->stopped = true;
    return true;
}

bool backend_kill(struct backend *backend)
{
    server_crash(&backend->master);
    return true;
}

bool backend_restart_empty(struct backend *backend)
{
    note(backend, SERVER_EMPTIED, "loses all keys");
    server_crash(&backend->master);
    server_forget(&backend->master);
    return backend_restore(backend);
}

bool backend_flush_scripts(struct backend *backend)
{
    return command(backend, &backend->master, "SCRIPT FLUSH") >= 0;
}

bool backend_fill(struct backend *backend)
{
    note(backend, SERVER_FULL, "refuses writes");
    backend->full = true;
    return configure(backend, "maxmemory", "1");
}

bool backend_demote(struct backend *backend)
{
    return backend_refuse(backend, REFUSAL_READONLY);
}

/* A full server evicts before it runs its next command. */
bool backend_evict(struct backend *backend)
{
    note(backend, SERVER_FORGOT, "evicts the keys that have an expiry");
    return configure(backend, "maxmemory-policy", "volatile-lru") && backend_fill(backend) &&
           configure(backend, "maxmemory-policy", "noeviction") && backend_restore(backend);
}

/* ------------------------------------------------------------------------------------- refusals */

static bool replies_busy(struct backend *backend)
{
    redisContext *context = connect_to(backend, &backend->master);
    redisReply *reply = context != NULL ? redisCommand(context, "PING") : NULL;
    bool is_busy = reply != NULL && reply->type == REDIS_REPLY_ERROR;
    freeReplyObject(reply);
    redisFree(context);
    return is_busy;
}

static bool start_endless_script(struct backend *backend)
{
    int is_sent = 0;
    backend->endless = connect_to(backend, &backend->master);
    if (backend->endless == NULL || !configure(backend, "lua-time-limit", "1")) {
        return false;
    }
    redisAppendCommand(backend->endless, "EVAL %s 0", "while true do end");
    redisBufferWrite(backend->endless, &is_sent);

    for (int i = 0; i < 100 && is_sent; i++) {
        if (replies_busy(backend)) {
            return true;
        }
    }
    return timeline_end(backend->timeline, END_SKIPPED, "this server does not reply BUSY");
}

static bool end_endless_script(struct backend *backend)
{
    void *reply = NULL;
    if (command(backend, &backend->master, "SCRIPT KILL") < 0) {
        return false;
    }
    redisGetReply(backend->endless, &reply);
    freeReplyObject(reply);
    redisFree(backend->endless);
    backend->endless = NULL;
    return configure(backend, "lua-time-limit", "5000");
}

bool backend_refuse(struct backend *backend, enum refusal refusal)
{
    bool begins = refusal != REFUSAL_NONE;
    enum refusal state = begins ? refusal : backend->refusal;
    backend->refusal = refusal;
    if (begins) {
        timeline_add_at(backend->timeline, SERVER_FULL, NO_WORKER, backend->index, "will reply %s",
                        refusal_names[refusal]);
    }

    switch (state) {
    case REFUSAL_NOSCRIPT:
        return !begins || backend_flush_scripts(backend);
    case REFUSAL_OOM:
        return configure(backend, "maxmemory", begins || backend->full ? "1" : "0");
    case REFUSAL_READONLY:   /* no master can have port 0 */
        return command(backend, &backend->master,
                       begins ? "REPLICAOF 127.0.0.1 0" : "REPLICAOF NO ONE") >= 0;
    case REFUSAL_BUSY:
    case REFUSAL_LOADING:
        return begins ? start_endless_script(backend) : end_endless_script(backend);
    case REFUSAL_NONE:
    case REFUSALS:
        break;
    }
    return true;
}

/* ---------------------------------------------------------------------------------- the replica */

/* Writes arrive in order, so the replica has them all when it has a new marker. */
static bool await_replica(struct backend *backend)
{
    long long marker = timeline_now(backend->timeline);
    long long found = command(backend, &backend->master, "SET marker:%lld 1", marker);
    for (int i = 0; found == 0 && i < PAUSES_MAX; i++) {
        gate_run(&backend->replication);
        usleep(PAUSE);
        found = command(backend, &backend->replica, "EXISTS marker:%lld", marker);
    }
    return found > 0 || timeline_end(backend->timeline, END_SLOW, "the replica did not catch up");
}

bool backend_add_replica(struct backend *backend)
{
    struct gate *gate = &backend->replication;
    if (backend->replica.pid != 0) {
        return timeline_end(backend->timeline, END_FATAL, "the server has a replica already");
    }
    /* The first marker comes with the snapshot. The second shows that later writes follow. */
    return configure(backend, "repl-diskless-sync", "no") && launch(backend, &backend->replica) &&
           gate_open(gate, backend->timeline, NO_WORKER, backend->index, backend->master.socket) &&
           command(backend, &backend->replica, "REPLICAOF 127.0.0.1 %d", gate->port) >= 0 &&
           await_replica(backend) && await_replica(backend);
}

bool backend_cut_replica_off(struct backend *backend)
{
    backend->replication.cut_off = true;
    return true;
}

bool backend_fail_over(struct backend *backend)
{
    if (backend->replication.cut_off) {
        note(backend, SERVER_FORGOT, "is replaced by a replica that lacks the last writes");
    } else if (!await_replica(backend)) {
        return false;
    }
    if (command(backend, &backend->replica, "REPLICAOF NO ONE") < 0) {
        return false;
    }
    gate_close(&backend->replication);
    server_close(&backend->master);
    backend->master = backend->replica;
    backend->replica = (struct server){0};
    return start_monitor(backend);
}
