#include "stress/any/story/actions.h"

#include "stress/any/judge/judge.h"
#include "tests/harness/random.h"

#include <sys/param.h>

/* ------------------------------------------------------------------------ acquiring, releasing */

/* Several workers can believe that they hold the lock. Returns the last to say so, or NO_WORKER. */
int find_holder(const struct stage *stage)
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

struct worker *find_waiter(struct stage *stage)
{
    for (int i = 0; i < WORKERS; i++) {
        if (stage->workers[i].wants) {
            return &stage->workers[i];
        }
    }
    return NULL;
}

/* The servers that are up, and whose replies reach the worker at once. */
static int count_usable(const struct stage *stage, const struct worker *worker)
{
    int count = 0;
    for (int i = 0; i < stage->timeline->servers; i++) {
        count += backend_is_up(&stage->backends[i]) && !gate_withholds(&worker->gates[i]);
    }
    return count;
}

static bool is_hindered(const struct stage *stage, const struct worker *worker)
{
    return worker->stopped || count_usable(stage, worker) < majority_of(stage->timeline->servers);
}

/* When that worker, or with NO_WORKER any, last sent a request for the key; else `otherwise`. */
static int64_t last_request(const struct timeline *timeline, int worker, int64_t otherwise)
{
    for (size_t i = timeline->count; i > 0; i--) {
        const struct event *event = &timeline->events[i - 1];
        if (event->kind == PROXY_FORWARDED && (worker == NO_WORKER || event->worker == worker)) {
            return event->time;
        }
    }
    return otherwise;
}

static bool skip_unreached(struct timeline *timeline, const struct worker *worker)
{
    timeline->signals_missed = true;
    return timeline_end(timeline, END_SKIPPED,
                        "SIGSTOP did not reach worker %c; start it directly, and not through "
                        "docker run or a daemon",
                        worker_letter(worker->index));
}

/* Skips the story, because this worker may rightly have the lock. */
static bool skip_for(struct timeline *timeline, const struct worker *worker)
{
    char name = worker_letter(worker->index);
    int64_t last_sign = last_request(timeline, worker->index, 0);
    if (worker->stopped && last_sign > worker->stopped_at + timeline->lease) {
        return skip_unreached(timeline, worker);
    }
    if (worker->holds) {
        return timeline_end(timeline, END_SKIPPED,
                            "the lock did not expire while its holder was alive");
    }
    return timeline_end(timeline, END_SKIPPED,
                        "the lock did not expire while a fault kept %c from finishing", name);
}

/* The keys show whether the waiter or the server is to blame. */
static void note_vain_wait(struct stage *stage, const struct worker *waiter, enum event_kind kind,
                           const char *text)
{
    for (int i = 0; i < stage->timeline->servers; i++) {
        backend_show_keys(&stage->backends[i], waiter->key);
    }
    timeline_add(stage->timeline, kind, waiter->index, "%s", text);
}

/* The waiter has waited in vain. That is no defect while a living worker may have the lock: file
 * locks, for example, have no lease. */
static bool give_up(struct stage *stage, const struct worker *waiter)
{
    struct timeline *timeline = stage->timeline;
    if (is_hindered(stage, waiter)) {
        return timeline_end(timeline, END_BROKEN, "the story's fault keeps %c from acquiring",
                            worker_letter(waiter->index));
    }
    for (int i = 0; i < WORKERS; i++) {
        const struct worker *other = &stage->workers[i];
        if (other->holds || is_hindered(stage, other)) {
            return skip_for(timeline, other);
        }
    }

    /* The last worker can show that the lock is stuck only after the others have left. */
    bool is_early = false;
    for (int i = 0; i < LAST_WORKER && waiter->index == LAST_WORKER; i++) {
        is_early = is_early || stage->workers[i].process.pid != 0;
    }
    if (timeline->ending == END_COMPLETE) {
        note_vain_wait(stage, waiter, is_early ? WORKER_KEPT_OUT : WORKER_UNSERVED, "still waits");
    }
    return false;
}

bool start_acquire(struct stage *stage, struct worker *worker)
{
    (void)stage;
    worker_want(worker);
    return true;
}

bool acquire(struct stage *stage, struct worker *worker)
{
    worker_want(worker);
    return stage_await(stage, worker, stage_holds) || give_up(stage, worker);
}

bool has_rested(const struct stage *stage, const struct worker *worker)
{
    return worker_waited(worker) - worker->old_waited >= stage->subject->probe;
}

