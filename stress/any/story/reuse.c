#include "stress/any/story/reuse.h"

#include "stress/any/judge/evidence.h"
#include "stress/any/story/calls.h"
#include "stress/any/story/faults.h"

static const struct event *latest(const struct timeline *timeline, int worker, enum event_kind kind)
{
    return last_event(timeline, timeline->events + timeline->count, worker, kind, kind);
}

/* Has a command removed a key of the worker's last hold? */
static bool has_freed(const struct timeline *timeline, const struct worker *worker)
{
    const struct event *grant = latest(timeline, worker->index, SAID_ACQUIRED);
    const struct event *end = fate_of(timeline, grant, timeline->events + timeline->count).end;
    return end != NULL && end->kind == SERVER_RAN;
}

static bool has_reason_to_wait(const struct stage *stage)
{
    for (const struct worker *each = stage->workers; each < stage->workers + WORKERS; each++) {
        if (each->holds || !is_done(each) || is_hindered(stage, each)) {
            return true;
        }
    }
    return stage_may_abstain(stage);
}

static bool has_reached_server(const struct stage *stage, const struct worker *worker)
{
    (void)stage;
    return worker->holds || worker_replies(worker) > worker->old_replies;
}

static bool is_in_or_kept_out(const struct stage *stage, const struct worker *worker)
{
    return worker->holds ||
           worker_waited(worker) - worker->old_waited >= stage->subject->first_lease / 2;
}

/* A key that stays need not be the lock, so another worker tries. That worker may first have to
 * reconnect, and the release may still be under way in the background. */
static bool check_free(struct stage *stage, const struct worker *releaser)
{
    struct worker *next = &stage->workers[LAST_WORKER];
    if (!stage_pause(stage, stage->subject->probe)) {
        return false;
    }

    worker_want(next);
    bool is_heard = stage_await(stage, next, has_reached_server);
    next->old_waited = worker_waited(next);
    bool is_kept_out = is_heard && stage_await(stage, next, is_in_or_kept_out) && !next->holds;
    if (is_kept_out && !has_freed(stage->timeline, releaser)) {
        note_vain_wait(stage, next, WORKER_KEPT_OUT, "still waits after that release");
        worker_kill(next);   /* a longer wait would only find the same key again */
        return false;
    }
    return acquire(stage, next) && release(stage, next);
}

static bool finish_hold(struct stage *stage, struct worker *worker)
{
    bool has_answered = worker->wants ? acquire(stage, worker) : stage_await_answer(stage, worker);
    return has_answered && (!worker->holds || release(stage, worker));
}

bool reuse(struct stage *stage, struct worker *worker)
{
    if (!recover(stage, worker) || !finish_hold(stage, worker) || !acquire(stage, worker) ||
        !release(stage, worker)) {
        return false;
    }

    bool must_be_free = worker->failures == 0 && !has_reason_to_wait(stage);
    return !must_be_free || has_freed(stage->timeline, worker) || check_free(stage, worker);
}

static int last_to_answer(const struct stage *stage)
{
    int last = 0;
    for (int i = 1; i < LAST_WORKER; i++) {
        last = stage->workers[i].answered > stage->workers[last].answered ? i : last;
    }
    return last;
}

void reuse_after_faults(struct stage *stage)
{
    struct timeline *timeline = stage->timeline;
    bool good = timeline->uses_redis && timeline->ending == END_COMPLETE &&
                latest(timeline, NO_WORKER, STORY_FAULT) != NULL && !has_reason_to_wait(stage);

    /* Any other worker would wait until what the last one has left behind expires. */
    int first = last_to_answer(stage);
    for (int i = 0; i < LAST_WORKER && good; i++) {
        struct worker *worker = &stage->workers[(first + i) % LAST_WORKER];
        if (worker->process.pid != 0 && worker->answered > 0) {
            timeline_add(timeline, STORY_STEP, NO_WORKER, "%c uses the lock again",
                         worker_letter(worker->index));
            good = reuse(stage, worker);
        }
    }
}
