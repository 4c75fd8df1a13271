/* Questions about what the servers really did. The record of that can have gaps, so an answer that
 * decides whether a run has a violation must favor the lock. */
#ifndef ANY_EVIDENCE_H
#define ANY_EVIDENCE_H

#include "stress/any/judge/timeline.h"

typedef unsigned server_set;   /* a bit for each server */

static inline int size_of(server_set servers)
{
    return __builtin_popcount(servers);
}

/* What became of the key that a holder stored. Each event is NULL if there was none. */
struct fate {
    server_set stored;           /* the servers on which its acquire left a key   */
    bool has_several;            /* keys, so this one may not be the lock         */
    const struct event *store;
    const struct event *write;   /* the last one before the end, by any worker    */
    const struct event *end;     /* the key was removed, overwritten, or lost     */
};

/* Follows the keys of a grant up to that event. Of several, a deleted one counts first. */
struct fate fate_of(const struct timeline *timeline, const struct event *grant,
                    const struct event *until);

/* Was that end a release, or the clean-up after an earlier attempt of the same worker? */
bool fate_is_release(const struct timeline *timeline, const struct fate *fate);

/* The worker's last event before this one, with a kind in that range; or NULL. */
const struct event *last_event(const struct timeline *timeline, const struct event *before,
                               int worker, enum event_kind first, enum event_kind last);

/* What the worker did when it sent this command. */
enum errand { ERRAND_UNKNOWN, ERRAND_ACQUIRE, ERRAND_HOLD, ERRAND_RELEASE, ERRAND_NONE };
enum errand errand_of(const struct timeline *timeline, const struct event *command);

/* Is it a command of the server that begins with these words, in quotes and in any case? */
bool is_command(const struct event *event, const char *words);

/* The servers whose uptime the worker has read between their restart and its grant. */
server_set uptimes_read(const struct timeline *timeline, const struct event *grant);

/* The call that the worker has not answered at its event, or NULL. */
const struct event *open_call(const struct timeline *timeline, const struct event *event);

/* Does a worker whose last answers were errors now wait for the lock? */
bool is_waiting(const struct timeline *timeline, const struct event *unserved);

/* Did the worker still have a key of an earlier hold when it was asked for this one? */
bool may_reenter(const struct timeline *timeline, const struct event *grant);

/* Is it sure that no key changed from the worker's first attempt until its last good reply? */
bool nothing_changed_for(const struct timeline *timeline, const struct event *grant);

/* At the answer `until`, the holds of `claim` and `rival` conflict. Is it sure that the worker of
 * `claim` heard of no grant? */
bool lacks_grant(const struct timeline *timeline, const struct event *claim,
                 const struct event *rival, const struct event *until);

/* The last write to the key that this event shows, or NULL. */
const struct event *last_write_to(const struct timeline *timeline, const struct event *key);
bool is_write_to(const struct event *event, const struct event *key);

/* The keys that exist come right before a wait in vain. Returns the first, or else `wait`. */
const struct event *first_key_at(const struct timeline *timeline, const struct event *wait);

/* The grant of the acquire or the hold in which this command was sent, or NULL. */
const struct event *grant_of(const struct timeline *timeline, const struct event *command);

/* Is this key the rest of a hold whose lock has ended, as the counter of a fence is? */
bool outlives_its_lock(const struct timeline *timeline, const struct event *key);

/* Has the waiter long sent no request? */
bool is_silent_at(const struct timeline *timeline, const struct event *wait);

/* Do the servers show that nothing keeps this waiter out? */
bool is_free_at(const struct timeline *timeline, const struct event *wait);

/* A key that had far more time left at one measurement than it was given before an earlier one. */
struct growth {
    const struct event *early;   /* NULL = no key has grown */
    const struct event *late;
    int64_t given;               /* at most */
};

struct growth growth_before(const struct timeline *timeline, const struct event *event);

#endif /* ANY_EVIDENCE_H */
