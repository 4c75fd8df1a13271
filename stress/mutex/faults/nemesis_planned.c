/* Runs planned failovers and rolling restarts (maintenance.c) in a lane. */
#include "stress/mutex/faults/nemesis_lanes.h"

/* It takes the lane of the servers' other faults: an operator begins only while all are healthy. */
bool maintenance_begins(struct nemesis *nemesis, struct lane *lane)
{
    if (nemesis->lanes[LANE_SERVER].active ||
        (nemesis->options.fleet != NULL && !fleet_is_ready(nemesis))) {
        return false;
    }
    drop_link(nemesis);
    nemesis->maintenance.master = nemesis->master;
    nemesis->maintenance.key = lane->target;
    nemesis->maintenance.staged = lane->staged;
    maintenance_begin(&nemesis->maintenance, lane->wanted);
    lane->from = now_us();
    lane->until = lane->from;
    lane->active = true;
    return true;
}

/* Kills a waiter out of turn, so that a new process starts in the middle of the failover. */
static void provoke_start(struct nemesis *nemesis)
{
    struct lane *lane = &nemesis->lanes[LANE_KILLS];
    bool may_kill = nemesis->options.faults[FAULT_KILL_WAITER] && !nemesis->calm && !lane->active;
    if (may_kill && draw(&lane->dice, START_ONE_IN) == 0) {
        lane->wanted = FAULT_KILL_WAITER;
        lane->aim_until = 0;
        (void)kill_begins(nemesis, lane);
    }
}

void maintenance_ends(struct nemesis *nemesis, struct lane *lane)
{
    if (!maintenance_step(&nemesis->maintenance, nemesis->calm)) {
        give_up(nemesis, "%s: the servers do not recover", kinds[lane->wanted].name);
    }
    if (maintenance_wants_starts(&nemesis->maintenance)) {
        provoke_start(nemesis);
    }
    lane->until = now_us() + maintenance_rest_us(&nemesis->maintenance);
    if (nemesis->maintenance.stage == STAGE_NONE) {
        nemesis->master = nemesis->maintenance.master;
        finish(nemesis, lane, NOT_DONE);
        watch_fleet(nemesis, now_us());
    }
}
