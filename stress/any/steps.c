#include "stress/any/steps.h"

#include "stress/any/judge.h"
#include "tests/support/random.h"

#include <sys/param.h>

/* ------------------------------------------------------------------------ acquiring, releasing */

/* Several workers can believe that they hold the lock. Returns the last to say so, or NO_WORKER. */
static int find_holder(const struct stage *stage)
{
    int found = NO_WORKER;
    for (int i = 0; i < WORKERS; i++) {
        const struct worker *each = &stage->workers[i];
        if (each->holds &&
            (found == NO_WORKER || each->answered > stage->workers[found].answered)) {
            found = i;
        }
    }
    return found;
}

static struct worker *find_waiter(struct stage *stage)
{
    for (int i = 0; i < WORKERS; i++) {
        if (stage->workers[i].wants) {
            return &stage->workers[i];
        }
    }
    return NULL;
}

/* The waiter has waited in vain. That is no defect while a living worker may have the lock: file
 * locks, for example, have no lease. */
static bool give_up(struct stage *stage, const struct worker *waiter)
{
    struct timeline *timeline = stage->timeline;
    if (!backend_is_up(&stage->backend) || waiter->stopped || gate_withholds(&waiter->gate)) {
        return timeline_end(timeline, END_BROKEN, "the story's fault keeps %c from acquiring",
                            worker_letter(waiter->index));
    }
    for (int i = 0; i < WORKERS; i++) {
        const struct worker *other = &stage->workers[i];
        if (other->holds || other->stopped || gate_withholds(&other->gate)) {
            return timeline_end(timeline, END_SKIPPED,
                                "the lock did not expire while its holder was alive");
        }
    }
    if (timeline->ending == END_COMPLETE) {
        timeline_add(timeline, WORKER_UNSERVED, waiter->index, "still waits");
    }
    return false;
}

static bool start_acquire(struct stage *stage, struct worker *worker)
{
    (void)stage;
    worker_want(worker);
    return true;
}

static bool acquire(struct stage *stage, struct worker *worker)
{
    worker_want(worker);
    return stage_await(stage, worker, stage_holds) || give_up(stage, worker);
}

static bool has_tried(const struct stage *stage, const struct worker *worker)
{
    return worker->holds || worker_waited(worker) - worker->old_waited >= stage->subject->probe;
}

static bool try_acquire(struct stage *stage, struct worker *worker)
{
    worker_want(worker);
    return stage_await(stage, worker, has_tried) ||
           timeline_end(stage->timeline, END_SLOW, "%c had too little time to try",
                        worker_letter(worker->index));
}

static bool is_held(const struct stage *stage, const struct worker *worker)
{
    (void)worker;
    return find_holder(stage) != NO_WORKER;
}

static bool serve_waiter(struct stage *stage)
{
    const struct worker *waiter = find_waiter(stage);
    return waiter == NULL || stage_await(stage, waiter, is_held) || give_up(stage, waiter);
}

static bool ask_holder(struct stage *stage, struct worker *worker, enum call call)
{
    if (!worker->holds) {
        return timeline_end(stage->timeline, END_FATAL, "the story must let %c acquire first",
                            worker_letter(worker->index));
    }
    if (!stage_await_answer(stage, worker)) {
        return false;
    }
    worker_ask(worker, call);
    return true;
}

static bool start_release(struct stage *stage, struct worker *worker)
{
    return ask_holder(stage, worker, CALL_RELEASE);
}

static bool release(struct stage *stage, struct worker *worker)
{
    return start_release(stage, worker) && stage_await_answer(stage, worker);
}

/* --------------------------------------------------------------------------------------- probes */

/* Until when another worker is sure to hold the lock; 0 if none has held it. */
static int64_t rival_sure_until(const struct stage *stage, const struct worker *worker)
{
    struct ruling ruling;
    int64_t until = 0;
    judge_timeline(stage->timeline, &ruling);
    for (int i = 0; i < WORKERS; i++) {
        if (i != worker->index && stage->workers[i].holds) {
            until = MAX(until, ruling.sure_until[i]);
        }
    }
    return until;
}

static bool is_done(const struct worker *worker)
{
    return !worker->wants && worker->call == CALL_NONE;
}

/* Gives the worker the chance to make a false claim: runs until it is done, or clearly waits. That
 * proves something only if the rival's lease lasts as long. */
static bool probe(struct stage *stage, const struct worker *worker, int64_t rival_until)
{
    int64_t began = worker_waited(worker);
    while (timeline_now(stage->timeline) < rival_until) {
        if (worker->wants && worker->gate.used && worker->gate.replies == worker->old_replies) {
            began = worker_waited(worker);   /* it has not reached the server yet */
        }
        if (is_done(worker) || worker_waited(worker) - began >= stage->subject->probe) {
            return true;
        }
        if (!stage_turn(stage)) {
            return false;
        }
    }
    return timeline_end(stage->timeline, END_SLOW,
                        "the holder's lease may have ended before %c could react",
                        worker_letter(worker->index));
}

