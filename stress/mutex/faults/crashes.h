/* Checks that renewed locks survive a crash that loses the server's data.
 *
 * On the workers' server, such a crash must excuse two holders: some have no renewal or no fence,
 * and other faults stop them. So one process crashes a further server, which no other fault hits.
 * See crash_round.h. */
#ifndef CRASHES_H
#define CRASHES_H

#include "stress/shared/workers/crew.h"

/* Starts that process. False: errno says why. */
bool crashes_start(struct witness *witness);

/* Has it seen a violation so far? */
bool crashes_have_violation(void);

/* Ends the process, and adds its findings to the crew's troubles. If `must_prove`, the process goes
 * on until each holder has put its lock back once, and too many failures are a finding.
 * Returns false, after a complaint, if its server has failed. Does nothing without a start. */
bool crashes_stop(struct crew *crew, bool must_prove);

#endif /* CRASHES_H */
