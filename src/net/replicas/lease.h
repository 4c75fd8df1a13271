/* Chooses the lease of a lock that names none. No lock can be renewed during a failover, which
 * takes over 30 s with default timers. So where the master has replicas, the lease gets a reserve.
 *
 * On a master that is cut off, the reserve would only lengthen an overlap. So it counts only if the
 * next master has the write too: see dlocki_lease_counted. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "machine/rules.h"
#include "factory/factory.h"
#include "factory/calls.h"

/* Until the first count, only the electors can tell. */
static bool dlocki_has_replicas(const dlocki_node *node)
{
    const dlocki_electors *electors = node->factory->electors;
    if (electors == NULL) {
        return node->factory->replicas > 0;
    }

    const dlocki_replicas *replicas = &node->acks->replicas;
    const bool is_counted = replicas->info.is_readable || replicas->is_off;
    return is_counted ? replicas->wanted > 0 : electors->replicas(node) > 0;
}

/* A ticket keeps the lease with which it has queued, and no reserve follows max_hold_ms. */
static void dlocki_reserve_add(const dlocki_node *node, dlocki_record *lock)
{
    const int phase = lock->_phase;
    const bool asks = phase == DLOCKI_PHASE_ASK && lock->_ticket == DLOCKI_TICKET_NONE;
    const bool begins = asks || phase == DLOCKI_PHASE_CONFIRM || phase == DLOCKI_PHASE_ADOPT;
    const bool extends = phase == DLOCKI_PHASE_RENEW || phase == DLOCKI_PHASE_EXTEND;
    if (!dlocki_lacks_reserve(lock) || !(begins || extends) || !dlocki_has_replicas(node)) {
        return;
    }

    if (begins || dlocki_renews_at(lock, node->factory->now)) {
        lock->_has_reserve = true;
        lock->_lease_ms = lock->_options.expiry_ms + DLOCKI_RESERVE_MS;
    }
}

/* Call before the handle's command is written. A renewal may be sent long after it was due, and
 * must then cover only what is left of the validity. */
static inline void dlocki_lease_choose(const dlocki_node *node, dlocki_record *lock)
{
    if (lock->_phase == DLOCKI_PHASE_RENEW) {
        lock->_lease_ms = dlocki_lease_covering(lock, node->factory->now, lock->_wanted_ms);
    }
    if (lock->_has_default_lease && !dlocki_is_alone(node)) {
        dlocki_reserve_add(node, lock);
    }
}

/* Will the next master have a write that this many replicas have confirmed? Sentinels never forget
 * a dead replica, so there one is enough, once a partition at the grant would have shown. */
static bool dlocki_write_is_copied(const dlocki_node *node, const dlocki_record *lock,
                                   int64_t confirmed)
{
    const bool is_settled =
        DLOCKI_HOLDS(lock->_phase) && node->factory->now - lock->_held_since >= DLOCKI_RECOUNT_MS;
    const bool needs_one = is_settled && dlocki_home_has(lock, DLOCKI_TRAIT_NAMED_MASTER);
    return confirmed > 0 && (needs_one || confirmed >= node->acks->replicas.known);
}
