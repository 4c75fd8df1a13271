/* ZADD and the other commands for sorted sets. */
#ifndef MODEL_COMMANDS_SORTED_SETS_H
#define MODEL_COMMANDS_SORTED_SETS_H

#include "tests/harness/model/parts/keyspace.h"
#include "tests/harness/model/parts/sorted_sets.h"
#include "tests/harness/model/parts/commands_strings.h"

struct zadd {
    bool only_new;
    bool greater;
    bool less;
    bool changes; /* count the updated ones, too */
    int added;
    int updated;
};

static void zadd_one(struct call *call, struct zadd *how, struct model_key *key, int at,
                     double score)
{
    struct pool *pool = &call->model->lua->pool;
    size_t index = member_find(key, call->argv[at], call->lengths[at]);
    if (index == NOWHERE) {
        struct model_member member = {score, call->lengths[at],
                                      copy_of(pool, call->argv[at], call->lengths[at]), 0, NULL};
        member_insert(pool, key, member);
        how->added++;
        return;
    }
    if (how->only_new || (how->greater && score <= key->members[index].score) ||
        (how->less && score >= key->members[index].score) || score == key->members[index].score) {
        return;
    }
    member_move(pool, key, index, score);
    how->updated++;
}

static void run_zadd(struct call *call)
{
    struct zadd how = {0};
    struct model_key *key;
    double *scores;
    int at = 2;
    int count;
    bool right = true;
    for (;; at++) {
        if (word_is_like(call, at, "NX")) {
            how.only_new = true;
        } else if (word_is_like(call, at, "GT")) {
            how.greater = true;
        } else if (word_is_like(call, at, "LT")) {
            how.less = true;
        } else if (word_is_like(call, at, "CH")) {
            how.changes = true;
        } else {
            break;
        }
    }
    count = (call->argc - at) / 2;
    if (count == 0 || (call->argc - at) % 2 != 0) {
        put_error(call, "ERR syntax error");
        return;
    }
    if (how.only_new + how.greater + how.less > 1) {
        put_error(call, "ERR GT, LT, and/or NX options at the same time are not compatible");
        return;
    }
    scores = (double *)take(&call->model->lua->pool, (size_t)count * sizeof *scores);
    for (int i = 0; i < count && right; i++) {
        right = score_at(call, at + 2 * i, &scores[i]);
    }
    if (right && key_of_kind(call, SORTED, &key)) {
        if (key == NULL) {
            key = key_new(call->model, call->database, call->argv[1], call->lengths[1]);
            key->sorted = true;
        }
        for (int i = 0; i < count; i++) {
            zadd_one(call, &how, key, at + 2 * i + 1, scores[i]);
        }
        put_number(call->out, ':', how.added + (how.changes ? how.updated : 0));
    }
    give(&call->model->lua->pool, scores);
}

static void run_zincrby(struct call *call)
{
    struct model_key *key;
    struct zadd how = {0};
    double score;
    if (!score_at(call, 2, &score) || !key_of_kind(call, SORTED, &key)) {
        return;
    }
    score += model_key_score(key, call->argv[3], call->lengths[3], 0);
    if (isnan(score)) {
        put_error(call, "ERR resulting score is not a number (NaN)");
        return;
    }
    if (key == NULL) {
        key = key_new(call->model, call->database, call->argv[1], call->lengths[1]);
        key->sorted = true;
    }
    zadd_one(call, &how, key, 3, score);
    put_score(call, score);
}

/* A sorted set without members is no key. */
static void drop_if_empty(struct call *call, struct model_key *key)
{
    if (key->count == 0) {
        model_key_delete(call->model, key);
    }
}

static void members_delete(struct call *call, struct model_key *key, size_t from, size_t count)
{
    for (size_t i = from; i < from + count; i++) {
        give(&call->model->lua->pool, key->members[i].bytes);
    }
    if (count > 0) {
        members_cut(key, from, count);
        drop_if_empty(call, key);
    }
}

static void put_members(struct call *call, const struct model_key *key, size_t from, size_t count,
                        bool scores)
{
    put_number(call->out, '*', (long long)count * (scores ? 2 : 1));
    for (size_t i = from; i < from + count; i++) {
        put_bulk(call->out, key->members[i].bytes, key->members[i].length);
        if (scores) {
            put_score(call, key->members[i].score);
        }
    }
}

static void run_zrem(struct call *call)
{
    struct model_key *key;
    int count = 0;
    if (!key_of_kind(call, SORTED, &key)) {
        return;
    }
    for (int i = 2; i < call->argc && key != NULL; i++) {
        size_t index = member_find(key, call->argv[i], call->lengths[i]);
        if (index != NOWHERE) {
            give(&call->model->lua->pool, key->members[index].bytes);
            members_cut(key, index, 1);
            count++;
        }
    }
    if (key != NULL) {
        drop_if_empty(call, key);
    }
    put_number(call->out, ':', count);
}

static void run_zpopmin(struct call *call)
{
    struct model_key *key;
    long long most = 1;
    size_t count;
    if (call->argc > 3) {
        put_error(call, "ERR syntax error");
        return;
    }
    if (call->argc == 3 && (!integer_of(call->argv[2], call->lengths[2], &most) || most < 0)) {
        put_error(call, "ERR value is out of range, must be positive");
        return;
    }
    if (!key_of_kind(call, SORTED, &key)) {
        return;
    }
    count = key == NULL ? 0 : (size_t)most < key->count ? (size_t)most : key->count;
    put_members(call, key, 0, count, true);
    members_delete(call, key, 0, count);
}

