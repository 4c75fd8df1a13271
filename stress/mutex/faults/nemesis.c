/* The nemesis's schedule: which fault each lane does next, and when. The faults themselves are in
 * the files that nemesis_lanes.h lists. */
#include "stress/mutex/faults/nemesis.h"

#include "stress/mutex/faults/nemesis_lanes.h"
#include "stress/shared/judge/judge.h"
#include "stress/shared/servers/detour.h"
#include "stress/shared/workers/witness.h"

#include <stdlib.h>
#include <string.h>

/* ------------------------------------------------------------------------------ the schedule */

static int lane_of(const struct nemesis *nemesis, int fault)
{
    if (need_of(fault) >= NEEDS_PRIVATE) {
        return agenda_lane(nemesis);
    }
    return fault == FAULT_STOP_HOLDER     ? LANE_HOLDERS
           : fault == FAULT_STOP_WAITER   ? LANE_WAITERS
           : fault <= FAULT_KILL_WAITER   ? LANE_KILLS
           : fault <= FAULT_CLIENT_PAUSE  ? LANE_SERVER
           : fault <= FAULT_PROXY_SWALLOW ? LANE_PROXY
                                          : LANE_REPLIES;
}

/* How often a lane chooses this fault, compared with its other faults. */
static int weight_of(const struct nemesis *nemesis, int kind, int fault)
{
    if (!nemesis->options.faults[fault] || lane_of(nemesis, fault) != kind) {
        return 0;
    }
    bool is_brief = kind == LANE_REPLIES && fault != FAULT_DELAY_GRANT;
    return fault == FAULT_MOVE_SLOT ? MOVE_WEIGHT : is_brief ? LOSS_WEIGHT : 1;
}

static int total_weight(const struct nemesis *nemesis, int kind)
{
    int total = 0;
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        total += weight_of(nemesis, kind, fault);
    }
    return total;
}

/* Draws the lane's next fault from a deck, so that even a short run has each of them. Most faults
 * wait for an exposed process, and the first one always does. */
static void choose_fault(struct nemesis *nemesis, struct lane *lane, int kind)
{
    int left = 0;
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        left += lane_of(nemesis, fault) == kind ? nemesis->deck[fault] : 0;
    }
    for (int fault = 0; left == 0 && fault < FAULT_COUNT; fault++) {
        nemesis->deck[fault] += weight_of(nemesis, kind, fault);
    }
    int nth = (int)draw(&lane->dice, (uint64_t)(left > 0 ? left : total_weight(nemesis, kind)));
    for (int fault = 0; nth >= 0; fault++) {
        nth -= lane_of(nemesis, fault) == kind ? nemesis->deck[fault] : 0;
        lane->wanted = fault;
    }
    nemesis->deck[lane->wanted]--;
    bool aims = ++nemesis->turns[lane->wanted] % UNAIMED_ONE_IN != 0;
    lane->aim_until = aims ? now_us() + AIM_MS * 1000 : 0;
}

/* Until all situations have happened, but at most for a third of the run. */
static bool is_opening(const struct nemesis *nemesis)
{
    int64_t lasted_ms = (now_us() - nemesis->began) / 1000;
    return nemesis->missing.any && lasted_ms < OPENING_MAX_MS &&
           lasted_ms < nemesis->options.lasts_ms / 3;
}

/* A stall of all workers would let the holders' leases run out before a staged fault shows. */
static bool would_spoil(const struct nemesis *nemesis, int kind)
{
    if (stragglers_are_pending(&nemesis->maintenance.stragglers)) {
        return true;
    }

    const struct lane *own = &nemesis->lanes[agenda_lane(nemesis)];
    bool stalls_all = kind != agenda_lane(nemesis) && (kind == LANE_SERVER || kind == LANE_PROXY);
    bool is_first = own->staged && nemesis->turns[own->wanted] == 1;
    return stalls_all && is_first && now_us() - own->gathered < UNSPOILED_MS * INT64_C(1000);
}

/* No situation can be provoked during the outage of a master or of several servers, which takes
 * seconds. So those wait during the opening, except for the brief ones of the agenda. On a slow
 * machine, any fault can be in the way. */
