/* Checks that the fences of a key grow in the order of its grants. */
#include "stress/shared/judge/court.h"

#include <stdlib.h>

static int compare_low(const void *left, const void *right)
{
    const struct grant *a = left;
    const struct grant *b = right;
    return COMPARE(a->low, b->low);
}

static int compare_high(const void *left, const void *right)
{
    const struct grant *a = left;
    const struct grant *b = right;
    return COMPARE(a->high, b->high);
}

static int compare_fence(const void *left, const void *right)
{
    const struct grant *a = left;
    const struct grant *b = right;
    int order = COMPARE(a->fence, b->fence);
    return order != 0 ? order : COMPARE(a->low, b->low);
}

/* A replica that takes over with old data can still have sharers. New sharers get their fence. */
static void find_fence(struct court *court, const struct grant *first, const struct grant *second)
{
    const struct fault_note *loss =
        shares(second->hold)
            ? loss_of(court, second->hold->key, first->hold->earliest, second->hold->start)
            : NULL;
    find_unless_lost(court, loss,
                     (struct finding){.kind = FINDING_FENCE,
                                      .key = second->hold->key,
                                      .process = second->hold->process,
                                      .other = first->hold->process,
                                      .from = smaller(first->hold->entered, second->hold->entered),
                                      .to = larger(first->hold->entered, second->hold->entered),
                                      .a = first->fence,
                                      .b = second->fence});
}

/* dlock_fence returns 0 once the lock is found lost. In a process that stalls after its acquire,
 * the thread that renews can find that first. Returns the number of the other grants. */
static size_t collect_grants(struct court *court, const struct hold *holds, size_t count,
                             size_t solid)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        const struct grant grant = grant_of(court, &holds[i], solid);
        bool was_lost_first = holds[i].unsure && holds[i].fence == 0;
        if (!was_lost_first && !holds[i].unfenced) {
            court->by_low[kept] = court->by_high[kept] = grant;
            kept++;
        }
    }
    return kept;
}

/* One grant was certainly before another if its latest instant lies before the other's earliest.
 * For each, in order of the earliest, the largest fence of all that were certainly before it. Only
 * sharers may have the same fence. */
void judge_fences(struct court *court, const struct hold *holds, size_t count, size_t solid)
{
    const struct grant *largest[GROUPS] = {NULL};
    size_t passed = 0;
    count = collect_grants(court, holds, count, solid);
    qsort(court->by_low, count, sizeof *court->by_low, compare_low);
    qsort(court->by_high, count, sizeof *court->by_high, compare_high);
    for (size_t i = 0; i < count; i++) {
        const struct grant *grant = &court->by_low[i];
        for (; passed < count && court->by_high[passed].high < grant->low; passed++) {
            const struct grant *earlier = &court->by_high[passed];
            for (int group = 0; group < groups_of(earlier->hold); group++) {
                if (largest[group] == NULL || earlier->fence > largest[group]->fence) {
                    largest[group] = earlier;
                }
            }
        }
        const struct grant *rival = largest[rivals_of(grant->hold)];
        if (rival != NULL && grant->fence <= rival->fence) {
            find_fence(court, rival, grant);
        } else if (largest[ALL] != NULL && grant->fence < largest[ALL]->fence) {
            find_fence(court, largest[ALL], grant);
        }
    }
    /* Equal ones of which nobody can say which was first. */
    qsort(court->by_low, count, sizeof *court->by_low, compare_fence);
    for (size_t i = 1; i < count; i++) {
        const struct grant *first = &court->by_low[i - 1];
        const struct grant *second = &court->by_low[i];
        if (first->fence == second->fence && first->high >= second->low &&
            !(shares(first->hold) && shares(second->hold))) {
            find_fence(court, first, second);
        }
    }
}
