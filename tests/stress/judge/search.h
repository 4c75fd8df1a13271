/* Compares the judge's sweeps with a search through all orders of random calls. */
#ifndef STRESS_JUDGE_SEARCH_H
#define STRESS_JUDGE_SEARCH_H

#include "tests/stress/judge/chance.h"
#include "tests/stress/paper.h"

struct act {
    int64_t earliest;
    int64_t latest;
    int64_t end;
    uint64_t fence;
};

/* Is there an order of these calls in which each is granted in its time when nobody holds it, and
 * is held to its end? With `fences`: one in which these grow. */
static bool some_order(const struct act *calls, int count, unsigned done, int64_t now,
                       uint64_t fence, bool fences)
{
    if (done == (1U << count) - 1) {
        return true;
    }
    for (int i = 0; i < count; i++) {
        int64_t at = calls[i].earliest > now ? calls[i].earliest : now;
        if ((done >> i & 1) != 0 || at > calls[i].latest || (fences && calls[i].fence <= fence)) {
            continue;
        }
        if (some_order(calls, count, done | 1U << i, calls[i].end > at ? calls[i].end : at,
                       calls[i].fence, fences)) {
            return true;
        }
    }
    return false;
}

/* Times are few, so that calls touch and coincide; about half of the histories are good. */
static void random_calls(struct act *calls, int count, int64_t times)
{
    int64_t unit = EXPIRY / 8;
    clear(count, 1);
    for (int i = 0; i < count; i++) {
        int64_t asked = 1 + below(times);
        int64_t entered = asked + below(times / 2);
        int64_t until = asked + 1 + below(9);
        int64_t leaving = entered + below(times / 3);
        bool ours = below(2) == 0;
        bool known = below(6) != 0;   /* the validity could be read before it ended */
        struct act *call = &calls[i];
        call->fence = 1 + (uint64_t)below(2 * count);
        call->earliest = known && asked < until - 8 ? until - 8 : asked;
        call->earliest = call->earliest < entered ? call->earliest : entered;
        call->latest = entered < until || !known ? entered : until;
        call->end = ours ? leaving : !known ? 0 : leaving < until ? leaving : until;
        enter(i, 0, asked * unit, entered * unit, known ? until * unit : 0, call->fence);
        leave(i, 0, leaving * unit, (leaving + 20) * unit, ours ? DLOCK_OK : DLOCK_LOST);
    }
}

TEST(test_the_sweeps_decide_what_a_search_decides)
{
    enum { ROUNDS = 60000 };
    int counts[3] = {0};
    for (int round = 0; round < ROUNDS; round++) {
        struct act calls[PROCESSES];
        int count = 2 + (int)below(5);
        uint64_t used = seed;
        random_calls(calls, count, 4 + below(12 * count));
        const struct verdict *verdict = judged();
        bool lock = some_order(calls, count, 0, 0, 0, false);
        bool fenced = lock && some_order(calls, count, 0, 0, 0, true);
        bool apart = verdict->found[FINDING_OVERLAP] + verdict->found[FINDING_INSIDE] == 0;
        bool growing = verdict->found[FINDING_FENCE] == 0;
        if (apart != lock || (apart && growing) != fenced) {
            verdict_print(stderr, verdict);
            for (int i = 0; i < count; i++) {
                fprintf(stderr, "granted from %d to %d, held to %d, fence %d\n",
                        (int)calls[i].earliest, (int)calls[i].latest, (int)calls[i].end,
                        (int)calls[i].fence);
            }
            fail_msg("seed %llu: a lock %d, with fences %d", (unsigned long long)used, lock,
                     fenced);
        }
        counts[lock + fenced]++;
    }
    for (int i = 0; i < 3; i++) {
        assert_true(counts[i] > ROUNDS / 100);
    }
}

#endif /* STRESS_JUDGE_SEARCH_H */
