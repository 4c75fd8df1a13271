#include "stress/any/story/claims.h"

#include "stress/any/judge/judge.h"
#include "stress/any/story/calls.h"
#include "stress/any/story/probes.h"

#include <sys/param.h>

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
