/* Calls on many handles at once, whose commands share their round trips; dlock_release_all. */
#pragma once
#include "run/driving.h"
#include "api/handles.h"
#include "api/verbs.h"

/* The record at this place in the batch's order. */
static dlocki_record *dlocki_batch_at(const dlocki_batch *batch, size_t at)
{
    return batch->locks[batch->order[at]]._record;
}

/* Queues a call. Its result is in _answer and _why after dlocki_batch_await. */
static void dlocki_batch_begin(dlock_factory *factory, dlocki_record *lock, int call)
{
    lock->_answer = false;
    if (dlocki_call_may_begin(factory, lock, call)) {
        dlocki_begin(factory, lock, call, 0);
    }
}

/* Takes the result of a function that may have run callbacks. A child that one of them has forked
 * must touch neither factory nor records, as all functions of a batch would. So it jumps out. */
static void dlocki_batch_resume(const dlocki_batch *batch, bool is_ours)
{
    if (!is_ours) {
        dlocki_escape_take(*batch->escape);
    }
}

/* Runs `work`, and stores its result in `failed`. False: this is such a child. */
static bool dlocki_batch_work(dlock_factory *factory, dlocki_batch *batch,
                              dlocki_record *(*work)(dlock_factory *, dlocki_batch *),
                              dlocki_record **failed)
{
    dlocki_escape escape;
    batch->escape = &escape;
    if (dlocki_escape_mark(escape) == 0) {
        *failed = work(factory, batch);
        batch->escape = NULL;
        return true;
    }

    batch->escape = NULL;
    return false;
}

/* Blocks until the calls at these places are over. */
static void dlocki_batch_await(dlock_factory *factory, const dlocki_batch *batch, size_t from,
                               size_t to)
{
    dlocki_pump(factory);

    for (; from < to; from++) {
        dlocki_record *lock = dlocki_batch_at(batch, from);
        if (lock->_call != DLOCKI_EVENT_NONE) {
            dlocki_batch_resume(batch, dlocki_drive(factory, lock, factory->callbacks.risen));
            (void)dlocki_answer_collect(factory, lock);
        }
    }
}

/* The time that the slowest server took for its last reply. */
static int64_t dlocki_batch_trip(const dlock_factory *factory)
{
    int64_t trip_ms = 0;
    DLOCKI_EACH_NODE (node, factory) {
        trip_ms = dlocki_most(trip_ms, node->link.last_ms);
    }
    return trip_ms;
}

/* How many calls may begin together? Their time runs while they wait for room on a connection. */
static size_t dlocki_batch_width(const dlock_factory *factory)
{
    int64_t bound_ms = (int64_t)factory->connect_timeout_ms + factory->reply_timeout_ms;
    const bool is_slow = dlocki_batch_trip(factory) > bound_ms / 8;
    return is_slow ? DLOCKI_FLIGHT_MAX - 1 : DLOCKI_PROBES_MAX;
}

/* Until when may the batch wait for an extend or a release? After wait_ms, only for as long as a
 * server that works takes, with a new connection: keys left locked would block other clients. */
static int64_t dlocki_batch_limit(const dlock_factory *factory, const dlocki_batch *batch)
{
    int64_t at = batch->ends_at;
    DLOCKI_EACH_NODE (node, factory) {
        int64_t span_ms = DLOCKI_GRACE_MS + 2 * dlocki_prompt_ms(node);
        at = dlocki_most(at, dlocki_plus(factory->now, span_ms));
    }
    return at;
}

/* Makes a pending call end no later than `limit`. */
static void dlocki_deadline_lower(dlock_factory *factory, dlocki_record *lock, int64_t limit)
{
    if (lock->_in_phase.list == &factory->handles.pending && limit < lock->_deadline) {
        lock->_deadline = limit;
        dlocki_phase_enter(factory, lock, lock->_phase);   /* moves its timer */
    }
}

/* Makes a call on each lock at these places that `needs` it; NULL = on all. The first place goes
 * last, because the next batch waits for that key. Once a server is unreachable the remaining
 * calls begin together, so that they share one timeout. */
static void dlocki_batch_call(dlock_factory *factory, const dlocki_batch *batch, size_t from,
                              size_t to, int call, bool (*needs)(const dlocki_record *))
{
    bool unreachable = false;
    while (to > from) {
        size_t room = unreachable ? batch->count : dlocki_batch_width(factory);
        size_t at = to;
        int64_t limit = dlocki_batch_limit(factory, batch);

        while (at > from && room > 0) {
            dlocki_record *lock = dlocki_batch_at(batch, --at);
            if (needs == NULL || needs(lock)) {
                dlocki_batch_begin(factory, lock, call);
                dlocki_deadline_lower(factory, lock, limit);
                room--;
            }
        }

        dlocki_batch_await(factory, batch, at, to);
        for (; to > at; to--) {
            unreachable |= dlocki_batch_at(batch, to - 1)->_why.code == DLOCK_UNREACHABLE;
        }
    }
}