static bool must_wait(struct stage *stage, struct worker *worker)
{
    if (worker->holds) {
        return true;   /* it acquired earlier, and the judge has that answer */
    }
    if (find_holder(stage) == NO_WORKER) {
        return timeline_end(stage->timeline, END_FATAL, "the story has no holder to make %c wait",
                            worker_letter(worker->index));
    }
    worker_want(worker);
    return probe(stage, worker, rival_sure_until(stage, worker));
}

static bool check_lock(struct stage *stage, struct worker *worker)
{
    if (!ask_holder(stage, worker, CALL_HELD)) {
        return false;
    }
    int64_t rival_until = rival_sure_until(stage, worker);
    return rival_until > 0 ? probe(stage, worker, rival_until) : stage_await_answer(stage, worker);
}

static bool require_fence(struct stage *stage, struct worker *worker)
{
    return worker->fenced || timeline_end(stage->timeline, END_SKIPPED, "the lock has no fence");
}

static bool answer(struct stage *stage, struct worker *worker)
{
    return stage_await_answer(stage, worker);
}

/* --------------------------------------------------------------------------------------- faults */

static bool trap_is_settled(const struct stage *stage, const struct worker *worker)
{
    (void)stage;
    return worker->gate.trap == TRAP_NONE || is_done(worker);
}

static bool await_trap(struct stage *stage, struct worker *worker)
{
    /* A library may answer first, and send its request in the background. */
    bool good = stage_await(stage, worker, trap_is_settled) &&
                (worker->gate.trap == TRAP_NONE || stage_pause(stage, stage->subject->probe));
    return (good && worker->gate.trap == TRAP_NONE) ||
           timeline_end(stage->timeline, END_SLOW, "%c sent no request for the fault to hit",
                        worker_letter(worker->index));
}

static bool stop(struct stage *stage, struct worker *worker)
{
    (void)stage;
    worker_set_stopped(worker, true);
    return true;
}

static bool crash(struct stage *stage, struct worker *worker)
{
    (void)stage;
    worker_kill(worker);
    return true;
}

static bool disconnect(struct stage *stage, struct worker *worker)
{
    (void)stage;
    gate_disconnect(&worker->gate);
    return true;
}

static bool cut_off(struct stage *stage, struct worker *worker)
{
    (void)stage;
    worker->gate.cut_off = true;
    return true;
}

static bool recover(struct stage *stage, struct worker *worker)
{
    (void)stage;
    gate_restore(&worker->gate);
    worker_set_stopped(worker, false);
    return true;
}

static bool jump_forward(struct stage *stage, int64_t span)
{
    return backend_shift_clock(&stage->backend, span);
}

static bool jump_back(struct stage *stage, int64_t span)
{
    return backend_shift_clock(&stage->backend, -span);
}

static bool fail_over(struct stage *stage)
{
    bool good = backend_fail_over(&stage->backend);
    for (int i = 0; i < WORKERS; i++) {
        gate_redirect(&stage->workers[i].gate, stage->backend.master.socket);
    }
    return good;
}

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

static bool compete(struct stage *stage, int64_t span)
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

static bool storm(struct stage *stage, int64_t span)
{
    static const enum trap traps[] = {TRAP_LOSE_REQUEST, TRAP_LOSE_REPLY, TRAP_CUT_REPLY,
                                      TRAP_DELAY_REPLY};
    for (int64_t end = relay_clock_us() + span; relay_clock_us() < end;) {
        struct gate *gate = &stage->workers[random_next(&stage->dice) % LAST_WORKER].gate;
        gate_restore(gate);
        gate->trap = traps[random_next(&stage->dice) % (sizeof traps / sizeof traps[0])];
        if (!compete(stage, stage->timeline->lease / 3)) {
            return false;
        }
    }
    return true;
}

/* -------------------------------------------------------------------------------------- playing */

enum { REDIS_FAULT = IS_FAULT | NEEDS_REDIS, CLOCK_FAULT = REDIS_FAULT | NEEDS_CLOCK };