static bool is_in_the_way(const struct nemesis *nemesis, int kind)
{
    const struct lane *lane = &nemesis->lanes[kind];
    bool is_needed = lane->staged && lane->wanted != FAULT_KILL_MASTER;
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        is_needed =
            is_needed || (nemesis->missing.wanted[fault] && lane_of(nemesis, fault) == kind);
    }
    return !is_needed && is_opening(nemesis) &&
           (kind >= LANE_FLEET || now_us() - nemesis->began > OVERDUE_MS * INT64_C(1000));
}

/* After the opening, every second fault comes from the deck: the situation may be impossible. */
static bool choose_missing(struct nemesis *nemesis, struct lane *lane, int kind)
{
    bool may = !lane->provokes || is_opening(nemesis);
    lane->provokes = false;
    for (int fault = 0; may && !lane->provokes && fault < FAULT_COUNT; fault++) {
        if (nemesis->missing.wanted[fault] && lane_of(nemesis, fault) == kind) {
            lane->provokes = true;
            lane->wanted = fault;
            lane->aim_until = now_us() + MISSING_AIM_MS * 1000;
            nemesis->turns[fault]++;
        }
    }
    return lane->provokes;
}

/* This lane chooses early, because its next fault decides which lanes must wait. */
static void choose_staged(struct nemesis *nemesis)
{
    int kind = agenda_lane(nemesis);
    struct lane *lane = &nemesis->lanes[kind];
    if (lane->wanted >= 0 || total_weight(nemesis, kind) == 0) {
        return;
    }

    lane->wanted = agenda_next(nemesis);
    lane->staged = lane->wanted >= 0;
    if (lane->staged) {
        nemesis->turns[lane->wanted]++;
    } else {
        choose_fault(nemesis, lane, kind);
    }
}

static void begin(struct nemesis *nemesis, struct lane *lane, int kind)
{
    static bool (*const begins[LANES])(struct nemesis *, struct lane *) = {
        stop_begins,  stop_begins,  kill_begins,  server_begins,
        proxy_begins, reply_begins, fleet_begins, nodes_begins};
    if (lane->wanted < 0 && !choose_missing(nemesis, lane, kind)) {
        choose_fault(nemesis, lane, kind);
    }
    if (kind == agenda_lane(nemesis) && !agenda_aim(nemesis, lane)) {
        return;
    }

    bool has_begun;
    if (is_flaw(lane->wanted)) {
        has_begun = flaw_begins(nemesis, lane);
    } else if (lane->wanted == FAULT_FAILOVER || lane->wanted == FAULT_ROLLING_RESTART) {
        has_begun = maintenance_begins(nemesis, lane);
    } else {
        has_begun = begins[kind](nemesis, lane);
    }

    if (!has_begun) {
        bool asks = kind == LANE_SERVER || kind >= LANE_FLEET;
        int ask_ms = lane->staged ? STAGED_AGAIN_MS : ASK_AGAIN_MS;
        lane->next = now_us() + (asks ? ask_ms : AGAIN_MS) * 1000;
    }
}

static void end(struct nemesis *nemesis, struct lane *lane, int kind)
{
    static void (*const ends[LANES])(struct nemesis *, struct lane *) = {
        stop_ends,  stop_ends,  kill_ends,  server_ends,
        proxy_ends, proxy_ends, fleet_ends, nodes_ends};
    bool planned = kind >= LANE_FLEET && nemesis->maintenance.stage != STAGE_NONE;
    if (is_flaw(lane->wanted)) {
        flaw_ends(nemesis, lane);
    } else {
        (planned ? maintenance_ends : ends[kind])(nemesis, lane);
    }
}

/* What has ended by itself, and what has come back. */
static void look_after(struct nemesis *nemesis)
{
    struct server *server = nemesis->options.server;
    struct lane *lane = &nemesis->lanes[LANE_SERVER];
    bool down = restarts(lane) && !lane->waits;
    if (restarts(lane) && lane->waits && server_answers(server)) {
        finish(nemesis, lane, -1);
    }
    struct lane *replies = &nemesis->lanes[LANE_REPLIES];
    if (replies->active && struck_by_proxy(nemesis, replies) != replies->struck) {
        replies->until = 0;
    }
    if (server != NULL && !down && server_ended(server)) {
        give_up(nemesis, "%s", server->why);
    }
    if (nemesis->proxy.counts != NULL && proxy_ended(&nemesis->proxy)) {
        give_up(nemesis, "%.200s", nemesis->proxy.why);
    }
}

