/* Finds the keys of all held locks, on every server that stores some. */
#pragma once
#include "base/config.h"
#include "base/scan.h"
#include "base/errors.h"
#include "protocol/commands.h"
#include "protocol/clients.h"
#include "factory/state.h"
#include "factory/resources.h"
#include "servers/cluster.h"
#include "api/inspect.h"

/* Who receives a listing. */
typedef struct dlocki_audience {
    dlock_each *each;
    bool (*progress)(size_t found, void *user);   /* may be NULL; false cancels */
    void *user;
} dlocki_audience;

typedef struct dlocki_found_key {
    size_t length;
    char bytes[DLOCK_KEY_MAX + 1];
} dlocki_found_key;

typedef struct dlocki_search {
    dlock_factory *factory;
    const dlocki_audience *audience;
    dlock_error why;
    dlocki_stores stores;   /* those that fail are removed */
    dlocki_found_key *keys;
    size_t key_count;
    size_t key_room;
    char reply[2 * DLOCKI_SCAN_COUNT * (DLOCK_KEY_MAX + 64)];
} dlocki_search;

static bool dlocki_search_goes_on(dlocki_search *search)
{
    return dlocki_load(&search->factory->waits.stopped) == 0 ||
           dlocki_say(&search->why, DLOCK_CANCELLED, 0, "%s", dlock_code_text(DLOCK_CANCELLED));
}

/* Sends a query, about `key` unless that is NULL. Without a buffer of its own, the reply goes to
 * the search's. */
static bool dlocki_search_ask(dlocki_search *search, dlocki_query *query,
                              const dlocki_found_key *key)
{
    if (query->reply.bytes == NULL) {
        query->reply.bytes = search->reply;
        query->reply.size = sizeof search->reply;
        search->reply[0] = 0;
    }
    query->by_key = key != NULL;
    return dlocki_search_goes_on(search) &&
           dlocki_question(search->factory, key != NULL ? key->bytes : NULL,
                           key != NULL ? key->length : 0, DLOCKI_EVENT_QUERY, query, &search->why);
}

static bool dlocki_search_say(dlocki_search *search, const char *command)
{
    dlocki_query query = DLOCK_INIT;
    query.command = command;
    return dlocki_search_ask(search, &query, NULL);
}

/* Reads a cluster's map again, because a former master would show no locks. No redirection would
 * reveal that a plain URL leads into a cluster, so the server is asked. */
static bool dlocki_masters_learn(dlocki_search *search, bool *is_cluster)
{
    dlock_factory *factory = search->factory;
    bool has_map;
    if (dlocki_may_be_cluster(factory)) {
        *is_cluster = dlocki_search_say(search, "CLUSTER INFO");
        if (!*is_cluster && search->why.code != DLOCK_REFUSED) {
            return false;
        }
    }
    dlocki_factory_lock(factory);
    factory->strange_error[0] = 0;   /* it only says that there is no cluster */
    has_map = dlocki_map_refresh(factory, *is_cluster);
    dlocki_factory_unlock(factory);
    return !has_map || dlocki_search_say(search, "PING") || search->why.code == DLOCK_REFUSED;
}

/* Lists the servers of a quorum, the masters of a cluster, or the only server. */
static bool dlocki_servers_find(dlocki_search *search, bool of_all_keys)
{
    dlock_factory *factory = search->factory;
    dlocki_stores *stores = &search->stores;
    bool is_cluster = false;
    if (of_all_keys && !dlocki_masters_learn(search, &is_cluster)) {
        return false;
    }
    dlocki_factory_lock(factory);
    if (factory->layout != NULL) {
        factory->layout->stores(factory, of_all_keys, stores);
    }
    dlocki_factory_unlock(factory);
    if (stores->count == 0 && (is_cluster || stores->are_unknown)) {
        return dlocki_say(&search->why, DLOCK_REFUSED, 0,
                          "The cluster does not name its masters. To list locks, this user needs "
                          "the right to CLUSTER SLOTS: +cluster|slots.");
    }
    stores->count += stores->count == 0;
    return true;
}