static bool has_tried(const struct stage *stage, const struct worker *worker)
{
    return worker->holds || has_rested(stage, worker);
}

bool try_acquire(struct stage *stage, struct worker *worker)
{
    worker_want(worker);
    return stage_await(stage, worker, has_tried) ||
           timeline_end(stage->timeline, END_SLOW, "%c had too little time to try",
                        worker_letter(worker->index));
}

bool try_once(struct stage *stage, struct worker *worker)
{
    if (!stage_await_answer(stage, worker)) {
        return false;
    }
    worker_want(worker);
    worker->wants = false;   /* a failure is not retried */
    return stage_await(stage, worker, stage_has_answered) ||
           timeline_end(stage->timeline, END_SKIPPED, "the acquire waits, and does not fail");
}

static bool is_held(const struct stage *stage, const struct worker *worker)
{
    (void)worker;
    return find_holder(stage) != NO_WORKER;
}

bool serve_waiter(struct stage *stage)
{
    const struct worker *waiter = find_waiter(stage);
    return waiter == NULL || stage_await(stage, waiter, is_held) || give_up(stage, waiter);
}

bool is_holder(struct stage *stage, const struct worker *worker)
{
    return worker->holds ||
           timeline_end(stage->timeline, END_FATAL, "the story must let %c acquire first",
                        worker_letter(worker->index));
}

static bool ask_holder(struct stage *stage, struct worker *worker, enum call call)
{
    if (!is_holder(stage, worker) || !stage_await_answer(stage, worker)) {
        return false;
    }
    worker_ask(worker, call);
    return true;
}

bool start_release(struct stage *stage, struct worker *worker)
{
    return ask_holder(stage, worker, CALL_RELEASE);
}

bool start_check(struct stage *stage, struct worker *worker)
{
    return ask_holder(stage, worker, CALL_HELD);
}

bool release(struct stage *stage, struct worker *worker)
{
    return start_release(stage, worker) && stage_await_answer(stage, worker);
}

/* --------------------------------------------------------------------------------------- probes */

/* Until when another worker is sure to hold the lock; 0 if none has held it. */
int64_t rival_sure_until(const struct stage *stage, const struct worker *worker)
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

bool is_done(const struct worker *worker)
{
    return !worker->wants && worker->call == CALL_NONE;
}

static bool is_unheard(const struct stage *stage, const struct worker *worker)
{
    return worker->wants && stage->subject->uses_redis && !stage_may_abstain(stage) &&
           worker_replies(worker) == worker->old_replies;
}

static bool end_too_late(struct stage *stage, const struct worker *worker)
{
    return timeline_end(stage->timeline, END_SLOW,
                        "the holder's lease may have ended before %c could react",
                        worker_letter(worker->index));
}

/* Gives the worker the chance to make a false claim: runs until it is done, or clearly waits. That
 * proves something only if the rival's lease lasts as long. */
bool probe(struct stage *stage, const struct worker *worker, int64_t rival_until)
{
    const struct timeline *timeline = stage->timeline;
    bool abstains = stage_may_abstain(stage);
    bool degraded = timeline->servers > 1 && count_usable(stage, worker) < timeline->servers;
    /* On such a quorum, the worker may first have to reconnect or to time out. */
    int64_t ready = timeline_now(timeline) + (abstains || degraded ? timeline->lease / 4 : 0);
    int64_t began = worker_waited(worker);
    while (timeline_now(timeline) < rival_until) {
        if (is_unheard(stage, worker) || timeline_now(timeline) < ready) {
            began = worker_waited(worker);
        }
        began = MAX(began, worker->old_waited);
        if (is_done(worker) || worker_waited(worker) - began >= stage->subject->probe) {
            return true;
        }
        if (!stage_turn(stage)) {
            return false;
        }
    }

    /* That is no slow machine. If it goes on like this, the ending finds it. */
    bool only_fails =
        timeline->servers == 1 && worker->failures >= FAILURES_LASTING && has_rested(stage, worker);
    if (only_fails) {
        return true;
    }

    /* It may hang, or answer "busy" from its memory. Only the rest of the story can tell. */
    if (is_unheard(stage, worker) && has_rested(stage, worker)) {
        stage->unheard = worker;
        return true;
    }
    return end_too_late(stage, worker);
}

