/* A mode of fuzz/wire.c: lists and inspects the locks of one server or of a quorum, and computes
 * from the servers' state what the result must be. Any server may be a proxy with several shards.
 * The input after "#*" is the dice of fuzz/dice.h.
 *
 * A quorum has 3 to 5 servers, whose locks differ. A server may also be down, or deny a command.
 * A listing must have every held lock, or fail. A lock's lease and fence must be those of a
 * majority, and its holder must have the most servers. */
#ifndef FUZZ_LISTING_MODEL_H
#define FUZZ_LISTING_MODEL_H

#include "fuzz/wire/listing_servers.h"

/* What the program does in a callback of the listing. */
enum listing_twist {
    LISTING_PLAIN,
    LISTING_ENDS,       /* `each` returns false     */
    LISTING_CANCELS,    /* `progress` returns false */
    LISTING_STOPS,      /* dlock_stop, in any callback */
    LISTING_FORKS       /* it continues as the child   */
};

struct listing_case {
    struct stores stores;
    dlock_factory *factory;
    enum listing_twist twist;
    int twist_in;    /* the first letter of the callback that stops or forks */
    bool has_twisted;
    int next_key;    /* no earlier key may be listed     */
};

static inline int listing_majority(const struct stores *stores)
{
    return stores->count / 2 + 1;
}

/* NULL: this server does not reply. */
static inline const struct store_lock *listing_copy(const struct stores *stores, int server,
                                                    int key)
{
    const struct store *store = &stores->all[server];
    return store->flaw != STORE_DOWN ? &store->locks[key] : NULL;
}

/* Counts the servers whose flaw is ahead of this one in enum store_flaw. */
static inline int listing_servers_better(const struct stores *stores, enum store_flaw flaw)
{
    int count = 0;
    for (int server = 0; server < stores->count; server++) {
        count += stores->all[server].flaw < flaw;
    }
    return count;
}

/* --- the state of a lock */

/* Counts the servers that reply, and on which the lock has this holder. */
static inline int listing_votes(const struct stores *stores, int key, int holder)
{
    int votes = 0;
    for (int server = 0; server < stores->count; server++) {
        const struct store_lock *copy = listing_copy(stores, server, key);
        votes += copy != NULL && copy->holder == holder;
    }
    return votes;
}

/* Is the lock known to be free on a majority once this time is over? */
static inline bool listing_is_free_after(const struct stores *stores, int key, int64_t ms)
{
    int votes = 0;
    for (int server = 0; server < stores->count; server++) {
        const struct store_lock *copy = listing_copy(stores, server, key);
        votes += copy != NULL &&
                 (copy->holder == STORE_FREE || (copy->lease_ms >= 0 && copy->lease_ms <= ms));
    }
    return votes >= listing_majority(stores);
}

static inline bool listing_is_held(const struct stores *stores, int key)
{
    return !listing_is_free_after(stores, key, -1);
}

/* Is a majority known to have no higher fence? */
static inline bool listing_fence_covers(const struct stores *stores, int key, int64_t fence)
{
    int votes = 0;
    for (int server = 0; server < stores->count; server++) {
        const struct store_lock *copy = listing_copy(stores, server, key);
        votes += copy != NULL && copy->fence <= fence;
    }
    return votes >= listing_majority(stores);
}

static inline int64_t listing_waiters(const struct stores *stores, int key)
{
    int64_t most = 0;
    for (int server = 0; server < stores->count; server++) {
        const struct store_lock *copy = listing_copy(stores, server, key);
        most = copy != NULL && copy->waiters > most ? copy->waiters : most;
    }
    return most;
}

/* Has no other holder more servers? With a tie, each of them may be shown. */
static inline bool listing_leads(const struct stores *stores, int key, int holder)
{
    bool leads = true;
    for (int other = 0; other < STORE_HOLDERS; other++) {
        leads = leads && listing_votes(stores, key, other) <= listing_votes(stores, key, holder);
    }
    return leads;
}

static inline bool listing_may_be_foreign(const struct stores *stores, int key)
{
    return listing_leads(stores, key, STORE_FOREIGN) || listing_leads(stores, key, STORE_EMPTY);
}

/* Only one of a holder's servers may have got its label. */
static inline void listing_holder_check(const struct stores *stores, int key, const dlock_info *got)
{
    if (got->foreign) {
        FUZZ_CHECK(listing_may_be_foreign(stores, key) && got->label[0] == 0);
        return;
    }

    const int holder = got->owner[19] - '0';
    bool has_owner = false;
    bool has_label = false;
    for (int server = 0; server < stores->count; server++) {
        const struct store_lock *copy = listing_copy(stores, server, key);
        if (copy != NULL && copy->holder == holder) {
            char owner[40];
            store_owner_write(owner, holder, server);
            has_owner = has_owner || strcmp(owner, got->owner) == 0;
            has_label = has_label || copy->has_label;
        }
    }

    FUZZ_CHECK(has_owner && listing_leads(stores, key, holder));
    FUZZ_CHECK(strcmp(got->label, has_label ? "job" : "") == 0);
}

