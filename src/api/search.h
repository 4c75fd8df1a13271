/* Finds the keys of all held locks, on every server that stores some. */
#pragma once
#include "base/config.h"
#include "base/scan.h"
#include "base/errors.h"
#include "protocol/commands.h"
#include "protocol/clients.h"
#include "factory/factory.h"
#include "factory/resources.h"
#include "servers/cluster/cluster.h"
#include "api/inspect.h"
#include "api/rounds.h"

/* Who receives a listing, and what it needs. */
typedef struct dlocki_audience {
    dlock_each *each;
    bool (*progress)(size_t found, void *user);   /* may be NULL; false cancels      */
    void *user;
    bool (*shows_names)(const dlock_listing *);   /* of this lock's clients; NULL = yes */
    int32_t first_seat;                           /* lower seats are left out        */
} dlocki_audience;

typedef struct dlocki_found_key {
    size_t length;
    char bytes[DLOCK_KEY_MAX + 1];
} dlocki_found_key;

/* The search on one server. */
typedef struct dlocki_scan {
    int way;             /* DLOCKI_LUA_SCAN_ASKS and so on                   */
    bool is_untouched;   /* its script runs with CLIENT NO-TOUCH on          */
    char cursor[44];     /* as in scan.lua; "" at the start                  */
    char argument[96];
} dlocki_scan;

/* The places of a server's steps in a round. */
enum { DLOCKI_STEP_ON, DLOCKI_STEP_SCAN, DLOCKI_STEP_OFF, DLOCKI_STEP_ROLE, DLOCKI_SCAN_STEPS };

typedef struct dlocki_search {
    dlocki_round round;
    const dlocki_audience *audience;
    dlock_error why;
    bool has_masters;       /* it is a cluster, whose keys are spread over them */
    dlocki_stores stores;   /* those that fail are removed */
    dlocki_scan scans[DLOCKI_MEMBERS_MAX + 1];   /* by the server's number */
    size_t scan_width;      /* the most servers in a round */
    dlocki_found_key *keys;
    size_t key_count;
    size_t key_room;
    int64_t hides;          /* DLOCKI_LUA_HIDES_MAYBE and so on; 0 = nothing */
    dlocki_found_key probes[DLOCKI_SHARD_PROBES];   /* see scan.lua */
    size_t probe_count;
    char words[DLOCKI_STEP_ALONE + 1][256];   /* the replies to plain commands */
    /* A share for each step, and more than the longest reply: percent codes triple a key. */
    char replies[DLOCKI_STEP_ALONE * DLOCKI_SHARE_BYTES +
                 2 * DLOCKI_SCAN_COUNT * (3 * DLOCK_KEY_MAX + 64)];
} dlocki_search;

/* Call after each round or callback: it may have stopped the factory, or forked. */
static bool dlocki_search_goes_on(dlocki_search *search)
{
    if (!dlocki_life_is_ours(search->round.life)) {
        return false;
    }
    if (dlocki_load(&search->round.factory->waits.stopped) != 0) {
        return dlocki_say(&search->why, DLOCK_CANCELLED, 0, "%s", dlock_code_text(DLOCK_CANCELLED));
    }
    return true;
}

/* A query for step `at`, whose reply is short. */
static dlocki_query dlocki_word_query(dlocki_search *search, size_t at, int server,
                                      const char *command)
{
    return dlocki_query_for(command, server, search->words[at], sizeof *search->words);
}

static void dlocki_command_add(dlocki_search *search, size_t at, int server, const char *command,
                               const char *argument)
{
    dlocki_query query = dlocki_word_query(search, at, server, command);
    dlocki_step_add(&search->round, at, &query, argument, 0);
}

/* A refusal is no failure here: the listing can do without these commands. */
static bool dlocki_command_result(dlocki_search *search, size_t at)
{
    return dlocki_step_result(&search->round, at, &search->why) ||
           search->why.code == DLOCK_REFUSED;
}

static bool dlocki_search_say(dlocki_search *search, const char *command)
{
    dlocki_command_add(search, DLOCKI_STEP_ALONE, 0, command, NULL);
    dlocki_round_run(&search->round);
    return dlocki_search_goes_on(search) && dlocki_command_result(search, DLOCKI_STEP_ALONE);
}

