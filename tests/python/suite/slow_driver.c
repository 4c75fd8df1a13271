/* For LD_PRELOAD. Other threads pause after each unlock, as if they were preempted. The main
 * thread's short polls last so long that only a missed reply lets one time out. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <unistd.h>

enum { PAUSE_US = 300, PATIENCE_S = 60 };

int missed_replies;

int pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    static int (*_Atomic unlock)(pthread_mutex_t *);
    if (unlock == NULL) {
        unlock = (int (*)(pthread_mutex_t *))dlsym(RTLD_NEXT, "pthread_mutex_unlock");
    }

    const int result = unlock(mutex);
    if (gettid() != getpid()) {
        (void)usleep(PAUSE_US);
    }
    return result;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): theirs are reserved */
int poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    const bool is_step = gettid() == getpid() && timeout_ms > 0;
    struct timespec limit = {timeout_ms / 1000, timeout_ms % 1000 * 1000000L};
    if (is_step) {
        limit.tv_sec = PATIENCE_S;
    }

    const int ready = ppoll(fds, count, timeout_ms < 0 ? NULL : &limit, NULL);
    missed_replies += is_step && ready == 0;
    return ready;
}
