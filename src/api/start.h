/* Sets up the record for a request that names a key. */
#pragma once
#include "base/config.h"
#include "base/threads.h"
#include "base/errors.h"
#include "machine/phases.h"
#include "factory/factory.h"
#include "factory/calls.h"
#include "factory/binding.h"
#include "run/lending.h"
#include "api/requests.h"

/* Notes what a call is about. */
static void dlocki_record_aim(dlocki_record *lock, const dlocki_request *request)
{
    const dlocki_subject *subject = request->subject;
    lock->_subject = *subject;

    if (subject->watches) {
        lock->_watched = dlocki_holder_sum(subject->info);
        dlocki_store(&lock->_caller->_claim, DLOCKI_CLAIM_CANCELLABLE);
    } else if (request->call == DLOCKI_EVENT_INSPECT) {
        lock->_seat = subject->seat;
    } else if (request->call == DLOCKI_EVENT_ADOPT) {
        memcpy(lock->_owner, subject->owner, DLOCKI_OWNER_LENGTH);
        lock->_subject.owner = request->factory->id;
    }
}

/* Sets up a record for a call that was checked. The caller has the mutex. NULL: out of memory.
 * Every key gets its prefix here. Only dlocki_note and scan.lua return keys, and they remove it. */
static dlocki_record *dlocki_record_start(dlock_lock *handle, const dlocki_request *request,
                                          size_t length)
{
    dlocki_record *lock = dlocki_bind(request->factory, handle);
    size_t prefix_length;
    if (lock == NULL) {
        dlocki_say_memory(&handle->_result);
        return NULL;
    }

    /* A write, unlike a read, orders this with dlock_cancel: either that finds the record, or
     * dlocki_begin finds the claim cancelled. */
    (void)dlocki_swap(&handle->_claim, DLOCKI_CLAIM_CANCELLABLE, DLOCKI_CLAIM_CANCELLABLE);

    dlocki_handle_start(request->factory, lock,
                        request->options != NULL ? request->options : &dlocki_no_options);
    lock->_address = lock->_options.on_lost != NULL ? handle : NULL;
    dlocki_on_lost_expect(handle, lock->_address != NULL);

    prefix_length = dlocki_prefix_length(request);
    if (prefix_length > 0) {
        memcpy(lock->_key, request->factory->url.prefix, prefix_length);
    }
    lock->_key_length = (unsigned short)(prefix_length + length);
    memcpy(lock->_key + prefix_length, length > 0 ? request->key : "", length);

    if (request->subject != NULL) {
        dlocki_record_aim(lock, request);
    }
    return lock;
}
