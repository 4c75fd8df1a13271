/* A plain URL has no electors, so no server can say whether a missing replica is about to replace
 * the master. Refusing all locks would stop a set-up whose replica has only died. Instead:
 *
 * 1. A write counts once the master has outlived the miss by a second.
 * 2. A replica that has left or is silent may be the new master, and the old one may keep its
 *    connections. So dlock then connects again, which shows where the URL leads now. But if a
 *    server turns a scout away, as for a password that has expired, the connection stays.
 * 3. No call fails for want of a replica: see net/replicas/replies.h. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "factory/factory.h"
#include "factory/unsent.h"
#include "net/replicas/rule.h"
#include "net/replicas/replies.h"
#include "net/failure.h"
#include "net/dns/scout.h"
#include "net/dns/moves.h"

static bool dlocki_miss_has_scout(const dlocki_node *node)
{
    return node->scout != NULL && node->scout->opened_at >= node->acks->replicas.missed_at;
}

/* Only a miss on this connection counts, so each miss replaces one connection. */
static bool dlocki_master_may_be_replaced(const dlocki_node *node)
{
    const dlocki_replicas *replicas = &node->acks->replicas;
    const bool must_stay = node->factory->closing || (dlocki_miss_has_scout(node) &&
                                                      dlocki_scout_of(node->scout)->is_turned_away);
    return replicas->missed_at > node->link.opened_at &&
           replicas->info.responsive < replicas->known && !must_stay;
}

static bool dlocki_miss_is_outlived(const dlocki_node *node)
{
    return node->factory->now - node->acks->replicas.missed_at >= DLOCKI_VOUCH_MS;
}

static int dlocki_plain_replicas(const dlocki_node *node)
{
    (void)node;
    return 0;
}

/* A lease that is too short to wait for that second counts at once. */
static void dlocki_plain_recall(dlocki_node *node)
{
    dlocki_replicas *replicas = &node->acks->replicas;
    const int64_t now = node->factory->now;
    replicas->no_failover_until = dlocki_plus(now, DLOCKI_HEARD_MS);
    if (dlocki_miss_is_outlived(node) && !dlocki_master_may_be_replaced(node)) {
        dlocki_replicas_hear(replicas, DLOCKI_VOUCH_HEARD, 0, now);
    }
}

/* An address that is silent may be moving, so the wait for the scout is short. */
static int64_t dlocki_scout_awaited_until(const dlocki_node *node)
{
    return dlocki_is_scouting(node) ? dlocki_plus(node->scout->opened_at, DLOCKI_SILENCE_MS) : 0;
}

static DLOCKI_ATTRIBUTE((cold)) void dlocki_plain_reconnect(dlocki_node *node)
{
    if (!dlocki_is_plain(node->factory) || !dlocki_master_may_be_replaced(node)) {
        return;
    }
    if (!dlocki_miss_has_scout(node)) {
        dlocki_scout_start(node, &dlocki_for_scout);
    }

    const int64_t now = node->factory->now;
    const bool awaits_scout = now < dlocki_scout_awaited_until(node);
    const bool has_work = dlocki_has_unsent(node) || dlocki_acks_hold_replies(node->acks);
    if (has_work && dlocki_miss_is_outlived(node) && !awaits_scout) {
        dlock_error why;
        dlocki_say_server(node, &why, DLOCK_UNREACHABLE, 0,
                          "has lost a replica, which may have replaced it");
        dlocki_link_replace(&node->link, &why);
        node->acks->replied_at = now;   /* a call that ends meanwhile gets its turn */
    }
}

/* While only the scout keeps the old connection open, an ask must not go to the old master. */
static bool dlocki_plain_delays_asks(dlocki_node *node)
{
    const int64_t until = dlocki_scout_awaited_until(node);
    const bool delays = dlocki_is_plain(node->factory) && dlocki_master_may_be_replaced(node) &&
                        dlocki_miss_is_outlived(node) && dlocki_calls_hold(node->factory, until);
    if (delays) {
        node->acks->replied_at = until;   /* a call that ends meanwhile gets its turn */
    }
    return delays;
}

static const dlocki_electors dlocki_no_electors = {
    dlocki_plain_replicas,  /* replicas */
    dlocki_plain_recall,    /* recall   */
    NULL,                   /* ask      */
    NULL,                   /* hear     */
};