/* The lease and the fence must each be the least value that holds for a majority. */
static inline void listing_info_check(const struct stores *stores, int key, const dlock_info *got)
{
    const int64_t fence = (int64_t)got->fence;
    FUZZ_CHECK(got->held == listing_is_held(stores, key));
    FUZZ_CHECK(got->waiters == listing_waiters(stores, key));
    FUZZ_CHECK(listing_fence_covers(stores, key, fence));
    FUZZ_CHECK(!listing_fence_covers(stores, key, fence - 1));
    if (!got->held) {
        FUZZ_CHECK(got->remaining_ms == 0 && got->owner[0] == 0 && !got->foreign);
        return;
    }

    if (got->remaining_ms == -1) {
        FUZZ_CHECK(!listing_is_free_after(stores, key, INT64_MAX));
    } else {
        FUZZ_CHECK(listing_is_free_after(stores, key, got->remaining_ms));
        FUZZ_CHECK(!listing_is_free_after(stores, key, got->remaining_ms - 1));
    }
    listing_holder_check(stores, key, got);
}

/* --- the listing */

/* A lock that a majority stores must be found, even if some of those servers are down. Another
 * library's key without waiters may be data, and is left out. */
static inline bool listing_must_show(const struct stores *stores, int key)
{
    int copies = 0;
    for (int server = 0; server < stores->count; server++) {
        copies += stores->all[server].locks[key].holder != STORE_FREE;
    }

    const bool is_found = stores->was_found[key] || copies >= listing_majority(stores);
    const bool may_be_data =
        listing_may_be_foreign(stores, key) && listing_waiters(stores, key) == 0;
    return is_found && listing_is_held(stores, key) && !may_be_data;
}

/* The listing has skipped the keys up to this one. */
static inline void listing_skip_check(struct listing_case *run, int key)
{
    for (; run->next_key < key; run->next_key++) {
        FUZZ_CHECK(!listing_must_show(&run->stores, run->next_key));
    }
}

/* A listing never drops a server that works, so it can read the names there. */
static inline void listing_name_check(const struct stores *stores, const dlock_client *holder)
{
    bool has_names = false;
    for (int server = 0; server < stores->count; server++) {
        const struct store *store = &stores->all[server];
        has_names = has_names || (store->gives_names && store->flaw < STORE_DENIES_CLIENTS);
    }

    char name[16];
    snprintf(name, sizeof name, "h:1 f%c", holder->owner[19]);
    FUZZ_CHECK(strcmp(holder->name, name) == 0 || (holder->name[0] == 0 && !has_names));
}

static inline void listing_twist(struct listing_case *run, char callback)
{
    const bool is_in_any = run->twist == LISTING_STOPS || run->twist == LISTING_FORKS;
    if (!is_in_any || run->has_twisted || callback != run->twist_in) {
        return;
    }

    run->has_twisted = true;
    if (run->twist == LISTING_STOPS) {
        dlock_stop(run->factory);
    } else {
        run->stores.mock.pid++;
    }
}

static bool listing_each(const dlock_listing *got, void *user)
{
    struct listing_case *run = (struct listing_case *)user;
    FUZZ_CHECK(!run->has_twisted);

    int key = run->next_key;
    while (key < STORE_KEYS && strcmp(store_keys[key], got->key) != 0) {
        key++;
    }
    FUZZ_CHECK(key < STORE_KEYS && run->stores.was_found[key]);
    listing_skip_check(run, key);
    run->next_key++;

    const dlock_info *info = &got->info;
    const bool has_age = !info->foreign && info->fence != 0;
    listing_info_check(&run->stores, key, info);
    FUZZ_CHECK(info->held && (!info->foreign || info->waiters > 0) && got->holder_count == 1);
    FUZZ_CHECK(got->held_ms == (has_age ? (STORE_NOW_US - (int64_t)info->fence) / 1000 : -1));
    if (!info->foreign) {
        listing_name_check(&run->stores, got->holders);
    }

    listing_twist(run, 'e');
    run->has_twisted = run->has_twisted || run->twist == LISTING_ENDS;
    return run->twist != LISTING_ENDS;
}

static bool listing_progress(size_t found, void *user)
{
    struct listing_case *run = (struct listing_case *)user;
    FUZZ_CHECK(found <= (size_t)(STORE_KEYS * run->stores.count));

    listing_twist(run, 'p');
    run->has_twisted = run->has_twisted || run->twist == LISTING_CANCELS;
    return run->twist != LISTING_CANCELS;
}

static void listing_on_event(const dlock_event *event, void *user)
{
    (void)event;
    listing_twist((struct listing_case *)user, 'o');
}

/* This callback has no argument for the case. */
static struct listing_case *listing_under_way;