/* Reads a cluster's map again, because a former master would show no locks. */
static bool dlocki_masters_learn(dlocki_search *search)
{
    dlock_factory *factory = search->round.factory;
    dlocki_factory_lock(factory);
    const bool has_map = dlocki_map_refresh(factory, search->has_masters);
    dlocki_factory_unlock(factory);
    if (!has_map) {
        return true;
    }

    search->has_masters = true;
    return dlocki_search_say(search, "PING");
}

/* Lists the servers of a quorum, the masters of a cluster, or the only server. */
static bool dlocki_servers_find(dlocki_search *search, bool of_all_keys)
{
    dlock_factory *factory = search->round.factory;
    dlocki_stores *stores = &search->stores;
    if (of_all_keys && !dlocki_masters_learn(search)) {
        return false;
    }

    memset(stores, 0, sizeof *stores);
    dlocki_factory_lock(factory);
    if (factory->layout != NULL) {
        factory->layout->stores(factory, of_all_keys, stores);
    }
    dlocki_factory_unlock(factory);

    if (stores->count == 0 && (search->has_masters || stores->are_unknown)) {
        return dlocki_say(&search->why, DLOCK_REFUSED, 0,
                          "The cluster does not name its masters. To list locks, this user needs "
                          "the right to CLUSTER SLOTS: +cluster|slots.");
    }
    if (stores->count == 0) {
        stores->count = 1;   /* the only server, which has the number 0 */
    }
    return true;
}

static bool dlocki_keys_grow(dlocki_search *search)
{
    size_t room = search->key_room > 0 ? 2 * search->key_room : 16;
    void *more = NULL;
    if (room <= SIZE_MAX / sizeof *search->keys) {
        more = dlocki_allocate(search->round.factory, room * sizeof *search->keys);
    }
    if (more == NULL) {
        (void)dlocki_say_memory(&search->why);
        return false;
    }

    if (search->keys != NULL) {
        memcpy(more, search->keys, search->key_count * sizeof *search->keys);
        dlocki_deallocate(search->round.factory, search->keys, 0);
    }
    search->keys = (dlocki_found_key *)more;
    search->key_room = room;
    return true;
}

/* Returns room for one more key, or NULL. */
static dlocki_found_key *dlocki_key_add(dlocki_search *search)
{
    if (search->key_count == search->key_room && !dlocki_keys_grow(search)) {
        return NULL;
    }
    return &search->keys[search->key_count++];
}

static bool dlocki_say_moving(dlock_error *why)
{
    return dlocki_say(why, DLOCK_UNREACHABLE, 0,
                      "The cluster is moving slots, or has masters that are not in dlock's map. "
                      "A listing could miss locks.");
}

static bool dlocki_say_bad_scan(dlock_error *why)
{
    return dlocki_say(why, DLOCK_PROTOCOL, 0,
                      "The server's reply to SCAN is invalid, or too long.");
}

static bool dlocki_found_decode(dlocki_part text, dlocki_found_key *key)
{
    memset(key, 0, sizeof *key);
    return dlocki_decode(text, false, key->bytes, DLOCK_KEY_MAX, &key->length) && key->length > 0;
}

/* Reads a line of scan.lua after the first. */
static bool dlocki_finding_read(dlocki_search *search, dlocki_part line)
{
    if (dlocki_strip(&line, "h", "")) {
        int64_t hides = 0;
        if (!dlocki_number(line, DLOCKI_LUA_HIDES_REQUESTED, &hides)) {
            return dlocki_say_bad_scan(&search->why);
        }
        search->hides = dlocki_most(search->hides, hides);
        return true;
    }

    dlocki_found_key found;
    const bool is_probe = dlocki_strip(&line, "p", "");
    const bool has_key = is_probe || dlocki_strip(&line, "k", "");
    if (!has_key || !dlocki_found_decode(line, &found)) {
        return dlocki_say_bad_scan(&search->why);
    }

    if (is_probe) {
        if (search->probe_count < DLOCKI_SHARD_PROBES) {   /* each server of a quorum sends some */
            search->probes[search->probe_count++] = found;
        }
        return true;
    }

    dlocki_found_key *key = dlocki_key_add(search);
    if (key != NULL) {
        *key = found;
    }
    return key != NULL;
}

