/* The faults that a set-up needs in order to test its own rules. They come before all others of
 * their lane, and wait until a lock is held and a rival waits. */
#include "stress/mutex/faults/nemesis_lanes.h"

#include "stress/shared/judge/judge.h"

enum {
    GATHER_MS = 30,      /* lets the processes reach the target keys               */
    GATHER_MAX_MS = 700,
    SPARE_TURNS = 2      /* for a fault that has missed, before the next row's turn */
};

/* A row is done when its situation has happened so many times in the run. Long outages come late.
 * Faults are repeated because they alternate between two forms, or need some luck. */
static const struct {
    int situation;
    int times;
} agenda[] = {
    {SITUATION_CLOCK_BACK, 2},  {SITUATION_LAG, 2},        {SITUATION_MAJORITIES, 1},
    {SITUATION_MINORITY, 2},    {SITUATION_MOVED, 1},      {SITUATION_PLANNED, 1},
    {SITUATION_FORGOTTEN, 1},   {SITUATION_MAJORITIES, 2}, {SITUATION_CLOCK_BACK, 3},
    {SITUATION_LAG, 4},         {SITUATION_MOVED, 5},      {SITUATION_FORGOTTEN, 2},
    {SITUATION_MINORITY, 4},    {SITUATION_OLD_GRANT, 1},  {SITUATION_OLD_EXTEND, 1},
    {SITUATION_DEAD_MASTER, 1},
};

int agenda_lane(const struct nemesis *nemesis)
{
    if (nemesis->options.nodes != NULL) {
        return LANE_NODES;
    }
    return nemesis->options.fleet != NULL ? LANE_FLEET : LANE_SERVER;
}

static int times_of(const struct fault_tape *tape, int situation)
{
    int times = 0;
    for (uint32_t i = 0; i < atomic_load(&tape->count); i++) {
        times += fault_exercises(&tape->notes[i], situation);
    }
    return times;
}

/* A situation may be impossible. So after its spare turns, each further turn has to be earned by a
 * fault from the deck. */
int agenda_next(struct nemesis *nemesis)
{
    const struct nemesis_options *options = &nemesis->options;
    for (size_t row = 0; options->work != NULL && row < sizeof agenda / sizeof *agenda; row++) {
        int situation = agenda[row].situation;
        int fault = situation_fault(situation);
        bool is_possible =
            options->faults[fault] && situation_applies(options->work->traits, situation);
        bool has_turn = nemesis->turns[fault] < agenda[row].times + SPARE_TURNS + nemesis->unstaged;
        if (is_possible && has_turn && times_of(options->tape, situation) < agenda[row].times) {
            return fault;
        }
    }

    nemesis->unstaged++;
    return -1;
}

bool agenda_aim(struct nemesis *nemesis, struct lane *lane)
{
    const struct work *work = nemesis->options.work;
    if (work == NULL) {
        return true;
    }

    lane->target = targets_find(work, (int)draw(&nemesis->link_dice, (uint64_t)work->keys));
    if (!lane->staged) {
        return true;
    }

    if (lane->gathered == 0) {
        lane->gathered = now_us();
    }
    int64_t waited_ms = (now_us() - lane->gathered) / 1000;
    if (waited_ms >= GATHER_MAX_MS) {
        return true;
    }

    /* A clock that is behind shows in the next grants, so no holder should stay for it. */
    if (lane->wanted != FAULT_CLOCK_BACK) {
        targets_gather(work, lane->wanted == FAULT_SPLIT_QUORUM || lane->wanted == FAULT_MOVE_SLOT);
    }
    return waited_ms >= GATHER_MS && lane->target >= 0;
}
