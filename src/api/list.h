/* dlock_list: describes each lock that a search has found. */
#pragma once
#include "base/config.h"
#include "base/scan.h"
#include "base/errors.h"
#include "protocol/clients.h"
#include "api/rounds.h"
#include "api/search.h"
#include "api/gaps.h"

typedef struct dlocki_lister {
    dlocki_search search;
    bool is_whole;      /* it has searched all servers, and is not about one key */
    bool has_names;
    bool has_all_names; /* so a holder without a name has disconnected */
    bool has_ended;     /* `each` wants no more locks */
    char argument[32];  /* of clients.lua */
    dlock_client holders[DLOCK_LISTED_MAX];
    dlock_client waiters[DLOCK_LISTED_MAX];
    char names[DLOCKI_NAMES_MAX];
} dlocki_lister;

static dlocki_query dlocki_names_query(int server, char *bytes, size_t size)
{
    dlocki_query query = dlocki_query_for("CLIENT LIST", server, bytes, size);
    query.by_key = true;
    query.is_single = true;
    query.reply.sift = dlocki_names_sift;
    return query;
}

/* Collects the names of the servers' connections. A listing works without them. */
static void dlocki_names_read(dlocki_lister *lister, const dlocki_found_key *key)
{
    dlocki_search *search = &lister->search;
    size_t length = 0;

    lister->has_all_names = search->stores.enough == 0;   /* a quorum's client may lack a server */
    for (int i = 0; i < search->stores.count && length + 1 < sizeof lister->names; i++) {
        dlocki_query query = dlocki_names_query(search->stores.numbers[i], lister->names + length,
                                                sizeof lister->names - length);
        dlocki_step_add(&search->round, DLOCKI_STEP_ALONE, &query, key->bytes, key->length);
        dlocki_round_run(&search->round);

        dlocki_part names = dlocki_part_of(query.reply.bytes);
        const bool is_whole = dlocki_strip(&names, "", " =\n");
        lister->has_all_names = lister->has_all_names && is_whole;
        length += dlocki_length(names);
        lister->names[length] = 0;
        if (length > 0 && search->stores.enough > 0) {
            break;   /* its clients are connected to all servers */
        }
    }

    lister->has_names = true;
}

/* CLIENT LIST blocks a server with many clients, so it runs only once a name will be shown. */
static void dlocki_names_add(dlocki_lister *lister, const dlocki_found_key *key, const char *reply,
                             const dlock_listing *listing)
{
    const dlocki_audience *audience = lister->search.audience;
    const dlock_factory *factory = lister->search.round.factory;
    const size_t foreign_count = listing->info.foreign ? 1 : 0;
    const bool has_dlock_clients = listing->holder_count + listing->waiter_count > foreign_count;
    if (!lister->has_names && has_dlock_clients &&
        (audience->shows_names == NULL || audience->shows_names(listing))) {
        dlocki_names_read(lister, key);
    }
    if (!dlocki_life_is_ours(lister->search.round.life)) {
        return;   /* a callback has forked meanwhile, and this child may have freed the factory */
    }

    for (size_t i = 0; i < listing->holder_count; i++) {
        dlock_client *holder = &lister->holders[i];
        const char *id = dlocki_client_factory(reply, holder);
        dlocki_client_name(lister->names, id, holder);

        const bool is_unheard = strstr(reply, "\nu") != NULL && strncmp(id, factory->id, 16) != 0;
        holder->dead = is_unheard && lister->has_all_names && holder->name[0] == 0;
    }
    for (size_t i = 0; i < listing->waiter_count; i++) {
        dlocki_client_name(lister->names, lister->waiters[i].owner + 4, &lister->waiters[i]);
    }
}

