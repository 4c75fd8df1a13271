/* Stores the members of sorted sets, and copies keys with their members. */
#ifndef MODEL_SORTED_SETS_H
#define MODEL_SORTED_SETS_H

#include "tests/harness/model/parts/arguments.h"

#define NOWHERE SIZE_MAX

static int bytes_order(const char *one, size_t length, const char *other, size_t other_length)
{
    int order = memcmp(one, other, length < other_length ? length : other_length);
    return order != 0 ? order : (length > other_length) - (length < other_length);
}

static size_t member_find(const struct model_key *key, const void *bytes, size_t length)
{
    for (size_t i = 0; i < key->count; i++) {
        if (same_bytes(key->members[i].bytes, key->members[i].length, (const char *)bytes,
                       length)) {
            return i;
        }
    }
    return NOWHERE;
}

/* Puts a member that is not in the set to its place. */
static void member_insert(struct pool *pool, struct model_key *key, struct model_member member)
{
    size_t low = 0;
    size_t high = key->count;
    member.score += 0.0; /* -0 becomes 0 */
    while (low < high) {
        size_t middle = (low + high) / 2;
        const struct model_member *one = &key->members[middle];
        if (one->score < member.score ||
            (one->score == member.score &&
             bytes_order(one->bytes, one->length, member.bytes, member.length) < 0)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (key->count == key->room) {
        key->room = key->room * 2 + 4;
        key->members =
            (struct model_member *)take_more(pool, key->members, key->room * sizeof *key->members);
    }
    memmove(key->members + low + 1, key->members + low, (key->count - low) * sizeof member);
    key->members[low] = member;
    key->count++;
}

/* Takes `count` members out; their bytes are the caller's. */
static void members_cut(struct model_key *key, size_t from, size_t count)
{
    key->count -= count;
    memmove(key->members + from, key->members + from + count,
            (key->count - from) * sizeof *key->members);
}

static void member_move(struct pool *pool, struct model_key *key, size_t index, double score)
{
    struct model_member member = key->members[index];
    members_cut(key, index, 1);
    member.score = score;
    member_insert(pool, key, member);
}

struct model_key *model_key_copy(struct model *to, const struct model_key *key)
{
    struct pool *pool = &to->lua->pool;
    struct model_key *copy =
        model_key_set(to, key->database, key->key, key->key_length,
                      key->length > 0 ? key->bytes : "", key->length, key->ends);
    copy->sorted = key->sorted;
    copy->hashed = key->hashed;
    for (size_t i = 0; i < key->count; i++) {
        struct model_member member = key->members[i];
        member.bytes = copy_of(pool, member.bytes, member.length);
        member.value = key->hashed ? copy_of(pool, member.value, member.value_length) : NULL;
        member_insert(pool, copy, member);
    }
    return copy;
}

struct model_key *model_key_move(struct model *from, struct model *to, struct model_key *key)
{
    struct model_key *copy = model_key_copy(to, key);
    model_key_delete(from, key);
    return copy;
}

double model_key_score(const struct model_key *key, const void *member, size_t length,
                       double otherwise)
{
    size_t index = key != NULL && key->sorted ? member_find(key, member, length) : NOWHERE;
    return index != NOWHERE ? key->members[index].score : otherwise;
}

#endif /* MODEL_SORTED_SETS_H */
