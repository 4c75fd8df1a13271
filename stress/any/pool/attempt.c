#include "stress/any/pool/attempt.h"

#include "stress/any/judge/causes.h"

#include <string.h>
#include <sys/param.h>

bool attempt_fits(const struct story *story, int servers)
{
    return story->servers <= servers && (servers == 1 || (story->traits & NEEDS_ONE_SERVER) == 0);
}

int64_t attempt_lease(const struct story *story, int64_t first_lease, int attempt)
{
    enum { SECOND = 1000 * MS };
    int64_t multiple = MAX((story->least_lease + first_lease - 1) / first_lease, 1);
    int64_t lease = (multiple * first_lease) << attempt;
    bool is_odd = (story->traits & NEEDS_ODD_LEASE) != 0;
    return is_odd ? (lease + SECOND - 1) / SECOND * SECOND + ODD_FRACTION : lease;
}

static bool applies(const struct story *story, const struct stage *stage)
{
    const struct subject *subject = stage->subject;
    if (story->servers > stage->timeline->servers) {
        return timeline_end(stage->timeline, END_SKIPPED, "the story needs --quorum %d or more",
                            story->servers);
    }
    if (!attempt_fits(story, stage->timeline->servers)) {
        return timeline_end(stage->timeline, END_SKIPPED, "the story is for a single server");
    }
    return (story->traits & NEEDS_REDIS) == 0 || !subject->known || subject->uses_redis ||
           timeline_end(stage->timeline, END_SKIPPED, "the lock does not use REDIS_URL");
}

/* A lock may refuse a lease, and a worker with another C library cannot load ours. A worker that
 * never works fails the other stories. */
static void skip_if_unable(struct timeline *timeline, unsigned traits)
{
    if (timeline->ending != END_BROKEN || (traits & (NEEDS_ODD_LEASE | NEEDS_WORKER_CLOCK)) == 0) {
        return;
    }

    char why[sizeof timeline->why];
    memcpy(why, timeline->why, sizeof why);
    timeline->ending = END_COMPLETE;
    timeline_end(timeline, END_SKIPPED, "with %s, %s",
                 (traits & NEEDS_ODD_LEASE) != 0 ? "a fraction of a second in the lease"
                                                 : "the library that shifts clocks",
                 why);
}

bool attempt_open(struct stage *stage, const struct story *story)
{
    stage->shifts_workers = (story->traits & NEEDS_WORKER_CLOCK) != 0;

    /* Only after the first stage has opened is it known whether the lock uses Redis. */
    bool is_open = applies(story, stage) &&
                   stage_open(stage, story->cast, (story->traits & NEEDS_CLOCK) != 0) &&
                   applies(story, stage);
    skip_if_unable(stage->timeline, story->traits);
    stage->timeline->uses_redis = stage->subject->uses_redis;
    stage->timeline->is_played = is_open;
    return is_open;
}

/* A violation is proven however the run ended. Any other result needs the whole story: after an
 * accepted violation, the rest could have shown another. */
static enum result result_of(const struct run *run, const bool *accepted)
{
    enum weight worst = WEIGHT_NOTE;
    bool has_accepted = false;
    for (int rule = 0; rule < RULES; rule++) {
        bool is_broken = run->ruling.breaches[rule].event != NULL;
        if (is_broken && accepted[rule]) {
            has_accepted = true;
        } else if (is_broken) {
            worst = MAX(worst, judge_rules[rule].weight);
        }
    }
    if (worst == WEIGHT_VIOLATION) {
        return VIOLATION;
    }
    if (run->timeline.ending != END_COMPLETE) {
        return run->timeline.ending == END_SKIPPED ? SKIPPED : NOT_PROVEN;
    }
    if (has_accepted) {
        return ACCEPTED;
    }
    return worst == WEIGHT_UNAVOIDABLE ? UNAVOIDABLE : PASSED;
}

void attempt_judge(struct run *run, const bool *accepted)
{
    run->ruling = (struct ruling){0};
    if (run->timeline.is_played) {
        judge_timeline(&run->timeline, &run->ruling);
        causes_explain(&run->timeline, &run->ruling);
    }
    if (run->ruling.doubt != NULL) {
        timeline_end(&run->timeline, END_SLOW, "%s", run->ruling.doubt);
    }
    run->result = result_of(run, accepted);
}

/* A request for an old key may have drawn the fault away. And a script that an earlier run has
 * flushed leads A onto another path than the one that the fault is for. */
static bool shows_earlier_run(const struct timeline *timeline)
{
    for (size_t i = 0; i < timeline->count && timeline->events[i].kind != SERVER_FULL; i++) {
        const struct event *event = &timeline->events[i];
        if (event->worker == VICTIM && strstr(event->text, "-NOSCRIPT") != NULL) {
            return true;
        }
    }
    return timeline->names_old_key;
}

bool attempt_needs_new_victim(const struct run *run)
{
    bool has_two_holders = false;
    bool has_other_finding = false;
    for (int rule = 0; rule < RULES; rule++) {
        const struct breach *breach = &run->ruling.breaches[rule];
        has_two_holders |= breach->grants[0] != NULL;
        has_other_finding |= breach->event != NULL && breach->grants[0] == NULL;
    }

    bool is_proven = has_two_holders ? run->result == VIOLATION || run->result == ACCEPTED
                                     : run->result == PASSED && !shows_earlier_run(&run->timeline);
    return run->timeline.has_used_victim && (has_other_finding || !is_proven);
}

void attempt_compare(struct run *run, const struct run *control, const bool *accepted)
{
    bool is_whole = control->timeline.ending == END_COMPLETE;
    for (int rule = 0; rule < RULES; rule++) {
        if (!is_whole || control->ruling.breaches[rule].event != NULL) {
            run->timeline.not_of_clock |= 1U << rule;
        }
    }

    run->seconds = control->seconds;   /* of both */
    attempt_judge(run, accepted);
}
