/* Finds holds of one key that overlap, and grants that lie inside another hold. */
#include "stress/shared/judge/court.h"

int compare_holds(const void *left, const void *right)
{
    const struct hold *a = left;
    const struct hold *b = right;
    int order = COMPARE(a->key, b->key);
    order = order != 0 ? order : COMPARE(a->start, b->start);
    return order != 0 ? order : COMPARE(a->process, b->process);
}

static bool is_solid(const struct hold *hold)
{
    return hold->start < hold->cut;
}

bool overlap(const struct hold *first, const struct hold *second)
{
    return first != NULL && second->start < first->cut && is_solid(second);
}

void find_overlap(struct court *court, int kind, const struct hold *first,
                  const struct hold *second)
{
    if (first == NULL || second->start >= smaller(first->end, second->end)) {
        return;
    }
    bool excused = !overlap(first, second);
    const struct fault_note *loss = second->start >= first->cut ? first->loss : second->loss;
    find_unless_lost(court, excused ? loss : NULL,
                     (struct finding){.kind = kind,
                                      .key = first->key,
                                      .process = first->process,
                                      .other = second->process,
                                      .from = second->start,
                                      .to = excused ? smaller(first->end, second->end)
                                                    : smaller(first->cut, second->cut),
                                      .a = first->fence,
                                      .b = second->fence});
}

/* The holds of one key, in order of `start`, which is ENTERED but for a process that was stopped in
 * between for longer than its validity.
 *
 * The question is whether the calls can be put into one order that a lock allows, each taking
 * effect at some instant between its call and its return. That is hard for registers in general,
 * and easy here: wherever the grant of a hold is put, at or before `start`, and its end, at or
 * behind `end`, the span from `start` to `end` is inside. If two such spans overlap, every order
 * fails; if none do, the order in which each takes effect at these very instants is one. In order
 * of their beginnings, a span overlaps an earlier one if and only if it begins before the latest
 * end so far. What is left are spans of no length, those of a validity that was over when it was
 * noted: they are looked up by grant_of(). */
size_t judge_overlaps(struct court *court, struct hold *holds, size_t count)
{
    const struct hold *top[GROUPS] = {NULL};     /* has the latest `cut` so far */
    const struct hold *loose[GROUPS] = {NULL};   /* has the latest `end` so far */
    size_t solid = 0;
    for (size_t i = 0; i < count; i++) {
        struct hold *hold = &holds[i];
        enum group rivals = rivals_of(hold);
        const struct hold *rival = overlap(top[rivals], hold) ? top[rivals] : loose[rivals];
        find_overlap(court, FINDING_OVERLAP, rival, hold);
        for (int group = 0; group < groups_of(hold); group++) {
            if (is_solid(hold) && (top[group] == NULL || hold->cut > top[group]->cut)) {
                top[group] = hold;
            }
            if (loose[group] == NULL || hold->end > loose[group]->end) {
                loose[group] = hold;
            }
        }
        if (is_solid(hold)) {
            court->reach[solid][ALL] = top[ALL]->cut;
            court->reach[solid][WRITERS] = top[WRITERS] != NULL ? top[WRITERS]->cut : INT64_MIN;
            court->solid[solid++] = hold;
        }
    }
    return solid;
}

size_t begun_before(const struct court *court, size_t solid, int64_t instant)
{
    size_t low = 0;
    size_t high = solid;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (court->solid[middle]->start < instant) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* When a grant was, as far as its order among others is concerned. That of a solid hold comes
 * behind whatever else was granted up to the microsecond in which it starts: hence the half. One of
 * no length was at its instant, at which nobody else may hold the key. If its validity could not be
 * read, it was at some instant since it was asked for, and before the hold that the last of these
 * lies in. */
struct grant grant_of(struct court *court, const struct hold *hold, size_t solid)
{
    struct grant grant = {2 * hold->start + 1, 2 * hold->start + 1, hold->fence, hold};
    if (is_solid(hold)) {
        return grant;
    }
    int64_t low = hold->unsure || hold->loss != NULL ? hold->earliest : hold->start;
    int64_t high = hold->start;
    size_t before_low = begun_before(court, solid, low);
    size_t before_high = begun_before(court, solid, high);
    if (before_low > 0 && court->reach[before_low - 1][rivals_of(hold)] > high) {
        const struct hold *other = court->solid[before_low - 1];
        find(court, &(struct finding){.kind = FINDING_INSIDE,
                                      .key = hold->key,
                                      .process = hold->process,
                                      .other = other->process,
                                      .from = low,
                                      .to = high});
    } else if (before_high > 0 && court->reach[before_high - 1][rivals_of(hold)] > high) {
        high = court->solid[before_high - 1]->start;
    }
    return (struct grant){2 * low, 2 * larger(low, high), hold->fence, hold};
}

size_t holds_of_key(const struct hold *holds, size_t left, size_t *entered)
{
    size_t count = 0;
    *entered = 0;
    while (count < left && holds[count].key == holds->key) {
        *entered += holds[count++].entered != NEVER;
    }
    return count;
}
