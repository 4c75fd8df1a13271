/* HSET and HGET. */
#ifndef MODEL_COMMANDS_HASHES_H
#define MODEL_COMMANDS_HASHES_H

#include "tests/harness/model/parts/commands_sorted_sets.h"

/* The fields are kept as members with the score 0. */
static void run_hset(struct call *call)
{
    struct pool *pool = &call->model->lua->pool;
    struct model_key *key;
    struct zadd how = {0};
    if (call->argc % 2 != 0) {
        put_error(call, "ERR wrong number of arguments for 'hset' command");
        return;
    }
    if (!key_of_kind(call, HASHED, &key)) {
        return;
    }
    if (key == NULL) {
        key = key_new(call->model, call->database, call->argv[1], call->lengths[1]);
        key->hashed = true;
    }
    for (int i = 2; i < call->argc; i += 2) {
        zadd_one(call, &how, key, i, 0);
        struct model_member *field =
            key->members + member_find(key, call->argv[i], call->lengths[i]);
        give(pool, field->value);
        field->value = copy_of(pool, call->argv[i + 1], call->lengths[i + 1]);
        field->value_length = call->lengths[i + 1];
    }
    put_number(call->out, ':', how.added);
}

static void run_hget(struct call *call)
{
    struct model_key *key;
    if (!key_of_kind(call, HASHED, &key)) {
        return;
    }
    size_t index = key != NULL ? member_find(key, call->argv[2], call->lengths[2]) : NOWHERE;
    if (index == NOWHERE) {
        put_null(call->out);
    } else {
        put_bulk(call->out, key->members[index].value, key->members[index].value_length);
    }
}

#endif /* MODEL_COMMANDS_HASHES_H */
