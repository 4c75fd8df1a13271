/* The record that a handle names, for tests that look inside. Include it after the library. */
#ifndef RECORD_H
#define RECORD_H

#ifndef DLOCK_IMPLEMENTATION   /* a linter or an editor reads this file alone */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
#endif

/* A handle that names none gets an empty record with its last phase and result. */
static inline dlocki_record *record_of(const dlock_lock *lock)
{
    static dlocki_record none;
    if (lock->_seal != 0 && (lock->_gate->state & -DLOCKI_EPOCH) == lock->_epoch &&
        lock->_record->_generation == lock->_generation) {
        return lock->_record;
    }
    none._phase = lock->_seal == 0 ? lock->_last_phase : DLOCKI_PHASE_UNUSED;
    none._answer = lock->_result.code == DLOCK_OK;
    return &none;
}

#endif /* RECORD_H */
