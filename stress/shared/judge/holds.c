/* Decides for how long each hold has proven its lock, and judges the charges against it. */
#include "stress/shared/judge/court.h"

#include "dlock.h"

/* Did a renewed lock expire although only maintenance had disturbed its last lease? */
static bool expired_in_maintenance(const struct history *history, const struct hold *hold)
{
    uint32_t count = history->faults == NULL ? 0 : atomic_load(&history->faults->count);
    bool maintained = false;
    if (hold->manner != MANNER_RENEW || !hold->stale || hold->unsure || hold->stay < hold->until ||
        history->expiry_ms < OUTLASTS_PAUSE_MS || history->awaits_replicas) {
        return false;
    }
    if (paused_us(history, hold->until - history->expiry_ms * 1000, hold->until) > 0) {
        return false;
    }

    for (uint32_t i = 0; i < count; i++) {
        const struct fault_note *note = &history->faults->notes[i];
        if (note->from <= hold->until && note->to >= hold->until - history->expiry_ms * 1000 &&
            (note->process == -1 || note->process == hold->process)) {
            if (note->fault != FAULT_ROLLING_RESTART && note->plan != PLAN_KEPT) {
                return false;
            }
            maintained = true;
        }
    }
    return maintained;
}

/* Nobody else may hold the key from `start` to `end`: until the process began to give it back,
 * stopped its work or died, or the validity ended. A release that says "it was still ours" proves
 * the lease until then, whatever the validity was. Where the server lost its data nothing is proven
 * from that instant on. */
static void settle_hold(struct court *court, struct hold *hold)
{
    struct verdict *verdict = court->verdict;
    int64_t last = hold->left != NEVER ? hold->left : larger(hold->until, hold->stay);
    hold->end = smaller(hold->until, hold->stay);
    hold->loss = loss_of(court, hold->key, hold->earliest, last);
    if (expired_in_maintenance(court->history, hold)) {
        find(court, &(struct finding){.kind = FINDING_EXPIRED,
                                      .key = hold->key,
                                      .process = hold->process,
                                      .other = -1,
                                      .from = hold->until,
                                      .to = hold->stay});
    }
    if (hold->code == DLOCK_OK) {
        hold->end = hold->leaving;
        hold->unsure = false;   /* it held it when it entered */
    }
    hold->cut = hold->loss != NULL ? smaller(hold->end, hold->loss->from) : hold->end;
    court->longest_hold = larger(court->longest_hold, hold->end - hold->entered);
    verdict->acquisitions++;
    verdict->during_faults += windows_meet(&court->active, hold->entered, hold->entered) != NULL;
    verdict->shared += shares(hold);
    verdict->struck += hold->loss != NULL;
    verdict->killed += hold->killed;
    court->killed[hold->key] += hold->killed;
    if (hold->stay > hold->until) {
        find(court, &(struct finding){.kind = FINDING_OVERSTAY,
                                      .key = hold->key,
                                      .process = hold->process,
                                      .other = -1,
                                      .from = larger(hold->until, hold->entered),
                                      .to = hold->stay});
    }
    if (hold->code == DLOCK_LOST && hold->left < hold->until) {
        find_unless_lost(court, hold->loss,
                         (struct finding){.kind = FINDING_GONE,
                                          .key = hold->key,
                                          .process = hold->process,
                                          .other = -1,
                                          .from = hold->leaving,
                                          .to = hold->left});
    }
}

void settle_holds(struct court *court)
{
    struct verdict *verdict = court->verdict;
    size_t next = 0;
    court->longest_hold = court->history->expiry_ms * 1000;
    for (int process = 0; process < court->history->processes; process++) {
        uint64_t entered = verdict->acquisitions;
        for (; next < court->hold_count && court->holds[next].process == process; next++) {
            if (court->holds[next].entered != NEVER) {
                settle_hold(court, &court->holds[next]);
            }
        }
        entered = verdict->acquisitions - entered;
        verdict->least = process == 0 || entered < verdict->least ? entered : verdict->least;
        verdict->most = entered > verdict->most ? entered : verdict->most;
    }
    for (size_t i = 0; i < court->write_count; i++) {
        struct write *write = &court->writes[i];
        const struct hold *hold = &court->holds[write->hold];
        write->valid = write->at >= hold->entered && write->until <= hold->cut;
    }
}

/* The witness found two at once, or a lease that the servers do not back; or the ledger turned
 * away a write of one who held the lock. The noter's own validity may have ended meanwhile,
 * without its knowledge. */
void hear_charge(struct court *court, const struct charge *charge)
{
    const struct note *note = charge->note;
    const struct hold *hold = &court->holds[charge->hold];
    int64_t since = hold->earliest;
    struct finding finding = {.kind = FINDING_TURNED_AWAY,
                              .key = hold->key,
                              .process = hold->process,
                              .other = -1,
                              .from = note->at,
                              .to = note->at,
                              .a = note->before,
                              .b = note->fence};
    if (note->kind == NOTE_CLASH) {
        finding.b = 0;
        finding.kind = FINDING_CLASH;
        finding.other = note->other;
        since = smaller(since, note->until - full_lease_us(court, hold->key));
    } else if (note->kind == NOTE_OLD_FENCE) {
        finding.kind = FINDING_OLD_FENCE;
    } else if (note->kind == NOTE_OVERLONG) {
        finding.kind = FINDING_OVERLONG;
    } else if (note->kind == NOTE_OVERDRAWN) {
        finding.kind = FINDING_OVERDRAWN;
    } else if (note->kind == NOTE_WRONG_OWNER) {
        finding.kind = FINDING_WRONG_OWNER;
    } else if (note->kind == NOTE_UNCONFIRMED) {
        finding.kind = FINDING_UNCONFIRMED;
    } else {
        finding.to = larger(note->at, note->until);
    }
    if (finding.to < hold->until) {
        find_unless_lost(court, loss_of(court, hold->key, since, finding.to), finding);
    } else if (note->kind == NOTE_FENCED) {
        court->verdict->exercised[SITUATION_STALE_WRITE]++;
    } else {
        finding.kind = FINDING_EXPLAINED;
        find(court, &finding);
    }
}

/* Only a private server is known to work while no fault is on. The user's server may be loading
 * its data, or be busy with a script. */
void hear_degraded(struct court *court, const struct charge *charge)
{
    const struct hold *hold = &court->holds[charge->hold];
    bool is_private = (court->history->traits & TRAIT_PRIVATE) != 0;
    if (is_private && !was_disturbed(court, hold->process, hold->asked, charge->note->at)) {
        find(court, &(struct finding){.kind = FINDING_DEGRADED,
                                      .key = hold->key,
                                      .process = hold->process,
                                      .other = -1,
                                      .from = hold->asked,
                                      .to = charge->note->at});
    }
}