/* A lag has only a few hand-offs. So the lane of replies drops its other faults and its pauses. */
static void lose_next_hand_off(struct nemesis *nemesis)
{
    struct lane *lane = &nemesis->lanes[LANE_REPLIES];
    if (!lane->active) {
        lane->wanted = FAULT_LOSE_HAND_OFF;
        begin(nemesis, lane, LANE_REPLIES);
    } else if (lane->wanted != FAULT_LOSE_HAND_OFF) {
        lane->until = 0;
    }
}

static bool is_lull(const struct nemesis *nemesis, int64_t now)
{
    int64_t lull = (LULL_MS + nemesis->options.expiry_ms) * 1000;
    int64_t storm = STORM_MS * INT64_C(1000) > lull ? STORM_MS * INT64_C(1000) : lull;
    return (now - nemesis->began) % (storm + lull) >= storm;
}

/* Several servers take long to recover, so in a short run their agenda has no time for a lull. */
static bool skips_lull(const struct nemesis *nemesis, int kind)
{
    return kind >= LANE_FLEET && nemesis->lanes[kind].staged && !nemesis->calm &&
           nemesis->trouble[0] == '\0';
}

bool nemesis_is_busy(const struct nemesis *nemesis, int64_t now)
{
    return memchr(nemesis->options.faults, true, FAULT_COUNT) != NULL && !nemesis->calm &&
           nemesis->trouble[0] == '\0' && !is_lull(nemesis, now);
}

/* Holders must not check their leases while a master may be replaced, or a server restarts empty.
 * A quorum's holder stays valid after that, for the rest of its lease. Each of these faults takes
 * effect later than in the step that begins it. */
static void suspend_audits(const struct nemesis *nemesis)
{
    const struct lane *lane = &nemesis->lanes[agenda_lane(nemesis)];
    _Atomic int64_t *settled_at = &nemesis->options.work->witness->settled_at;
    bool is_planned = lane->wanted == FAULT_FAILOVER || lane->wanted == FAULT_ROLLING_RESTART;

    if (lane->active && (is_planned || kinds[lane->wanted].outside)) {
        atomic_store(settled_at, INT64_MAX);
    } else if (atomic_load(settled_at) == INT64_MAX) {
        atomic_store(settled_at, now_us() + nemesis->options.expiry_ms * 1000);
    }
}

void nemesis_step(struct nemesis *nemesis, int64_t now)
{
    nemesis->began = nemesis->began != 0 ? nemesis->began : now;
    look_after(nemesis);
    watch_fleet(nemesis, now);
    stall_watch(&nemesis->stall, &nemesis->options, now);
    bool busy = nemesis_is_busy(nemesis, now);
    if (busy) {
        struct history history = {.began = nemesis->began};
        nemesis_count(nemesis, &history);
        missing_update(&nemesis->missing, &nemesis->options, history);
    }
    choose_staged(nemesis);
    for (int kind = 0; kind < LANES; kind++) {
        struct lane *lane = &nemesis->lanes[kind];
        bool may_begin = busy || skips_lull(nemesis, kind);
        bool quiet = !may_begin || is_in_the_way(nemesis, kind) || would_spoil(nemesis, kind);
        if (lane->active && now >= lane->until) {
            end(nemesis, lane, kind);
        } else if (!lane->active && !quiet && now >= lane->next &&
                   total_weight(nemesis, kind) > 0) {
            begin(nemesis, lane, kind);
        }
    }
    if (lag_loses_hand_offs(nemesis)) {
        lose_next_hand_off(nemesis);
    }
    if (nemesis->options.work != NULL) {
        const struct lane *holders = &nemesis->lanes[LANE_HOLDERS];
        bool lures = busy && holders->provokes && holders->wanted >= 0 && !holders->active &&
                     now < holders->aim_until;
        atomic_store(&nemesis->options.work->witness->lure_us, lures ? LURE_MS * 1000 : 0);
        suspend_audits(nemesis);
    }
}

const char *nemesis_trouble(const struct nemesis *nemesis)
{
    return nemesis->trouble[0] != '\0' ? nemesis->trouble : NULL;
}

void nemesis_count(const struct nemesis *nemesis, struct history *history)
{
    history->lost_acquires = proxy_lost(&nemesis->proxy, PROXY_GRANT);
    history->lost_releases = proxy_lost(&nemesis->proxy, PROXY_RELEASE);
    history->resumed_sockets = proxy_resumed(&nemesis->proxy);
    history->stall_state = nemesis->stall.worst;
}

