/* A leftover is a lock that a server still stores for an earlier owner of this factory, because it
 * has rejected the release. An acquire that may have met a leftover must not report BUSY: the
 * program would skip its job, in the belief that another client does it. */
#pragma once
#include "base/config.h"
#include "protocol/verdicts.h"
#include "factory/factory.h"
#include "factory/records.h"
#include "factory/debts.h"

/* Debts are sent ahead of an ask for their key, so a debt that matters has been rejected by now. An
 * owner that only waited can hold the lock only after a hand-off, which the inbox would report. */
static bool dlocki_debt_may_hold(const dlocki_node *node, const dlocki_debt *debt)
{
    bool has_listened = node->subscription != 0 && node->inbox.subscribed_at <= debt->refused_at;
    bool only_waited = has_listened && node->debts.served_at < debt->refused_at;
    return node->factory->now < debt->expired_by && !only_waited;
}

/* Would the server have refused this acquire without the debt's owner too? */
static bool dlocki_rival_is_known(const dlocki_record *lock, const dlocki_debt *debt,
                                  const dlocki_verdict *refusal)
{
    bool both_share = lock->_options.holders != 0 && debt->release.holders != 0;
    if (refusal->foreign) {
        return true;
    }
    if (both_share) {   /* even beside other holders, the leftover may have the missing seat */
        return lock->_options.holders == DLOCK_SHARED;
    }

    bool outlasts_ours = refusal->lease_ms - DLOCKI_SKEW_MS > debt->lease_ms;
    return outlasts_ours || dlocki_holds_key(lock->_factory, lock);
}

/* Gives a refusal the cause LEFTOVER, if the holder may be an earlier owner of this factory. */
static DLOCKI_ATTRIBUTE((cold)) void dlocki_leftover_blame(const dlocki_node *node,
                                                           const dlocki_record *lock,
                                                           dlocki_verdict *refusal)
{
    DLOCKI_EACH_DEBT (debt, node->debts.owed.first) {
        if (dlocki_debt_may_hold(node, debt) && dlocki_debt_has_key(debt, lock) &&
            !dlocki_rival_is_known(lock, debt, refusal)) {
            refusal->cause = DLOCKI_CAUSE_LEFTOVER;
            return;
        }
    }
}