/* One answer is not enough: the first attempt may fail on a connection that a fault has broken. */
bool await_decision(struct stage *stage, const struct worker *worker, int64_t spare)
{
    int64_t until = rival_sure_until(stage, worker) - spare;
    int enough = worker->attempts + 2;
    bool good = true;
    while (good && worker->wants && worker->attempts < enough &&
           timeline_now(stage->timeline) < until) {
        good = stage_turn(stage);
    }
    return good;
}

void check_proof(struct stage *stage)
{
    struct ruling ruling;
    judge_timeline(stage->timeline, &ruling);
    if (stage->unheard != NULL && ruling.breaches[RULE_STARVED].event == NULL) {
        end_too_late(stage, stage->unheard);
    }

    for (const struct worker *each = stage->workers; each < stage->workers + WORKERS; each++) {
        if (each->clock.wall.shift_us != 0 && !worker_clock_was_read(&each->clock)) {
            timeline_end(stage->timeline, END_SKIPPED,
                         "%c's clock cannot be shifted: it reads none through a shared C library",
                         worker_letter(each->index));
        }
    }
}

bool must_wait(struct stage *stage, struct worker *worker)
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

/* The worker begins only now, because a slow retry could miss the short time that is left. */
static bool try_until(struct stage *stage, struct worker *worker, int64_t until)
{
    int64_t slept = worker->slept;
    bool has_decided = false;
    worker_want(worker);
    while (!worker->holds && stage_turn(stage) && timeline_now(stage->timeline) < until) {
        slept = is_unheard(stage, worker) ? worker->slept : slept;
        has_decided = has_decided || worker->call == CALL_NONE || worker->slept > slept ||
                      has_rested(stage, worker);
    }
    return has_decided || end_too_late(stage, worker);
}

bool must_wait_at_the_end(struct stage *stage, struct worker *worker)
{
    enum { LEASE_MAX = 30000 * MS, EXPIRY_LAG = 10 * MS };
    struct timeline *timeline = stage->timeline;
    int holder = find_holder(stage);
    if (holder == NO_WORKER || worker->holds) {
        return must_wait(stage, worker);
    }
    if (timeline->lease > LEASE_MAX) {
        return timeline_end(timeline, END_SKIPPED,
                            "the tolerance of 1 %% hides the end of a lease over 30 s");
    }

    int64_t begin = stage->workers[holder].answered + timeline->lease - ODD_FRACTION + EXPIRY_LAG;
    return stage_pause(stage, begin - timeline_now(timeline)) &&
           try_until(stage, worker, rival_sure_until(stage, worker));
}

bool let_pass(struct stage *stage, int64_t span)
{
    stage->paused_until = timeline_now(stage->timeline) + span;
    return stage_pause(stage, span);
}

/* On a busy machine, a worker waits by its own choice for only a small part of a lease. So a
 * repetition's longer lease adds nothing to the limit, unless the worker may have to time out. */
static bool is_in_or_kept_out(const struct stage *stage, const struct worker *worker)
{
    const struct timeline *timeline = stage->timeline;
    bool may_time_out = false;
    for (int i = 0; i < timeline->servers; i++) {
        may_time_out |= stage->backends[i].stopped || gate_withholds(&worker->gates[i]);
    }

    int64_t lease = may_time_out ? timeline->lease : stage->subject->first_lease;
    return worker->holds || worker_waited(worker) - worker->old_waited >= lease / 2;
}

/* Can the lease of an earlier hold have ended since that time? */
static bool lease_ended_since(const struct stage *stage, int64_t since)
{
    struct ruling ruling;
    bool ended = false;
    judge_timeline(stage->timeline, &ruling);
    for (int i = 0; i < WORKERS; i++) {
        int64_t end = ruling.lease_end[i];
        ended = ended || (since < end && end <= timeline_now(stage->timeline));
    }
    return ended;
}

/* A success proves something only before the keys that others left behind have expired. */
bool must_not_wait(struct stage *stage, struct worker *worker)
{
    struct timeline *timeline = stage->timeline;
    char name = worker_letter(worker->index);
    int64_t requested = last_request(timeline, NO_WORKER, timeline_now(timeline));
    int64_t until = MAX(requested, stage->paused_until) + timeline->lease * 8 / 10;
    for (const struct worker *each = stage->workers; each < stage->workers + WORKERS; each++) {
        if (each->holds || !is_done(each) || is_hindered(stage, each)) {
            const char *state = is_done(each) ? "has a fault" : "is inside a call";
            return timeline_end(timeline, END_SKIPPED, "%c has a reason to wait: %c %s", name,
                                worker_letter(each->index), each->holds ? "holds the lock" : state);
        }
    }
    int64_t began = timeline_now(timeline);
    worker_want(worker);
    if (stage_await(stage, worker, is_in_or_kept_out) && !worker->holds) {
        note_vain_wait(stage, worker, WORKER_KEPT_OUT, "has waited for half a lease");
        return true;
    }
    return (worker->holds && worker->answered < until && !lease_ended_since(stage, began)) ||
           timeline_end(timeline, END_SLOW, "a lease may have ended before %c could react", name);
}

