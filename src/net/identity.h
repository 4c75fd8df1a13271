/* Gives the factory a new id whenever this process may have become one of several copies.
 *
 * Processes that are started from one snapshot have the same id, and so the same channel. A server
 * would take the dead waiter of one for a live one of another. Nothing tells a process that it is a
 * copy, but it cannot keep the connections of the original. So the id is replaced at the first
 * call, and after it has lost a server, as soon as no lock and no ticket has the old one.
 *
 * A timeout that parks its socket fits a copy too, because the proxy that acknowledges its bytes
 * may be part of the snapshot. But it fits an overloaded server better. So the id then stays until
 * a new command socket answers without a timeout, or the inbox needs a new socket anyway. */
#pragma once
#include "base/config.h"
#include "machine/phases.h"
#include "factory/factory.h"
#include "factory/resources.h"
#include "factory/lists.h"
#include "net/link_state.h"
#include "net/reuse/resume.h"
#include "net/failure.h"

static void dlocki_suspect_id_expire(dlock_factory *factory)
{
    factory->id_is_due = factory->id_is_due || factory->id_is_suspect;
}

/* May a server store something with the factory's id for this pending call? */
static bool dlocki_call_needs_id(const dlocki_record *lock)
{
    if (DLOCKI_ACQUIRES(lock->_phase)) {
        return lock->_unsure || lock->_score > 0 || lock->_ticket != DLOCKI_TICKET_NONE;
    }
    if (lock->_phase == DLOCKI_PHASE_ADOPT) {
        return lock->_flight != NULL;
    }
    return DLOCKI_HOLDS(lock->_phase);
}

/* An id that no call is about to use could still end up in a snapshot. */
static bool dlocki_id_may_change(const dlock_factory *factory)
{
    const dlocki_handles *handles = &factory->handles;
    if (handles->held.first != NULL || handles->pending.first == NULL) {
        return false;
    }

    DLOCKI_EACH_LOCK (lock, _in_phase, handles->pending.first) {
        if (dlocki_call_needs_id(lock)) {
            return false;
        }
    }
    return true;
}

/* The name of the command connection has the old id, and so has the inbox's channel. */
static void dlocki_node_forget_id(dlocki_node *node)
{
    node->link.connection.is_named = false;
    dlocki_old_subscription_end(&node->inbox);

    if (dlocki_is_up(&node->inbox)) {
        dlock_error why;
        dlocki_say_ok(&why);
        dlocki_fate_raise(&node->inbox, DLOCKI_FATE_STALE);
        dlocki_link_replace(&node->inbox, &why);
    }
}

static DLOCKI_ATTRIBUTE((cold)) void dlocki_id_replace(dlock_factory *factory)
{
    if (!dlocki_id_may_change(factory) || !dlocki_id_draw(factory)) {
        return;
    }
    factory->id_is_due = false;
    factory->id_is_suspect = false;

    DLOCKI_EACH_LOCK (lock, _in_phase, factory->handles.pending.first) {
        if (DLOCKI_ACQUIRES(lock->_phase) && lock->_owner[0] != 0) {
            memcpy(lock->_owner + 4, factory->id, 16);
        }
    }
    DLOCKI_EACH_NODE (node, factory) {
        dlocki_node_forget_id(node);
    }
}
