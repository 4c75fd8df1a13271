/* See cut_short.h. */
#include "cli/job/cut_short.h"

#include "cli/system/processes.h"

#include <signal.h>

/* As a set of SIGNAL_BIT. In `dlock KEY nohup COMMAND`, only the command ignores HUP. */
static unsigned signals_ignored_by(pid_t command)
{
    const struct process process = processes_find(command);
    return process.is_dead ? 0 : process.ignores;
}

void cut_short_note(struct cut_short *cut, int number, bool is_drained,
                    const struct settings *settings, pid_t command)
{
    bool marks_success = settings->once != NULL || settings->keep_ms > 0;
    if (!marks_success || cut->until == NEVER) {
        return;
    }

    if (number == SIGINT || number == SIGTERM) {
        *cut = (struct cut_short){number, NEVER};
    } else if ((signals_ignored_by(command) & SIGNAL_BIT(number)) == 0) {
        *cut = (struct cut_short){number, is_drained ? NEVER : clock_ms() + settings->grace_ms};
    }
}

int cut_short_by(const struct cut_short *cut)
{
    return clock_ms() <= cut->until ? cut->signal : 0;
}
