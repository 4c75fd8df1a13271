/* Measures waits, the gaps between holders, and the longest stall. */
#include "stress/shared/judge/court.h"

#include "dlock.h"

#include <stdlib.h>

void measure(struct court *court, const struct hold *holds, size_t count)
{
    struct verdict *verdict = court->verdict;
    for (size_t i = 0; i < count; i++) {
        const struct hold *hold = &holds[i];
        court->waits[verdict->waits.count++] = hold->entered - hold->asked;
        if (i > 0 && holds[i - 1].code == DLOCK_OK && in_line(hold) && hold->waiting != NEVER &&
            hold->waiting <= holds[i - 1].leaving && hold->entered >= holds[i - 1].leaving) {
            court->gaps[verdict->gaps.count++] = hold->entered - holds[i - 1].leaving;
        }
    }
}

static int compare_spans(const void *left, const void *right)
{
    const int64_t *a = left;
    const int64_t *b = right;
    return COMPARE(*a, *b);
}

void spread_out(struct spread *spread, int64_t *spans)
{
    if (spread->count > 0) {
        qsort(spans, spread->count, sizeof *spans, compare_spans);
        spread->median = spans[(spread->count - 1) / 2];
        spread->most_of = spans[(spread->count * 99 + 99) / 100 - 1];
        spread->most = spans[spread->count - 1];
    }
}

/* A fault excuses every wait, however long. So this is measured with or without faults. */
void measure_stall(struct court *court)
{
    struct verdict *verdict = court->verdict;
    int64_t *instants = court->waits;   /* not in use yet */
    int64_t from = court->history->began;
    size_t count = 0;
    for (size_t i = 0; i < court->hold_count; i++) {
        if (court->holds[i].entered < court->history->ended) {
            instants[count++] = court->holds[i].entered;
        }
    }
    instants[count++] = court->history->ended;
    verdict->stall_state = court->history->stall_state;
    qsort(instants, count, sizeof *instants, compare_spans);
    for (size_t i = 0; i < count; from = instants[i++]) {
        if (instants[i] - from > verdict->stall_to - verdict->stall_from) {
            verdict->stall_from = from;
            verdict->stall_to = instants[i];
        }
    }
}
