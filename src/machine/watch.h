/* dlock_watch: an inspect that is repeated, after a pause in WATCH, until the holder differs. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "base/errors.h"
#include "machine/phases.h"
#include "machine/rules.h"

static bool dlocki_watches(const dlocki_record *lock)
{
    return lock->_call == DLOCKI_EVENT_INSPECT && lock->_subject.watches;
}

static uint64_t dlocki_text_sum(uint64_t sum, const char *text, size_t most)
{
    for (size_t i = 0; i < most && text[i] != 0; i++) {
        sum = (sum + (unsigned char)text[i]) * DLOCKI_MIXER;
    }
    return sum;
}

/* Differs if the holder does. Of a dlock owner only the factory counts, because each server of a
 * quorum has its own owner. */
static uint64_t dlocki_holder_sum(const dlock_info *info)
{
    if (!info->held) {
        return 0;
    }

    uint64_t sum = (info->fence * DLOCKI_MIXER + (uint64_t)info->holders) * DLOCKI_MIXER;
    sum = dlocki_text_sum(sum, info->owner, info->foreign ? 64 : DLOCKI_OWNER_LENGTH - 16);
    return dlocki_text_sum(sum, info->label, 64) * 2 + 1;
}

static int64_t dlocki_watch_ends(const dlocki_record *lock, const dlocki_event *in)
{
    return dlocki_wait_ends(lock->_began_at, in->grain_ms, lock->_options.wait_ms);
}

static unsigned dlocki_look_begin(dlocki_record *lock, const dlocki_event *in)
{
    lock->_resent = lock->_unsure = false;
    lock->_deadline = dlocki_least(dlocki_plus(in->now, in->bound_ms), dlocki_watch_ends(lock, in));
    return DLOCKI_GO(INSPECT);
}

/* The last look has found no change, or no server. The final one leaves time for its reply. */
static unsigned dlocki_watch_pause(dlocki_record *lock, const dlocki_event *in)
{
    int64_t ends = dlocki_watch_ends(lock, in);
    if (in->now >= ends) {
        if (lock->_why.code == DLOCK_OK) {
            dlocki_say(&lock->_why, DLOCK_TIMEOUT, 0, "The holder did not change within %lld ms.",
                       (long long)lock->_options.wait_ms);
        }
        return DLOCKI_GO(UNUSED) | dlocki_finish(lock, false);
    }

    int64_t trip_ms = dlocki_least(in->now - lock->_sent_at, in->bound_ms);
    int64_t final_at = ends - DLOCKI_QUIET_MS - 2 * trip_ms;
    lock->_heard = lock->_why.code == DLOCK_OK;
    lock->_deadline = in->now < final_at ? final_at : ends;
    lock->_wake_at = dlocki_plus(in->now, DLOCKI_WATCH_MS);
    return DLOCKI_GO(WATCH);
}

static unsigned dlocki_watch_replied(dlocki_record *lock, const dlocki_event *in)
{
    if (dlocki_holder_sum(lock->_subject.info) == lock->_watched) {
        return dlocki_watch_pause(lock, in);
    }
    return DLOCKI_GO(UNUSED) | dlocki_finish(lock, true);
}

static unsigned dlocki_in_watch(dlocki_record *lock, const dlocki_event *in)
{
    if (in->kind == DLOCKI_EVENT_CANCEL || in->now == DLOCKI_NEVER) {   /* or there is no clock */
        dlocki_keep_why(lock, DLOCK_CANCELLED, in);
        return DLOCKI_GO(UNUSED) | dlocki_finish(lock, false);
    }
    if (in->kind != DLOCKI_EVENT_TIME) {
        return DLOCKI_STAY;
    }

    if (in->now < dlocki_watch_ends(lock, in)) {
        return dlocki_look_begin(lock, in);
    }
    return dlocki_watch_pause(lock, in);
}
