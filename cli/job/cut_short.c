/* See cut_short.h. */
#include "cli/job/cut_short.h"

#include "cli/system/processes.h"

#include <signal.h>
#include <unistd.h>

/* As a set of SIGNAL_BIT. In `dlock KEY nohup COMMAND`, only the command ignores HUP. */
static unsigned signals_ignored_by(pid_t command)
{
    const struct process process = processes_find(command);
    return process.is_dead ? 0 : process.ignores;
}

/* Within a long grace period, a job can also reload and finish. --once accepts that such a job runs
 * again, because a wrong record would skip the job on every later attempt. */
static int64_t reaction_ms(const struct settings *settings, int number, int terminal)
{
    bool has_hung_up = terminal >= 0 && tcgetpgrp(terminal) < 0;
    bool is_reload = number == SIGHUP && !has_hung_up && settings->once == NULL;
    return is_reload ? earlier(settings->grace_ms, default_grace_ms(settings)) : settings->grace_ms;
}

void cut_short_note(struct cut_short *cut, int number, const struct settings *settings,
                    pid_t command, int terminal)
{
    bool marks_success = settings->once != NULL || settings->keep_ms > 0;
    if (!marks_success || cut->until == NEVER) {
        return;
    }

    if (number == SIGINT || number == SIGTERM) {
        *cut = (struct cut_short){number, NEVER};
    } else if ((signals_ignored_by(command) & SIGNAL_BIT(number)) == 0) {
        *cut = (struct cut_short){number, clock_ms() + reaction_ms(settings, number, terminal)};
    }
}

int cut_short_by(const struct cut_short *cut)
{
    return clock_ms() <= cut->until ? cut->signal : 0;
}
