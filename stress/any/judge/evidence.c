#include "stress/any/judge/evidence.h"

#include <string.h>
#include <strings.h>
#include <sys/param.h>

enum { FATES_MAX = 4 * SERVERS_MAX };

const struct event *last_event(const struct timeline *timeline, const struct event *before,
                               int worker, enum event_kind first, enum event_kind last)
{
    for (const struct event *each = before; each > timeline->events;) {
        each--;
        if (each->worker == worker && each->kind >= first && each->kind <= last) {
            return each;
        }
    }
    return NULL;
}

bool is_command(const struct event *event, const char *words)
{
    const char *text = strchr(event->text, '"');
    return event->kind == SERVER_RAN && text != NULL &&
           strncasecmp(text, words, strlen(words)) == 0;
}

enum errand errand_of(const struct timeline *timeline, const struct event *command)
{
    enum errand errand = ERRAND_UNKNOWN;
    for (const struct event *each = timeline->events; each < command && each->time <= command->sent;
         each++) {
        if (each->worker != command->worker) {
            continue;
        }
        if (each->kind == ASKED_ACQUIRE) {
            errand = ERRAND_ACQUIRE;
        } else if (each->kind == ASKED_RELEASE) {
            errand = ERRAND_RELEASE;   /* a library may answer first, and send its request later */
        } else if (each->kind == SAID_ACQUIRED) {
            errand = ERRAND_HOLD;
        } else if (errand == ERRAND_ACQUIRE &&
                   (each->kind == SAID_BUSY || each->kind == SAID_ERROR)) {
            errand = ERRAND_NONE;
        }
    }
    return errand;
}

/* --------------------------------------------------------------------------- the keys of a hold */

struct fates {
    struct fate of_key[FATES_MAX];   /* without a store, the entry is free */
};

static bool stores(const struct event *event)
{
    return event->effect == EFFECT_SETS || event->effect == EFFECT_ADDS;
}

static bool changes(const struct event *event, const struct event *store)
{
    bool is_same_key = event->effect == EFFECT_DELETES ? strstr(event->text, store->key) != NULL
                                                       : strcmp(event->key, store->key) == 0;
    return event->server == store->server && is_same_key;
}

/* Before a grant, other workers may rightly remove the waiter from a queue. */
static bool ends(const struct event *event, const struct event *store, const struct event *grant)
{
    const char *member = strrchr(event->text, ' ');
    switch (event->effect) {
    case EFFECT_SETS:
        return event->worker != grant->worker || event->sent < store->sent;
    case EFFECT_REMOVES:
        return event > grant && member != NULL && strstr(store->text, member) != NULL;
    case EFFECT_EMPTIES:
        return event > grant || event->worker == grant->worker;
    default:
        return event->effect == EFFECT_DELETES || event->effect == EFFECT_EXPIRES;
    }
}

static void follow_store(struct fates *fates, const struct event *store)
{
    struct fate *entry = NULL;
    for (struct fate *each = fates->of_key; each < fates->of_key + FATES_MAX; each++) {
        if (each->store != NULL ? changes(store, each->store) : entry == NULL) {
            entry = each;
        }
    }
    if (entry != NULL) {
        *entry = (struct fate){.store = store, .write = store};
    }
}

static void follow_change(struct fate *fate, const struct event *event, const struct event *grant)
{
    if (fate->store == NULL || fate->end != NULL || !changes(event, fate->store)) {
        return;
    }

    bool is_own_undo =
        event->worker == grant->worker && event->sent >= fate->store->sent && event < grant;
    if (!ends(event, fate->store, grant)) {
        fate->write = event;
    } else if (is_own_undo) {
        *fate = (struct fate){0};
    } else {
        fate->end = event;
    }
}

static void follow_loss(struct fate *fate, const struct event *loss)
{
    if (fate->store != NULL && fate->end == NULL && fate->store->server == loss->server) {
        fate->end = loss;
    }
}

/* A lock may have further keys, which all workers overwrite, or which expire early. */
static int weight_of(const struct fate *fate)
{
    if (fate->end == NULL) {
        return 0;
    }
    if (fate->end->effect == EFFECT_SETS) {
        return 1;
    }
    return fate->end->kind == SERVER_RAN ? 3 : 2;
}

