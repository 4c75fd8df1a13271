#include "stress/any/story/probes.h"

#include "stress/any/judge/judge.h"
#include "stress/any/story/calls.h"

#include <sys/param.h>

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

static bool is_unheard(const struct stage *stage, const struct worker *worker)
{
    return worker->wants && stage->subject->uses_redis && !stage_may_abstain(stage) &&
           worker_replies(worker) == worker->old_replies;
}

static bool end_too_late(struct stage *stage, const struct worker *worker)
{
    /* Such a holder has no lease, so no repetition could prove more. */
    struct ruling ruling;
    judge_timeline(stage->timeline, &ruling);
    for (int i = 0; i < WORKERS; i++) {
        if (stage->workers[i].holds && ruling.failed_open[i]) {
            return true;
        }
    }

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

static bool may_have_seen_shift(const struct stage *stage)
{
    for (const struct worker *each = stage->workers; each < stage->workers + WORKERS; each++) {
        if (each->clock.wall.shift_us != 0 && !worker_clock_was_ignored(&each->clock)) {
            return true;
        }
    }
    return false;
}

void check_proof(struct stage *stage)
{
    stage->timeline->not_of_clock = may_have_seen_shift(stage) ? 0 : ~0U;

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
