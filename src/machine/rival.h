/* A repeated release finds no lock, whether its first try has worked or the lock was lost before.
 * The latest fence can tell these apart, because it is the server's time of that grant. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "machine/phases.h"

/* Does the reply show that a rival got the lock before the release was called?
 *
 * The grant's age says so. But it is too large if a new master's clock is ahead, or the clock has
 * jumped. So the distance from our own fence must say so too. That distance is too large if the
 * fence is older than our hold, and the age must then exceed any usual difference of clocks. */
static bool dlocki_rival_came_first(const dlocki_record *lock, const dlocki_event *in)
{
    const dlocki_verdict *reply = in->verdict;
    if (reply->fence <= lock->_fence) {
        return false;
    }

    int64_t blur_ms = DLOCKI_TICK_US / 1000 + in->grain_ms;
    int64_t age_ms = (reply->now_us - (int64_t)reply->fence) / 1000;
    int64_t lead_ms = age_ms - dlocki_drift_ms(age_ms) - (in->now - lock->_released_at);
    if (lead_ms <= blur_ms) {
        return false;
    }

    int64_t distance_ms = (int64_t)(reply->fence - lock->_fence) / 1000;
    bool is_within_hold = distance_ms + blur_ms < lock->_released_at - lock->_held_since;
    bool is_adopted = lock->_subject.owner != NULL;
    bool fence_may_be_older = is_adopted || lock->_options.holders != 0;
    return is_within_hold || (fence_may_be_older && lead_ms > DLOCKI_SKEW_MS);
}
