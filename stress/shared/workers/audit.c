#include "stress/shared/workers/audit.h"

#include "stress/shared/workers/routes.h"

#include <stdio.h>
#include <string.h>

enum {
    SERVERS_MAX = 9,
    TIMEOUT_MS = 50,       /* one stopped server must not stop the holders           */
    RETRY_MS = 500,
    FACTORY_LENGTH = 20,   /* of the part of an owner that names its factory         */
    WHY_MAX = 256,
    ADDRESS_MAX = 32,
    UNKNOWN = -1           /* also the reply of PTTL for a key without an expiry     */
};

/* Both reply with the milliseconds that are left, and 0 if the lock is not held. */
static const char exclusive_script[] =
    "local holder = redis.call('GET', KEYS[1]) or '' "
    "if string.sub(holder, 1, #ARGV[1]) ~= ARGV[1] then return 0 end "
    "return redis.call('PTTL', KEYS[1])";

static const char shared_script[] =
    "local ends, now = -(redis.call('ZSCORE', KEYS[3], ARGV[1]) or 0), redis.call('TIME') "
    "local left = math.ceil((ends - now[1] * 1000000 - now[2]) / 1000) "
    "local key_left = redis.call('PTTL', KEYS[1]) "
    "return math.max(0, key_left == -1 and left or math.min(left, key_left))";

/* Replies with 1 if an owner that begins with ARGV[1] holds the lock, shares it, or is queued. The
 * list of sharers counts only while the lock is shared, and may have some whose leases are over. */
static const char remains_script[] =
    "local function is_ours(text) return string.sub(text, 1, #ARGV[1]) == ARGV[1] end "
    "local holder, now = redis.call('GET', KEYS[1]) or '', redis.call('TIME') "
    "local names = redis.call('ZRANGE', KEYS[2], 0, -1) "
    "if string.find(holder, '^dl1%-0000000000000000') then "
    "local ended = '-' .. now[1] .. string.format('%06d', now[2]) "
    "for _, name in ipairs(redis.call('ZRANGEBYSCORE', KEYS[3], '-inf', ended)) do "
    "table.insert(names, name) end end "
    "for _, name in ipairs(names) do if is_ours(name) then return 1 end end "
    "return is_ours(holder) and 1 or 0";

/* Runs a script with the keys and arguments of an extend for 1 ms. An exclusive holder names only
 * the lock, which works while its slot moves. */
static redisReply *run_script(redisContext *link, const struct work *work,
                              const struct claim *claim, const char *script)
{
    char name[WORKER_KEY_MAX];
    char lock[LINK_KEY_MAX];
    char queue[LINK_KEY_MAX];
    char fence[LINK_KEY_MAX];
    if (link == NULL) {
        return NULL;
    }

    worker_key(work, claim->key, name);
    link_key(work->url_prefix, name, NULL, lock);
    if (!claim->is_shared) {
        return redisCommand(link, "EVAL %s 1 %s %s 1", script, lock, claim->owner);
    }

    link_key(work->url_prefix, name, "queue", queue);
    link_key(work->url_prefix, name, "fence", fence);
    return redisCommand(link, "EVAL %s 3 %s %s %s %s 1", script, lock, queue, fence, claim->owner);
}

static int64_t number_in(const redisReply *reply)
{
    return reply != NULL && reply->type == REDIS_REPLY_INTEGER ? reply->integer : UNKNOWN;
}

/* Uses a new connection. An importer has got the lock ahead of its slot. */
static int64_t ask_at(const struct work *work, const struct claim *claim, const char *script,
                      const char *address, bool is_importer)
{
    redisContext *link = link_open_at(work->url, address, TIMEOUT_MS);
    if (link == NULL) {
        return UNKNOWN;
    }

    if (is_importer) {
        freeReplyObject(redisCommand(link, "ASKING"));
    }
    redisReply *reply = run_script(link, work, claim, script);
    int64_t number = number_in(reply);

    freeReplyObject(reply);
    redisFree(link);
    return number;
}

/* Follows one MOVED, and one ASK. */
static int64_t ask_master(const struct work *work, const struct claim *claim, const char *script)
{
    int64_t number = UNKNOWN;
    bool asks = true;
    for (int tries = 0; asks && tries < 2; tries++) {
        uint64_t unused;
        redisReply *reply = run_script(route_link(work, claim->key), work, claim, script);
        if (reply_has_code(reply, "ASK ")) {
            number = ask_at(work, claim, script, strrchr(reply->str, ' ') + 1, true);
            freeReplyObject(reply);
            break;
        }

        number = number_in(reply);
        asks = reply_has_code(reply, "MOVED ");
        (void)route_read(claim->key, reply, &unused);
    }
    return number;
}

static int64_t ask_in_quorum(const struct work *work, const struct claim *claim, const char *script,
                             int nth)
{
    static redisContext *links[SERVERS_MAX];
    static int64_t retry_at[SERVERS_MAX];
    char why[WHY_MAX];
    if (now_us() < retry_at[nth]) {
        return UNKNOWN;
    }

    if (links[nth] == NULL) {
        links[nth] = link_open_nth(work->url, nth, TIMEOUT_MS, why, sizeof why);
    }
    redisReply *reply = run_script(links[nth], work, claim, script);
    if (reply == NULL) {
        redisFree(links[nth]);
        links[nth] = NULL;
        retry_at[nth] = now_us() + RETRY_MS * INT64_C(1000);
    }

    int64_t number = number_in(reply);
    freeReplyObject(reply);
    return number;
}

