/* Faults that stop or kill a holder or a waiter. */
#include "stress/mutex/faults/nemesis_lanes.h"

#include "stress/shared/workers/witness.h"

#include <signal.h>
#include <sys/wait.h>

/* Does the process stand, after SIGSTOP? Its end, if it comes to that, is left to who waits for it.
 */
static bool stands(pid_t pid)
{
    for (int tries = 0; tries < STAND_TRIES; tries++) {
        siginfo_t info = {.si_pid = 0};
        if (waitid(P_PID, (id_t)pid, &info, WEXITED | WSTOPPED | WNOHANG | WNOWAIT) != 0) {
            return false;
        }
        if (info.si_pid == pid) {
            return info.si_code == CLD_STOPPED;
        }
        rest_us(50);
    }
    return false;
}

static bool is_seized(const struct nemesis *nemesis, pid_t pid)
{
    for (int kind = LANE_HOLDERS; kind <= LANE_KILLS; kind++) {
        if (nemesis->lanes[kind].active && nemesis->lanes[kind].pid == pid) {
            return true;
        }
    }
    return false;
}

/* A waiter that has just queued is about to get the lock. Most others wait for a blocked key. */
static bool is_target(const struct lane *lane, const struct place *place, int where)
{
    bool exposed = atomic_load(&place->exposed) > lane->from - EXPOSED_MS * INT64_C(1000);
    return atomic_load(&place->where) == where && (exposed || lane->from >= lane->aim_until);
}

/* A death there would block the key for a quarter of a short run. */
static bool is_at_long_key(const struct nemesis *nemesis, const struct place *place)
{
    const struct work *work = nemesis->options.work;
    return work != NULL && is_long_key(work->traits, atomic_load(&place->key));
}

/* Stops the process of this place if it is where the fault wants it, and looks again when it
 * stands: it may have gone on meanwhile, and must be let go then. */
static bool seize(struct nemesis *nemesis, struct lane *lane, int process, int where)
{
    struct place *place = &nemesis->options.places[process];
    pid_t pid = atomic_load(&place->pid);
    lane->from = now_us();
    if (pid <= 0 || is_seized(nemesis, pid) || is_at_long_key(nemesis, place) ||
        !is_target(lane, place, where)) {
        return false;
    }
    if (kill(pid, SIGSTOP) == 0 && stands(pid) && is_target(lane, place, where)) {
        lane->process = process;
        lane->pid = pid;
        return true;
    }
    kill(pid, SIGCONT);
    return false;
}

static bool seize_one(struct nemesis *nemesis, struct lane *lane, int where)
{
    int processes = nemesis->options.processes;
    int first = (int)draw(&lane->dice, (uint64_t)processes);
    for (int i = 0; i < processes; i++) {
        if (seize(nemesis, lane, (first + i) % processes, where)) {
            return true;
        }
    }
    return false;
}

static bool still_there(const struct nemesis *nemesis, const struct lane *lane)
{
    return atomic_load(&nemesis->options.places[lane->process].pid) == lane->pid;
}

static uint64_t swaps_of_store(const struct nemesis *nemesis, const struct lane *lane)
{
    int key = atomic_load(&nemesis->options.places[lane->process].key);
    return atomic_load(&nemesis->options.work->witness->fenced_ledger[key].word);
}

bool stop_begins(struct nemesis *nemesis, struct lane *lane)
{
    bool holder = lane->wanted == FAULT_STOP_HOLDER;
    if (!seize_one(nemesis, lane, holder ? HOLDING : WAITING)) {
        return false;
    }
    bool aimed = lane->aim_until != 0;
    int64_t least = holder || aimed ? STOP_MIN : WAITER_STOP_MIN;
    lane->until = lane->from + leases(nemesis, lane, least, aimed ? AIMED_STOP_MAX : STOP_MAX);
    lane->swaps = lane->provokes ? swaps_of_store(nemesis, lane) : 0;
    lane->active = true;
    return true;
}

/* A write is stale only after the next holder has used the store. */
void stop_ends(struct nemesis *nemesis, struct lane *lane)
{
    if (lane->provokes && !nemesis->calm && swaps_of_store(nemesis, lane) == lane->swaps &&
        now_us() - lane->from < STOP_MAX * nemesis->options.expiry_ms * 10) {
        return;
    }
    if (still_there(nemesis, lane)) {
        kill(lane->pid, SIGCONT);
    }
    finish(nemesis, lane, lane->process);
}

/* A stopped waiter is still subscribed. If it is killed a little later, the server has handed the
 * lock to it by then. Otherwise the server finds its ticket dead. */
bool kill_begins(struct nemesis *nemesis, struct lane *lane)
{
    bool holder = lane->wanted == FAULT_KILL_HOLDER;
    if (!seize_one(nemesis, lane, holder ? HOLDING : WAITING)) {
        return false;
    }
    bool later = !holder && nemesis->turns[lane->wanted] % 2 == 1;
    lane->until = lane->from + (later ? HAND_OFF_MS * 1000 : 0);
    lane->active = true;
    return true;
}

void kill_ends(struct nemesis *nemesis, struct lane *lane)
{
    if (!still_there(nemesis, lane)) {
        finish(nemesis, lane, NOT_DONE);
        return;
    }
    lane->from = now_us();
    atomic_store(&nemesis->options.places[lane->process].struck, lane->from);
    kill(lane->pid, SIGKILL);
    finish(nemesis, lane, lane->process);
}
