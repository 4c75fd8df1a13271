#include "stress/any/story/contest.h"

#include "tests/harness/random.h"

/* Keeps a worker acquiring, and releasing after a twentieth of a lease. */
static void keep_competing(struct stage *stage, struct worker *worker)
{
    if (worker->process.pid == 0 || worker->call != CALL_NONE) {
        return;
    }
    if (!worker->holds) {
        worker_want(worker);
    } else if (timeline_now(stage->timeline) > worker->answered + stage->timeline->lease / 20) {
        worker_ask(worker, CALL_RELEASE);
    }
}

bool compete(struct stage *stage, int64_t span)
{
    for (int64_t end = relay_clock_us() + span; relay_clock_us() < end;) {
        for (int i = 0; i < LAST_WORKER; i++) {
            keep_competing(stage, &stage->workers[i]);
        }
        if (!stage_turn(stage)) {
            return false;
        }
    }
    return true;
}

bool storm(struct stage *stage, int64_t span)
{
    static const enum trap traps[] = {TRAP_LOSE_REQUEST, TRAP_LOSE_REPLY, TRAP_CUT_REPLY,
                                      TRAP_DELAY_REPLY};
    for (int64_t end = relay_clock_us() + span; relay_clock_us() < end;) {
        struct worker *worker = &stage->workers[random_next(&stage->dice) % LAST_WORKER];
        for (int i = 0; i < stage->timeline->servers; i++) {
            struct gate *gate = &worker->gates[i];
            gate_restore(gate);
            gate_arm(gate, traps[random_next(&stage->dice) % (sizeof traps / sizeof traps[0])],
                     &(struct aim){0});
        }
        if (!compete(stage, stage->timeline->lease / 3)) {
            return false;
        }
    }
    return true;
}
