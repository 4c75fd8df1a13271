/* GET, SET and the other commands for strings. */
#ifndef MODEL_COMMANDS_STRINGS_H
#define MODEL_COMMANDS_STRINGS_H

#include "tests/harness/model/parts/arguments.h"

static const char wrong_type[] =
    "WRONGTYPE Operation against a key holding the wrong kind of value";

static struct model_key *key_at(struct call *call, int i)
{
    return model_key_find(call->model, call->database, call->argv[i], call->lengths[i],
                          call->now_us);
}

enum kind { STRING, SORTED, HASHED };

static enum kind kind_of(const struct model_key *key)
{
    return key->sorted ? SORTED : key->hashed ? HASHED : STRING;
}

/* The key that a command is about, which must be of its kind, if it is there: `*key` is NULL then.
 * Else false, and the error is the reply. */
static bool key_of_kind(struct call *call, enum kind kind, struct model_key **key)
{
    *key = key_at(call, 1);
    if (*key != NULL && kind_of(*key) != kind) {
        put_error(call, "%s", wrong_type);
        return false;
    }
    return true;
}

static void run_get(struct call *call)
{
    struct model_key *key;
    if (!key_of_kind(call, STRING, &key)) {
        return;
    }
    if (key == NULL) {
        put_null(call->out);
    } else {
        put_bulk(call->out, key->bytes, key->length);
    }
}

static void run_strlen(struct call *call)
{
    struct model_key *key;
    if (key_of_kind(call, STRING, &key)) {
        put_number(call->out, ':', key != NULL ? (long long)key->length : 0);
    }
}

static void run_getrange(struct call *call)
{
    struct model_key *key;
    long long from;
    long long to;
    long long length;
    if (!integer_at(call, 2, &from) || !integer_at(call, 3, &to) ||
        !key_of_kind(call, STRING, &key)) {
        return;
    }
    if (key == NULL && call->model->switches.nil_ranges) {
        put_null(call->out);
        return;
    }
    length = key != NULL ? (long long)key->length : 0;
    if (length == 0 || (from < 0 && to < 0 && from > to)) {
        put_bulk(call->out, "", 0);
        return;
    }
    from = from < -length ? 0 : from < 0 ? length + from : from;
    to = to < -length ? 0 : to < 0 ? length + to : to >= length ? length - 1 : to;
    put_bulk(call->out, from > to ? "" : key->bytes + from,
             from > to ? 0 : (size_t)(to - from + 1));
}

static bool holds_argument(const struct call *call, const struct model_key *key, int i)
{
    return key != NULL && same_bytes(key->bytes, key->length, call->argv[i], call->lengths[i]);
}

static void run_set(struct call *call)
{
    bool only_new = false;
    bool only_old = false;
    int expiry_at = 0;
    int equal_at = 0;
    bool gets = false;
    long long expiry = 0;
    int64_t now = call->now_us / 1000;
    struct model_key *key;
    for (int i = 3; i < call->argc; i++) {
        if (word_is_like(call, i, "NX") && !only_old && equal_at == 0) {
            only_new = true;
        } else if (word_is_like(call, i, "XX") && !only_new && equal_at == 0) {
            only_old = true;
        } else if (word_is_like(call, i, "PX") && expiry_at == 0 && i + 1 < call->argc) {
            expiry_at = ++i;
        } else if (word_is_like(call, i, "IFEQ") && call->model->switches.has_set_ifeq &&
                   !only_new && !only_old && i + 1 < call->argc) {
            equal_at = ++i;
        } else if (word_is_like(call, i, "GET")) {
            gets = true;
        } else {
            put_error(call, "ERR syntax error");
            return;
        }
    }
    if (expiry_at != 0) {
        if (!integer_at(call, expiry_at, &expiry)) {
            return;
        }
        if (expiry <= 0 || expiry > INT64_MAX - now) {
            put_error(call, "ERR invalid expire time in 'set' command");
            return;
        }
    }
    key = key_at(call, 1);
    if ((gets || equal_at != 0) && !key_of_kind(call, STRING, &key)) {
        return;
    }
    bool sets =
        equal_at != 0 ? holds_argument(call, key, equal_at) : !(key != NULL ? only_new : only_old);
    if (gets) {
        run_get(call);
    } else if (sets) {
        put_status(call, "OK");
    } else {
        put_null(call->out);
    }
    if (sets) {
        model_key_set(call->model, call->database, call->argv[1], call->lengths[1], call->argv[2],
                      call->lengths[2], expiry_at != 0 ? now + expiry : MODEL_NEVER);
    }
}

static void run_delifeq(struct call *call)
{
    struct model_key *key;
    if (key_of_kind(call, STRING, &key)) {
        bool equal = holds_argument(call, key, call->argc - 1);
        if (equal) {
            model_key_delete(call->model, key);
        }
        put_number(call->out, ':', equal);
    }
}

static void run_delex(struct call *call)
{
    const struct model_key *key = key_at(call, 1);
    if (!word_is_like(call, 2, "IFEQ")) {
        put_error(call, "ERR syntax error");
    } else if (key != NULL && kind_of(key) != STRING) {
        put_error(call, "ERR Key should be of string type if conditions are specified");
    } else {
        run_delifeq(call);
    }
}

#endif /* MODEL_COMMANDS_STRINGS_H */