static int64_t end_after(int64_t left_ms)
{
    return left_ms == UNKNOWN ? INT64_MAX : now_us() + (left_ms + 1) * 1000;
}

static struct stored stored_for(int64_t left_ms)
{
    return (struct stored){left_ms, end_after(left_ms)};
}

/* Adds a value to `count` others, of which the largest is first. */
static void insert_sorted(int64_t *values, int count, int64_t value)
{
    int at = count;
    for (; at > 0 && values[at - 1] < value; at--) {
        values[at] = values[at - 1];
    }
    values[at] = value;
}

/* Each server may store another owner of the holder's factory. */
static struct stored ask_majority(const struct work *work, const struct claim *claim)
{
    char factory[FACTORY_LENGTH + 1];
    (void)snprintf(factory, sizeof factory, "%.*s", FACTORY_LENGTH, claim->owner);
    const struct claim any_owner = {.key = claim->key, .owner = factory};

    int64_t rests[SERVERS_MAX] = {0};
    int64_t ends[SERVERS_MAX] = {0};
    int count = link_servers(work->url);
    for (int nth = 0; nth < count; nth++) {
        int64_t left_ms = ask_in_quorum(work, &any_owner, exclusive_script, nth);
        insert_sorted(rests, nth, left_ms);
        insert_sorted(ends, nth, end_after(left_ms));
    }
    return (struct stored){rests[count / 2], ends[count / 2]};
}

/* Do our connections lead to the servers that must store the lock? Among the user's servers, the
 * master can change at any time. */
static bool can_ask(const struct work *work, int64_t settled_at)
{
    static int64_t known;
    if (settled_at != known) {
        known = settled_at;
        routes_forget();
    }

    bool knows_servers = (work->traits & TRAIT_AUDITS) != 0 || (work->mixed && work->one_server);
    return knows_servers && now_us() >= settled_at;
}

/* The sentinels do not name this master yet. */
static int64_t ask_promoted(const struct work *work, const struct claim *claim, const char *script)
{
    char address[ADDRESS_MAX];
    int port = atomic_load(&work->witness->promoted_port);
    (void)snprintf(address, sizeof address, "127.0.0.1:%d", port);

    int64_t number = ask_at(work, claim, script, address, false);
    return now_us() < atomic_load(&work->witness->promoted_until) ? number : UNKNOWN;
}

struct stored audit_lease(const struct work *work, const struct claim *claim)
{
    const char *script = claim->is_shared ? shared_script : exclusive_script;
    if (now_us() < atomic_load(&work->witness->promoted_until)) {
        /* It may have missed a request that shortened the lease. */
        return (struct stored){UNKNOWN, end_after(ask_promoted(work, claim, script))};
    }

    int64_t settled_at = atomic_load(&work->witness->settled_at);
    if (!can_ask(work, settled_at)) {
        return stored_for(UNKNOWN);
    }

    struct stored stored;
    if ((work->traits & TRAIT_QUORUM) != 0) {
        stored = ask_majority(work, claim);
    } else {
        stored = stored_for(ask_master(work, claim, script));
    }

    bool has_stayed_settled = atomic_load(&work->witness->settled_at) == settled_at;
    return has_stayed_settled ? stored : stored_for(UNKNOWN);
}

static int64_t remains_in_quorum(const struct work *work, const struct claim *claim)
{
    int64_t found = 0;
    for (int nth = 0; nth < link_servers(work->url) && found == 0; nth++) {
        found = ask_in_quorum(work, claim, remains_script, nth);
    }
    return found;
}

enum remains audit_remains(const struct work *work, int key, const char *owner)
{
    const struct claim any_owner = {.key = key, .owner = owner, .is_shared = true};
    int64_t settled_at = atomic_load(&work->witness->settled_at);
    if (!can_ask(work, settled_at)) {
        return REMAINS_UNKNOWN;
    }

    int64_t found = (work->traits & TRAIT_QUORUM) != 0
                        ? remains_in_quorum(work, &any_owner)
                        : ask_master(work, &any_owner, remains_script);
    if (found == UNKNOWN || atomic_load(&work->witness->settled_at) != settled_at) {
        return REMAINS_UNKNOWN;
    }
    return found == 0 ? REMAINS_NONE : REMAINS_SOME;
}

enum remains audit_factory_remains(const struct work *work, int key, const char *owner)
{
    char factory[FACTORY_LENGTH + 1];
    (void)snprintf(factory, sizeof factory, "%.*s", FACTORY_LENGTH, owner);
    return audit_remains(work, key, factory);
}

bool audit_send_stale_extend(const struct work *work, const struct claim *claim)
{
    const char *script = link_extend_script(claim->is_shared);
    bool is_wanted = (work->traits & TRAIT_AUDITS) != 0;
    if (!is_wanted || !can_ask(work, atomic_load(&work->witness->settled_at))) {
        return false;
    }
    if ((work->traits & TRAIT_QUORUM) == 0) {
        return ask_master(work, claim, script) == 1;
    }

    int accepted = 0;
    for (int nth = 0; nth < link_servers(work->url); nth++) {
        accepted += ask_in_quorum(work, claim, script, nth) == 1;
    }
    return accepted > 0;
}
