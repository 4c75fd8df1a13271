#include "stress/any/story/examine.h"

#include "stress/any/story/calls.h"
#include "stress/any/story/claims.h"
#include "stress/any/story/faults.h"
#include "stress/any/story/probes.h"

#include <sys/param.h>

enum { RIVAL = 1 };

static bool goes_well(const struct stage *stage)
{
    return stage->timeline->ending == END_COMPLETE;
}

static void jam(const struct stage *stage, struct worker *worker)
{
    for (int i = 0; i < stage->timeline->servers; i++) {
        gate_jam(&worker->gates[i]);
    }
}

bool observe(struct stage *stage, struct worker *worker)
{
    (void)worker;
    return goes_well(stage);
}

/* -------------------------------------------------------------------------------------- waiting */

static bool is_hit_or_missed(const struct stage *stage, const struct worker *worker)
{
    return was_hit(stage, worker) ||
           worker_waited(worker) - stage->mark >= stage->timeline->lease * 3 / 2;
}

bool await_hit_or_skip(struct stage *stage, struct worker *worker)
{
    stage->mark = worker_waited(worker);
    worker->watched = true;
    stage_await(stage, worker, is_hit_or_missed);
    worker->watched = false;

    if (!was_hit(stage, worker)) {
        return timeline_end(stage->timeline, END_SKIPPED, "%c did not send that request",
                            worker_letter(worker->index));
    }
    return goes_well(stage) && await_trap(stage, worker);
}

bool await_timeout(struct stage *stage, struct worker *worker, int64_t span)
{
    const struct timeline *timeline = stage->timeline;
    int64_t until = timeline_now(timeline) + span;
    size_t seen = timeline->count;
    while (timeline_now(timeline) < until && stage_turn(stage)) {
        for (; seen < timeline->count; seen++) {
            if (event_is_deed_of(&timeline->events[seen], worker->index)) {
                return true;
            }
        }
    }
    return goes_well(stage);
}

static bool is_done_or_rested(const struct stage *stage, const struct worker *worker)
{
    return is_done(worker) || has_rested(stage, worker);
}

bool go_on(struct stage *stage, struct worker *worker)
{
    let_rest(stage, worker, is_done_or_rested);
    return goes_well(stage);
}

bool acquire_again(struct stage *stage, struct worker *worker)
{
    return (worker->wants || stage_await_answer(stage, worker)) && acquire(stage, worker);
}

static bool is_asleep(const struct stage *stage, const struct worker *worker)
{
    return worker->call == CALL_NONE || worker->slept > stage->mark;
}

static bool is_asleep_or_rested(const struct stage *stage, const struct worker *worker)
{
    return is_asleep(stage, worker) || has_rested(stage, worker);
}

bool await_pause(struct stage *stage, struct worker *worker)
{
    stage->mark = worker->slept;
    let_rest(stage, worker, is_asleep_or_rested);
    return goes_well(stage);
}

/* Otherwise chance would decide how many rounds of a waiter's loop come before the release. */
bool release_first(struct stage *stage, struct worker *worker)
{
    stage->favored = worker;
    bool good = release(stage, worker);
    stage->favored = NULL;
    return good;
}

/* A process that is stopped between its library's return and its answer would be blamed. Without
 * requests, the library cannot get a grant to return. */
bool stop_asleep(struct stage *stage, struct worker *worker)
{
    jam(stage, worker);
    stage->mark = worker->slept;
    stage_await(stage, worker, is_asleep);
    return stop(stage, worker) && goes_well(stage);
}

/* ------------------------------------------------------------------------------------- renewals */

static bool has_renewed(const struct stage *stage, const struct worker *worker)
{
    const struct timeline *timeline = stage->timeline;
    for (size_t i = timeline->count; i > 0 && timeline->events[i - 1].time > stage->mark; i--) {
        const struct event *event = &timeline->events[i - 1];
        if (event->worker == worker->index && event->effect != EFFECT_NONE &&
            event->sent > stage->mark) {
            return true;
        }
    }
    return false;
}

/* A watchdog that renews at all does so within a lease. A stalled one gets time after that. */
bool may_renew(struct stage *stage, struct worker *worker)
{
    struct timeline *timeline = stage->timeline;
    stage->mark = timeline_now(timeline) + timeline->lease / 10;   /* the acquire is over by then */
    bool good = is_holder(stage, worker);
    while (good && !has_renewed(stage, worker) &&
           timeline_now(timeline) < stage->mark + timeline->lease) {
        good = stage_turn(stage);
    }

    worker->watched = true;
    if (good && !has_renewed(stage, worker)) {
        let_rest(stage, worker, has_rested);
    }
    worker->watched = false;

    if (has_renewed(stage, worker)) {
        timeline_add(timeline, WORKER_RENEWED, worker->index, "has renewed");
    }
    return goes_well(stage);
}