static struct fate most_telling(const struct fates *fates)
{
    struct fate best = {0};
    server_set stored = 0;
    bool has_several = false;
    for (const struct fate *each = fates->of_key; each < fates->of_key + FATES_MAX; each++) {
        if (each->store != NULL) {
            has_several = has_several || (stored & 1U << each->store->server) != 0;
            stored |= 1U << each->store->server;
            best = best.store == NULL || weight_of(each) > weight_of(&best) ? *each : best;
        }
    }

    best.stored = stored;
    best.has_several = has_several;
    return best;
}

struct fate fate_of(const struct timeline *timeline, const struct event *grant,
                    const struct event *until)
{
    const struct event *call =
        last_event(timeline, grant, grant->worker, ASKED_ACQUIRE, ASKED_ACQUIRE);
    struct fates fates = {0};
    for (const struct event *each = call; each != NULL && each < until; each++) {
        bool is_of_call =
            each->worker == grant->worker && each->sent >= call->time && each->sent <= grant->time;
        if (is_of_call && stores(each)) {
            follow_store(&fates, each);
            continue;
        }
        for (struct fate *fate = fates.of_key; fate < fates.of_key + FATES_MAX; fate++) {
            if (each->kind == SERVER_EMPTIED || each->kind == SERVER_FORGOT) {
                follow_loss(fate, each);
            } else if (each->effect != EFFECT_NONE) {
                follow_change(fate, each, grant);
            }
        }
    }
    return most_telling(&fates);
}

bool fate_is_release(const struct timeline *timeline, const struct fate *fate)
{
    const struct event *end = fate->end;
    if (end == NULL || end->worker == NO_WORKER || end->effect == EFFECT_SETS) {
        return false;
    }
    if (end->worker == fate->store->worker) {
        return end->sent < fate->store->sent;
    }
    return errand_of(timeline, end) == ERRAND_RELEASE;
}

/* -------------------------------------------------------------------------- grants in an outage */

static const struct event *grant_before(const struct timeline *timeline, const struct event *grant)
{
    return last_event(timeline, grant, grant->worker, SAID_ACQUIRED, SAID_ACQUIRED);
}

/* The fate of the worker's last key before that grant. The hold before may have been a re-entry
 * too, which has stored nothing. */
static struct fate earlier_fate(const struct timeline *timeline, const struct event *grant,
                                const struct event *until)
{
    struct fate fate = {0};
    for (const struct event *held = grant_before(timeline, grant);
         held != NULL && fate.store == NULL; held = grant_before(timeline, held)) {
        fate = fate_of(timeline, held, until);
    }
    return fate;
}

bool may_reenter(const struct timeline *timeline, const struct event *grant)
{
    struct fate fate = earlier_fate(timeline, grant, open_call(timeline, grant));
    bool is_unrecorded = timeline->lacks_traffic && grant_before(timeline, grant) != NULL;
    return is_unrecorded || (fate.store != NULL && fate.end == NULL);
}

/* The first attempt since the worker's last release. */
static const struct event *first_call_for(const struct timeline *timeline,
                                          const struct event *grant)
{
    const struct event *first_call = grant;
    for (const struct event *each = open_call(timeline, grant);
         each != NULL && each->kind != ASKED_RELEASE;
         each = last_event(timeline, each, grant->worker, ASKED_ACQUIRE, ASKED_RELEASE)) {
        first_call = each;
    }
    return first_call;
}

/* An earlier attempt may have stored the key, or another worker may have handed it over. A library
 * may turn the notifications off, so only a later change proves that changes are recorded. */
bool nothing_changed_for(const struct timeline *timeline, const struct event *grant)
{
    const struct event *first_call = first_call_for(timeline, grant);
    for (const struct event *each = first_call; each < timeline->events + timeline->count; each++) {
        if (each->kind == SERVER_RAN && each->effect != EFFECT_NONE) {
            return each->sent > grant->heard;
        }
    }
    return false;
}

