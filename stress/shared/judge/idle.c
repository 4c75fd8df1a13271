/* Finds the times in which a key was free although a process wanted it. */
#include "stress/shared/judge/court.h"

#include "dlock.h"

/* What judge_idle allows. Less than GLANCE_US is not looked at; who asks anew within AGAIN_US has
 * wanted it all the time. */
enum { IDLE_US = 3000000, GHOST_US = 2000000, GLANCE_US = 20000, AGAIN_US = 100000 };

/* A key that nobody held from here to there. */
struct gap {
    int64_t from;
    int64_t to;
    bool given_back;   /* by its last holder, who else leaves a lease behind */
};

/* When this one wanted it and nothing disturbed it, at most from one fault to the next. */
static struct window wanted(const struct court *court, const struct hold *hold,
                            const struct gap *gap)
{
    int64_t to = hold->entered != NEVER ? hold->entered : smaller(hold->over, gap->to) + AGAIN_US;
    struct window want = {larger(hold->asked, gap->from), smaller(to, gap->to)};
    if (want.from < want.to) {
        want = quiet_part(&court->disturbs[court->history->processes], want.from, want.to);
        want = quiet_part(&court->disturbs[hold->process], want.from, want.to);
    }
    return want;
}

/* Was it in line, before the gap was over, when a fault struck it? */
static bool vanished(const struct court *court, const struct hold *hold, const struct gap *gap)
{
    int64_t to = smaller(smaller(hold->entered, hold->over), gap->to);
    const struct window *fault =
        hold->asked < to ? windows_meet(&court->disturbs[hold->process], hold->asked, to) : NULL;
    return fault != NULL && fault->from >= hold->asked;
}

static void judge_gap(struct court *court, const struct hold *holds, size_t count,
                      const struct gap *gap, struct idleness *idleness)
{
    struct windows wants = {court->wants, 0};
    struct idle idle = {gap->from, gap->from, IDLE_US + idleness->slack};
    idle.allowed += gap->given_back ? 0 : court->history->expiry_ms * 1000;
    for (size_t i = 0; i < count; i++) {
        struct window want = wanted(court, &holds[i], gap);
        if (want.from < want.to) {
            wants.list[wants.count++] = want;
        }
        idle.allowed += vanished(court, &holds[i], gap) ? GHOST_US : 0;
    }
    windows_merge(&wants);
    for (size_t i = 0; i < wants.count; i++) {
        if (wants.list[i].to - wants.list[i].from > idle.to - idle.from) {
            idle.from = wants.list[i].from;
            idle.to = wants.list[i].to;
        }
    }
    int64_t length = idle.to - idle.from;
    const struct idle *worst = &idleness->worst;
    if (length > idleness->longest.to - idleness->longest.from) {
        idleness->longest = idle;
    }
    if (length > 0 && length - idle.allowed > worst->to - worst->from - worst->allowed) {
        idleness->worst = idle;
    }
    idleness->too_long += length > idle.allowed;
}

void judge_gaps(struct court *court, const struct hold *holds, size_t count, size_t entered,
                struct idleness *idleness)
{
    struct gap gap = {court->history->began, 0, true};
    for (size_t i = 0; i <= entered; i++) {
        gap.to = i < entered ? holds[i].entered : court->history->ended;
        if (gap.to - gap.from >= GLANCE_US) {
            judge_gap(court, holds, count, &gap, idleness);
        }
        if (i < entered && holds[i].end >= gap.from) {
            gap.from = holds[i].end;
            gap.given_back = holds[i].code == DLOCK_OK;
        }
    }
}