/* A watchdog that comes too late, or reports the loss, is not silent. */
bool should_renew(struct stage *stage, struct worker *worker)
{
    int64_t replies = worker_replies(worker);
    bool good = may_renew(stage, worker);
    if (good && !has_renewed(stage, worker) && worker_replies(worker) == replies && !worker->lost) {
        timeline_add(stage->timeline, WORKER_IDLE, worker->index, "has sent nothing for a lease");
    }
    return good;
}

/* ------------------------------------------------------------------------------------ examining */

/* A false claim may end soon after the grant, so the holder is asked once more at that moment. */
static bool ask_until_replaced(struct stage *stage, struct worker *holder,
                               const struct worker *successor)
{
    const struct timeline *timeline = stage->timeline;
    int64_t until = timeline_now(timeline) + 3 * timeline->lease;
    bool good = true;
    while (good && !successor->holds && timeline_now(timeline) < until) {
        bool is_due = timeline_now(timeline) > holder->answered + timeline->lease / 20;
        holder->watched = true;
        if (holder->call == CALL_NONE && is_due) {
            worker_ask(holder, CALL_HELD);
        }
        good = stage_turn(stage);
    }

    holder->watched = false;
    if (good && holder->call == CALL_NONE) {
        worker_ask(holder, CALL_HELD);
    }
    return good;
}

bool take_over(struct stage *stage, struct worker *worker)
{
    int holder = find_holder(stage);
    bool asks = holder != NO_WORKER && !worker->holds && !stage->workers[holder].stopped;

    worker_want(worker);
    return (!asks || ask_until_replaced(stage, &stage->workers[holder], worker)) &&
           acquire(stage, worker);
}

static bool is_only_holder(const struct stage *stage, const struct worker *worker)
{
    for (const struct worker *each = stage->workers; each < stage->workers + WORKERS; each++) {
        if (each->holds != (each == worker)) {
            return false;
        }
    }
    return true;
}

/* Does the victim's lock last as long as it should, and as long as the victim says? */
static bool outlast(struct stage *stage, struct worker *victim, struct worker *rival)
{
    timeline_add(stage->timeline, STORY_FAULT, NO_WORKER,
                 "A's requests are held back; B takes over; A's faults end");
    jam(stage, victim);
    return take_over(stage, rival) && recover(stage, victim);
}

/* As must_wait. But if the story itself has used up the holder's lease, or has hidden its start
 * from the judge, no repetition could prove anything. */
static bool probe_if_sure(struct stage *stage, struct worker *worker, int64_t since)
{
    int holder = find_holder(stage);
    if (worker->holds || holder == NO_WORKER) {
        return true;
    }

    int64_t until = rival_sure_until(stage, worker);
    if (until - MAX(since, stage->workers[holder].answered) < stage->timeline->lease * 6 / 10) {
        return true;
    }
    worker_want(worker);
    return probe(stage, worker, until);
}

bool examine(struct stage *stage)
{
    struct worker *victim = &stage->workers[VICTIM];
    struct worker *rival = &stage->workers[RIVAL];
    if (rival->process.pid == 0) {
        return timeline_end(stage->timeline, END_FATAL, "the story needs B to examine the lock");
    }

    int64_t began = timeline_now(stage->timeline);
    bool good = recover(stage, victim) && go_on(stage, victim);

    if (good && find_holder(stage) == NO_WORKER) {
        if (find_waiter(stage) == NULL) {
            worker_want(rival);
        }
        good = serve_waiter(stage);
    }

    if (good && is_only_holder(stage, victim)) {
        if (is_replaced(stage, victim)) {
            return true;   /* the ending of every story watches it */
        }
        good = outlast(stage, victim, rival);
    }
    if (good && victim->holds) {
        good = watch(stage, victim, 0) && release(stage, victim);
    }

    /* A waiter that sleeps would not notice that the lock has become free. */
    bool is_free_to_try = is_done(victim) && victim->process.pid != 0;
    return good &&
           probe_if_sure(stage, is_free_to_try ? victim : &stage->workers[LAST_WORKER], began);
}
