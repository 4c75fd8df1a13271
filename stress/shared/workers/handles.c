#include "stress/shared/workers/handles.h"

#include "stress/shared/judge/verdict.h"
#include "stress/shared/servers/tap.h"
#include "stress/shared/workers/breaches.h"

/* ------------------------------------------------------------------------------------ the rules */

static bool acquires(enum verb verb)
{
    return verb == VERB_ACQUIRE || verb == VERB_BATCH;
}

bool result_ends_hold(struct result result)
{
    switch (result.verb) {
    case VERB_ACQUIRE:
    case VERB_BATCH:
    case VERB_ADOPT:
        return result.code != DLOCK_OK;
    case VERB_EXTEND:
        return result.code == DLOCK_LOST;
    case VERB_RELEASE_AFTER:
        return result.code == DLOCK_OK || result.code == DLOCK_LOST;
    case VERB_UNAWAITED:
        return result.code != DLOCK_MEMORY;
    default:
        return true;
    }
}

/* A degraded hold that expires before it is delivered gives TIMEOUT. */
bool result_is_possible(struct result result)
{
    bool awaits_reply = result.verb != VERB_UNAWAITED && result.verb != VERB_FORGET;
    switch (result.code) {
    case DLOCK_OK:
        return result.has_heard || result.may_be_degraded || !awaits_reply;
    case DLOCK_BUSY:
        return acquires(result.verb) && result.has_heard;
    case DLOCK_TIMEOUT:
        return acquires(result.verb) && (result.has_heard || result.may_be_degraded);
    case DLOCK_LOST:
        return !acquires(result.verb);
    default:
        return true;
    }
}

/* --------------------------------------------------------------------------- the call under way */

static _Thread_local struct current {
    struct call call;
    int64_t began_at;
    uint64_t receipts;   /* by then */
    bool was_degraded;
    bool is_accused;     /* one finding for each call is enough */
} current;

static void accuse(int finding, int code)
{
    if (!current.is_accused) {
        breach_note_call(finding, current.call.since, current.call.verb, code);
        current.is_accused = true;
    }
}

static bool claims_lock(void)
{
    return dlock_is_acquired(current.call.handle) || dlock_remaining_ms(current.call.handle) > 0;
}

static bool claims_real_lock(void)
{
    return claims_lock() && !dlock_is_degraded(current.call.handle);
}

/* Another thread can grant or end the lock at any time. So the handle is asked both before and
 * after the rival is seen. */
static void rivals_look(void)
{
    if (current.call.has_rival != NULL && claims_real_lock() && current.call.has_rival() &&
        claims_lock()) {
        accuse(FINDING_CALL_CLASH, CODE_PENDING);
    }
}

void call_begin(struct call call)
{
    current = (struct current){.call = call,
                               .began_at = now_us(),
                               .receipts = tap_receipts(),
                               .was_degraded = dlock_is_degraded(call.handle)};
    tap_watch(rivals_look);
}

void call_look(void)
{
    if (current.call.verb == VERB_RELEASE && claims_lock()) {
        accuse(FINDING_FALSE_HOLD, CODE_PENDING);
    }
    rivals_look();
}

/* A handle no longer shows a degraded hold that has expired. A margin and the allowance for drift
 * take less than half of a lease. */
static bool may_be_degraded(void)
{
    const dlock_options *options = current.call.options;
    if (options == NULL || !options->fail_open || !acquires(current.call.verb)) {
        return current.was_degraded;
    }
    return dlock_is_degraded(current.call.handle) ||
           now_us() - current.began_at > options->expiry_ms * 500;
}

bool call_end(bool answer)
{
    tap_watch(NULL);
    const struct result result = {.verb = current.call.verb,
                                  .code = answer ? DLOCK_OK : dlock_why(current.call.handle)->code,
                                  .may_be_degraded = may_be_degraded(),
                                  .has_heard = tap_receipts() != current.receipts};

    bool lacks_error = !answer && result.code == DLOCK_OK;
    if (lacks_error || !result_is_possible(result)) {
        accuse(FINDING_RESULT, result.code);
    }
    if (result_ends_hold(result) && claims_lock()) {
        accuse(FINDING_FALSE_HOLD, result.code);
    }
    rivals_look();
    return answer;
}