/* Seats come first; a reader's is -1. */
static int dlocki_seat_compare(const void *one, const void *other)
{
    const dlock_client *a = (const dlock_client *)one;
    const dlock_client *b = (const dlock_client *)other;

    if (a->seat == b->seat) {
        return strcmp(a->owner, b->owner);
    }
    return (uint32_t)a->seat < (uint32_t)b->seat ? -1 : 1;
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

/* The server's time in microseconds at which the lock was granted; 0 = unknown. */
static int64_t dlocki_granted_us(const dlock_info *info)
{
    const int64_t fence = (int64_t)info->fence;
    const bool is_a_time = info->held && !info->foreign && fence >= DLOCKI_FENCE_MIN;
    return is_a_time ? fence : 0;
}

/* Adds the clients in the lines of clients.lua to a listing that has its `info`. */
static void dlocki_clients_read(dlocki_lister *lister, dlocki_part rest, int64_t now_us,
                                dlock_listing *listing)
{
    const dlock_info *info = &listing->info;
    const int64_t granted_us = dlocki_granted_us(info);
    if (now_us > 0 && granted_us != 0) {
        listing->held_ms = dlocki_most(0, now_us - granted_us) / 1000;
    }

    bool is_shared = info->held && !info->foreign && info->owner[0] == 0;
    if (info->held && !is_shared) {
        dlocki_holder_add(listing, lister->holders);
    }

    while (rest.from < rest.to) {
        dlocki_part line = dlocki_part_next(&rest, '\n');
        const char letter = *dlocki_part_next(&line, ' ').from;
        if (letter == 's' && is_shared && listing->holder_count < DLOCK_LISTED_MAX) {
            listing->holder_count +=
                dlocki_client_read(line, false, &lister->holders[listing->holder_count]);
        } else if (letter == 'w' && listing->waiter_count < DLOCK_LISTED_MAX) {
            listing->waiter_count +=
                dlocki_client_read(line, true, &lister->waiters[listing->waiter_count]);
        }
    }

    qsort(lister->holders, listing->holder_count, sizeof *lister->holders, dlocki_seat_compare);
}

/* Adds clients.lua to the round. Its reply gets the `share` number `at` of the room. A single
 * request gets all that is left after the shares. */
static void dlocki_clients_ask(dlocki_lister *lister, size_t at, size_t share,
                               const dlocki_found_key *key)
{
    dlocki_search *search = &lister->search;
    const int server = search->stores.enough > 0 ? search->stores.numbers[0] : 0;
    const size_t rest = sizeof search->replies - at * share;
    const size_t size = at < DLOCKI_STEP_ALONE ? share : rest;

    dlocki_query query = dlocki_query_for("EVAL", server, search->replies + at * share, size);
    query.script = DLOCKI_SCRIPT_CLIENTS;
    query.argument = lister->argument;
    query.by_key = true;
    dlocki_step_add(&search->round, at, &query, key->bytes, key->length);
}

/* Splits the reply of clients.lua in step `at` into its heading and the rest. A reply that did not
 * fit is requested again. In a quorum, one server may hold other data; it then shows no clients. */
static bool dlocki_clients_fetch(dlocki_lister *lister, const dlocki_found_key *key, size_t at,
                                 dlocki_heading *heading, dlocki_part *rest)
{
    dlocki_search *search = &lister->search;
    dlocki_round *round = &search->round;
    if (dlocki_step_is_cut(&round->steps[at])) {
        at = DLOCKI_STEP_ALONE;
        dlocki_clients_ask(lister, at, DLOCKI_SHARE_BYTES, key);
        dlocki_round_run(round);
    }

    if (!dlocki_step_result(round, at, &search->why)) {
        const bool is_quorum = search->stores.enough > 0;
        return is_quorum && dlocki_step_cause(round, at) == DLOCKI_CAUSE_OTHER_TYPE;
    }

    rest->from = round->steps[at].query.reply.bytes;
    rest->to = rest->from + round->steps[at].query.reply.length;
    if (!dlocki_heading_read(rest, heading)) {
        return dlocki_say(&search->why, DLOCK_PROTOCOL, 0, "The server %s.", dlocki_says_garbage);
    }
    return true;
}

/* Passes the lock of step `at` to the audience. In a quorum, its state is that of the inspect in
 * step `merged`; else both are the same. Since the search, the lock may have been released, and its
 * key may even hold data. */
static bool dlocki_lock_report(dlocki_lister *lister, const dlocki_found_key *key, size_t at,
                               size_t merged)
{
    dlocki_search *search = &lister->search;
    dlocki_round *round = &search->round;
    if (!dlocki_step_result(round, merged, &search->why)) {
        return lister->is_whole && dlocki_step_cause(round, merged) == DLOCKI_CAUSE_OTHER_TYPE;
    }

    dlocki_heading heading = DLOCK_INIT;
    dlocki_part rest = {search->replies, search->replies};
    if (!dlocki_clients_fetch(lister, key, at, &heading, &rest)) {
        return false;
    }

    const bool is_quorum = merged != at;
    const dlock_info *info = is_quorum ? &round->steps[merged].info : &heading.info;
    const bool may_be_data = info->foreign && info->waiters == 0;
    if (lister->is_whole && (!info->held || may_be_data)) {
        return true;
    }

    dlock_listing listing = DLOCK_INIT;
    listing.key = key->bytes;
    listing.key_length = key->length;
    listing.info = *info;
    listing.held_ms = -1;
    listing.holders = lister->holders;
    listing.waiters = lister->waiters;
    dlocki_clients_read(lister, rest, heading.now_us, &listing);
    if (heading.has_names) {
        dlocki_names_add(lister, key, heading.reply, &listing);
    }

    if (!dlocki_search_goes_on(search)) {
        return false;
    }
    lister->has_ended = !search->audience->each(&listing, search->audience->user);
    return true;
}

/* Runs one round about `count` locks. In a quorum each has a second step, the inspect. */
static void dlocki_keys_ask(dlocki_lister *lister, const dlocki_found_key *keys, size_t count,
                            size_t steps)
{
    dlocki_round *round = &lister->search.round;
    const size_t share = DLOCKI_STEP_ALONE / (count * steps) * DLOCKI_SHARE_BYTES;

    for (size_t i = 0; i < count; i++) {
        dlocki_clients_ask(lister, i * steps, share, &keys[i]);
        if (steps > 1) {
            dlocki_step_add(round, i * steps + 1, NULL, keys[i].bytes, keys[i].length);
        }
    }
    dlocki_round_run(round);
}

/* If the quorum's server that describes the clients fails, the next one continues at that lock. */
static bool dlocki_keys_describe(dlocki_lister *lister)
{
    dlocki_search *search = &lister->search;
    dlocki_round *round = &search->round;
    size_t steps = search->stores.enough > 0 ? 2 : 1;   /* for each lock */
    size_t done = 0;

    while (done < search->key_count && !lister->has_ended) {
        if (!dlocki_search_goes_on(search)) {
            return false;
        }

        const dlocki_found_key *keys = &search->keys[done];
        const int64_t left = (int64_t)(search->key_count - done);
        size_t count = (size_t)dlocki_most(1, dlocki_least((int64_t)(round->width / steps), left));
        dlocki_keys_ask(lister, keys, count, steps);

        for (size_t i = 0; i < count && !lister->has_ended; i++, done++) {
            size_t merged = i * steps + steps - 1;
            if (!dlocki_lock_report(lister, &keys[i], i * steps, merged)) {
                const bool lacks_state = round->handles[merged]._result.code != DLOCK_OK;
                if (lacks_state || !dlocki_server_drop(search, 0)) {
                    return false;
                }
                break;
            }
        }
    }
    return true;
}

static bool dlocki_lister_run(dlocki_lister *lister, const char *text)
{
    dlocki_search *search = &lister->search;
    (void)snprintf(lister->argument, sizeof lister->argument, "%d %d",
                   (int)search->audience->first_seat, DLOCK_LISTED_MAX);

    if (lister->is_whole) {
        return dlocki_search_goes_on(search) && dlocki_keys_find(search, text) &&
               dlocki_gaps_check(search) && dlocki_keys_describe(lister);
    }

    dlocki_found_key *key = dlocki_key_add(search);
    if (key == NULL) {
        return false;
    }
    key->length = strlen(text);
    memcpy(key->bytes, text, key->length + 1);
    return dlocki_servers_find(search, false) && dlocki_keys_describe(lister);
}

/* Runs a listing in memory of its own. A forked child may have freed the factory by the end. */
static bool dlocki_listing_perform(dlock_factory *factory, const char *text, bool is_whole,
                                   const dlocki_audience *audience, dlock_error *error)
{
    const dlocki_allocator allocator = {factory->free, factory->user};
    dlocki_lister *lister = (dlocki_lister *)dlocki_allocate(factory, sizeof *lister);
    if (lister == NULL) {
        return dlocki_say_memory(error);
    }
    lister->search.round.factory = factory;
    lister->search.round.life = factory->life;
    lister->search.audience = audience;
    lister->is_whole = is_whole;

    const bool answer = dlocki_lister_run(lister, text);
    if (answer) {
        dlocki_say_ok(&lister->search.why);
        dlocki_gaps_mention(&lister->search);
    }
    if (error != NULL) {
        *error = lister->search.why;
    }

    dlocki_allocator_free(allocator, lister->search.keys, 0);
    dlocki_allocator_free(allocator, lister, sizeof *lister);
    return answer;
}

/* `text` is a pattern if `is_whole`, and else one key. The whole listing counts as one call, so
 * that dlock_close waits for it, and so that a callback's dlock_close is deferred until its end. */
static bool dlocki_list_locks(dlock_factory *factory, const char *text, bool is_whole,
                              const dlocki_audience *audience, dlock_error *error)
{
    const char *fault = dlocki_factory_fault(factory);
    if (fault != NULL) {
        return dlocki_say_argument(error, fault);
    }
    if (audience->each == NULL) {
        return dlocki_say_argument(error, "The callback is NULL.");
    }
    if (text == NULL) {
        text = "*";
    }
    if (!dlocki_length_check(is_whole ? "pattern" : "key", strnlen(text, DLOCK_KEY_MAX + 1),
                             factory->prefix_length, error)) {
        return false;
    }

    dlocki_use use;
    dlocki_factory_lock(factory);
    dlocki_use_begin(factory, &use);
    dlocki_factory_unlock(factory);

    const bool answer = dlocki_listing_perform(factory, text, is_whole, audience, error);

    if (!dlocki_factory_relock(factory, use.life)) {
        (void)dlocki_say_argument(error, DLOCKI_SAYS_FORKED);
        return dlocki_use_drop(&use);
    }
    (void)dlocki_use_end(factory, &use);
    return answer;
}

DLOCK_DEF bool dlock_list(dlock_factory *factory, const char *pattern, dlock_each *each, void *user,
                          dlock_error *error)
{
    dlocki_audience audience = DLOCK_INIT;
    audience.each = each;
    audience.user = user;
    return dlocki_list_locks(factory, pattern, true, &audience, error);
}