const struct phrase phrases[] = {
    {"W acquires", 0, .on_worker = acquire},
    {"W releases", 0, .on_worker = release},
    {"W starts to acquire", 0, .on_worker = start_acquire},
    {"W starts to release", 0, .on_worker = start_release},
    {"W tries", 0, .on_worker = try_acquire},
    {"W answers", 0, .on_worker = answer},
    {"W must wait", 0, .on_worker = must_wait},
    {"W checks its lock", 0, .on_worker = check_lock},
    {"W has a fence", 0, .on_worker = require_fence},
    {"a waiter acquires", 0, .on_stage = serve_waiter},
    {"N leases pass", 0, .on_span = stage_pause},
    {"all compete for N leases", NEEDS_ALL, .on_span = compete},
    {"all compete for N leases under random faults", NEEDS_ALL | REDIS_FAULT, .on_span = storm},
    {"W's next request will be lost", REDIS_FAULT, .trap = TRAP_LOSE_REQUEST},
    {"W's next reply will be lost", REDIS_FAULT, .trap = TRAP_LOSE_REPLY},
    {"W's next reply will be cut in half", REDIS_FAULT, .trap = TRAP_CUT_REPLY},
    {"W's next reply will be delayed", REDIS_FAULT, .trap = TRAP_DELAY_REPLY},
    {"wait until the fault hits W", NEEDS_REDIS, .on_worker = await_trap},
    {"W is disconnected", REDIS_FAULT, .on_worker = disconnect},
    {"W is cut off", REDIS_FAULT, .on_worker = cut_off},
    {"W is stopped", IS_FAULT, .on_worker = stop},
    {"W is killed", IS_FAULT, .on_worker = crash},
    {"W's faults end", 0, .on_worker = recover},
    {"the server is stopped", REDIS_FAULT, .on_backend = backend_stop},
    {"the server is killed", REDIS_FAULT, .on_backend = backend_kill},
    {"the server runs out of memory", REDIS_FAULT, .on_backend = backend_fill},
    {"the server recovers", NEEDS_REDIS, .on_backend = backend_restore},
    {"the server forgets its scripts", REDIS_FAULT, .on_backend = backend_flush_scripts},
    {"the server restarts empty", REDIS_FAULT, .on_backend = backend_restart_empty},
    {"the server evicts keys", REDIS_FAULT, .on_backend = backend_evict},
    {"the server's clock jumps N leases forward", CLOCK_FAULT, .on_span = jump_forward},
    {"the server's clock jumps N leases back", CLOCK_FAULT, .on_span = jump_back},
    {"the server gets a replica", NEEDS_REDIS, .on_backend = backend_add_replica},
    {"the replica is cut off", REDIS_FAULT, .on_backend = backend_cut_replica_off},
    {"the replica takes over", REDIS_FAULT, .on_stage = fail_over},
    {0},
};

static bool play_step(struct stage *stage, const struct step *step)
{
    const struct phrase *phrase = step->phrase;
    struct timeline *timeline = stage->timeline;
    enum event_kind kind = (phrase->traits & IS_FAULT) != 0 ? STORY_FAULT : STORY_STEP;
    timeline_add(timeline, kind, NO_WORKER, "%s", step->text);
    if (phrase->on_span != NULL) {
        return phrase->on_span(stage, (int64_t)(step->leases * (double)timeline->lease));
    }
    if (phrase->on_stage != NULL) {
        return phrase->on_stage(stage);
    }
    if (phrase->on_backend != NULL) {
        return phrase->on_backend(&stage->backend);
    }
    int index = step->worker == THE_HOLDER ? find_holder(stage) : step->worker;
    if (index == NO_WORKER || stage->workers[index].process.pid == 0) {
        return timeline_end(timeline, END_FATAL, "the story has no worker for \"%s\"", step->text);
    }
    if (phrase->on_worker != NULL) {
        return phrase->on_worker(stage, &stage->workers[index]);
    }
    stage->workers[index].gate.trap = phrase->trap;
    return true;
}

static void serve_all(struct stage *stage)
{
    timeline_add(stage->timeline, STORY_STEP, NO_WORKER, "all faults end, and all calls finish");
    bool good = backend_restore(&stage->backend);
    for (int i = 0; i < WORKERS; i++) {
        recover(stage, &stage->workers[i]);
    }
    while (good && serve_waiter(stage) && find_holder(stage) != NO_WORKER) {
        good = release(stage, &stage->workers[find_holder(stage)]);
    }
    for (int i = 0; i < WORKERS && good; i++) {
        good = stage->workers[i].wants || stage_await_answer(stage, &stage->workers[i]);
    }
}

static void serve_last_worker(struct stage *stage)
{
    struct worker *last = &stage->workers[LAST_WORKER];
    timeline_add(stage->timeline, STORY_STEP, NO_WORKER, "the workers leave, and D acquires");
    for (int i = 0; i < LAST_WORKER; i++) {
        worker_kill(&stage->workers[i]);
    }
    if (acquire(stage, last)) {
        release(stage, last);
    }
}

void steps_play(struct stage *stage, const struct step *steps, int count)
{
    int played = 0;
    while (played < count && play_step(stage, &steps[played])) {
        played++;
    }
    if (played == count) {
        serve_all(stage);
    }
    if (stage->timeline->ending == END_COMPLETE) {
        serve_last_worker(stage);
    }
}