/* Reads the reply of scan.lua: the next cursor, and the keys. */
static bool dlocki_scan_read(dlocki_search *search, const dlocki_text *reply, dlocki_scan *scan)
{
    dlocki_part rest = {reply->bytes, reply->bytes + reply->length};
    const dlocki_part first = dlocki_part_next(&rest, '\n');

    if (dlocki_begins(first, "offer") && !scan->is_untouched && scan->way == DLOCKI_LUA_SCAN_ASKS) {
        scan->is_untouched = true;   /* a proxy may still refuse it, so the next round tries */
        return true;
    }
    if (dlocki_begins(first, "denied")) {
        return dlocki_say(&search->why, DLOCK_REFUSED, 0,
                          "The server does not allow SCAN. To list locks, this user needs +scan.");
    }
    if (dlocki_begins(first, "long")) {
        return dlocki_say(&search->why, DLOCK_REFUSED, 0,
                          "A lock's key is longer than %d bytes. Raise DLOCK_KEY_MAX, or use a "
                          "pattern that leaves it out.",
                          DLOCK_KEY_MAX);
    }
    if (dlocki_begins(first, "moving")) {
        return dlocki_say_moving(&search->why);
    }

    dlocki_part_print(first, scan->cursor, sizeof scan->cursor);
    scan->way = scan->is_untouched ? DLOCKI_LUA_SCAN_UNTOUCHED : DLOCKI_LUA_SCAN_SPARING;

    const bool is_complete = reply->length + 1 < reply->size;
    const bool has_cursor = first.from < first.to &&
                            strspn(first.from, "0123456789x") == dlocki_length(first) &&
                            dlocki_length(first) < sizeof scan->cursor;
    if (!is_complete || !has_cursor) {
        return dlocki_say_bad_scan(&search->why);
    }

    while (rest.from < rest.to) {
        if (!dlocki_finding_read(search, dlocki_part_next(&rest, '\n'))) {
            return false;
        }
    }
    return true;
}

/* Adds a server's steps to the round, in which it is number `place` of `count`. CLIENT NO-TOUCH is
 * on only for the script, because the connection also renews locks. HELLO needs no right, and fails
 * on a replica. */
static void dlocki_scan_add(dlocki_search *search, int server, size_t place, size_t count,
                            const char *pattern)
{
    dlocki_scan *scan = &search->scans[server];
    const int masters = search->has_masters ? search->stores.count : 0;
    const char *cursor = scan->cursor[0] != 0 ? scan->cursor : "0";
    const bool wants_probes = !search->has_masters && search->probe_count == 0;
    (void)snprintf(scan->argument, sizeof scan->argument, "%d %d %d %d %d %s", DLOCK_KEY_MAX,
                   (int)search->round.factory->prefix_length, masters, scan->way,
                   wants_probes ? DLOCKI_SHARD_PROBES : 0, cursor);

    size_t share = sizeof search->replies / count;
    dlocki_query query = dlocki_query_for("SCAN", server, search->replies + place * share, share);
    query.script = DLOCKI_SCRIPT_SCAN;
    query.argument = scan->argument;
    query.takes_key = true;
    query.is_single = scan->is_untouched;

    size_t at = place * DLOCKI_SCAN_STEPS;
    if (scan->is_untouched) {
        dlocki_command_add(search, at + DLOCKI_STEP_ON, server, "CLIENT NO-TOUCH", "ON");
    }
    dlocki_step_add(&search->round, at + DLOCKI_STEP_SCAN, &query, pattern, 0);
    if (scan->is_untouched) {
        dlocki_command_add(search, at + DLOCKI_STEP_OFF, server, "CLIENT NO-TOUCH", "OFF");
    }
    dlocki_command_add(search, at + DLOCKI_STEP_ROLE, server, "HELLO", NULL);
}

/* Reads the results of the server's steps, which begin at `at`. */
static bool dlocki_scan_conclude(dlocki_search *search, dlocki_scan *scan, size_t at)
{
    const dlocki_step *step = &search->round.steps[at + DLOCKI_STEP_SCAN];
    if (!dlocki_command_result(search, at + DLOCKI_STEP_ROLE)) {
        return false;
    }
    if (!dlocki_step_result(&search->round, at + DLOCKI_STEP_SCAN, &search->why)) {
        if (dlocki_is_vague(dlocki_step_cause(&search->round, at + DLOCKI_STEP_SCAN))) {
            dlocki_append(&search->why, " To list locks, a script must read undeclared keys.");
        }
        return false;
    }

    if (scan->is_untouched) {
        bool was_a_try = scan->way == DLOCKI_LUA_SCAN_ASKS;
        scan->is_untouched = dlocki_step_result(&search->round, at + DLOCKI_STEP_ON, &search->why);
        scan->way = scan->is_untouched ? DLOCKI_LUA_SCAN_UNTOUCHED : DLOCKI_LUA_SCAN_SPARING;
        if (was_a_try) {
            return true;
        }
    }

    if (dlocki_step_is_cut(step) && step->query.reply.size < sizeof search->replies) {
        search->scan_width = 1;   /* the same part is searched again, with all the room */
        return true;
    }
    return dlocki_scan_read(search, &step->query.reply, scan);
}

