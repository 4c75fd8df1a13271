/* Decides when a quorum's waiter gives up its places in a long line: see machine/step_out.h.
 *
 * If waiters stepped out one by one, each release would race with a step-out. The servers would
 * then serve different waiters, and none would get a majority. So waiters step out in groups, at
 * ticks of the servers' clock. Between two ticks, all servers have the same first waiter.
 *
 * A tick only chooses the time of a command that may run at any time. So clients that disagree
 * about the ticks waste grants, but break no rule. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "machine/phases.h"
#include "machine/rules.h"
#include "machine/step_out.h"
#include "factory/factory.h"
#include "factory/calls.h"
#include "servers/quorum/parts.h"

/* The instants between which a waiter may step out; never, if its call has no known end. */
typedef struct dlocki_window {
    int64_t from;
    int64_t until;
} dlocki_window;

/* The round trips between the last useful grant and the deadline: one for its message, one to
 * confirm it, and one to raise the fence unless all of an odd number of servers grant it. */
static int dlocki_last_grant_trips(const dlocki_quorum *quorum)
{
    const dlocki_record *parent = quorum->parent;
    int64_t wait_ms =
        dlocki_least(parent->_deadline - parent->_began_at, DLOCKI_LONG_WAIT_US / 1000);
    bool confirms = parent->_label[0] != 0 ||
                    dlocki_is_short(parent, dlocki_plus(parent->_score, 1000 * wait_ms));

    bool lifts = quorum->count % 2 == 0;
    DLOCKI_EACH_PART (part, quorum) {
        lifts = lifts || part->_home->link.failures > 0;
    }
    return 1 + confirms + (lifts && dlocki_is_fenced(parent));
}

/* As on one server, a waiter gives up no more than an eighth of its wait. */
static dlocki_window dlocki_step_out_window(const dlocki_quorum *quorum, int64_t trip_ms)
{
    const dlocki_record *parent = quorum->parent;
    int64_t useful_until = dlocki_has_no_retry_left(parent) ? parent->_attempt_at : DLOCKI_NEVER;
    int64_t ends_at = dlocki_least(useful_until, parent->_deadline);
    dlocki_window window = {ends_at, ends_at};
    if (ends_at == DLOCKI_NEVER) {
        return window;
    }

    int64_t spare_ms = (ends_at - parent->_began_at) / DLOCKI_STEP_OUT_SHARE;
    int64_t allowance_ms = dlocki_least(dlocki_step_out_allowance_ms(trip_ms), spare_ms / 2);
    int64_t width_ms = DLOCKI_TICK_TRIPS * (trip_ms + DLOCKI_PARTIAL_MS);
    useful_until =
        dlocki_least(useful_until, parent->_deadline - dlocki_last_grant_trips(quorum) * trip_ms);

    window.until = useful_until - allowance_ms;
    window.from = window.until - dlocki_least(width_ms, spare_ms - allowance_ms);
    return window;
}

/* A command that is sent at an instant reaches the servers at that instant plus this, by their
 * clocks. The median is of the same server for all clients, even if one server is slow. */
static int64_t dlocki_clock_offset_ms(const dlock_factory *factory, const dlocki_quorum *quorum)
{
    int64_t offsets[DLOCKI_QUORUM_MAX] = {0};
    DLOCKI_EACH_PART (part, quorum) {
        offsets[part - quorum->parts] =
            part->_refused_us != 0 ? part->_refused_us / 1000 - part->_refused_at : INT64_MAX;
    }

    int64_t offset_ms = dlocki_middle(factory, offsets);
    return offset_ms < INT64_MAX ? offset_ms : 0;
}

/* The tick is the time in the window that is a multiple of the largest power of two. So waiters
 * whose windows overlap mostly choose the same one, whatever their waits and round trips. */
static int64_t dlocki_tick_choose(dlocki_window window, int64_t offset_ms)
{
    uint64_t clock_ms = (uint64_t)window.until + (uint64_t)offset_ms;
    int64_t tick = window.until;
    for (uint64_t period_ms = 2; period_ms <= UINT32_MAX; period_ms *= 2) {
        int64_t rounder = window.until - (int64_t)(clock_ms % period_ms);
        if (rounder < window.from) {
            break;
        }
        tick = rounder;
    }
    return tick;
}

static bool dlocki_part_has_left(const dlocki_record *part)
{
    return part->_phase == DLOCKI_PHASE_REST && part->_line == DLOCKI_LINE_LEFT;
}

