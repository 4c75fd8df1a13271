/* The record that a handle names, for tests that look inside. Include it after the library. */
#ifndef SUPPORT_RECORD_H
#define SUPPORT_RECORD_H

#ifndef DLOCK_IMPLEMENTATION   /* a linter or an editor reads this file alone */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
#endif

#include <stdio.h>
#include <stdlib.h>

static inline bool names_an_open_factory(const dlock_lock *lock)
{
    return lock->_seal != 0 &&
           (dlocki_load_instant(&lock->_gate->state) & -DLOCKI_EPOCH) == lock->_epoch;
}

static inline bool has_record(const dlock_lock *lock)
{
    return names_an_open_factory(lock) && lock->_record->_generation == lock->_generation;
}

/* A handle without a record ends the program, so that no assertion can pass on empty values. */
static inline dlocki_record *record_at(const dlock_lock *lock, const char *file, int line)
{
    if (!has_record(lock)) {
        (void)fprintf(stderr, "%s:%d: the handle names no record\n", file, line);
        abort();
    }
    return lock->_record;
}
#define record_of(lock) record_at((lock), __FILE__, __LINE__)

/* RELEASED if the record was freed without this handle, and UNUSED after the close. */
static inline int phase_of(const dlock_lock *lock)
{
    if (names_an_open_factory(lock)) {
        return has_record(lock) ? lock->_record->_phase : DLOCKI_PHASE_RELEASED;
    }
    return lock->_seal == 0 ? lock->_last_phase : DLOCKI_PHASE_UNUSED;
}

/* Makes a new factory act as if its first records were all in use. A few locks are then enough to
 * make it allocate and reclaim. */
static inline void records_exhaust(dlock_factory *factory)
{
    for (int i = 0; i < DLOCKI_RECORDS; i++) {
        dlocki_list_remove(&factory->records.own[i]._in_pool);
    }
}

#endif /* SUPPORT_RECORD_H */
