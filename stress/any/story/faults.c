#include "stress/any/story/faults.h"

#include "stress/any/story/calls.h"

int count_traps(const struct stage *stage, const struct worker *worker)
{
    int count = 0;
    for (int i = 0; i < stage->timeline->servers; i++) {
        count += worker->gates[i].trap != TRAP_NONE;
    }
    return count;
}

bool was_hit(const struct stage *stage, const struct worker *worker)
{
    int left = count_traps(stage, worker);
    return left == 0 || left < worker->traps;
}

static bool trap_is_settled(const struct stage *stage, const struct worker *worker)
{
    return was_hit(stage, worker) || is_done(worker);
}

/* A library may answer first, and send its request in the background. It may also ask a quorum's
 * servers one by one, so that the fault at one server keeps it from the next. */
bool await_trap(struct stage *stage, struct worker *worker)
{
    bool good = stage_await(stage, worker, trap_is_settled);
    int64_t end = relay_clock_us() + stage->subject->probe;
    while (good && count_traps(stage, worker) > 0 && relay_clock_us() < end) {
        good = stage_turn(stage);
    }
    return (good && was_hit(stage, worker)) ||
           timeline_end(stage->timeline, END_SLOW, "%c sent no request for the fault to hit",
                        worker_letter(worker->index));
}

bool stop(struct stage *stage, struct worker *worker)
{
    if (worker_is_elsewhere(worker)) {
        return skip_unreached(stage->timeline, worker);
    }
    worker_set_stopped(worker, true);
    return true;
}

bool crash(struct stage *stage, struct worker *worker)
{
    (void)stage;
    worker_kill(worker);
    return true;
}

void cut_off(struct gate *gate)
{
    gate->cut_off = true;
}

/* If only some of a quorum's replies are late, the library may have decided without them, and the
 * worker may have stalled since. A worker that sleeps has not stalled. */
static void watch_for_sleep(struct stage *stage, const struct worker *worker)
{
    struct timeline *timeline = stage->timeline;
    int late = 0;
    for (int i = 0; i < timeline->servers; i++) {
        late += gate_delays(&worker->gates[i]);
    }
    int64_t end = relay_clock_us() + timeline->lease;
    bool watch = late > 0 && late < timeline->servers && !worker->stopped;
    while (watch && worker->call != CALL_NONE && relay_clock_us() < end) {
        if (stage->was_idle[worker->index]) {
            timeline_add(timeline, WORKER_ASLEEP, worker->index, "sleeps inside its call");
            return;
        }
        watch = stage_turn(stage);
    }
}

bool recover(struct stage *stage, struct worker *worker)
{
    watch_for_sleep(stage, worker);
    for (int i = 0; i < stage->timeline->servers; i++) {
        gate_restore(&worker->gates[i]);
    }
    worker_set_stopped(worker, false);
    return true;
}

bool slow_down(struct stage *stage, int server, int64_t span)
{
    for (int i = 0; i < WORKERS; i++) {
        gate_set_delay(&stage->workers[i].gates[server], span);
    }
    return true;
}

bool recover_server(struct stage *stage, int server, int64_t span)
{
    (void)span;
    return slow_down(stage, server, 0) && backend_restore(&stage->backends[server]);
}

bool jump_forward(struct stage *stage, int server, int64_t span)
{
    return backend_shift_clock(&stage->backends[server], span);
}

bool jump_back(struct stage *stage, int server, int64_t span)
{
    return backend_shift_clock(&stage->backends[server], -span);
}

bool set_clock_forward(struct stage *stage, struct worker *worker, int64_t span)
{
    struct wall_clock *clock = &worker->clock.wall;
    timeline_add(stage->timeline, WORKER_SHIFTED, worker->index, "has a clock that is %+.3f s off",
                 in_seconds(clock->shift_us + span));
    return wall_clock_shift(clock, span) ||
           timeline_end(stage->timeline, END_FATAL, "cannot write %s", clock->file);
}

bool fail_over(struct stage *stage)
{
    bool good = backend_fail_over(&stage->backends[0]);
    for (int i = 0; i < WORKERS; i++) {
        gate_redirect(&stage->workers[i].gates[0], stage->backends[0].master.socket);
    }
    return good;
}
