/* The commands for keys of any type, and TIME. */
#ifndef MODEL_COMMANDS_KEYS_H
#define MODEL_COMMANDS_KEYS_H

#include "tests/harness/model/parts/commands_strings.h"

static void run_del(struct call *call)
{
    int count = 0;
    for (int i = 1; i < call->argc; i++) {
        struct model_key *key = key_at(call, i);
        if (key != NULL) {
            model_key_delete(call->model, key);
            count++;
        }
    }
    put_number(call->out, ':', count);
}

static void run_exists(struct call *call)
{
    int count = 0;
    for (int i = 1; i < call->argc; i++) {
        count += key_at(call, i) != NULL;
    }
    put_number(call->out, ':', count);
}

static void run_type(struct call *call)
{
    const struct model_key *key = key_at(call, 1);
    put_status(call, key == NULL ? "none" : key->sorted ? "zset" : key->hashed ? "hash" : "string");
}

static void run_pttl(struct call *call)
{
    const struct model_key *key = key_at(call, 1);
    put_number(call->out, ':',
               key == NULL                ? -2
               : key->ends == MODEL_NEVER ? -1
                                          : key->ends - call->now_us / 1000);
}

/* PEXPIRE and PEXPIREAT */
static void run_pexpire(struct call *call)
{
    int64_t now = call->now_us / 1000;
    int64_t from = strcmp(call->command->name, "pexpire") == 0 ? now : 0;
    struct model_key *key;
    long long span;
    if (!integer_at(call, 2, &span)) {
        return;
    }
    if (span > INT64_MAX - from) {
        put_error(call, "ERR invalid expire time in 'pexpire' command");
        return;
    }
    key = key_at(call, 1);
    if (key != NULL && from + span <= now) {
        model_key_delete(call->model, key);
    } else if (key != NULL) {
        key->ends = from + span;
    }
    put_number(call->out, ':', key != NULL);
}

static void run_time(struct call *call)
{
    char text[DIGITS_MAX];
    if (call->scripted && call->model->switches.time_error != NULL) {
        put_error(call, "%s", call->model->switches.time_error);
        return;
    }
    put_number(call->out, '*', 2);
    if (call->scripted && call->model->lua->scores == SCORES_INTEGER) {
        put_number(call->out, ':', call->now_us / 1000000);
        put_number(call->out, ':', call->now_us % 1000000 / 1000 * 1000);
        return;
    }
    (void)integer_text(call->now_us / 1000000, text);
    put_text(call->out, text);
    (void)integer_text(call->now_us % 1000000, text);
    put_text(call->out, text);
}

/* All of them, in the order in which they were made. */
static void run_keys(struct call *call)
{
    struct model *model = call->model;
    int count = 0;
    if (!same_bytes(call->argv[1], call->lengths[1], "*", 1)) {
        put_error(call, "ERR the model knows no pattern but *");
        return;
    }
    for (int pass = 0; pass < 2; pass++) {
        if (pass == 1) {
            put_number(call->out, '*', count);
        }
        for (struct model_key *key = model_key_next(model, NULL, call->now_us); key != NULL;
             key = model_key_next(model, key, call->now_us)) {
            if (key->database == call->database && pass == 1) {
                put_bulk(call->out, key->key, key->key_length);
            }
            count += key->database == call->database;
        }
    }
}

static void run_flushall(struct call *call)
{
    if (call->argc > 2 ||
        (call->argc == 2 && !word_is_like(call, 1, "SYNC") && !word_is_like(call, 1, "ASYNC"))) {
        put_error(call, "ERR syntax error");
        return;
    }
    while (call->model->first != NULL) {
        model_key_delete(call->model, call->model->first);
    }
    put_status(call, "OK");
}

#endif /* MODEL_COMMANDS_KEYS_H */
