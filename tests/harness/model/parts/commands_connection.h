/* PING, HELLO, SELECT and CLIENT SETNAME. */
#ifndef MODEL_COMMANDS_CONNECTION_H
#define MODEL_COMMANDS_CONNECTION_H

#include "tests/harness/model/parts/arguments.h"

static void run_ping(struct call *call)
{
    const char *text = call->argc == 2 ? call->argv[1] : "";
    size_t length = call->argc == 2 ? call->lengths[1] : 0;
    if (call->argc > 2) {
        put_error(call, "ERR wrong number of arguments for 'ping' command");
    } else if (!call->scripted && call->client->channel_count > 0) {
        put_number(call->out, '*', 2);
        put_text(call->out, "pong");
        put_bulk(call->out, text, length);
    } else if (call->argc == 2) {
        put_bulk(call->out, text, length);
    } else {
        put_status(call, "PONG");
    }
}

/* Only the fields that the library reads, and only for protocol 2. A sentinel has no role. */
static void run_hello(struct call *call)
{
    const struct model_switches *switches = &call->model->switches;
    const bool is_sentinel = switches->master != NULL;
    const char *mode = switches->cluster != NULL ? "cluster" : "standalone";

    put_number(call->out, '*', is_sentinel ? 2 : 4);
    put_text(call->out, "mode");
    put_text(call->out, is_sentinel ? "sentinel" : mode);
    if (!is_sentinel) {
        put_text(call->out, "role");
        put_text(call->out, switches->read_only ? "replica" : "master");
    }
}

/* In a script it changes the script's database, and nobody else's. */
static void run_select(struct call *call)
{
    long long database;
    int databases;
    if (!integer_at(call, 1, &database)) {
        return;
    }
    if (database != 0 && call->model->switches.cluster != NULL) {
        put_error(call, "ERR SELECT is not allowed in cluster mode");
        return;
    }
    databases = call->model->switches.databases;
    if (database < 0 || database >= (databases > 0 ? databases : DATABASES)) {
        put_error(call, "ERR DB index is out of range");
        return;
    }
    call->database = (int)database;
    put_status(call, "OK");
}

static void run_setname(struct call *call)
{
    for (size_t i = 0; i < call->lengths[2]; i++) {
        if (call->argv[2][i] < '!' || call->argv[2][i] > '~') {
            put_error(call,
                      "ERR Client names cannot contain spaces, newlines or special characters.");
            return;
        }
    }
    put_status(call, "OK");
}

#endif /* MODEL_COMMANDS_CONNECTION_H */
