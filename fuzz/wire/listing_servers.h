/* The servers of fuzz/wire/listing_model.h. Each has its own copy of some locks, and may have a
 * flaw. */
#ifndef FUZZ_LISTING_SERVERS_H
#define FUZZ_LISTING_SERVERS_H

#include "fuzz/shared/expected.h"
#include "fuzz/wire/mock_servers.h"

enum { STORE_KEYS = 6, STORE_FACTORIES = 2 };

/* In the order of a listing. */
static const char *const store_keys[STORE_KEYS] = {"a", "aa", "ab", "b", "b0", "c"};

#define STORE_NOW_US INT64_C(1700000009000000)

enum store_holder {
    STORE_FREE = -1,   /* 0 and 1 are factories */
    STORE_FOREIGN = STORE_FACTORIES,
    STORE_EMPTY,       /* another library's lock, whose value is "" */
    STORE_HOLDERS
};

enum store_flaw {
    STORE_HEALTHY,
    STORE_FLUSHED,           /* its id changes during the probes, which is no sign of shards */
    STORE_DENIES_PROBES,
    STORE_DENIES_CLIENTS,    /* it can be searched, but describes no lock */
    STORE_DENIES_SCAN,       /* from here on, it cannot be searched       */
    STORE_FAILS_PROBES,
    STORE_SHARDED_BY_KEY,    /* one probe's key is on another shard       */
    STORE_SHARDED_IN_TURN,   /* every second command without a key is     */
    STORE_DOWN,
    STORE_FLAWS
};

struct store_lock {
    int holder;
    bool has_label;
    int64_t lease_ms;   /* -1: it never expires */
    int64_t fence;
    int64_t waiters;
};

struct store {
    enum store_flaw flaw;
    bool gives_names;
    int page;          /* the number of keys that one SCAN covers */
    int odd_probe;     /* the one that its flaw concerns          */
    int probes;        /* the number that it has seen             */
    int keyless_probes;
    struct store_lock locks[STORE_KEYS];
};

struct stores {
    struct mock mock;
    int count;
    struct store all[MOCK_ADDRESSES];
    bool was_found[STORE_KEYS];   /* by a SCAN on any server */
};

/* In a quorum, only the first half of an owner is the same on all servers. */
static inline void store_owner_write(char owner[40], int holder, int server)
{
    if (holder >= 0 && holder < STORE_FACTORIES) {
        snprintf(owner, 40, "dl1-%016d%016d", holder, server);
    } else {
        snprintf(owner, 40, "%s", holder == STORE_FOREIGN ? "other" : "");
    }
}

static inline const struct store_lock *store_lock_of(const struct store *store,
                                                     const struct fuzz_reply *words)
{
    int key = 0;
    while (!fuzz_word_is(words, 3, store_keys[key])) {
        FUZZ_CHECK(++key < STORE_KEYS);
    }
    return &store->locks[key];
}

/* The last two words of the script's argument are the number of probes and the cursor. */
static inline void store_scan(struct stores *stores, struct mock_link *link,
                              const struct fuzz_reply *words)
{
    const struct store *store = &stores->all[link->address];
    struct fuzz_input argument = {(const uint8_t *)words->texts[4], words->lengths[4]};
    for (int i = 0; i < 4; i++) {
        (void)fuzz_until(&argument, ' ');
    }
    const int64_t probes = expected_number(fuzz_until(&argument, ' '), DLOCKI_SHARD_PROBES);
    const int64_t from = expected_number(argument, STORE_KEYS - 1);
    const int64_t to = dlocki_least(from + store->page, STORE_KEYS);
    FUZZ_CHECK(probes >= 0 && from >= 0);

    struct draft lines;
    lines.length = 0;
    draft_add(&lines, "%c", to < STORE_KEYS ? (char)('0' + to) : 'x');
    for (int64_t key = to - 1; key >= from; key--) {
        if (store->locks[key].holder != STORE_FREE) {
            stores->was_found[key] = true;
            draft_add(&lines, "|k%s", store_keys[key]);
        }
    }
    for (int i = 0; i < probes; i++) {
        draft_add(&lines, "|p%d", i);
    }
    mock_reply(&stores->mock, link, "[%s]", lines.text);
}

static inline void store_probe(struct stores *stores, struct mock_link *link,
                               const struct fuzz_reply *words)
{
    struct store *store = &stores->all[link->address];
    const bool has_key = fuzz_word_is(words, 2, "1");
    const bool is_odd_key = has_key && words->texts[3][0] == '0' + store->odd_probe;
    const bool is_late = store->probes++ > store->odd_probe;
    const bool is_second = !has_key && store->keyless_probes++ == store->odd_probe % 2;

    if (store->flaw == STORE_DENIES_PROBES) {
        mock_reply(&stores->mock, link, "-NOPERM no");
    } else if (store->flaw == STORE_FAILS_PROBES && is_odd_key) {
        mock_reply(&stores->mock, link, "-LOADING");
    } else {
        const bool differs = (store->flaw == STORE_FLUSHED && is_late) ||
                             (store->flaw == STORE_SHARDED_BY_KEY && is_odd_key) ||
                             (store->flaw == STORE_SHARDED_IN_TURN && is_second);
        mock_reply(&stores->mock, link, "[shard%d-%d]", link->address, differs);
    }
}

