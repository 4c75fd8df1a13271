/* Opens and closes a model: see model.h. The parts are compiled here as one unit, so that their
 * short names stay static and cannot clash with those of a test. */
#include "tests/harness/model/parts/state.h"
#include "tests/harness/model/parts/memory.h"
#include "tests/harness/model/parts/replies.h"
#include "tests/harness/model/parts/arguments.h"
#include "tests/harness/model/parts/sha1.h"
#include "tests/harness/model/parts/keyspace.h"
#include "tests/harness/model/parts/sorted_sets.h"
#include "tests/harness/model/parts/channels.h"
#include "tests/harness/model/parts/commands_strings.h"
#include "tests/harness/model/parts/commands_keys.h"
#include "tests/harness/model/parts/commands_sorted_sets.h"
#include "tests/harness/model/parts/commands_hashes.h"
#include "tests/harness/model/parts/commands_messages.h"
#include "tests/harness/model/parts/commands_connection.h"
#include "tests/harness/model/parts/commands_replication.h"
#include "tests/harness/model/parts/commands_scripts.h"
#include "tests/harness/model/parts/cluster.h"
#include "tests/harness/model/parts/dispatch.h"
#include "tests/harness/model/parts/lua_dialects.h"
#include "tests/harness/model/parts/lua_calls.h"
#include "tests/harness/model/parts/lua_globals.h"
#include "tests/harness/model/parts/lua_run.h"

struct model *model_open(struct model_lua *lua, model_deliver *deliver, void *user)
{
    struct model *model = (struct model *)take(&lua->pool, sizeof *model);
    model->lua = lua;
    model->deliver = deliver;
    model->user = user;
    model->bucket_count = FIRST_BUCKETS;
    model->buckets = (struct model_key **)take(&lua->pool, FIRST_BUCKETS * sizeof *model->buckets);
    return model;
}

void model_close(struct model *model)
{
    struct pool *pool;
    if (model == NULL) {
        return;
    }
    pool = &model->lua->pool;
    while (model->first != NULL) {
        model_key_delete(model, model->first);
    }
    for (int i = 0; i < CHANNEL_BUCKETS; i++) {
        while (model->channels[i] != NULL) {
            struct channel *channel = model->channels[i];
            model->channels[i] = channel->next;
            while (channel->first != NULL) {
                struct model_subscription *one = channel->first;
                channel->first = one->after;
                give(pool, one);
            }
            give(pool, channel);
        }
    }
    give(pool, model->scripts);
    give(pool, model->buckets);
    give(pool, model);
}

struct model_switches *model_switches(struct model *model)
{
    return &model->switches;
}

void model_forget_scripts(struct model *model)
{
    model->script_count = 0;
}

void model_copy_scripts(struct model *to, const struct model *from)
{
    for (size_t i = 0; i < from->script_count; i++) {
        script_remember(to, from->scripts[i]);
    }
}

void model_restart(struct model *model, int64_t now_us)
{
    model_forget_scripts(model);
    model->expired_keys = 0;
    model->expired_at_load = 0;

    for (struct model_key *key = model->first, *next; key != NULL; key = next) {
        next = key->after;
        if (key_is_over(key, now_us)) {
            model_key_delete(model, key);
            model->expired_at_load++;
        }
    }
}

bool model_has_expired_keys(const struct model *model)
{
    return model->expired_keys + model->expired_at_load > 0;
}

void model_load_script(struct model *model, const char *text, size_t length)
{
    char sha1[41];
    script_sha1(model->lua->state, text, length, sha1);
    if (!push_chunk(model->lua, sha1, text, length)) {
        fprintf(stderr, "model: %s\n", lua_tostring(model->lua->state, -1));
        abort();
    }
    lua_pop(model->lua->state, 1);
    script_remember(model, sha1);
}
