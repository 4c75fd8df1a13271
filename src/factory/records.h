/* The pool of records, and finding a record by its key or by the end of its lease. */
#pragma once
#include "base/config.h"
#include "base/threads.h"
#include "base/numbers.h"
#include "machine/phases.h"
#include "factory/factory.h"
#include "factory/resources.h"
#include "factory/lives.h"
#include "factory/lists.h"

#define DLOCKI_SPARE_BYTES (sizeof(dlocki_record) - offsetof(dlocki_record, _caller))

/* From now on no handle names this record. It has just entered UNUSED or RELEASED. */
static inline void dlocki_record_free(dlocki_records *records, dlocki_record *lock)
{
    DLOCK_ASSERT(lock->_reclaim_at == 0 || lock->_reclaim_at == DLOCKI_NEVER);
    dlocki_store_instant(&lock->_generation, lock->_generation + 1);
    dlocki_list_append(&records->spare, &lock->_in_pool);
    DLOCKI_POISON(&lock->_caller, DLOCKI_SPARE_BYTES);
}

/* Adds spare records until the factory has `count` in all. False: out of memory. */
static bool dlocki_records_grow(dlock_factory *factory, size_t count)
{
    dlocki_records *records = &factory->records;
    while (records->count < count) {
        dlocki_record *lock;
        if (records->count < DLOCKI_RECORDS) {
            lock = &records->own[records->count];
        } else {
            lock = (dlocki_record *)dlocki_allocate(factory, sizeof *lock);
        }
        if (lock == NULL) {
            return false;
        }

        lock->_bucket = records->count % DLOCKI_CHAINS;
        lock->_bucket_next = factory->cancels.records[lock->_bucket];
        factory->cancels.records[lock->_bucket] = lock;

        lock->_gate = &factory->life->gates[records->count % DLOCKI_GATES];
        records->count++;
        dlocki_record_free(records, lock);
    }
    return true;
}

/* Takes the allocated records out of their buckets, in the reverse order of their creation. */
static void dlocki_records_free(dlock_factory *factory)
{
    for (size_t n = factory->records.count; n-- > DLOCKI_RECORDS;) {
        dlocki_record *lock = factory->cancels.records[n % DLOCKI_CHAINS];
        factory->cancels.records[n % DLOCKI_CHAINS] = lock->_bucket_next;
        dlocki_deallocate(factory, lock, sizeof *lock);
    }
}

static inline uint64_t dlocki_key_hash(const dlocki_record *lock)
{
    uint64_t hash = 0;
    for (int i = 0; i < lock->_key_length; i++) {
        hash = (hash + (unsigned char)lock->_key[i]) * DLOCKI_MIXER;
    }
    return hash;
}

static dlocki_list *dlocki_key_chain(dlocki_records *records, const dlocki_record *lock)
{
    return &records->chains[(dlocki_key_hash(lock) >> 48) % DLOCKI_CHAINS];
}

static void dlocki_reclaim_plan(dlocki_records *records, dlocki_record *lock, int64_t at)
{
    if (lock->_reclaim_at != 0 && lock->_reclaim_at < DLOCKI_NEVER) {
        dlocki_heap_remove(&records->expiring, lock);
    }

    lock->_reclaim_at = at;
    if (at != 0 && at < DLOCKI_NEVER) {
        records->expiring = dlocki_heap_join(records->expiring, lock);
    }
}

/* Call before a sorted record enters a phase. */
static void dlocki_record_unsort(dlocki_records *records, dlocki_record *lock)
{
    dlocki_reclaim_plan(records, lock, 0);
    dlocki_list_append(&records->unsorted, &lock->_in_pool);
}

/* Brings the chains and the heap up to date. They are needed only when a lock is busy or no record
 * is spare, so a plain acquire and release does not pay for them. Holders go to the front of their
 * chain, so that a search does not pass thousands of waiters. */
static void dlocki_records_sort(dlocki_records *records)
{
    while (records->unsorted.first != NULL) {
        dlocki_record *lock = DLOCKI_LOCK(records->unsorted.first, _in_pool);
        dlocki_list *chain = dlocki_key_chain(records, lock);
        int phase = lock->_phase;
        bool rests = lock->_due_at == DLOCKI_NEVER && phase >= DLOCKI_PHASE_HELD &&
                     phase <= DLOCKI_PHASE_LOST;
        int64_t ends = dlocki_plus(dlocki_most(lock->_expired_by, lock->_valid_until), 1);

        dlocki_list_remove(&lock->_in_pool);
        dlocki_list_insert(chain, DLOCKI_HOLDS(phase) ? NULL : chain->last, &lock->_in_pool);
        dlocki_reclaim_plan(records, lock, rests ? ends : DLOCKI_NEVER);
    }
}

/* Does the factory hold a lock with this record's key? */
static bool dlocki_holds_key(dlock_factory *factory, const dlocki_record *lock)
{
    dlocki_records_sort(&factory->records);

    const dlocki_list *chain = dlocki_key_chain(&factory->records, lock);
    for (dlocki_item *item = chain->first; item != NULL; item = item->next) {
        const dlocki_record *other = DLOCKI_LOCK(item, _in_pool);
        if (!DLOCKI_HOLDS(other->_phase)) {
            break;
        }

        const bool is_stored = other->_phase != DLOCKI_PHASE_DEGRADED &&
                               factory->now - other->_options.margin_ms < other->_valid_until;
        if (is_stored && other->_key_length == lock->_key_length &&
            memcmp(other->_key, lock->_key, lock->_key_length) == 0) {
            return true;
        }
    }
    return false;
}
