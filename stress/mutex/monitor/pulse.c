#include "stress/mutex/monitor/pulse.h"

#include "stress/shared/workers/crew.h"

#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    BEAT_US = 50000,
    PAUSE_MIN_US = 500000   /* the rules allow for shorter delays anyway */
};

static struct pulse {
    _Atomic int64_t beat_at;
    struct pauses pauses;
} *pulse;

static pid_t pulse_pid;

static void beat(void)
{
    struct pauses *pauses = &pulse->pauses;
    const struct window gap = {pulse->beat_at + BEAT_US, now_us()};
    if (gap.to - gap.from >= PAUSE_MIN_US && pauses->count < PAUSES_MAX) {
        pauses->list[pauses->count] = gap;
        pauses->count++;
    }

    pulse->beat_at = gap.to;   /* last, so that pulse_has_paused sees the gap or its entry */
}

static _Noreturn void live(pid_t parent)
{
    if (!crew_follow(parent)) {
        _exit(0);
    }

    (void)prctl(PR_SET_NAME, "stress-pulse", 0UL, 0UL, 0UL);
    for (;;) {
        usleep(BEAT_US);
        beat();
    }
}

bool pulse_start(void)
{
    pulse = mmap(NULL, sizeof *pulse, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (pulse == MAP_FAILED) {
        return false;
    }
    pulse->beat_at = now_us();

    pid_t parent = getpid();
    pulse_pid = fork();
    if (pulse_pid == 0) {
        live(parent);
    }
    return pulse_pid > 0;
}

bool pulse_has_paused(int64_t since_us)
{
    if (now_us() - (pulse->beat_at + BEAT_US) >= PAUSE_MIN_US) {
        return true;   /* its process has not run since the pause */
    }

    int count = pulse->pauses.count;
    return count > 0 && pulse->pauses.list[count - 1].to > since_us;
}

const struct pauses *pulse_stop(void)
{
    if (pulse_pid <= 0) {
        return NULL;
    }

    int status = 0;
    bool has_died = waitpid(pulse_pid, &status, WNOHANG) != 0;
    if (!has_died) {
        kill(pulse_pid, SIGKILL);
        waitpid(pulse_pid, &status, 0);
        beat();   /* it may not have run since the last pause */
    }

    pulse_pid = 0;
    return &pulse->pauses;
}
