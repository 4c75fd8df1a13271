/* dlock blocks signals and reads them from a descriptor, so that no signal interrupts a step. The
 * user's command starts with the signal settings that dlock inherited. */
#ifndef SIGNALS_H
#define SIGNALS_H

#include <signal.h>
#include <stdbool.h>
#include <sys/signalfd.h>
#include <sys/types.h>

struct signals {
    int fd;                    /* readable when a signal is pending */
    sigset_t before;           /* the inherited mask                */
    struct sigaction child;    /* the inherited action for SIGCHLD  */
};

bool signals_open(struct signals *signals);

/* Reads the next signal that this process did not send itself. False: none is pending. */
bool signals_next(const struct signals *signals, struct signalfd_siginfo *signal);

/* Restores the inherited settings in a child, before exec. */
void signals_restore(const struct signals *signals);

/* The signal that has stopped this child; 0 if it is not stopped, or not our child. */
int signal_that_stopped(pid_t child);

/* Is it HUP, INT, QUIT or TERM, and was it not inherited as ignored? */
bool signal_ends(int number);

/* For use while no command runs: has such a signal arrived? Ctrl-Z stops dlock in this call.
 * Also reaps the orphans that dlock inherits as process 1. */
bool signals_end(const struct signals *signals, struct signalfd_siginfo *signal);

/* The exit status after that signal. Does not return after Ctrl-C: a shell continues its loop or
 * script unless it sees that the signal has killed its child. */
int signal_status(const struct signalfd_siginfo *signal);

/* Sends the signal to `target` (this process, or 0 for its group), and lets the default action
 * happen here. After a stop signal it returns when the process is continued, or at once if the
 * process group is orphaned. */
void signal_take(pid_t target, int number);

#endif /* SIGNALS_H */
