#include "signals.h"

#include "command.h"

#include <stddef.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

/* These signals report a fault in dlock itself, and must not be blocked. */
static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGSYS, SIGTRAP, SIGABRT};

bool signals_open(struct signals *signals)
{
    struct sigaction usual = {.sa_handler = SIG_DFL};
    sigset_t all;
    sigfillset(&all);
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        sigdelset(&all, faults[i]);
    }
    sigprocmask(SIG_BLOCK, &all, &signals->before);
    /* If SIGCHLD was inherited as ignored, the kernel would discard the children's statuses. */
    sigaction(SIGCHLD, &usual, &signals->child);
    signals->fd = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
    return signals->fd >= 0;
}

bool signals_next(const struct signals *signals, struct signalfd_siginfo *signal)
{
    while (read(signals->fd, signal, sizeof *signal) == (ssize_t)sizeof *signal) {
        if (signal->ssi_signo == SIGCHLD || signal->ssi_pid != (unsigned)getpid()) {
            return true;
        }
    }
    return false;
}

void signals_restore(const struct signals *signals)
{
    sigaction(SIGCHLD, &signals->child, NULL);
    sigprocmask(SIG_SETMASK, &signals->before, NULL);
}

void signal_take(pid_t target, int number)
{
    struct rlimit none = {0, 0};
    sigset_t one;
    if (number == SIGQUIT) {
        setrlimit(RLIMIT_CORE, &none);   /* keep the command's core dump */
    }
    sigemptyset(&one);
    sigaddset(&one, number);
    kill(target, number);
    sigprocmask(SIG_UNBLOCK, &one, NULL);
    sigprocmask(SIG_BLOCK, &one, NULL);
}

int signal_that_stopped(pid_t child)
{
    siginfo_t info = {.si_pid = 0};
    (void)waitid(P_PID, (id_t)child, &info, WSTOPPED | WNOHANG | WNOWAIT);
    return info.si_pid != 0 ? info.si_status : 0;
}

bool signal_ends(int number)
{
    struct sigaction action;
    return (number == SIGHUP || number == SIGINT || number == SIGQUIT || number == SIGTERM) &&
           sigaction(number, NULL, &action) == 0 && action.sa_handler != SIG_IGN;
}

bool signals_end(const struct signals *signals, struct signalfd_siginfo *signal)
{
    while (signals_next(signals, signal)) {
        if (signal_ends((int)signal->ssi_signo)) {
            return true;
        }
        if (signal->ssi_signo == SIGTSTP) {
            signal_take(getpid(), SIGTSTP);
        }
    }
    while (waitpid(-1, NULL, WNOHANG) > 0) {
    }
    return false;
}

int signal_status(const struct signalfd_siginfo *signal)
{
    if (signal->ssi_code == SI_KERNEL) {
        signal_take(getpid(), (int)signal->ssi_signo);
    }
    return STATUS_SIGNALLED + (int)signal->ssi_signo;
}
