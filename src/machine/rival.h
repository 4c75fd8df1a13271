/* A repeated release finds no lock, whether its first try has worked or the lock was lost before.
 * The latest fence can tell these apart, because it is the server's time of that grant. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "machine/phases.h"

/* The latest time on the server's clock that is known to be before _held_since. The fence of a
 * sharer or of an adopted lock can be much older than its hold. */
static int64_t dlocki_hold_began_us(const dlocki_record *lock)
{
    return dlocki_most((int64_t)lock->_fence, dlocki_most(lock->_given_us, lock->_granted_us));
}

/* Does the reply show that a rival got the lock before the release was called?
 *
 * The grant's age says so. But it is too large if a new master's clock is ahead, or the clock has
 * jumped. So the time from our own grant to the rival's must say so too. */
static bool dlocki_rival_came_first(const dlocki_record *lock, const dlocki_event *in)
{
    int64_t rival_us = (int64_t)in->verdict->fence;
    if (rival_us < (int64_t)lock->_fence + 1000) {
        return false;   /* it was only counted up, which early versions do even without a grant */
    }

    int64_t blur_ms = DLOCKI_CLOCK_STEP_US / 1000 + in->grain_ms;
    int64_t age_ms = (in->verdict->now_us - rival_us) / 1000;
    int64_t call_ms = in->now - lock->_released_at;
    bool is_older_than_call = age_ms - dlocki_drift_ms(age_ms) - blur_ms > call_ms;

    int64_t distance_ms = (rival_us - dlocki_hold_began_us(lock)) / 1000;
    bool is_within_hold = distance_ms + blur_ms < lock->_released_at - lock->_held_since;
    return is_older_than_call && is_within_hold;
}
