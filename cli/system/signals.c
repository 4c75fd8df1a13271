#include "cli/system/signals.h"

#include "cli/base/command.h"
#include "cli/system/system.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stddef.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

/* These signals report a fault in dlock itself, and must not be blocked. */
static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGSYS, SIGTRAP, SIGABRT};

static sigset_t caught;
static sigset_t inherited_mask;
static struct sigaction inherited[NSIG];
static int queue[2];
static bool is_listener;

/* Small enough for a pipe to keep it in one piece. */
struct record {
    int number;
    int code;
    pid_t sender;
    bool is_from_listener;
};

static void on_signal(int number, siginfo_t *info, void *context)
{
    int saved = errno;
    const struct record record = {number, info->si_code, info->si_pid, is_listener};
    /* Blocked again until the next wait, so that a flood cannot delay renewals or deadlines. */
    if (!is_listener) {
        sigaddset(&((ucontext_t *)context)->uc_sigmask, number);
    }
    (void)!write(queue[1], &record, sizeof record);
    errno = saved;
}

static void catch_signal(int number, struct sigaction *before)
{
    struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_RESTART};
    action.sa_mask = caught;
    sigaction(number, &action, before);
}

static void mask_one(int how, int number)
{
    sigset_t one;
    sigemptyset(&one);
    sigaddset(&one, number);
    sigprocmask(how, &one, NULL);
}

bool signals_open_queue(void)
{
    if (pipe(queue) != 0) {
        return false;
    }
    set_private(queue, O_NONBLOCK);
    return true;
}

/* Signals that were inherited as ignored are caught too: the command may have handlers for them,
 * and an ignored SIGCHLD would discard the children's statuses. */
bool signals_open(void)
{
    if (!signals_open_queue()) {
        return false;
    }
    sigfillset(&caught);
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        sigdelset(&caught, faults[i]);
    }
    sigprocmask(SIG_BLOCK, &caught, &inherited_mask);
    for (int number = 1; number < NSIG; number++) {
        if (sigismember(&caught, number) == 1) {
            catch_signal(number, &inherited[number]);
        }
    }
    return true;
}

/* Gives this signal its inherited action again, and unblocks it. */
static void signals_exclude(int number)
{
    sigdelset(&caught, number);
    sigaction(number, &inherited[number], NULL);
    mask_one(SIG_UNBLOCK, number);
}

void signals_listen(int lifeline)
{
    static const int heard[] = {SIGHUP, SIGINT, SIGQUIT, SIGWINCH, SIGTTIN, SIGTTOU};
    struct pollfd end = {lifeline, POLLIN, 0};

    is_listener = true;
    system_close_all_but((const int[]){lifeline, queue[1]}, 2);

    signals_exclude(SIGTERM);
    for (size_t i = 0; i < sizeof heard / sizeof heard[0]; i++) {
        mask_one(SIG_UNBLOCK, heard[i]);
    }

    while (poll(&end, 1, -1) < 0 && errno == EINTR) {
    }
    _exit(0);
}

void signals_wait(int one, int other, int64_t until)
{
    const int fds[] = {queue[0], one, other};
    sigprocmask(SIG_UNBLOCK, &caught, NULL);
    system_wait(fds, until);
    sigprocmask(SIG_BLOCK, &caught, NULL);
}

bool signals_next(struct signal *signal)
{
    struct record record;
    while (read(queue[0], &record, sizeof record) == (ssize_t)sizeof record) {
        signal->number = record.number;
        signal->sender = record.sender;
        signal->origin = !record.is_from_listener
                             ? system_origin(record.number, record.code, record.sender)
                         : record.sender == getpid() ? FROM_SELF
                                                     : FROM_LISTENER;
        if (signal->origin != FROM_SELF) {
            return true;
        }
    }
    return false;
}

void signals_restore(void)
{
    for (int number = 1; number < NSIG; number++) {
        if (sigismember(&caught, number) == 1) {
            sigaction(number, &inherited[number], NULL);
        }
    }
    sigprocmask(SIG_SETMASK, &inherited_mask, NULL);
}

void signal_take(pid_t target, int number)
{
    struct rlimit none = {0, 0};
    if (number == SIGQUIT) {
        setrlimit(RLIMIT_CORE, &none);   /* keep the command's core dump */
    }
    sigaction(number, &inherited[number], NULL);
    kill(target, number);
    mask_one(SIG_UNBLOCK, number);
    mask_one(SIG_BLOCK, number);
    catch_signal(number, NULL);
}

int signal_that_stopped(pid_t child)
{
    siginfo_t info = {.si_pid = 0};
    (void)waitid(P_PID, (id_t)child, &info, WSTOPPED | WNOHANG | WNOWAIT);
    return info.si_pid != 0 ? info.si_status : 0;
}

bool signal_is_request(int number)
{
    return number == SIGHUP || number == SIGINT || number == SIGQUIT || number == SIGTERM;
}

bool signal_ends(int number)
{
    return signal_is_request(number) && inherited[number].sa_handler != SIG_IGN;
}

bool signal_stop(pid_t target, int number)
{
    sigset_t pending;
    signal_take(target, number);
    return sigpending(&pending) == 0 && sigismember(&pending, SIGCONT) == 1;
}

void signal_others(int number)
{
    kill(0, number);
    signal(number, SIG_IGN);   /* discards our own copy, which is still blocked */
    catch_signal(number, NULL);
}

bool signals_end(struct signal *signal)
{
    while (signals_next(signal)) {
        if (signal_ends(signal->number)) {
            return true;
        }
        if (signal->number == SIGTSTP) {
            signal_take(getpid(), SIGTSTP);
        }
    }
    while (waitpid(-1, NULL, WNOHANG) > 0) {
    }
    return false;
}

bool signals_end_is_pending(struct signal *signal)
{
    sigset_t pending;
    sigpending(&pending);
    for (int number = 1; number < NSIG; number++) {
        if (signal_ends(number) && sigismember(&pending, number) == 1) {
            signals_wait(-1, -1, 0);
            return signals_end(signal);
        }
    }
    return false;
}

int signal_status(const struct signal *signal)
{
    if (signal->origin == FROM_KERNEL || signal->number == SIGINT) {
        signal_take(getpid(), signal->number);
    }
    return STATUS_SIGNALLED + signal->number;
}
