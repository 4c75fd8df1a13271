/* dlock_list: describes each lock that a search has found. */
#pragma once
#include "base/config.h"
#include "base/scan.h"
#include "base/errors.h"
#include "protocol/clients.h"
#include "api/inspect.h"
#include "api/search.h"

typedef struct dlocki_lister {
    dlocki_search search;
    bool is_whole;      /* it has searched all servers, and is not about one key */
    bool has_names;
    dlock_client holders[DLOCK_LISTED_MAX];
    dlock_client waiters[DLOCK_LISTED_MAX];
    char names[DLOCKI_NAMES_MAX];
} dlocki_lister;

/* Collects the names of the servers' connections. A listing works without them. */
static void dlocki_names_read(dlocki_lister *lister, const dlocki_found_key *key)
{
    dlocki_search *search = &lister->search;
    size_t length = 0;
    int i;
    for (i = 0; i < search->stores.count && length + 1 < sizeof lister->names; i++) {
        dlocki_query query = DLOCK_INIT;
        query.command = "CLIENT LIST";
        query.server = search->stores.numbers[i];
        query.reply.bytes = lister->names + length;
        query.reply.size = sizeof lister->names - length;
        query.reply.only_names = true;
        (void)dlocki_search_ask(search, &query, key);
        length += query.reply.length;
        if (length > 0 && search->stores.enough > 0) {
            break;   /* its clients are connected to all servers */
        }
    }
    lister->has_names = true;
}

/* Seats come first; a reader's is -1. */
static int dlocki_seat_compare(const void *one, const void *other)
{
    const dlock_client *a = (const dlock_client *)one;
    const dlock_client *b = (const dlock_client *)other;
    return a->seat == b->seat ? strcmp(a->owner, b->owner)
                              : ((uint32_t)a->seat < (uint32_t)b->seat ? -1 : 1);
}

/* Reads the reply of clients.lua. */
static void dlocki_clients_read(dlocki_lister *lister, dlock_listing *listing, bool is_shared)
{
    const char *reply = lister->search.reply;
    const int64_t fence = (int64_t)listing->info.fence;
    dlocki_part rest = {reply, reply + strlen(reply)};
    while (rest.from < rest.to) {
        dlocki_part line = dlocki_part_next(&rest, '\n');
        const char letter = *dlocki_part_next(&line, ' ').from;
        int64_t now_us = 0;
        if (letter == 't' && dlocki_number(line, DLOCKI_NUMBER_MAX, &now_us) && now_us > 0 &&
            listing->info.held && !listing->info.foreign && fence >= DLOCKI_FENCE_MIN) {
            listing->held_ms = dlocki_most(0, now_us - fence) / 1000;
        } else if (letter == 's' && is_shared && listing->holder_count < DLOCK_LISTED_MAX) {
            listing->holder_count +=
                dlocki_client_read(line, false, &lister->holders[listing->holder_count]);
        } else if (letter == 'w' && listing->waiter_count < DLOCK_LISTED_MAX) {
            listing->waiter_count +=
                dlocki_client_read(line, true, &lister->waiters[listing->waiter_count]);
        }
    }
    qsort(lister->holders, listing->holder_count, sizeof *lister->holders, dlocki_seat_compare);
}

static void dlocki_holder_add(dlock_listing *listing, dlock_client *holder)
{
    dlock_info *info = &listing->info;
    if (info->foreign) {   /* it may be data, or a secret */
        memset(info->owner, 0, sizeof info->owner);
    }
    memset(holder, 0, sizeof *holder);
    holder->remaining_ms = info->remaining_ms;
    holder->waited_ms = -1;
    memcpy(holder->owner, info->owner, DLOCKI_OWNER_LENGTH);
    memcpy(holder->label, info->label, sizeof holder->label);
    holder->finished = info->finished;
    listing->holder_count = 1;
}

/* Adds the holders and waiters to a listing that has its `info`. */
static bool dlocki_clients_add(dlocki_lister *lister, const dlocki_found_key *key,
                               dlock_listing *listing)
{
    dlocki_search *search = &lister->search;
    const dlock_info *info = &listing->info;
    bool is_shared = info->held && !info->foreign && info->owner[0] == 0;
    bool is_read = false;
    size_t i;
    while (!is_read) {
        dlocki_query query = DLOCK_INIT;
        query.command = "EVAL";
        query.script = DLOCKI_SCRIPT_CLIENTS;
        query.server = search->stores.enough > 0 ? search->stores.numbers[0] : 0;
        is_read = dlocki_search_ask(search, &query, key);
        if (!is_read && !dlocki_server_drop(search, 0)) {
            return false;
        }
    }
    if (info->held && !is_shared) {
        dlocki_holder_add(listing, lister->holders);
    }
    dlocki_clients_read(lister, listing, is_shared);
    if (!lister->has_names && listing->holder_count + listing->waiter_count > 0) {
        dlocki_names_read(lister, lister->is_whole ? NULL : key);
    }
    for (i = 0; i < listing->holder_count; i++) {
        dlocki_client_name(lister->names, &lister->holders[i]);
    }
    for (i = 0; i < listing->waiter_count; i++) {
        dlocki_client_name(lister->names, &lister->waiters[i]);
    }
    return true;
}

