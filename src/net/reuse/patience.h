/* Decides for how long a link prefers a silent parked socket to a new one.
 *
 * A new connection cannot help if the server is slow. It can if a proxy has lost its server, or has
 * forgotten the connection, and the two look the same. So a link does give a silent socket up, but
 * it waits longer each time: the longer an outage lasts, the less work is abandoned. The outage
 * ends when a new socket works at once, or after 30 s without a timeout. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "machine/phases.h"
#include "machine/rules.h"
#include "factory/factory.h"
#include "factory/lists.h"
#include "net/link_state.h"

/* What needs the link. The most urgent one counts. */
enum dlocki_urgency {
    DLOCKI_URGENCY_NONE,
    DLOCKI_URGENCY_PROVEN,        /* none either, but the socket had served locks               */
    DLOCKI_URGENCY_CALL,          /* a call that is short of time                               */
    DLOCKI_URGENCY_LAST_CHANCE,   /* a close, or a lease near its end: by default, within 3.5 s */
    DLOCKI_URGENCY_COUNT
};

enum { DLOCKI_PATIENCE_STEPS = 5 };

/* A socket that has been silent for this long is given up. */
static const int32_t dlocki_patience_ms[DLOCKI_URGENCY_COUNT][DLOCKI_PATIENCE_STEPS] = {
    /* clang-format off */
    /*                 1st    2nd    3rd    4th    later sockets */
    /* NONE        */ {20000, 30000, 30000, 30000, 30000},
    /* PROVEN      */ {5000,  30000, 30000, 30000, 30000},
    /* CALL        */ {0,     5000,  10000, 20000, 30000},
    /* LAST_CHANCE */ {0,     0,     0,     0,     0},
    /* clang-format on */
};

/* How slow the server is known to be, as the number of columns that the link then skips. One that
 * is busy with handshakes completes many more before it replies on a new socket. */
enum dlocki_slowness { DLOCKI_SLOW_TO_REPLY = 1, DLOCKI_SLOW_TO_ACCEPT = 2 };

static void dlocki_patience_raise(dlocki_link *link, int slowness)
{
    link->given_up = (int)dlocki_most(link->given_up, slowness);
}

/* With less time than this, a later dial may be too late for a reply. */
static int64_t dlocki_last_chance_ms(const dlock_factory *factory)
{
    return factory->connect_timeout_ms + factory->reply_timeout_ms + DLOCKI_PAUSE_MAX_MS;
}

/* Does the program want to keep a lease that is about to end? If it extends the lease itself, any
 * extend in the second half may be its last, and can succeed for as long as the server has it. */
static bool dlocki_lease_is_ending(const dlocki_record *lock)
{
    const dlocki_record *whole = lock->_whole;
    int64_t now = lock->_factory->now;
    if (!DLOCKI_HOLDS(lock->_phase) || lock->_phase == DLOCKI_PHASE_DEGRADED) {
        return false;
    }

    int64_t left_ms = whole->_valid_until - now - lock->_factory->reserve_ms;
    bool is_short = left_ms < dlocki_last_chance_ms(lock->_factory);
    if (dlocki_renews_at(whole, now)) {
        return is_short && now < dlocki_least(lock->_valid_until, whole->_valid_until);
    }

    bool may_be_last = is_short || left_ms < whole->_lease_ms / 2;
    return whole->_phase == DLOCKI_PHASE_EXTEND && may_be_last && now < lock->_expired_by;
}

/* A proxy may forget a connection after a certain idle time, and still acknowledge our bytes. A
 * short pause like those that the link has survived is not to blame. */
static bool dlocki_pause_is_suspect(const dlocki_link *link, int64_t pause_ms)
{
    int64_t usual_ms = dlocki_least(link->longest_pause_ms, DLOCKI_LONG_PAUSE_MS / 2);
    return pause_ms >= dlocki_most(2 * usual_ms, DLOCKI_IDLE_MS);
}

/* The handshakes of occasional callers delay further callers, until all have replaced theirs.
 * So the attempt that has met the silence leaves a new socket to the next one. And a caller that
 * pauses has time for a server that is busy with handshakes, and has completed ours. */