static void run_zrange_by_rank(struct call *call)
{
    struct model_key *key;
    bool scores = word_is_like(call, 4, "WITHSCORES");
    long long from;
    long long to;
    long long count;
    if (call->argc > (scores ? 5 : 4)) {
        put_error(call, "ERR syntax error");
        return;
    }
    if (!integer_at(call, 2, &from) || !integer_at(call, 3, &to) ||
        !key_of_kind(call, SORTED, &key)) {
        return;
    }
    count = key != NULL ? (long long)key->count : 0;
    from = from < -count ? 0 : from < 0 ? count + from : from;
    to = to < -count ? -1 : to < 0 ? count + to : to >= count ? count - 1 : to;
    put_members(call, key, (size_t)from, from > to ? 0 : (size_t)(to - from + 1), scores);
}

/* One end of a range of scores. With "(" in front, the score itself is excluded. */
struct bound {
    double score;
    bool excluded;
};

static bool bound_at(const struct call *call, int i, struct bound *bound)
{
    char text[400];
    char *end;
    (void)snprintf(text, sizeof text, "%.*s", (int)call->lengths[i], call->argv[i]);
    bound->excluded = text[0] == '(';
    bound->score = strtod(text + bound->excluded, &end);
    return *end == 0 && !isnan(bound->score);
}

struct slice {
    struct model_key *key;
    size_t from;
    size_t count;
};

/* The members that "key min max" selects; else false, and the error is the reply. */
static bool slice_by_score(struct call *call, struct slice *slice)
{
    struct bound min;
    struct bound max;
    if (!bound_at(call, 2, &min) || !bound_at(call, 3, &max)) {
        put_error(call, "ERR min or max is not a float");
        return false;
    }
    if (!key_of_kind(call, SORTED, &slice->key)) {
        return false;
    }
    for (size_t i = 0; slice->key != NULL && i < slice->key->count; i++) {
        double score = slice->key->members[i].score;
        if (min.excluded ? score <= min.score : score < min.score) {
            slice->from++;
        } else if (max.excluded ? score < max.score : score <= max.score) {
            slice->count++;
        }
    }
    return true;
}

/* ZCOUNT and ZREMRANGEBYSCORE */
static void run_zcount(struct call *call)
{
    struct slice slice = {0};
    if (slice_by_score(call, &slice)) {
        put_number(call->out, ':', (long long)slice.count);
        if ((call->command->flags & WRITES) != 0) {
            members_delete(call, slice.key, slice.from, slice.count);
        }
    }
}

static void run_zrangebyscore(struct call *call)
{
    struct slice slice = {0};
    bool scores = false;
    long long skip = 0;
    long long most = -1;
    for (int i = 4; i < call->argc; i++) {
        if (word_is_like(call, i, "WITHSCORES")) {
            scores = true;
        } else if (!word_is_like(call, i, "LIMIT") || i + 2 >= call->argc) {
            put_error(call, "ERR syntax error");
            return;
        } else if (!integer_at(call, ++i, &skip) || !integer_at(call, ++i, &most)) {
            return;
        }
    }
    if (slice_by_score(call, &slice)) {
        long long left =
            skip < 0 || skip > (long long)slice.count ? 0 : (long long)slice.count - skip;
        put_members(call, slice.key, slice.from + (size_t)skip,
                    (size_t)(most >= 0 && most < left ? most : left), scores);
    }
}

/* BYSCORE is known only without further options. */
static void run_zrange(struct call *call)
{
    struct slice slice = {0};
    if (call->argc != 5 || !word_is_like(call, 4, "BYSCORE")) {
        run_zrange_by_rank(call);
    } else if (slice_by_score(call, &slice)) {
        put_members(call, slice.key, slice.from, slice.count, false);
    }
}

static void run_zmscore(struct call *call)
{
    struct model_key *key;
    if (!key_of_kind(call, SORTED, &key)) {
        return;
    }
    put_number(call->out, '*', call->argc - 2);
    for (int i = 2; i < call->argc; i++) {
        double score = model_key_score(key, call->argv[i], call->lengths[i], NAN);
        if (isnan(score)) {
            put_null(call->out);
        } else {
            put_score(call, score);
        }
    }
}

/* ZRANK and ZSCORE */
static void run_zlook(struct call *call)
{
    struct model_key *key;
    size_t index;
    if (!key_of_kind(call, SORTED, &key)) {
        return;
    }
    index = key != NULL ? member_find(key, call->argv[2], call->lengths[2]) : NOWHERE;
    if (index == NOWHERE) {
        put_null(call->out);
    } else if (call->command->name[1] == 'r') {
        put_number(call->out, ':', (long long)index);
    } else {
        put_score(call, key->members[index].score);
    }
}

static void run_zcard(struct call *call)
{
    struct model_key *key;
    if (key_of_kind(call, SORTED, &key)) {
        put_number(call->out, ':', key != NULL ? (long long)key->count : 0);
    }
}

#endif /* MODEL_COMMANDS_SORTED_SETS_H */