/* Since the search, a lock may have been released, and its key may even hold data. */
static bool dlocki_keys_describe(dlocki_lister *lister)
{
    dlocki_search *search = &lister->search;
    size_t i;
    for (i = 0; i < search->key_count; i++) {
        const dlocki_found_key *key = &search->keys[i];
        dlock_listing listing = {key->bytes,      key->length, DLOCK_INIT,      -1,
                                 lister->holders, 0,           lister->waiters, 0};
        const dlock_info *info = &listing.info;
        int cause = DLOCKI_CAUSE_NONE;
        if (i > 0 && dlocki_found_compare(key - 1, key) == 0) {
            continue;
        }
        (void)dlocki_inspect(search->factory, key->bytes, key->length, -1, &listing.info,
                             &search->why, &cause);
        if (lister->is_whole &&
            (search->why.code == DLOCK_OK
                 ? !info->held || (info->foreign && info->waiters == 0)
                 : search->why.code == DLOCK_REFUSED && cause == DLOCKI_CAUSE_OTHER_TYPE)) {
            continue;
        }
        if (search->why.code != DLOCK_OK || !dlocki_clients_add(lister, key, &listing)) {
            return false;
        }
        if (!search->audience->each(&listing, search->audience->user)) {
            break;
        }
    }
    return true;
}

static bool dlocki_lister_run(dlocki_lister *lister, const char *text)
{
    dlocki_search *search = &lister->search;
    dlocki_found_key given = DLOCK_INIT;
    dlocki_found_key *key;
    given.length = strlen(text);
    memcpy(given.bytes, text, given.length);
    if (!dlocki_servers_find(search, lister->is_whole)) {
        return false;
    }
    if (lister->is_whole) {
        return dlocki_keys_find(search, &given) && dlocki_keys_describe(lister);
    }
    key = dlocki_key_add(search);
    if (key != NULL) {
        *key = given;
    }
    return key != NULL && dlocki_keys_describe(lister);
}

/* `text` is a pattern if `is_whole`, and else one key. The whole listing counts as one call, so
 * that dlock_close waits for it, and so that a callback's dlock_close is deferred until its end. */
static bool dlocki_list_locks(dlock_factory *factory, const char *text, bool is_whole,
                              const dlocki_audience *audience, dlock_error *error)
{
    const char *fault = dlocki_factory_fault(factory);
    dlocki_lister *lister;
    dlocki_use use;
    bool answer;
    text = text != NULL ? text : "*";
    if (fault != NULL || audience->each == NULL) {
        return dlocki_say_argument(error, fault != NULL ? fault : "The callback is NULL.");
    }
    if (text[0] == 0 || strnlen(text, DLOCK_KEY_MAX + 1) > DLOCK_KEY_MAX) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0, "The %s is empty or longer than %d bytes.",
                          is_whole ? "pattern" : "key", DLOCK_KEY_MAX);
    }
    dlocki_factory_lock(factory);
    dlocki_use_begin(factory, &use);
    dlocki_factory_unlock(factory);
    lister = (dlocki_lister *)dlocki_allocate(factory, sizeof *lister);
    answer = lister != NULL || dlocki_say_memory(error);
    if (lister != NULL) {
        lister->search.factory = factory;
        lister->search.audience = audience;
        lister->is_whole = is_whole;
        answer = dlocki_lister_run(lister, text);
        if (answer) {
            dlocki_say_ok(&lister->search.why);
        }
        if (error != NULL) {
            *error = lister->search.why;
        }
        dlocki_deallocate(factory, lister->search.keys, 0);
        dlocki_deallocate(factory, lister, sizeof *lister);
    }
    dlocki_factory_lock(factory);
    (void)dlocki_use_end(factory, &use);
    return answer;
}

DLOCK_DEF bool dlock_list(dlock_factory *factory, const char *pattern, dlock_each *each, void *user,
                          dlock_error *error)
{
    const dlocki_audience audience = {each, NULL, user};
    return dlocki_list_locks(factory, pattern, true, &audience, error);
}
