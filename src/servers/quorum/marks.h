/* Keeps a broken lock broken on a quorum. A break removes the lock from a majority, and leaves a
 * mark on each of those servers. The holder could acquire them again. So a part that was granted
 * after the lock counts for an extend only once it is trusted: its server has no mark of a break
 * that can have hit this lock. docs/contributing/protocol.md has the reasoning. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "protocol/keys.h"
#include "protocol/verdicts.h"
#include "machine/phases.h"
#include "factory/factory.h"
#include "factory/resources.h"
#include "factory/calls.h"
#include "servers/quorum/parts.h"

/* A break succeeds only within this time, and its mark says when that ends. */
static int64_t dlocki_break_ms(const dlock_factory *factory)
{
    return dlocki_least(factory->connect_timeout_ms + factory->reply_timeout_ms, DLOCKI_MARK_MS);
}

/* Returns the number that identifies a break on all servers. It is never 0. */
static uint32_t dlocki_mark_draw(dlock_factory *factory)
{
    uint32_t random[2] = {0, 0};
    random[0] = (uint32_t)factory->now;   /* if the system has no random numbers */
    (void)dlocki_random_draw(factory, (unsigned char *)random);
    return random[0] != 0 ? random[0] : 1;
}

/* Keeps the mark from a part's successful extend. If there is none, one may just have expired. */
static void dlocki_mark_note(dlocki_record *part, const dlocki_event *in)
{
    dlocki_mark *mark = &part->_quorum->marks[part->_home->index];
    int64_t ends_in = in->verdict->score != 0 ? in->verdict->lease_ms : -DLOCKI_MARK_MS;
    int64_t age_ms = in->verdict->mark_age_ms;

    mark->sum = in->verdict->score;
    mark->ran_at = in->now + in->grain_ms - age_ms + dlocki_drift_ms(age_ms);
    mark->ends_at = dlocki_plus(in->now, ends_in + dlocki_drift_ms(dlocki_most(ends_in, -ends_in)));
    part->_doubted = !part->_trusted;
}

/* The mark's breaks began before the lock was held, or the lock has outlived them, or a trusted
 * part was granted after the same breaks. */
static bool dlocki_mark_is_harmless(const dlocki_quorum *quorum, const dlocki_mark *mark)
{
    DLOCKI_EACH_PART (part, quorum) {
        bool has_same_breaks = mark->sum != 0 && quorum->marks[part->_home->index].sum == mark->sum;
        if (part->_trusted && has_same_breaks) {
            return true;
        }
    }

    return mark->ran_at < quorum->parent->_held_since || mark->ends_at < quorum->unbroken_at;
}

/* Trusts each doubted part, or releases it once no reply of a trusted part can remove the doubt. */
static void dlocki_marks_judge(dlock_factory *factory, dlocki_quorum *quorum)
{
    bool open = false;
    DLOCKI_EACH_PART (part, quorum) {
        open = open || (part->_trusted && dlocki_part_awaits_reply(part));
    }

    DLOCKI_EACH_PART (part, quorum) {
        if (!part->_doubted || !DLOCKI_HOLDS(part->_phase)) {
            continue;
        }

        if (dlocki_mark_is_harmless(quorum, &quorum->marks[part->_home->index])) {
            part->_trusted = true;
            part->_doubted = false;
        } else if (!open || quorum->parent->_flight == NULL) {
            dlocki_feed_kind(factory, part, DLOCKI_EVENT_BROKEN, NULL);
        }
    }
}
