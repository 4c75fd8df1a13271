/* The verdict over a history: was it a lock?
 *
 * A pure function of the notes; nothing here asks a server or a clock. What it relies on, beyond
 * what history.h says:
 *
 *   - ASKED and LEAVING are noted before the call, ENTERED, REFUSED and LEFT behind it; `until` is
 *     read before ENTERED is noted;
 *   - a write of a ledger adds one to what was read under the same hold, and both begin at 0; who
 *     is killed leaves at most a write without a note, never a note without a write;
 *   - no lease is longer than full_lease_ms, but those of MANNER_RENEW, by their renewals. */
#ifndef JUDGE_H
#define JUDGE_H

#include "stress/shared/judge/verdict.h"

/* False: no memory was left, or the notes are none; the verdict then means nothing. */
bool judge(const struct history *history, struct verdict *verdict);

/* How long did locks lie free? `judge` does not ask that, for it takes faults that are few and
 * apart. A lock is had again within 3 s of the instant at which somebody who wants it is disturbed
 * by no fault; where its last holder did not give it back, within a lease more; and within 2 s more
 * for each of those in line whom a fault struck there, whom the server takes for living. `slack`
 * microseconds are allowed besides, for what slows everybody down all the time. */
bool judge_idle(const struct history *history, int64_t slack, struct idleness *idleness);

/* May this fault have lost locks, without dlock being able to prevent that? */
bool fault_outside(const struct history *history, const struct fault_note *note);

/* Has this fault brought the situation about by itself? */
bool fault_exercises(const struct fault_note *note, int situation);

/* After a fault everybody has so long to come back, before order and waits are judged again. */
int64_t judge_settle_us(const struct history *history);

#endif /* JUDGE_H */
