/* For LD_PRELOAD: a gate that stops a stand-in when its reply has come. Timers never fire. */
#include <poll.h>
#include <sys/timerfd.h>
#include <unistd.h>

enum { STEP_MS = 50 };

_Atomic int is_shut;
_Atomic int has_waiter;

/* glibc's second name for poll(). */
int __poll(struct pollfd *fds, nfds_t count, int timeout_ms); /* NOLINT */

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): theirs are reserved */
int poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    const int is_stand_in = timeout_ms > 0 && timeout_ms <= STEP_MS;
    if (is_stand_in && is_shut) {
        (void)__poll(fds, count, -1);
        for (has_waiter = 1; is_shut;) {
            (void)usleep(1000);
        }
    }
    return __poll(fds, count, timeout_ms);
}

int timerfd_settime(int fd, int flags, const struct itimerspec *when, struct itimerspec *before)
{
    (void)fd, (void)flags, (void)when, (void)before;
    return 0;
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
