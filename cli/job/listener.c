/* See listener.h. */
#include "cli/job/listener.h"

#include "cli/system/descendants.h"
#include "cli/system/signals.h"
#include "cli/system/system.h"

#include <sys/wait.h>
#include <unistd.h>

/* A closed descriptor 0 has been replaced, so a pipe never has that number. */
static bool is_prepared(const struct listener *listener)
{
    return listener->gate[0] > 0;
}

void listener_prepare(struct listener *listener)
{
    if (pipe(listener->gate) == 0) {
        set_private(listener->gate, 0);
    }
}

void listener_await(const struct listener *listener)
{
    char byte;
    if (is_prepared(listener)) {
        close(listener->gate[1]);
        (void)!read(listener->gate[0], &byte, 1);
    }
}

void listener_start(struct listener *listener, const struct settings *settings, pid_t group)
{
    int ends[2];
    if (!is_prepared(listener)) {
        return;
    }

    if (pipe(ends) == 0) {
        pid_t child = fork();
        if (child == 0) {
            setpgid(0, group);   /* before it closes the gate */
            system_set_name(LISTENER_NAME);
            set_title(settings, LISTENER_NAME);
            signals_listen(ends[0]);
        }

        close(ends[0]);
        listener->lifeline = ends[1];
        listener->pid = child > 0 ? child : 0;
    }

    close(listener->gate[0]);
    close(listener->gate[1]);
}

void listener_stop(struct listener *listener)
{
    if (listener->pid != 0) {
        close(listener->lifeline);
        kill(listener->pid, SIGCONT);   /* STOP may have hit the whole group */
        waitpid(listener->pid, NULL, 0);
        listener->pid = 0;
    }
}