bool nemesis_may_excuse(const struct nemesis *nemesis, const struct history *history, int64_t since)
{
    const struct fault_tape *tape = nemesis->options.tape;
    for (uint32_t i = 0; i < atomic_load(&tape->count); i++) {
        if (tape->notes[i].to >= since && fault_outside(history, &tape->notes[i])) {
            return true;
        }
    }

    /* A fault is noted only when it ends. A rolling restart includes a failover. */
    const struct lane *lane = &nemesis->lanes[agenda_lane(nemesis)];
    const struct fault_note open = {.fault = lane->wanted};
    return lane->active && (lane->wanted == FAULT_ROLLING_RESTART || fault_outside(history, &open));
}

static bool any_active(const struct nemesis *nemesis)
{
    bool any = false;
    for (int kind = 0; kind < LANES; kind++) {
        any = any || nemesis->lanes[kind].active;
    }
    return any;
}

/* All but what waits already ends at once: a pause of everything, which nobody can end, and a
 * server that is on its way. */
void nemesis_calm(struct nemesis *nemesis)
{
    bool several = nemesis->options.fleet != NULL || nemesis->options.nodes != NULL;
    int calm_ms = several ? FLEET_GIVEN_UP_MS : CALM_MS;
    int64_t limit = now_us() + calm_ms * INT64_C(1000);
    nemesis->calm = true;
    for (int kind = 0; kind < LANES; kind++) {
        struct lane *lane = &nemesis->lanes[kind];
        lane->until = lane->waits ? lane->until : 0;
    }
    while (any_active(nemesis) && now_us() < limit) {
        nemesis_step(nemesis, now_us());
        rest_us(1000);
    }
    if (any_active(nemesis)) {
        give_up(nemesis, "the faults could not be ended");
    }
}

/* --------------------------------------------------------------------------------------- life */

/* Besides its own faults, the proxy delays stragglers, and the leading sentinel for processes that
 * start. */
static bool needs_proxy(const struct nemesis *nemesis)
{
    const bool *faults = nemesis->options.faults;
    bool has_leader =
        nemesis->options.fleet != NULL && (faults[FAULT_FAILOVER] || faults[FAULT_ROLLING_RESTART]);
    bool has_starts = total_weight(nemesis, LANE_KILLS) > 0;
    bool divides = faults[FAULT_HIDE_SERVERS] || faults[FAULT_SPLIT_QUORUM];
    return (has_leader && (has_starts || stragglers_apply(nemesis->options.work))) || divides ||
           total_weight(nemesis, LANE_PROXY) + total_weight(nemesis, LANE_REPLIES) > 0;
}

struct nemesis *nemesis_open(const struct nemesis_options *options, char *why, size_t room)
{
    struct nemesis *nemesis = calloc(1, sizeof *nemesis);
    if (nemesis == NULL) {
        snprintf(why, room, "no memory");
        return NULL;
    }
    nemesis->options = *options;
    nemesis->master = options->fleet != NULL ? fleet_master(options->fleet) : 0;
    for (int kind = 0; kind < LANES; kind++) {
        uint64_t dice = options->seed + (uint64_t)kind;
        nemesis->lanes[kind] =
            (struct lane){.wanted = -1, .target = -1, .dice = draw(&dice, UINT64_MAX)};
    }
    nemesis->link_dice = options->seed;
    nemesis->strike =
        (struct strike){.nodes = options->nodes, .work = options->work, .dice = ~options->seed};
    nemesis->maintenance = (struct maintenance){
        .options = &nemesis->options, .proxy = &nemesis->proxy, .dice = options->seed + LANES};
    if (needs_proxy(nemesis) && !proxy_open(&nemesis->proxy, options->url)) {
        snprintf(why, room, "%s", nemesis->proxy.why);
        nemesis_close(nemesis);
        return NULL;
    }
    return nemesis;
}

void nemesis_divert(const struct nemesis *nemesis, struct work *work)
{
    if (nemesis->proxy.counts != NULL) {
        work->any_certificate = link_prepare_tls(work->url);
        detour_use(nemesis->proxy.door);
    }
}

void nemesis_close(struct nemesis *nemesis)
{
    if (nemesis != NULL) {
        nemesis_calm(nemesis);
        drop_link(nemesis);
        proxy_close(&nemesis->proxy);
        free(nemesis);
    }
}
