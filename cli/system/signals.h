/* dlock blocks signals except while it waits, so that no signal interrupts a step.
 * A handler queues them in a pipe. The user's command starts with the signal settings that dlock
 * inherited. */
#ifndef SIGNALS_H
#define SIGNALS_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum origin {
    FROM_PROCESS,
    FROM_SELF,
    FROM_KERNEL,    /* such as Ctrl-C                                   */
    FROM_LISTENER   /* it was sent to the command's group: listener.h   */
};

struct signal {
    int number;
    enum origin origin;
    pid_t sender;   /* on macOS it may be missing or wrong */
};

/* False: no descriptor is left. */
bool signals_open(void);

/* A forked process that reads signals needs its own queue. It must close the inherited descriptors
 * first, which also leaves room for the new ones. */
bool signals_open_queue(void);

/* For a forked process: adds the terminal's signals to the parent's queue, and exits when the pipe
 * `lifeline` ends. TERM ends it too. */
void signals_listen(int lifeline) __attribute__((noreturn));

/* Sleeps until a signal is pending, one of two descriptors (or -1) is readable, or clock_ms() has
 * reached `until`. It may return early. */
void signals_wait(int one, int other, int64_t until);

/* The next signal from signals_wait() that this process did not send itself. False: none. */
bool signals_next(struct signal *signal);

/* Restores the inherited settings in a child, before exec. */
void signals_restore(void);

/* The signal that has stopped this child; 0 if it is not stopped, or not our child. */
int signal_that_stopped(pid_t child);

/* Is it HUP, INT, QUIT or TERM? */
bool signal_is_request(int number);

/* Is it one of these four, and was it not inherited as ignored? */
bool signal_ends(int number);

/* Sends the signal to the other processes of this process's group. */
void signal_others(int number);

/* For use while no command runs: has such a signal arrived? Ctrl-Z stops dlock in this call.
 * Also reaps the orphans that dlock inherits as process 1. */
bool signals_end(struct signal *signal);

/* The same without signals_wait(). If there is no such signal, all others stay pending. */
bool signals_end_is_pending(struct signal *signal);

/* The exit status after that signal. Does not return after Ctrl-C or INT: a shell continues its
 * loop or script unless it sees that the signal has killed its child. */
int signal_status(const struct signal *signal);

/* Sends the signal to `target` (this process, or 0 for its group), and lets the default action
 * happen here. After a stop signal it returns when the process is continued, or at once if the
 * process group is orphaned. */
void signal_take(pid_t target, int number);

/* The same for a stop signal. False: this process did not stop. */
bool signal_stop(pid_t target, int number);

#endif /* SIGNALS_H */