static bool is_gone_before(const struct event *store, const struct event *call)
{
    for (const struct event *each = store; each < call; each++) {
        bool removes_key = each->effect == EFFECT_DELETES || each->effect == EFFECT_EXPIRES;
        if (removes_key && changes(each, store)) {
            return true;
        }
    }
    return false;
}

/* The worker's own write may be a grant, and so may a hand-off. A write in another worker's acquire
 * is for that worker. `lock_key` is NULL if any key may be the lock. */
static bool may_have_heard_grant(const struct timeline *timeline, const struct event *claim,
                                 const char *lock_key)
{
    const struct event *call = open_call(timeline, claim);
    server_set granted = 0;
    for (const struct event *each = first_call_for(timeline, claim); each < claim; each++) {
        bool stores_lock = stores(each) && (lock_key == NULL || strcmp(each->key, lock_key) == 0);
        if (stores_lock && each->sent <= claim->heard && !is_gone_before(each, call) &&
            (each->worker == claim->worker || errand_of(timeline, each) != ERRAND_ACQUIRE)) {
            granted |= 1U << each->server;
        }
    }
    return size_of(granted) >= majority_of(timeline->servers);
}

/* A re-entry is to blame only if its key has expired, or its own worker has removed it. */
static bool reentry_was_sound(const struct timeline *timeline, const struct event *claim,
                              const struct event *until)
{
    const struct event *end = earlier_fate(timeline, claim, until).end;
    return end == NULL || (end->kind != SERVER_EXPIRED && end->worker != claim->worker);
}

bool lacks_grant(const struct timeline *timeline, const struct event *claim,
                 const struct event *rival, const struct event *until)
{
    /* A library may turn the notifications off. */
    bool records_changes = !timeline->lacks_traffic && last_write_to(timeline, until) != NULL;
    if (!records_changes ||
        (may_reenter(timeline, claim) && reentry_was_sound(timeline, claim, until))) {
        return false;
    }

    struct fate fate = fate_of(timeline, rival, until);
    bool shows_lock = fate.store != NULL && !fate.has_several;
    return !may_have_heard_grant(timeline, claim, shows_lock ? fate.store->key : NULL);
}

/* ----------------------------------------------------------------- the time that a key has left */

/* If `key` is not the event of a key that exists, a write to any key counts. */
bool is_write_to(const struct event *event, const struct event *key)
{
    bool is_same = event->server == key->server && strcmp(event->key, key->key) == 0;
    return event->effect != EFFECT_NONE && (is_same || key->kind != SERVER_HAS);
}

const struct event *last_write_to(const struct timeline *timeline, const struct event *key)
{
    for (const struct event *each = key; each > timeline->events;) {
        if (is_write_to(--each, key)) {
            return each;
        }
    }
    return NULL;
}

/* A lock may store more than its lease, so only growth counts. Rounding explains a second. */
static struct growth growth_between(const struct timeline *timeline, const struct event *early,
                                    const struct event *late)
{
    bool is_same_key = early->server == late->server && strcmp(early->key, late->key) == 0;
    const struct event *write = is_same_key ? last_write_to(timeline, early) : NULL;
    if (write == NULL || early->left < 0) {
        return (struct growth){0};
    }

    int64_t elapsed = early->time - write->sent;
    if (late->left - early->left <= elapsed + MAX(timeline->lease, 1000 * MS)) {
        return (struct growth){0};
    }
    return (struct growth){early, late, early->left + elapsed};
}

static const struct event *key_before(const struct timeline *timeline, const struct event *event)
{
    return last_event(timeline, event, NO_WORKER, SERVER_HAS, SERVER_HAS);
}

/* Only the keys of one hold are compared: no worker asks for the lock between the two. */
struct growth growth_before(const struct timeline *timeline, const struct event *event)
{
    struct growth growth = {0};
    for (const struct event *late = key_before(timeline, event); late != NULL;
         late = key_before(timeline, late)) {
        for (const struct event *each = late;
             growth.early == NULL && each > timeline->events && each->kind != ASKED_ACQUIRE;
             each--) {
            if (each->kind == SERVER_HAS) {
                growth = growth_between(timeline, each, late);
            }
        }
    }
    return growth;
}

/* -------------------------------------------------------------------------------- waits in vain */

