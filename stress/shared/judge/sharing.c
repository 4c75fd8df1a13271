/* Judges holders that share a key: their number, their seats and their common fence. */
#include "stress/shared/judge/court.h"

#include "dlock.h"

#include <string.h>

static void find_in_hold(struct court *court, int kind, const struct hold *hold)
{
    find(court, &(struct finding){.kind = kind,
                                  .key = hold->key,
                                  .process = hold->process,
                                  .other = -1,
                                  .from = hold->start,
                                  .to = hold->start});
}

static bool has_valid_seat(const struct hold *hold)
{
    return hold->holders == DLOCK_SHARED ? hold->seat == -1
                                         : hold->seat >= 0 && hold->seat < larger(hold->holders, 1);
}

/* A limit applies only at the moment of the grant. A reader, or a client with a larger limit, may
 * have joined later and still have entered first. It counts only if it entered before we asked. */
static bool counts_against(const struct hold *other, const struct hold *hold)
{
    return other->start < hold->asked ||
           (other->holders != DLOCK_SHARED && other->holders <= hold->holders);
}

/* Were both in the queue at once, with different limits? `other` has entered first. */
static bool queued_with_two_limits(const struct hold *other, const struct hold *hold)
{
    bool have_seats = other->seat >= 0 && hold->seat >= 0;
    return have_seats && other->holders != hold->holders &&
           larger(other->waiting, hold->waiting) < other->start;
}

/* Compares a sharer with those that held the key when it entered. */
static void judge_sharer(struct court *court, const struct hold *hold)
{
    int64_t together = 1;
    int counted = 1;
    bool expires_first = false;
    bool leaves_first = false;
    bool has_two_limits = false;
    for (int process = 0; process < court->history->processes; process++) {
        const struct hold *other = court->last[process];
        if (other != NULL && hold->seat >= 0 && other->seat == hold->seat) {
            find_overlap(court, FINDING_SEAT_TWICE, other, hold);
        }
        bool have_fences = other != NULL && !other->unfenced && !hold->unfenced;
        if (have_fences && other->fence != hold->fence) {
            find_overlap(court, FINDING_SPLIT_FENCE, other, hold);
        }
        if (overlap(other, hold)) {
            together++;
            counted += counts_against(other, hold);
            expires_first =
                expires_first || (other->start < hold->asked && hold->until < other->until);
            leaves_first = leaves_first || hold->left < other->cut;
            has_two_limits = has_two_limits || queued_with_two_limits(other, hold);
        }
    }
    court->verdict->exercised[SITUATION_SHORTER_SHARER] += expires_first;
    court->verdict->exercised[SITUATION_SHARER_LEFT] += leaves_first;
    court->verdict->exercised[SITUATION_LAST_SEAT] += counted == hold->holders;
    court->verdict->exercised[SITUATION_LOWER_LIMIT] += has_two_limits && together > 2;
    if (hold->holders != DLOCK_SHARED && counted > hold->holders) {
        find_in_hold(court, FINDING_CROWDED, hold);
    }
    court->verdict->most_sharers = larger(court->verdict->most_sharers, together);
}

void judge_sharing(struct court *court, const struct hold *holds, size_t count)
{
    memset(court->last, 0, (size_t)court->history->processes * sizeof *court->last);
    for (const struct hold *hold = holds; hold < holds + count; hold++) {
        if (!hold->unsure && !has_valid_seat(hold)) {   /* a lost lock has no seat */
            find_in_hold(court, FINDING_WRONG_SEAT, hold);
        }
        if (shares(hold)) {
            judge_sharer(court, hold);
            court->last[hold->process] = hold;
        }
    }
}