/* Forgets a server that has failed. False: no other server can replace it. */
static bool dlocki_server_drop(dlocki_search *search, int place)
{
    dlocki_stores *stores = &search->stores;
    int code = search->why.code;
    const bool is_needed = stores->enough == 0 || stores->count == stores->enough;
    const bool is_local_error = code == DLOCK_CANCELLED || code == DLOCK_MEMORY;
    if (is_needed || is_local_error) {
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
    if (order != 0) {
        return order;
    }
    return (a->length > b->length) - (a->length < b->length);
}

/* Searches all servers side by side, a part of their keys in each round. */
static bool dlocki_servers_scan(dlocki_search *search, const char *pattern)
{
    const dlocki_audience *audience = search->audience;
    const dlocki_stores *stores = &search->stores;
    int places[DLOCKI_FLIGHT_MAX / DLOCKI_SCAN_STEPS];
    search->scan_width = sizeof places / sizeof *places;

    while (dlocki_search_goes_on(search)) {
        size_t count = 0;
        for (int place = 0; place < stores->count && count < search->scan_width; place++) {
            const bool has_more = strcmp(search->scans[stores->numbers[place]].cursor, "x") != 0;
            if (has_more) {
                places[count++] = place;
            }
        }
        if (count == 0) {
            return true;
        }

        for (size_t i = 0; i < count; i++) {
            dlocki_scan_add(search, stores->numbers[places[i]], i, count, pattern);
        }
        dlocki_round_run(&search->round);

        while (count-- > 0) {   /* backwards, because a drop moves the last server */
            dlocki_scan *scan = &search->scans[stores->numbers[places[count]]];
            if (!dlocki_search_goes_on(search)) {
                return false;
            }
            if (!dlocki_scan_conclude(search, scan, count * DLOCKI_SCAN_STEPS) &&
                !dlocki_server_drop(search, places[count])) {
                return false;
            }
        }

        if (audience->progress != NULL && !audience->progress(search->key_count, audience->user)) {
            return dlocki_say(&search->why, DLOCK_CANCELLED, 0, "The listing was cancelled.");
        }
    }
    return false;
}

/* Sorts the keys, and keeps one of each. */
static void dlocki_found_sort(dlocki_search *search)
{
    if (search->key_count > 1) {
        qsort(search->keys, search->key_count, sizeof *search->keys, dlocki_found_compare);
    }

    size_t kept = 0;
    for (size_t i = 0; i < search->key_count; i++) {   /* a key may have been found several times */
        if (kept == 0 || dlocki_found_compare(&search->keys[kept - 1], &search->keys[i]) != 0) {
            memmove(&search->keys[kept++], &search->keys[i], sizeof *search->keys);
        }
    }
    search->key_count = kept;
}

/* Collects and sorts the keys. No redirection would reveal that a plain URL leads into a cluster,
 * so the server is asked. A cluster's map must be the same afterwards. */
static bool dlocki_keys_find(dlocki_search *search, const char *pattern)
{
    if (dlocki_may_be_cluster(search->round.factory) && !dlocki_search_say(search, "HELLO")) {
        return false;
    }
    search->has_masters = strstr(search->words[DLOCKI_STEP_ALONE], "\nmode\ncluster\n") != NULL;

    if (!dlocki_servers_find(search, true) || !dlocki_servers_scan(search, pattern)) {
        return false;
    }

    const uint64_t map = search->stores.map;
    if (search->has_masters && !dlocki_servers_find(search, true)) {
        return false;
    }
    if (map != search->stores.map) {
        return dlocki_say_moving(&search->why);
    }

    dlocki_found_sort(search);
    return true;
}
