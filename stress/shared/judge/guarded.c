/* Judges the writes that holders make through DLOCK_IF_HELD. */
#include "stress/shared/judge/court.h"

/* A write that the server accepts must overwrite the value that its holder has read, however late
 * it comes. After a failover, a valid holder's connection may still lead to the old master, which
 * is right to reject the write. */
void hear_guarded(struct court *court, const struct charge *charge)
{
    const struct note *note = charge->note;
    const struct hold *hold = &court->holds[charge->hold];
    struct verdict *verdict = court->verdict;
    const struct fault_note *loss = loss_of(court, hold->key, hold->earliest, note->until);
    struct finding finding = {.kind = FINDING_REJECTED,
                              .key = hold->key,
                              .process = hold->process,
                              .other = -1,
                              .from = note->at,
                              .to = note->until};
    if (note->code == GUARDED_WRITTEN) {
        verdict->guarded.writes++;
        if (note->after != note->before) {
            verdict->guarded.lost += note->after > note->before ? note->after - note->before : 1;
            finding.kind = FINDING_LOST_GUARDED;
            finding.a = note->before;
            finding.b = note->after;
            find_unless_lost(court, loss, finding);
        }
    } else if (note->code == GUARDED_REJECTED && (note->until >= hold->until || loss != NULL)) {
        verdict->guarded.late++;
    } else {
        verdict->guarded.failed++;
        if (note->code == GUARDED_REJECTED && court->history->one_server) {
            verdict_add(verdict, &finding);
        }
    }
}
