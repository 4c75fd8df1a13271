/* Stores, finds and expires keys. */
#ifndef MODEL_KEYSPACE_H
#define MODEL_KEYSPACE_H

#include "tests/harness/model/parts/arguments.h"

static uint64_t hash_of(int database, const void *bytes, size_t count)
{
    const unsigned char *at = (const unsigned char *)bytes;
    uint64_t hash = UINT64_C(0xcbf29ce484222325) + (uint64_t)database;
    for (size_t i = 0; i < count; i++) {
        hash = (hash ^ at[i]) * UINT64_C(0x100000001b3);
    }
    return hash ^ (hash >> 32);
}

static void value_clear(struct pool *pool, struct model_key *key)
{
    for (size_t i = 0; i < key->count; i++) {
        give(pool, key->members[i].bytes);
        give(pool, key->members[i].value);
    }
    give(pool, key->members);
    give(pool, key->bytes);
    key->members = NULL;
    key->bytes = NULL;
    key->count = 0;
    key->room = 0;
    key->length = 0;
}

void model_key_delete(struct model *model, struct model_key *key)
{
    struct model_key **at = &model->buckets[key->hash & (model->bucket_count - 1)];
    while (*at != key) {
        at = &(*at)->in_bucket;
    }
    *at = key->in_bucket;
    *(key->before != NULL ? &key->before->after : &model->first) = key->after;
    *(key->after != NULL ? &key->after->before : &model->last) = key->before;
    model->key_count--;
    value_clear(&model->lua->pool, key);
    give(&model->lua->pool, key);
}

/* Over once the clock has passed `ends`, and not yet when it is there: PTTL is 0 then. */
static bool key_is_over(const struct model_key *key, int64_t now_us)
{
    return now_us / 1000 > key->ends;
}

struct model_key *model_key_find(struct model *model, int database, const void *key, size_t length,
                                 int64_t now_us)
{
    uint64_t hash = hash_of(database, key, length);
    struct model_key *one = model->buckets[hash & (model->bucket_count - 1)];
    while (one != NULL && !(one->hash == hash && one->database == database &&
                            same_bytes(one->key, one->key_length, (const char *)key, length))) {
        one = one->in_bucket;
    }
    if (one != NULL && key_is_over(one, now_us)) {
        model_key_delete(model, one);
        model->expired_keys++;
        return NULL;
    }
    return one;
}

struct model_key *model_key_next(struct model *model, struct model_key *after, int64_t now_us)
{
    struct model_key *next = after != NULL ? after->after : model->first;
    while (next != NULL && key_is_over(next, now_us)) {
        next = next->after;
    }
    return next;
}

static void buckets_grow(struct model *model)
{
    struct pool *pool = &model->lua->pool;
    give(pool, model->buckets);
    model->bucket_count *= 2;
    model->buckets = (struct model_key **)take(pool, model->bucket_count * sizeof *model->buckets);
    for (struct model_key *key = model->first; key != NULL; key = key->after) {
        struct model_key **at = &model->buckets[key->hash & (model->bucket_count - 1)];
        key->in_bucket = *at;
        *at = key;
    }
}

/* A key that is not there yet. */
static struct model_key *key_new(struct model *model, int database, const void *bytes,
                                 size_t length)
{
    struct model_key *key = (struct model_key *)take(&model->lua->pool, sizeof *key + length + 1);
    struct model_key **at;
    if (model->key_count >= model->bucket_count) {
        buckets_grow(model);
    }
    key->database = database;
    key->ends = MODEL_NEVER;
    key->hash = hash_of(database, bytes, length);
    key->key_length = length;
    memcpy(key->key, bytes, length);
    at = &model->buckets[key->hash & (model->bucket_count - 1)];
    key->in_bucket = *at;
    *at = key;
    key->before = model->last;
    *(model->last != NULL ? &model->last->after : &model->first) = key;
    model->last = key;
    model->key_count++;
    return key;
}

struct model_key *model_key_set(struct model *model, int database, const void *key, size_t length,
                                const void *bytes, size_t count, int64_t ends)
{
    /* What it held, and until when, is replaced, so it does not matter whether it was over. */
    struct model_key *one = model_key_find(model, database, key, length, INT64_MIN);
    struct pool *pool = &model->lua->pool;
    if (one == NULL) {
        one = key_new(model, database, key, length);
    }
    value_clear(pool, one);
    one->sorted = false;
    one->hashed = false;
    one->bytes = copy_of(pool, bytes, count);
    one->length = count;
    one->ends = ends;
    return one;
}

#endif /* MODEL_KEYSPACE_H */