static bool dlocki_key_precedes(const dlocki_record *one, const dlocki_record *other)
{
    int order =
        memcmp(one->_key, other->_key, (size_t)dlocki_least(one->_key_length, other->_key_length));
    if (order != 0) {
        return order < 0;
    }
    return one->_key_length < other->_key_length;
}

/* Claims and checks a handle, and adds it to the batch. The smallest key is kept in front. The
 * first handle begins `use` for all. False: the release has failed. */
static bool dlocki_release_add(dlocki_batch *batch, size_t index, dlocki_use *use)
{
    const dlocki_request request = dlocki_held_request(DLOCKI_EVENT_RELEASE, 0);
    dlock_lock *handle = &batch->locks[index];
    const dlocki_record *lock;
    dlocki_use further;

    if (!dlocki_claim(handle)) {
        return false;
    }
    lock = dlocki_call_enter(handle, &request, batch->count == 0 ? use : &further);
    if (lock == NULL) {
        dlocki_store(&handle->_claim, DLOCKI_CLAIM_FREE);
        return false;
    }

    batch->order[batch->count] = (unsigned short)index;
    if (dlocki_key_precedes(lock, dlocki_batch_at(batch, 0))) {
        batch->order[batch->count] = batch->order[0];
        batch->order[0] = (unsigned short)index;
    }

    if (batch->count > 0) {
        dlocki_list_remove(&further.item);
    }
    batch->count++;
    dlocki_factory_unlock(lock->_factory);
    return true;
}

/* Releases the batch's locks, and returns one whose release has failed, or NULL. */
static dlocki_record *dlocki_releases_await(dlock_factory *factory, dlocki_batch *batch)
{
    /* Each release reports a loss, so a renewal that only looks for one would just delay them. */
    for (size_t i = 0; i < batch->count; i++) {
        dlocki_record *lock = dlocki_batch_at(batch, i);
        if (lock->_phase == DLOCKI_PHASE_HELD && lock->_needs_recheck) {
            lock->_needs_recheck = lock->_predates_inbox = false;
            dlocki_renewal_plan(lock);
            dlocki_phase_enter(factory, lock, DLOCKI_PHASE_HELD);   /* moves its timer */
        }
    }
    dlocki_batch_call(factory, batch, 0, batch->count, DLOCKI_EVENT_RELEASE, NULL);

    for (size_t i = 0; i < batch->count; i++) {
        dlocki_record *lock = dlocki_batch_at(batch, i);
        if (lock->_why.code != DLOCK_OK) {
            return lock;
        }
    }
    return NULL;
}

static bool dlocki_releases_run(dlocki_batch *batch, dlocki_use *use)
{
    dlock_factory *factory = dlocki_batch_at(batch, 0)->_factory;
    dlocki_record *failed = NULL;

    dlocki_factory_lock(factory);
    if (!dlocki_batch_work(factory, batch, dlocki_releases_await, &failed)) {
        return dlocki_use_drop(use);
    }

    for (size_t i = 0; i < batch->count; i++) {
        dlocki_settle(factory, dlocki_batch_at(batch, i));
        dlocki_store(&batch->locks[batch->order[i]]._claim, DLOCKI_CLAIM_FREE);
    }
    (void)dlocki_use_end(factory, use);
    return failed == NULL;
}

DLOCK_DEF bool dlock_release_all(dlock_lock *locks, size_t count)
{
    if (locks == NULL) {
        return count == 0;
    }

    bool all = true;
    while (count > 0) {   /* neighbours of one factory form a batch */
        dlocki_batch batch = {locks, 0, NULL, 0, DLOCKI_NEVER, 0, false, false, false, NULL, {0}};
        const dlock_factory *factory = NULL;
        dlocki_use use;

        size_t i;
        for (i = 0; i < count && i < DLOCK_KEYS_MAX; i++) {
            const dlock_factory *own = dlocki_factory_of(&locks[i]);
            if (factory == NULL) {
                factory = own;
            }
            if (own != NULL && own != factory) {
                break;
            }
            if (!dlocki_release_add(&batch, i, &use)) {
                all = false;
            }
        }

        if (batch.count > 0 && !dlocki_releases_run(&batch, &use)) {
            all = false;
        }
        locks += i;
        count -= i;
    }
    return all;
}
