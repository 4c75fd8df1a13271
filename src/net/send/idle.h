/* Tests a connection that has been idle, because a gateway may have dropped it. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "machine/phases.h"
#include "machine/step_out.h"
#include "factory/factory.h"
#include "factory/resources.h"
#include "factory/calls.h"
#include "net/link.h"
#include "net/flights.h"
#include "net/receive.h"

/* A dead subscription looks the same as a quiet one, so it is pinged while it is needed. */
static void dlocki_subscriber_ping(dlocki_link *inbox)
{
    const dlock_factory *factory = inbox->node->factory;
    if (inbox->connection.flight_count == 0 &&
        factory->now - inbox->heard_at >= factory->command_timeout_ms) {
        dlocki_put_ping(inbox);
    }
}

/* Checks an idle link before it is used: it may have ended, timed out or received stray data. */
static void dlocki_link_look(dlocki_link *link)
{
    link->unseen = true;
    dlocki_link_drain(link);
    dlocki_link_timers(link);
    link->unseen = false;
}

/* Should this waiter rather end on its last refusal than hurry a quiet connection? Half of its time
 * would be so little that a short stall would cost that connection. */
static bool dlocki_can_spare_reply(const dlocki_record *lock)
{
    int64_t now = lock->_factory->now;
    if (lock->_phase == DLOCKI_PHASE_STEP_OUT && !dlocki_last_attempt_is_due(lock, now)) {
        return true;
    }

    bool is_ending = (lock->_deadline - now) / 2 < lock->_home->link.trip_ms + DLOCKI_STALL_MS;
    return DLOCKI_ACQUIRES(lock->_phase) && lock->_why.code == DLOCK_BUSY && is_ending;
}

/* When does this lock's call or its lease end? `whole` may be NULL. */
static int64_t dlocki_needed_by(const dlocki_record *whole)
{
    if (whole == NULL) {
        return DLOCKI_NEVER;
    }

    int64_t by = DLOCKI_NEVER;
    if (DLOCKI_HOLDS(whole->_phase)) {
        int64_t valid_until = dlocki_most(whole->_valid_until, whole->_valid_before_release);
        if (whole->_factory->now < valid_until) {
            by = valid_until;
        }
    }

    if (dlocki_phases[whole->_phase].listing == DLOCKI_IN_PENDING &&
        !dlocki_can_spare_reply(whole)) {
        by = dlocki_least(by, whole->_deadline);
    }
    return by;
}

/* Connections that may have been forgotten get half of the time. The other half is for new ones.
 * A sentinel may be further away than the server. */
static DLOCKI_ATTRIBUTE((cold)) void dlocki_idle_links_hurry(dlocki_node *node, int64_t by)
{
    int64_t now = node->factory->now;
    int64_t until = dlocki_plus(now, dlocki_most((by - now) / 2, dlocki_prompt_ms(node)));

    DLOCKI_EACH_LINK (link, node) {
        if (dlocki_may_be_forgotten(link)) {
            dlocki_flight *oldest = dlocki_flight_at(link, 0);
            int64_t least_ms = dlocki_is_server_link(link) ? 0 : DLOCKI_AWAIT_MS;
            int64_t deadline = dlocki_most(until, dlocki_plus(oldest->sent_at, least_ms));
            oldest->deadline = dlocki_least(oldest->deadline, deadline);
            oldest->tests_link = true;
        }
    }
}

/* Prepares a command link that has had no reply for a while. Returns when a close, or one of the
 * calls that were just queued, needs one. A break cannot be repeated, so a PING tests the link. */
static DLOCKI_ATTRIBUTE((cold)) int64_t dlocki_link_resume(dlocki_link *link)
{
    int64_t by = link->node->factory->ends_at;
    if (dlocki_is_up(link) && link->node->factory->now - link->used_at >= DLOCKI_QUIET_MS) {
        dlocki_link_look(link);
    }

    for (int i = 0; i < DLOCKI_UNSENT_LISTS; i++) {
        dlocki_item *last = link->node->unsent[i].last;
        if (last == NULL) {
            continue;
        }

        const dlocki_record *lock = DLOCKI_LOCK(last, _in_unsent);
        bool is_tick = lock->_is_part && lock->_phase == DLOCKI_PHASE_STEP_OUT;
        if (!is_tick) {   /* as on one server, a waiter can spare the reply to its step-out */
            by = dlocki_least(by, dlocki_needed_by(lock->_whole));
        }

        bool needs_test = lock->_phase == DLOCKI_PHASE_BREAK && !dlocki_is_barred(link) &&
                          dlocki_is_idle_at(link, lock->_began_at);
        if (needs_test && dlocki_link_has_room(link)) {
            dlocki_put_ping(link);
            dlocki_state_bar(link, DLOCKI_LINK_PINGING);
        }
    }
    return by;
}