bool is_replaced(const struct stage *stage, const struct worker *worker)
{
    struct ruling ruling;
    judge_timeline(stage->timeline, &ruling);
    return worker->holds && ruling.replaced[worker->index];
}

/* When a worker was last seen to answer, or to wait by its own choice. */
struct pulse {
    int64_t waited;
    int64_t time;
};

/* A false claim shows only between a waiter's grant and the claim's end. If the machine stalls the
 * holder or a waiter for that time, the watch proves nothing. */
static bool check_pulses(struct stage *stage, struct pulse pulses[WORKERS])
{
    struct timeline *timeline = stage->timeline;
    int64_t now = timeline_now(timeline);
    for (int i = 0; i < WORKERS; i++) {
        const struct worker *worker = &stage->workers[i];
        bool matters = worker->watched || worker->wants;
        if (matters && now - pulses[i].time > timeline->lease / 3) {
            return timeline_end(timeline, END_SLOW, "%c stalled for a third of a lease",
                                worker_letter(i));
        }
        int64_t waited = worker_waited(worker);
        bool waits = waited > pulses[i].waited;
        pulses[i] = (struct pulse){waited, waits ? now : MAX(pulses[i].time, worker->answered)};
    }
    return true;
}

/* Asks again and again, because a false claim may last only until the next renewal. */
static bool keep_asking(struct stage *stage, struct worker *worker, int64_t span)
{
    struct timeline *timeline = stage->timeline;
    int64_t began = timeline_now(timeline);
    struct pulse pulses[WORKERS];
    for (int i = 0; i < WORKERS; i++) {
        pulses[i] = (struct pulse){worker_waited(&stage->workers[i]), began};
    }

    bool good = true;
    worker->watched = true;
    while (good && timeline_now(timeline) < began + span) {
        bool is_due = timeline_now(timeline) > worker->answered + timeline->lease / 20;
        if (worker->call == CALL_NONE && is_due) {
            worker_ask(worker, CALL_HELD);
        }
        good = stage_turn(stage) && check_pulses(stage, pulses);
    }
    worker->watched = false;
    return good;
}

static bool has_answered_or_rested(const struct stage *stage, const struct worker *worker)
{
    return stage_has_answered(stage, worker) || has_rested(stage, worker);
}

bool let_rest(struct stage *stage, struct worker *worker, stage_goal *enough)
{
    worker->old_waited = worker_waited(worker);
    return stage_await(stage, worker, enough);
}

/* A library acts without a command, too: its watchdog renews the lease. So the holder is asked
 * during the span, and once more after it has done all that was due. */
bool watch(struct stage *stage, struct worker *worker, int64_t span)
{
    bool good = keep_asking(stage, worker, span);
    worker->watched = true;
    good = good && let_rest(stage, worker, has_rested);
    if (good && worker->call == CALL_NONE) {
        worker_ask(worker, CALL_HELD);
        good = let_rest(stage, worker, has_answered_or_rested);
    }
    worker->watched = false;
    return good;
}

bool work(struct stage *stage, struct worker *worker, int64_t span)
{
    return is_holder(stage, worker) && keep_asking(stage, worker, span);
}

bool check_lock(struct stage *stage, struct worker *worker)
{
    if (!ask_holder(stage, worker, CALL_HELD)) {
        return false;
    }
    if (is_replaced(stage, worker)) {
        return watch(stage, worker, 0);
    }
    int64_t rival_until = rival_sure_until(stage, worker);
    return rival_until > 0 ? probe(stage, worker, rival_until) : stage_await_answer(stage, worker);
}

bool require_fence(struct stage *stage, struct worker *worker)
{
    return worker->fenced || timeline_end(stage->timeline, END_SKIPPED, "the lock has no fence");
}

bool answer(struct stage *stage, struct worker *worker)
{
    return stage_await_answer(stage, worker);
}

/* --------------------------------------------------------------------------------------- faults */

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
