/* Runs the faults of a cluster or a quorum (strike.c) in their lane. */
#include "stress/mutex/faults/nemesis_lanes.h"

bool nodes_begins(struct nemesis *nemesis, struct lane *lane)
{
    if (nemesis->lanes[LANE_SERVER].active) {   /* a paused node would block us */
        return false;
    }
    nemesis->strike.key = lane->target;
    nemesis->strike.staged = lane->staged;
    enum strike_state state = strike_begin(&nemesis->strike, lane->wanted);
    if (state == STRIKE_FAILED) {
        give_up(nemesis, "%.200s", nemesis->options.nodes->why);
    }
    lane->target = nemesis->strike.key;
    lane->from = nemesis->strike.began;
    lane->until = lane->from;
    lane->active = state == STRIKE_LASTS;
    return lane->active;
}

/* A fault lasts until the restarted servers of a quorum no longer abstain. */
void nodes_ends(struct nemesis *nemesis, struct lane *lane)
{
    struct nodes *nodes = nemesis->options.nodes;
    enum strike_state state = strike_step(&nemesis->strike, nemesis->calm);
    lane->target = nemesis->strike.key;   /* both change if the fault has waited for a holder */
    lane->from = nemesis->strike.began;
    lane->until = now_us() + NODES_STEP_MS * 1000;
    if (state == STRIKE_FAILED) {
        give_up(nemesis, "%s: the servers do not recover: %.180s", kinds[lane->wanted].name,
                nodes->why);
    }
    if (state != STRIKE_LASTS) {
        int64_t after = restarts(lane) ? strike_abstain_us(nodes, nemesis->options.expiry_ms) : 0;
        put_down(nemesis, lane, -1, now_us() + after);
        finish(nemesis, lane, NOT_DONE);
        lane->next += after;
    }
}