/* Returns room for one more key, or NULL. */
static dlocki_found_key *dlocki_key_add(dlocki_search *search)
{
    if (search->key_count == search->key_room) {
        size_t room = search->key_room > 0 ? 2 * search->key_room : 16;
        void *more = room <= SIZE_MAX / sizeof *search->keys
                         ? dlocki_allocate(search->factory, room * sizeof *search->keys)
                         : NULL;
        if (more == NULL) {
            (void)dlocki_say_memory(&search->why);
            return NULL;
        }
        if (search->keys != NULL) {
            memcpy(more, search->keys, search->key_count * sizeof *search->keys);
            dlocki_deallocate(search->factory, search->keys, 0);
        }
        search->keys = (dlocki_found_key *)more;
        search->key_room = room;
    }
    return &search->keys[search->key_count++];
}

/* Reads the reply of scan.lua: the next cursor, and the keys. */
static bool dlocki_scan_read(dlocki_search *search, const dlocki_text *reply, char *cursor,
                             size_t size)
{
    dlocki_part rest = {reply->bytes, reply->bytes + reply->length};
    const dlocki_part first = dlocki_part_next(&rest, '\n');
    bool is_valid = reply->length + 1 < reply->size && first.from < first.to &&
                    strspn(first.from, "0123456789") == dlocki_length(first) &&
                    dlocki_length(first) < size;
    if (dlocki_begins(first, "denied")) {
        return dlocki_say(&search->why, DLOCK_REFUSED, 0,
                          "The server does not allow SCAN. To list locks, this user needs +scan.");
    }
    dlocki_part_print(first, cursor, size);
    while (is_valid && rest.from < rest.to) {
        dlocki_found_key *key = dlocki_key_add(search);
        if (key == NULL) {
            return false;
        }
        memset(key, 0, sizeof *key);   /* an invalid key of another server may have been here */
        is_valid =
            dlocki_decode(dlocki_part_next(&rest, '\n'), key->bytes, DLOCK_KEY_MAX, &key->length) &&
            key->length > 0;
        search->key_count -= !is_valid;
    }
    return is_valid || dlocki_say(&search->why, DLOCK_PROTOCOL, 0,
                                  "The server's reply to SCAN is invalid, or too long.");
}

static bool dlocki_server_scan(dlocki_search *search, int server, const dlocki_found_key *pattern)
{
    const dlocki_audience *audience = search->audience;
    char cursor[24] = "0";
    do {
        dlocki_query query = DLOCK_INIT;
        query.command = "SCAN";
        query.script = DLOCKI_SCRIPT_SCAN;
        query.server = server;
        query.cursor = cursor;
        if (!dlocki_search_ask(search, &query, pattern) ||
            !dlocki_scan_read(search, &query.reply, cursor, sizeof cursor)) {
            return false;
        }
        if (audience->progress != NULL && !audience->progress(search->key_count, audience->user)) {
            return dlocki_say(&search->why, DLOCK_CANCELLED, 0, "The listing was cancelled.");
        }
    } while (strcmp(cursor, "0") != 0);
    return true;
}

/* Forgets a server that has failed. False: no other server can replace it. */
static bool dlocki_server_drop(dlocki_search *search, int place)
{
    dlocki_stores *stores = &search->stores;
    int code = search->why.code;
    if (stores->enough == 0 || stores->count == stores->enough || code == DLOCK_CANCELLED ||
        code == DLOCK_MEMORY) {
        return false;
    }
    stores->numbers[place] = stores->numbers[--stores->count];
    return true;
}

static int dlocki_found_compare(const void *one, const void *other)
{
    const dlocki_found_key *a = (const dlocki_found_key *)one;
    const dlocki_found_key *b = (const dlocki_found_key *)other;
    int order = memcmp(a->bytes, b->bytes, a->length < b->length ? a->length : b->length);
    return order != 0 ? order : (a->length > b->length) - (a->length < b->length);
}

/* Collects and sorts the keys. SCAN and a quorum may each give a key several times. */
static bool dlocki_keys_find(dlocki_search *search, const dlocki_found_key *pattern)
{
    int place = 0;
    while (place < search->stores.count) {
        if (dlocki_server_scan(search, search->stores.numbers[place], pattern)) {
            place++;
        } else if (!dlocki_server_drop(search, place)) {
            return false;
        }
    }
    if (search->key_count > 1) {
        qsort(search->keys, search->key_count, sizeof *search->keys, dlocki_found_compare);
    }
    return true;
}