/* Tells the resting parts of the tick. A part ignores it if an ask comes first. Once a part has
 * accepted a tick, the others must get the same one, unless it has become too late. */
static void dlocki_parts_plan(dlock_factory *factory, dlocki_quorum *quorum, dlocki_window window)
{
    int64_t tick = quorum->tick;
    if (tick == 0 || tick > window.until) {
        window.from = dlocki_most(window.from, factory->now);
        tick = dlocki_tick_choose(window, dlocki_clock_offset_ms(factory, quorum));
    }

    DLOCKI_EACH_PART (part, quorum) {
        bool is_in_line = part->_phase == DLOCKI_PHASE_REST && part->_why.code == DLOCK_BUSY &&
                          part->_line == DLOCKI_LINE_SHORT;
        bool has_plan =
            dlocki_is_stepping_out(part) && part->_steps_out_at <= dlocki_most(tick, factory->now);
        if (is_in_line && !has_plan) {
            dlocki_event in = DLOCK_INIT;
            in.kind = DLOCKI_EVENT_TICK;
            in.delay_ms = (int)dlocki_least(dlocki_most(tick - factory->now, 0), INT32_MAX);
            dlocki_feed(factory, part, &in);
            quorum->tick = dlocki_is_stepping_out(part) ? tick : quorum->tick;
        }
    }
}

/* The tick was too early, because the round trip had been measured during a stall. The parts ask
 * again at their old place. */
static void dlocki_parts_return(dlock_factory *factory, dlocki_quorum *quorum)
{
    DLOCKI_EACH_PART (part, quorum) {
        if (part->_phase == DLOCKI_PHASE_REST && part->_line != DLOCKI_LINE_SHORT) {
            quorum->tick = 0;
            part->_line = DLOCKI_LINE_SHORT;
            dlocki_feed_kind(factory, part, DLOCKI_EVENT_TIME, NULL);
        }
    }
}

/* Lets the parts step out, if a majority of them has been far back in line. */
static void dlocki_quorum_step_out(dlock_factory *factory, dlocki_quorum *quorum)
{
    int far_back = 0;
    DLOCKI_EACH_PART (part, quorum) {
        far_back += part->_place > DLOCKI_LONG_LINE;
    }
    quorum->has_long_line = quorum->has_long_line || far_back >= factory->quorums->need;
    if (!quorum->has_long_line) {
        return;
    }

    int64_t trip_ms = dlocki_quorum_trip(factory);
    const dlocki_window window = dlocki_step_out_window(quorum, trip_ms);
    if (factory->now + trip_ms < window.from) {
        dlocki_parts_return(factory, quorum);
    }
    if (window.until < DLOCKI_NEVER) {
        dlocki_parts_plan(factory, quorum, window);
    }
}

/* Are the parts that have not stepped out too few for a majority? */
static bool dlocki_quorum_has_left(const dlock_factory *factory, const dlocki_quorum *quorum,
                                   const dlocki_tally *tally)
{
    int left = 0;
    DLOCKI_EACH_PART (part, quorum) {
        left += dlocki_part_has_left(part) && part->_why.code == DLOCK_BUSY;
    }
    return left > 0 && left + tally->failed > quorum->count - factory->quorums->need;
}

/* Releases the grants that a waiter cannot use, so that those servers serve the next one. */
static void dlocki_parts_pass_on(dlocki_quorum *quorum)
{
    DLOCKI_EACH_PART (part, quorum) {
        if (DLOCKI_HOLDS(part->_phase)) {
            dlocki_part_end(part, true);
        }
    }
}

/* The last of a counted number of attempts decides the result, so the parts that have stepped out
 * ask once more. They ignore hints, and so skip any earlier attempt.
 *
 * A step-out that is under way can end without a reply, and must not count as a refusal then. So
 * its part asks afterwards, unless the reply says that the ticket was removed. */
static void dlocki_parts_attempt(dlock_factory *factory, dlocki_quorum *quorum)
{
    const dlocki_record *parent = quorum->parent;
    DLOCKI_EACH_PART (part, quorum) {
        if (part->_phase == DLOCKI_PHASE_STEP_OUT) {
            dlocki_feed_kind(factory, part, DLOCKI_EVENT_HINTED, NULL);
        } else if (dlocki_part_has_left(part) && dlocki_last_attempt_is_due(parent, factory->now)) {
            dlocki_feed_kind(factory, part, DLOCKI_EVENT_TIME, NULL);
        }
    }
}
