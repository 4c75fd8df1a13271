#define _GNU_SOURCE   /* sigtimedwait */
#include "stress/shared/workers/crew.h"

#include "stress/shared/program/program.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    TICK_MS = 5,
    REMIND_MS = 100,   /* those who shall end are told again after so long              */
    GRACE_MS = 15000   /* for processes that were asked to end, before they are killed */
};

static sigset_t watched;     /* what the parent waits for */
static sigset_t unwatched;   /* what was blocked before, for the children */

void crew_watch(void)
{
    static const int ends[] = {SIGINT, SIGTERM, SIGQUIT, SIGHUP};
    sigemptyset(&watched);
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        sigaddset(&watched, ends[i]);
    }
    signal(SIGCHLD, SIG_DFL);
    sigaddset(&watched, SIGCHLD);
    signal(SIGPIPE, SIG_IGN);   /* whoever reads our output may leave; we must still tidy up */
    sigprocmask(SIG_BLOCK, &watched, &unwatched);
}

void crew_wait(int *interrupted)
{
    static const struct timespec tick = {0, TICK_MS * 1000000L};
    int signal_number = sigtimedwait(&watched, NULL, &tick);
    if (signal_number > 0 && signal_number != SIGCHLD) {
        *interrupted = signal_number;
    }
}

void crew_trouble(struct crew *crew, int kind, int process, int key)
{
    int64_t now = now_us();
    if (crew->trouble_count < TROUBLES_MAX) {
        crew->troubles[crew->trouble_count++] = (struct finding){
            .kind = kind, .process = process, .other = -1, .key = key, .from = now, .to = now};
    }
}

bool crew_follow(pid_t parent)
{
    setsid();
    prctl(PR_SET_PDEATHSIG, (unsigned long)SIGKILL, 0UL, 0UL, 0UL);
    return getppid() == parent;
}

static int live(const struct crew *crew, pid_t parent, int self, uint64_t birth)
{
    struct work work = *crew->work;
    bool ready = crew_follow(parent);
    signal(SIGTERM, SIG_IGN);   /* until it has its handler; crew_end asks again */
    sigprocmask(SIG_SETMASK, &unwatched, NULL);
    ready = ready && (crew->enter == NULL || crew->enter(self, &work));
    return ready ? worker_run(&work, self, birth) : COULD_NOT_RUN;
}

bool crew_start(struct crew *crew, int self)
{
    struct place *place = &crew->work->witness->places[self];
    uint64_t birth = crew->births++;
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid == 0) {
        _exit(live(crew, parent, self, birth));
    }
    if (pid < 0) {
        complain("no new process: %s", strerror(errno));
        return false;
    }
    atomic_store(&place->struck, 0);
    atomic_store(&place->pid, pid);
    crew->running++;
    return true;
}

/* Notes the end of a process, and that it is inside nowhere any more. */
static void bury(struct crew *crew, int self, int status)
{
    struct witness *witness = crew->work->witness;
    struct place *place = &witness->places[self];
    int64_t struck = atomic_load(&place->struck);
    struct note died = {.at = struck != 0 ? struck : now_us(), .kind = NOTE_DIED, .key = -1};
    died.code = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
    bool expected = WIFSIGNALED(status)
                        ? struck != 0
                        : WEXITSTATUS(status) == 0 && (atomic_load(&witness->ending) != 0 ||
                                                       atomic_load(&witness->full) != 0);
    tape_append(&witness->tapes[self], &died);
    for (int key = 0; key < crew->work->keys; key++) {
        atomic_store(&witness->inside[key][self], 0);
    }
    atomic_store(&place->where, OUTSIDE);
    atomic_store(&place->exposed, 0);
    atomic_store(&place->awaits_release, false);
    atomic_store(&place->pid, 0);
    crew->running--;
    if (!expected) {
        crew_trouble(crew, FINDING_CRASHED, self, -1);
        complain("process %d ended by itself, by %s %d", self,
                 WIFSIGNALED(status) ? "signal" : "status",
                 WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    }
}

bool crew_reap(struct crew *crew, bool replace)
{
    bool good = true;
    for (int self = 0; self < crew->work->processes; self++) {
        pid_t pid = atomic_load(&crew->work->witness->places[self].pid);
        int status;
        if (pid > 0 && waitpid(pid, &status, WNOHANG) == pid) {
            bury(crew, self, status);
            good = good && (!replace || crew_start(crew, self));
        }
    }
    return good;
}

static void signal_all(const struct crew *crew, int signal_number)
{
    for (int self = 0; self < crew->work->processes; self++) {
        pid_t pid = atomic_load(&crew->work->witness->places[self].pid);
        if (pid > 0) {
            if (signal_number == SIGKILL) {
                atomic_store(&crew->work->witness->places[self].struck, now_us());
            }
            kill(pid, signal_number);
        }
    }
}

/* They are asked again and again, because a signal that finds no acquire under way cancels none.
 * Who does not end hangs in a call that is said to be bounded. The reminders measure the time,
 * because the clock also runs while the machine is paused. */
void crew_end(struct crew *crew)
{
    int reminders_left = GRACE_MS / REMIND_MS;
    int64_t remind_at = 0;
    atomic_store(&crew->work->witness->ending, 1);
    while (crew->running > 0) {
        int64_t now = now_us();
        if (now >= remind_at && reminders_left == 0) {
            for (int self = 0; self < crew->work->processes; self++) {
                if (atomic_load(&crew->work->witness->places[self].pid) > 0) {
                    crew_trouble(crew, FINDING_STUCK, self, -1);
                }
            }
            signal_all(crew, SIGKILL);
            remind_at = INT64_MAX;
        } else if (now >= remind_at) {
            reminders_left--;
            signal_all(crew, SIGTERM);
            remind_at = now + REMIND_MS * 1000;
        }
        crew_wait(&crew->interrupted);
        crew_reap(crew, false);
    }
}