static bool dlocki_attempt_is_short_of_time(const dlocki_link *link, const dlocki_record *call)
{
    bool has_paused = call->_began_at - link->calls_failed_at >= DLOCKI_CALL_PAUSE_MS;
    bool awaits_first_lock = dlocki_is_secure(link) && !link->session.was_proven;
    return call->_began_at > link->session.silent_since &&
           !(dlocki_is_command_link(link) && has_paused && awaits_first_lock);
}

static bool dlocki_call_is_short_of_time(const dlocki_link *link, const dlocki_record *lock)
{
    const dlocki_record *call = lock->_whole;
    const dlock_factory *factory = lock->_factory;
    bool ends_soon = call->_deadline < dlocki_plus(factory->now, dlocki_last_chance_ms(factory));
    if (!DLOCKI_ACQUIRES(call->_phase)) {
        return dlocki_phases[call->_phase].listing == DLOCKI_IN_PENDING && ends_soon;
    }

    bool is_in_line = lock->_refused_us != 0;
    if (link->session.was_idle && !is_in_line) {
        return true;
    }
    if (!dlocki_may_retry(call)) {
        return dlocki_attempt_is_short_of_time(link, call);
    }
    return ends_soon || dlocki_is_counted(call);
}

/* Between two renewals, no list has the parts of a quorum lock, so the parent speaks for them. It
 * does so only if its renewal has failed: a silent minority is not urgent. */
static bool dlocki_quorum_lease_is_ending(const dlocki_record *lock)
{
    bool is_parent = lock->_home->link_count == 0;
    bool has_failed = lock->_phase == DLOCKI_PHASE_HELD && lock->_lost_why.code != DLOCK_OK;
    return is_parent && has_failed && dlocki_lease_is_ending(lock);
}

static int dlocki_lock_urgency(const dlocki_link *link, const dlocki_record *lock)
{
    if (dlocki_quorum_lease_is_ending(lock)) {
        return DLOCKI_URGENCY_LAST_CHANCE;
    }
    if (lock->_home != link->node || lock->_whole == NULL) {
        return DLOCKI_URGENCY_NONE;
    }
    if (dlocki_lease_is_ending(lock)) {
        return DLOCKI_URGENCY_LAST_CHANCE;
    }
    return dlocki_call_is_short_of_time(link, lock) ? DLOCKI_URGENCY_CALL : DLOCKI_URGENCY_NONE;
}

/* Commands wait for their own link, and for the sentinels while the master is unknown. */
static int dlocki_link_urgency(const dlocki_link *link)
{
    const dlock_factory *factory = link->node->factory;
    bool seeks_master = !dlocki_is_server_link(link) && !link->node->is_found;
    if (!dlocki_is_command_link(link) && !seeks_master) {
        return DLOCKI_URGENCY_NONE;
    }

    const dlocki_list *lists[2] = {&factory->handles.held, &factory->handles.pending};
    int urgency = factory->closing ? DLOCKI_URGENCY_LAST_CHANCE : DLOCKI_URGENCY_NONE;
    for (int i = 0; i < 2; i++) {
        DLOCKI_EACH_LOCK (lock, _in_phase, lists[i]->first) {
            urgency = (int)dlocki_most(urgency, dlocki_lock_urgency(link, lock));
        }
    }
    return urgency;
}

static bool dlocki_patience_is_over(const dlocki_link *link, int urgency)
{
    int least = link->session.was_proven ? DLOCKI_URGENCY_PROVEN : DLOCKI_URGENCY_NONE;
    int64_t silent_ms = link->node->factory->now - link->session.silent_since;
    return silent_ms >= dlocki_patience_ms[dlocki_most(urgency, least)][link->given_up];
}

/* Has a call begun since the command link resumed its socket, and would it have dialled? */
static bool dlocki_newcomer_is_impatient(const dlocki_link *link)
{
    for (int i = 0; i < DLOCKI_UNSENT_LISTS; i++) {
        dlocki_item *last = link->node->unsent[i].last;
        const dlocki_record *lock = last != NULL ? DLOCKI_LOCK(last, _in_unsent) : NULL;
        if (lock != NULL && lock->_arrival > link->opened_for &&
            dlocki_patience_is_over(link, dlocki_lock_urgency(link, lock))) {
            return true;
        }
    }
    return false;
}
