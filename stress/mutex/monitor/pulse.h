/* Notices when the whole machine stands still, as a paused container does. The workers cannot tell
 * that from a hang in dlock, and the parent may block on a server. So a process of its own does
 * nothing but read the clock. */
#ifndef PULSE_H
#define PULSE_H

#include "stress/shared/judge/history.h"

/* False: see errno. The process ends with its parent at the latest. */
bool pulse_start(void);

/* Has the machine stood still after that time of now_us()? Only while the process runs. */
bool pulse_has_paused(int64_t since_us);

/* Ends the process, and returns what it has seen. NULL if it was not started. */
const struct pauses *pulse_stop(void);

#endif /* PULSE_H */
