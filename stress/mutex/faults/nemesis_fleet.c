/* Faults that strike sentinels and the servers behind them. */
#include "stress/mutex/faults/nemesis_lanes.h"

static struct member *victim_of(struct nemesis *nemesis, struct lane *lane)
{
    struct member *members = nemesis->options.fleet->members;
    switch (lane->wanted) {
    case FAULT_KILL_REPLICA:
        return &members[(nemesis->master + between(lane, 1, FLEET_SERVERS - 1)) % FLEET_SERVERS];
    case FAULT_KILL_SENTINEL:
        return &members[between(lane, FLEET_SERVERS, FLEET_MEMBERS - 1)];
    default:
        return &members[nemesis->master];
    }
}

/* Do the processes notice? `waits` says of this lane that its fault has been put down already. */
static bool is_felt(const struct nemesis *nemesis, int fault)
{
    return fault <= FAULT_STOP_MASTER ||
           (fault == FAULT_KILL_REPLICA && nemesis->options.replicated);
}

bool fleet_is_ready(const struct nemesis *nemesis)
{
    int64_t lasts_ms = nemesis->options.lasts_ms;
    int64_t last_ms = lasts_ms > 2 * FLEET_MOST_MS ? lasts_ms - FLEET_MOST_MS : lasts_ms / 2;
    bool is_in_time =
        nemesis->lanes[LANE_FLEET].staged || now_us() <= nemesis->began + last_ms * 1000;
    return is_in_time && fleet_settle(nemesis->options.fleet, -1, 0) == nemesis->master;
}

bool fleet_begins(struct nemesis *nemesis, struct lane *lane)
{
    if (!fleet_is_ready(nemesis)) {
        return false;
    }
    lane->from = now_us();
    nemesis->former = lane->staged ? nemesis->master : -1;
    nemesis->victim = victim_of(nemesis, lane);
    drop_link(nemesis);
    if (lane->wanted == FAULT_STOP_MASTER) {
        member_freeze(nemesis->victim);
    } else {
        member_kill(nemesis->victim);
    }
    int64_t least_ms = lane->staged ? FLEET_REPLACED_MS : 0;
    nemesis->mend_at = lane->from + between(lane, least_ms, FLEET_DOWN_MAX_MS) * 1000;
    lane->waits = !is_felt(nemesis, lane->wanted);
    if (lane->waits) {
        put_down(nemesis, lane, -1, lane->from);
    }
    lane->until = lane->from;
    lane->active = true;
    return true;
}

static void mend_fleet(struct nemesis *nemesis)
{
    struct member *victim = nemesis->victim;
    nemesis->victim = NULL;
    if (victim->frozen) {
        member_thaw(victim);
    } else if (!member_begin(nemesis->options.fleet, victim)) {
        give_up(nemesis, "%.200s", nemesis->options.fleet->why);
    }
}

/* Whatever the old master was told since the new one began is forgotten; who was told by a sentinel
 * sends it nothing more. Where all replicas have to know of a lock, there is none before they all
 * follow the new master. */
static void is_replaced(struct nemesis *nemesis, struct lane *lane, int master)
{
    nemesis->master = master;
    drop_link(nemesis);
    if (lane->wanted > FAULT_STOP_MASTER) {   /* the sentinels did it by themselves */
        lane->wanted = FAULT_FAILOVER;
        lane->from = now_us() - FLEET_UNSEEN_MS * 1000;
        lane->waits = false;
    }
    if (!nemesis->options.replicated) {
        put_down(nemesis, lane, -1, now_us() + FLEET_TOLD_MS * 1000);
        lane->waits = true;
    }
}

/* A master that comes back accepts writes for a moment. The sentinels would take 10 s to end that,
 * during which no lock can be confirmed by all replicas. */
static void demote_former(struct nemesis *nemesis, const struct lane *lane)
{
    bool is_due = lane->staged && nemesis->former >= 0 && nemesis->former != nemesis->master &&
                  now_us() >= nemesis->mend_at + FLEET_TOLD_MS * INT64_C(1000);
    if (is_due && fleet_demote(nemesis->options.fleet, nemesis->former, nemesis->master)) {
        nemesis->former = -1;
    }
}

void fleet_ends(struct nemesis *nemesis, struct lane *lane)
{
    struct fleet *fleet = nemesis->options.fleet;
    int64_t lasts_ms = (now_us() - lane->from) / 1000;
    int master = fleet_master(fleet);
    lane->until = now_us() + FLEET_LOOK_MS * 1000;
    if (nemesis->victim != NULL && (nemesis->calm || now_us() >= nemesis->mend_at)) {
        mend_fleet(nemesis);
    }
    demote_former(nemesis, lane);
    if (master >= 0 && master != nemesis->master) {
        is_replaced(nemesis, lane, master);
    } else if (nemesis->victim == NULL && lasts_ms >= FLEET_LEAST_MS &&
               fleet_settle(fleet, -1, 0) == nemesis->master) {
        finish(nemesis, lane, lane->waits ? NOT_DONE : -1);
    } else if (lasts_ms >= FLEET_GIVEN_UP_MS) {
        give_up(nemesis, "the sentinels do not agree on a master any more");
        finish(nemesis, lane, -1);
    }
}

/* On a busy machine a master can seem dead to the sentinels, though nobody struck it. */
void watch_fleet(struct nemesis *nemesis, int64_t now)
{
    struct lane *lane = &nemesis->lanes[LANE_FLEET];
    if (nemesis->options.fleet == NULL || lane->active || now < nemesis->mend_at) {
        return;
    }
    nemesis->mend_at = now + FLEET_LOOK_MS * 1000;
    int master = fleet_master(nemesis->options.fleet);
    if (master >= 0 && master != nemesis->master) {
        lane->wanted = FAULT_KILL_SENTINEL;
        lane->staged = false;
        lane->active = true;
        is_replaced(nemesis, lane, master);
    }
}