const struct event *first_key_at(const struct timeline *timeline, const struct event *wait)
{
    const struct event *key = wait;
    while (key > timeline->events && key[-1].kind == SERVER_HAS) {
        key--;
    }
    return key;
}

const struct event *grant_of(const struct timeline *timeline, const struct event *command)
{
    enum errand errand = errand_of(timeline, command);
    const struct event *last =
        last_event(timeline, command, command->worker, ASKED_ACQUIRE, ASKED_ACQUIRE);
    if (last == NULL || (errand != ERRAND_ACQUIRE && errand != ERRAND_HOLD)) {
        return NULL;
    }

    for (const struct event *each = last + 1; each < timeline->events + timeline->count; each++) {
        if (each->worker == command->worker && each->kind <= SAID_OTHER) {
            return each->kind == SAID_ACQUIRED ? each : NULL;
        }
    }
    return NULL;
}

bool outlives_its_lock(const struct timeline *timeline, const struct event *key)
{
    const struct event *write = last_write_to(timeline, key);
    const struct event *grant = write != NULL ? grant_of(timeline, write) : NULL;
    struct fate fate = grant != NULL ? fate_of(timeline, grant, key) : (struct fate){0};
    return fate.end != NULL && strcmp(fate.store->key, key->key) != 0;
}

bool is_silent_at(const struct timeline *timeline, const struct event *wait)
{
    const struct event *request =
        last_event(timeline, wait, wait->worker, PROXY_FORWARDED, PROXY_PASSED);
    return wait->time - (request != NULL ? request->time : 0) >= timeline->lease * 3 / 2;
}

/* If a waiter keeps asking, any key may be what refuses it. A library may turn the notifications
 * off, so only a recorded change proves that the keys are known. */
bool is_free_at(const struct timeline *timeline, const struct event *wait)
{
    bool is_free = !timeline->lacks_traffic && last_write_to(timeline, wait) != NULL;
    for (const struct event *key = first_key_at(timeline, wait); key < wait; key++) {
        is_free = is_free && is_silent_at(timeline, wait) && outlives_its_lock(timeline, key);
    }
    return is_free;
}

/* ------------------------------------------------------------------------------ other questions */

/* Some clients send a plain INFO on each connection, only to see whether the server is loading.
 * So that counts only if the lock has sent it before the restart too. */
server_set uptimes_read(const struct timeline *timeline, const struct event *grant)
{
    server_set read = 0;
    bool has_restarted = false;
    bool always_asks = false;
    for (const struct event *each = timeline->events; each < grant; each++) {
        always_asks = always_asks || (!has_restarted && is_command(each, "\"INFO\""));
        const char *words = each->scripted || always_asks ? "\"INFO\"" : "\"INFO\" \"server\"";
        if (each->kind == SERVER_EMPTIED) {
            read &= ~(1U << each->server);
            has_restarted = true;
        } else if (each->worker == grant->worker && is_command(each, words)) {
            read |= 1U << each->server;
        }
    }
    return read;
}

const struct event *open_call(const struct timeline *timeline, const struct event *event)
{
    const struct event *last =
        last_event(timeline, event, event->worker, ASKED_ACQUIRE, SAID_OTHER);
    return last != NULL && last->kind <= ASKED_HELD ? last : NULL;
}

/* Its call lasts far longer than the one that failed. Or the server replies to it, and has a key
 * that can keep it out: then its errors are waits that have timed out. */
bool is_waiting(const struct timeline *timeline, const struct event *unserved)
{
    int worker = unserved->worker;
    const struct event *error = last_event(timeline, unserved, worker, SAID_ERROR, SAID_ERROR);
    const struct event *failed = error != NULL ? open_call(timeline, error) : NULL;
    if (failed == NULL) {
        return true;
    }

    const struct event *call = open_call(timeline, unserved);
    int64_t usual = error->time - failed->time;
    if (call != NULL && unserved->time - call->time > 2 * usual + timeline->lease) {
        return true;
    }

    const struct event *reply = last_event(timeline, error, worker, SERVER_REPLIED, SERVER_REPLIED);
    return reply != NULL && reply > failed && reply->on_key && unserved[-1].kind == SERVER_HAS;
}