static bool listing_shows_names(const dlock_listing *listing)
{
    (void)listing;
    listing_twist(listing_under_way, 'n');
    return true;
}

/* It needs a majority that can be searched. If a server of those describes no lock, the result
 * depends on which one is asked. */
static inline void listing_result_check(struct listing_case *run, const dlock_error *error)
{
    const struct stores *stores = &run->stores;
    const int need = listing_majority(stores);
    if (error->code == DLOCK_OK) {
        FUZZ_CHECK(listing_servers_better(stores, STORE_DENIES_SCAN) >= need);
        FUZZ_CHECK(error->text[0] == 0);
        listing_skip_check(run, STORE_KEYS);
    } else {
        FUZZ_CHECK(listing_servers_better(stores, STORE_DENIES_CLIENTS) < need);
    }

    const enum store_flaw flaw = stores->all[0].flaw;
    const bool is_sharded = flaw == STORE_SHARDED_BY_KEY || flaw == STORE_SHARDED_IN_TURN;
    const bool blames_shards = error->code == DLOCK_REFUSED && strstr(error->text, "shards");
    FUZZ_CHECK(stores->count > 1 || blames_shards == is_sharded);
}

static inline void listing_list(struct listing_case *run)
{
    const dlocki_audience audience = {listing_each, listing_progress, run, listing_shows_names, 0};
    listing_under_way = run;
    dlock_error error;
    const bool answer = dlocki_list_locks(run->factory, "*", true, &audience, &error);
    FUZZ_CHECK(answer == (error.code == DLOCK_OK));

    if (!run->has_twisted) {
        listing_result_check(run, &error);
        return;
    }

    if (run->twist == LISTING_ENDS) {
        FUZZ_CHECK(answer);
    } else if (run->twist == LISTING_CANCELS) {
        FUZZ_CHECK(error.code == DLOCK_CANCELLED);
    } else if (run->twist == LISTING_FORKS) {
        FUZZ_CHECK(error.code == DLOCK_ARGUMENT);
    } else if (answer) {   /* the stop came too late */
        listing_result_check(run, &error);
    }
}

/* A stop stays in effect, also for the listing of one key. */
static inline void listing_stopped_check(struct listing_case *run)
{
    const dlocki_audience audience = {listing_each, NULL, run, NULL, 0};
    dlock_error error;
    FUZZ_CHECK(!dlocki_list_locks(run->factory, "a", false, &audience, &error));
    FUZZ_CHECK(error.code == DLOCK_CANCELLED);
}

static inline void listing_inspect(struct listing_case *run, int key)
{
    const struct stores *stores = &run->stores;
    const bool has_majority =
        listing_servers_better(stores, STORE_DOWN) >= listing_majority(stores);
    dlock_info info;
    dlock_error error;
    const bool answer = dlock_inspect(run->factory, store_keys[key], 0, &info, &error);

    FUZZ_CHECK((error.code == DLOCK_OK) == has_majority);
    if (has_majority) {
        FUZZ_CHECK(answer == info.held);
        listing_info_check(stores, key, &info);
    }
}

/* These calls must fail before they ask a server. */
static inline void listing_misuse(struct listing_case *run)
{
    dlock_error errors[2];
    FUZZ_CHECK(!dlock_list(NULL, NULL, listing_each, run, &errors[0]));
    FUZZ_CHECK(!dlock_list(run->factory, NULL, NULL, run, &errors[1]));
    FUZZ_CHECK(errors[0].code == DLOCK_ARGUMENT && errors[1].code == DLOCK_ARGUMENT);
}

static inline void listing_case(void)
{
    struct listing_case run = {.twist = LISTING_PLAIN};
    stores_draw(&run.stores, (int)DICE_NUMBER(1, 3, 3, 4, 5, 5));

    char url[] = "redis://s0 redis://s1 redis://s2 redis://s3 redis://s4";
    url[(size_t)run.stores.count * sizeof "redis://s0" - 1] = 0;
    const dlock_config config = {.on_event = listing_on_event, .user = &run};
    run.factory = mock_open(&run.stores.mock, &mock_kernel, url, &config);

    listing_misuse(&run);
    if (dice_one_in(2)) {
        listing_inspect(&run, dice(STORE_KEYS));
    }
    if (dice_one_in(3)) {
        run.twist = (enum listing_twist)(1 + dice(LISTING_FORKS));
        run.twist_in = (int)DICE_NUMBER('e', 'o', 'o', 'p');
        run.twist_in = run.twist == LISTING_FORKS && dice_one_in(3) ? 'n' : run.twist_in;
    }
    listing_list(&run);
    if (run.twist == LISTING_STOPS && run.has_twisted) {
        listing_stopped_check(&run);
    }

    run.twist = LISTING_PLAIN;
    dlock_close(run.factory);
}

#endif /* FUZZ_LISTING_MODEL_H */
