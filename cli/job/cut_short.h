/* For --keep and --once: has a signal cut a job short, although the job has exited with 0? HUP may
 * mean "reload", and QUIT "print your threads". So these two count only if the job ends within the
 * grace period. With --drain they always count, because the job may take any time to stop. */
#ifndef CUT_SHORT_H
#define CUT_SHORT_H

#include "cli/base/command.h"

#include <sys/types.h>

/* Start with all zeros. */
struct cut_short {
    int signal;
    int64_t until;   /* on clock_ms(): an exit before this time is due to the signal */
};

/* Call if the command gets a signal for which signal_ends() is true; if possible, before the
 * command can react. is_drained: the command's workers do not get the signal. */
void cut_short_note(struct cut_short *cut, int number, bool is_drained,
                    const struct settings *settings, pid_t command);

/* Call when the command has exited. Returns the signal, or 0. */
int cut_short_by(const struct cut_short *cut);

#endif /* CUT_SHORT_H */
