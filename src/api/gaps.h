/* What a search may have missed: the other shards behind a proxy, and keys that the ACL hides. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "api/rounds.h"
#include "api/search.h"

/* This does not compile if a round has no room for the steps of dlocki_shards_ask. */
typedef char dlocki_shards_fit[DLOCKI_SHARD_PROBES + 3 <= DLOCKI_STEP_ALONE ? 1 : -1];

/* Adds shard.lua to the round. Unless `has_key`, a proxy routes it as it routes a search. */
static void dlocki_shard_ask(dlocki_search *search, size_t at, int server,
                             const dlocki_found_key *probe, bool has_key)
{
    dlocki_query query = dlocki_word_query(search, at, server, "EVAL");
    query.script = DLOCKI_SCRIPT_SHARD;
    query.by_key = has_key;
    dlocki_step_add(&search->round, at, &query, probe->bytes, probe->length);
}

/* Runs a round that begins and ends with the same probe, and returns the number of its steps. Two
 * have no key, because a proxy may send such commands to its shards in turn. */
static size_t dlocki_shards_ask(dlocki_search *search, int server)
{
    size_t count = 0;
    for (size_t i = 0; i < search->probe_count; i++) {
        dlocki_shard_ask(search, count++, server, &search->probes[i], true);
    }
    dlocki_shard_ask(search, count++, server, search->probes, false);
    dlocki_shard_ask(search, count++, server, search->probes, false);
    dlocki_shard_ask(search, count++, server, search->probes, true);

    dlocki_round_run(&search->round);
    return count;
}

/* False: this server is several shards, or has failed. */
static bool dlocki_shards_compare(dlocki_search *search, int server)
{
    const size_t count = dlocki_shards_ask(search, server);
    const char *first = search->words[0];
    bool are_several = false;

    for (size_t at = 0; at < count; at++) {
        if (!dlocki_step_result(&search->round, at, &search->why)) {
            return dlocki_command_result(search, at);
        }
        are_several = are_several || strcmp(first, search->words[at]) != 0;
    }

    /* A restart or SCRIPT FLUSH during the round changes the replies too. */
    const bool is_steady = strcmp(first, search->words[count - 1]) == 0;
    if (are_several && is_steady) {
        return dlocki_say(&search->why, DLOCK_REFUSED, 0,
                          "A proxy spreads the keys over several shards, and a listing would show "
                          "only one. List each shard at its own address, or ask for a single key.");
    }
    return true;
}

static bool dlocki_shards_check(dlocki_search *search)
{
    if (search->probe_count == 0) {
        return true;
    }

    for (int place = search->stores.count - 1; place >= 0; place--) {   /* a drop moves the last */
        /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): it assumes a count of INT_MIN */
        const bool is_one = dlocki_shards_compare(search, search->stores.numbers[place]);
        if (!dlocki_search_goes_on(search) || (!is_one && !dlocki_server_drop(search, place))) {
            return false;
        }
    }
    return true;
}

static const char dlocki_says_hidden[] =
    "The server's ACL denies this user requested keys, so locks may be missing. For keys that "
    "begin with P, a listing needs ~P* ~{P* +eval +getrange +pttl.";

/* Call after a search. An empty listing of denied keys would look as if all locks were free. */
static bool dlocki_gaps_check(dlocki_search *search)
{
    if (search->hides == DLOCKI_LUA_HIDES_REQUESTED && search->key_count == 0) {
        return dlocki_say(&search->why, DLOCK_REFUSED, 0, "%s", dlocki_says_hidden);
    }
    return dlocki_shards_check(search);
}

/* Adds a warning to the result of a listing that has succeeded. */
static void dlocki_gaps_mention(dlocki_search *search)
{
    const bool may_be_blind = search->hides == DLOCKI_LUA_HIDES_MAYBE && search->key_count == 0;
    if (search->hides == DLOCKI_LUA_HIDES_REQUESTED || may_be_blind) {
        dlocki_append(&search->why, "%s", dlocki_says_hidden);
    }
}