/* Replies to inspect.lua, or to clients.lua. */
static inline void store_describe(struct stores *stores, struct mock_link *link,
                                  const struct fuzz_reply *words, bool is_inspect)
{
    const struct store *store = &stores->all[link->address];
    const struct store_lock *lock = store_lock_of(store, words);
    const bool is_held = lock->holder != STORE_FREE;
    const int64_t lease_ms = is_held ? lock->lease_ms : -2;
    const char *label = lock->has_label ? "job" : "";
    char owner[40];
    store_owner_write(owner, lock->holder, link->address);

    if (is_inspect) {
        mock_reply(&stores->mock, link, "[:%" PRId64 "|:%" PRId64 "|:%" PRId64 "|%s|%s]", lease_ms,
                   lock->fence, lock->waiters, owner, label);
    } else if (store->flaw == STORE_DENIES_CLIENTS) {
        mock_reply(&stores->mock, link, "-NOPERM no");
    } else {
        mock_reply(&stores->mock, link,
                   "[%" PRId64 " %" PRId64 " %" PRId64 " %d %" PRId64 " 1 %s %s]", lease_ms + 2,
                   lock->fence, lock->waiters, is_held, STORE_NOW_US,
                   lock->holder >= STORE_FOREIGN ? "?" : owner, label);
    }
}

static void store_serve(struct mock *mock, struct mock_link *link, const struct fuzz_reply *words,
                        char letter)
{
    struct stores *stores = (struct stores *)(void *)mock;
    const struct store *store = &stores->all[link->address];

    if (letter == 's' && store->flaw == STORE_DENIES_SCAN) {
        mock_reply(mock, link, "[denied]");
    } else if (letter == 's') {
        store_scan(stores, link, words);
    } else if (letter == 'h') {
        store_probe(stores, link, words);
    } else if (letter == 'i' || letter == 'c') {
        store_describe(stores, link, words, letter == 'i');
    } else if (letter == 'L' && store->gives_names) {
        mock_reply(mock, link, "id=1 name=dlock:%016d:h:1:f0^id=2 name=dlock:%016d:h:1:f1^", 0, 1);
    } else if (letter == 'I') {
        mock_reply(mock, link, "run_id:%d%039d~uptime_in_seconds:9000~", link->address, 0);
    } else if (letter == 'H') {
        mock_reply(mock, link, "[mode|standalone|role|master]");
    } else {
        mock_reply(mock, link, "%s", letter == 'P' ? "+PONG" : "-NOPERM no");
    }
}

/* --- random servers */

static inline struct store_lock store_lock_draw(int holder)
{
    struct store_lock lock = {.holder = holder};
    lock.has_label = holder >= 0 && holder < STORE_FACTORIES && dice_one_in(2);
    lock.lease_ms = DICE_NUMBER(-1, 0, 1, 5000, 7000, 9000);
    lock.fence = dice_one_in(8) ? 0 : STORE_NOW_US - 1000 * (int64_t)dice(4);
    lock.waiters = DICE_NUMBER(0, 0, 0, 1, 2);
    return lock;
}

static inline void store_draw(struct stores *stores, int server)
{
    struct store *store = &stores->all[server];
    store->flaw = dice_one_in(2) ? STORE_HEALTHY : (enum store_flaw)dice(STORE_FLAWS);
    store->gives_names = !dice_one_in(3);
    store->page = (int)DICE_NUMBER(1, 4, STORE_KEYS, STORE_KEYS);
    store->odd_probe = dice(DLOCKI_SHARD_PROBES);

    if (dice_one_in(8)) {
        store->flaw = STORE_DOWN;
    }
    if (store->flaw == STORE_DOWN) {
        stores->mock.ports[server] = dice_one_in(4) ? MOCK_SILENT : MOCK_REFUSING;
    }
}

/* The servers agree on a lock more often than by chance. */
static inline void stores_draw(struct stores *stores, int count)
{
    stores->count = count;
    stores->mock.serve = store_serve;
    for (int server = 0; server < count; server++) {
        store_draw(stores, server);
    }

    for (int key = 0; key < STORE_KEYS; key++) {
        const int usual = (int)DICE_NUMBER(STORE_FREE, 0, 0, 1, STORE_FOREIGN);
        for (int server = 0; server < count; server++) {
            const int holder = dice_one_in(3) ? dice(STORE_HOLDERS + 1) - 1 : usual;
            stores->all[server].locks[key] = store_lock_draw(holder);
        }
    }
}

#endif /* FUZZ_LISTING_SERVERS_H */
