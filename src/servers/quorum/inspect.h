/* Inspects and breaks a lock on a quorum. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "protocol/verdicts.h"
#include "machine/phases.h"
#include "factory/state.h"
#include "factory/calls.h"
#include "servers/quorum/parts.h"
#include "servers/quorum/marks.h"
#include "servers/quorum/hold.h"

static void dlocki_inquiry_send(dlock_factory *factory, dlocki_quorum *quorum)
{
    uint32_t mark = dlocki_mark_draw(factory);
    bool wants_info = quorum->parent->_subject.info != NULL;
    memset(quorum->seen, 0, sizeof quorum->seen);
    DLOCKI_EACH_PART (part, quorum) {
        dlocki_part_start(quorum, part, false);
        part->_asked = true;
        part->_seat = quorum->parent->_seat;
        part->_mark = mark;
        part->_lease_ms = dlocki_break_ms(factory) + dlocki_drift_ms(dlocki_break_ms(factory));
        part->_subject.info = wants_info ? &quorum->seen[part->_home->index] : NULL;
        part->_subject.forces = quorum->parent->_subject.forces;
        dlocki_part_call(part, quorum->parent->_call, 0);
    }
}

/* The reply whose holder is the factory that holds the key on the most servers. */
static const dlock_info *dlocki_info_choose(const dlock_factory *factory,
                                            const dlocki_quorum *quorum)
{
    const dlock_info *chosen = &quorum->seen[0];
    int best = 0;
    for (int i = 0; i < factory->node_count; i++) {
        const dlock_info *seen = &quorum->seen[i];
        int weight = seen->label[0] != 0;
        for (int j = 0; j < factory->node_count && seen->held; j++) {
            const dlock_info *other = &quorum->seen[j];
            weight += 2 * (other->held &&
                           strncmp(seen->owner, other->owner, DLOCKI_OWNER_LENGTH - 16) == 0);
        }
        if (weight > best) {
            best = weight;
            chosen = seen;
        }
    }
    return chosen;
}

/* Merges the replies to an inspect. The lock counts as held until it is free on a majority. */
static void dlocki_infos_merge(const dlock_factory *factory, const dlocki_quorum *quorum,
                               dlock_info *info)
{
    int64_t free_in[DLOCKI_QUORUM_MAX] = {0};
    int64_t fences[DLOCKI_QUORUM_MAX] = {0};
    int64_t waiters = 0;
    int i;
    *info = *dlocki_info_choose(factory, quorum);
    for (i = 0; i < factory->node_count; i++) {
        const dlock_info *seen = &quorum->seen[i];
        bool replied =
            !dlocki_part_awaits_reply(&quorum->parts[i]) && quorum->parts[i]._why.code == DLOCK_OK;
        free_in[i] = !replied || seen->remaining_ms < 0 ? INT64_MAX
                     : seen->held                       ? seen->remaining_ms
                                                        : -1;
        fences[i] = replied ? (int64_t)seen->fence : INT64_MAX;
        waiters = dlocki_most(waiters, seen->waiters);
    }
    info->remaining_ms = dlocki_middle(factory, free_in);
    if (info->remaining_ms < 0) {
        memset(info, 0, sizeof *info);
        info->seat = -1;
    }
    info->remaining_ms = info->remaining_ms < INT64_MAX ? info->remaining_ms : -1;
    info->fence = (uint64_t)dlocki_middle(factory, fences);
    info->waiters = waiters;
}

static void dlocki_inquiry_conclude(dlock_factory *factory, dlocki_quorum *quorum)
{
    dlocki_record *parent = quorum->parent;
    const dlocki_tally tally = dlocki_command_tally(quorum);
    if (dlocki_quorum_awaits(factory, quorum, &tally, tally.prompt > 0)) {
        return;
    }
    if (tally.yes + tally.no < factory->quorums->need) {
        dlocki_parent_fail(factory, parent, &tally);
    } else if (parent->_phase == DLOCKI_PHASE_BREAK &&
               factory->now - parent->_sent_at > dlocki_break_ms(factory)) {
        dlocki_feed_kind(factory, parent, DLOCKI_EVENT_TIME, NULL);   /* this process was paused */
    } else if (parent->_phase == DLOCKI_PHASE_BREAK) {
        if (parent->_subject.info != NULL) {
            *parent->_subject.info = *dlocki_info_choose(factory, quorum);
        }
        dlocki_parent_flags(parent, tally.yes > 0);
    } else {
        dlock_info *info = parent->_subject.info;
        dlocki_verdict verdict = DLOCK_INIT;
        dlocki_infos_merge(factory, quorum, info);
        verdict.kind = DLOCKI_VERDICT_SEEN;
        verdict.lease_ms = info->held ? info->remaining_ms : -2;
        dlocki_parent_reply(parent, &verdict);
    }
}
