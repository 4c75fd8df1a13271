/* Gives private servers the flaws of real ones: clocks that differ, replicas that lag, and clients
 * that reach different servers. None of these may lose a lock. They share a lane with the faults
 * that lose data, because a fence may fall if data are lost while a clock is behind it. */
#include "stress/mutex/faults/nemesis_lanes.h"

#include <errno.h>
#include <string.h>
#include <sys/wait.h>

enum {
    CLOCK_STEP = 30,           /* hundredths of a lease; a quorum abstains for a whole one */
    CLOCK_STEP_MAX_MS = 150,
    LAG = 120,
    LAG_MAX_MS = 1000,         /* after 2 s, the replica would count as failed             */
    HIDE = 100,
    SPLIT = 170,               /* the majority's lease expires, and a rival gets the lock  */
    PARTITION_MAX_MS = 5000,
    STRANDED_ONE_IN = 4        /* of the other processes join the holders in a split       */
};

bool is_flaw(int fault)
{
    return fault >= FAULT_CLOCK_BACK;
}

static int64_t span_us(const struct nemesis *nemesis, int64_t hundredths, int64_t most_ms)
{
    int64_t span = nemesis->options.expiry_ms * hundredths * 10;
    return span < most_ms * 1000 ? span : most_ms * 1000;
}

/* --------------------------------------------------------------------------------------- clocks */

/* A server that is linked statically ignores the preloaded library. */
static bool shows_shifted_time(const struct nemesis *nemesis)
{
    char why[TEXT_MAX];
    redisContext *link = link_open(nemesis->options.url, LINK_MS, why, sizeof why);
    if (link == NULL) {
        return false;
    }

    redisReply *reply = redisCommand(link, "EVAL %s 0", WALL_CLOCK_SCRIPT);
    bool is_shifted = reply != NULL && reply->type == REDIS_REPLY_INTEGER &&
                      reply->integer <= wall_clock_read(&nemesis->options.clocks->each[0]);
    freeReplyObject(reply);
    redisFree(link);
    return is_shifted;
}

/* Only the clock remembers a fence that was just lost, so it must not fall behind that fence. */
static bool is_loss_recent(const struct nemesis *nemesis)
{
    const struct fault_tape *tape = nemesis->options.tape;
    int64_t since = now_us() - 2 * span_us(nemesis, CLOCK_STEP, CLOCK_STEP_MAX_MS);

    for (uint32_t i = 0; i < atomic_load(&tape->count); i++) {
        const struct fault_note *note = &tape->notes[i];
        if (kinds[note->fault].outside && note->to >= since) {
            return true;
        }
    }
    return false;
}

/* The fault lasts until the slowest clock has passed the last fence again. */
static bool set_clocks_back(struct nemesis *nemesis, struct lane *lane)
{
    struct clocks *clocks = nemesis->options.clocks;
    int64_t step_us = span_us(nemesis, CLOCK_STEP, CLOCK_STEP_MAX_MS);
    if (clocks == NULL) {
        return false;
    }

    _Atomic int64_t *set_at = &nemesis->options.work->witness->clock_set_at;
    atomic_store(set_at, INT64_MAX);
    bool is_set = clocks_set_back(clocks, step_us, (int)between(lane, 0, clocks->count - 1));
    atomic_store(set_at, now_us());
    if (!is_set) {
        give_up(nemesis, "cannot set a clock back: %s", strerror(errno));
        return false;
    }

    lane->until = now_us() + 2 * step_us;
    return shows_shifted_time(nemesis);
}

/* ------------------------------------------------------------------------------------- replicas */

/* Returns only when the replica can acknowledge nothing more. */
static void freeze(struct member *replica)
{
    siginfo_t info;
    member_freeze(replica);
    (void)waitid(P_PID, (id_t)replica->pid, &info, WEXITED | WSTOPPED | WNOWAIT);
}

/* Leaves one replica fewer than must confirm a lock. */
static void stop_in_fleet(struct nemesis *nemesis, int confirming)
{
    int stopped = confirming > 0 ? FLEET_SERVERS - confirming : 1;
    for (int i = 1; i <= stopped; i++) {
        freeze(&nemesis->options.fleet->members[(nemesis->master + i) % FLEET_SERVERS]);
    }
}

/* Returns whether every replica was found. */
static bool stop_in_cluster(struct nodes *nodes)
{
    static const char replica[] = "slave ";
    int stopped = 0;
    for (int node = 0; node < nodes->count; node++) {
        char role[TEXT_MAX];
        if (nodes_ask(nodes, node, role, sizeof role, "ROLE") &&
            strncmp(role, replica, strlen(replica)) == 0) {
            freeze(&nodes->members[node]);
            stopped++;
        }
    }
    return stopped == CLUSTER_MASTERS * CLUSTER_REPLICAS;
}

static bool stop_replicas(struct nemesis *nemesis, struct lane *lane)
{
    const struct work *work = nemesis->options.work;
    bool lags = true;
    if (nemesis->options.fleet != NULL) {
        stop_in_fleet(nemesis, work->replicas);
    } else {
        lags = stop_in_cluster(nemesis->options.nodes);
    }

    if (lags && work->replicas > 0) {
        atomic_store(&work->witness->lag_since, now_us());
    }

    lane->until = now_us() + span_us(nemesis, LAG, LAG_MAX_MS);
    return lags;
}

/* Replicas must confirm a hand-off whether its message arrives or not, so lags take turns. */
bool lag_loses_hand_offs(const struct nemesis *nemesis)
{
    const struct work *work = nemesis->options.work;
    bool lags = work != NULL && atomic_load(&work->witness->lag_since) != 0;
    return lags && nemesis->options.faults[FAULT_LOSE_HAND_OFF] &&
           nemesis->turns[FAULT_STOP_REPLICA] % 2 == 0;
}

static void resume_replicas(const struct nemesis_options *options)
{
    struct member *all = options->fleet != NULL ? options->fleet->members : options->nodes->members;
    int count = options->fleet != NULL ? FLEET_SERVERS : options->nodes->count;

    atomic_store(&options->work->witness->lag_since, 0);
    for (int i = 0; i < count; i++) {
        member_thaw(&all[i]);
    }
}

/* ----------------------------------------------------------------------------------- partitions */

/* `some` of `count` servers from `first` on, in a circle, as bits. */
static unsigned servers_from(int first, int some, int count)
{
    unsigned servers = 0;
    for (int i = 0; i < some; i++) {
        servers |= 1u << (first + i) % count;
    }
    return servers;
}

/* Both sides of a split have clients that acquire, in case a minority is taken for a majority. */
static unsigned hidden_from(const struct nemesis *nemesis, int fault, int process, int first)
{
    int count = nemesis->options.nodes->count;
    if (fault == FAULT_HIDE_SERVERS) {
        return servers_from(first + process, (count - 1) / 2, count);
    }

    unsigned minority = servers_from(first, count / 2, count);
    bool holds = atomic_load(&nemesis->options.places[process].where) == HOLDING;
    return holds || (process + 1) % STRANDED_ONE_IN == 0 ? ~minority : minority;
}

/* dlock treats a server that hangs up differently from one that is silent, so they take turns. */
static bool divide(struct nemesis *nemesis, struct lane *lane)
{
    const struct nodes *nodes = nemesis->options.nodes;
    struct proxy_partition partition = {.cuts = nemesis->turns[lane->wanted] % 2 == 0};
    int first = (int)between(lane, 0, nodes->count - 1);

    for (int node = 0; node < nodes->count; node++) {
        partition.ports[node] = nodes->members[node].port;
    }
    for (int process = 0; process < nemesis->options.processes; process++) {
        partition.clients[process].pid = atomic_load(&nemesis->options.places[process].pid);
        partition.clients[process].hidden = hidden_from(nemesis, lane->wanted, process, first);
    }

    int hundredths = lane->wanted == FAULT_HIDE_SERVERS ? HIDE : SPLIT;
    int64_t lasts_us = span_us(nemesis, hundredths, PARTITION_MAX_MS);
    proxy_divide(&nemesis->proxy, &partition, lasts_us);
    lane->until = now_us() + lasts_us;
    return true;
}

/* ------------------------------------------------------------------------------------- the lane */

/* A paused server would block us. */
static bool are_servers_ready(const struct nemesis *nemesis)
{
    struct fleet *fleet = nemesis->options.fleet;
    return !nemesis->lanes[LANE_SERVER].active &&
           (fleet == NULL || fleet_settle(fleet, -1, 0) == nemesis->master);
}

bool flaw_begins(struct nemesis *nemesis, struct lane *lane)
{
    bool is_done;
    bool is_too_early = lane->wanted == FAULT_CLOCK_BACK && is_loss_recent(nemesis);
    if (is_too_early || !are_servers_ready(nemesis)) {
        return false;
    }

    lane->from = lane->until = now_us();
    if (lane->wanted == FAULT_CLOCK_BACK) {
        is_done = set_clocks_back(nemesis, lane);
    } else if (lane->wanted == FAULT_STOP_REPLICA) {
        is_done = stop_replicas(nemesis, lane);
    } else {
        is_done = divide(nemesis, lane);
    }

    lane->unfinished = !is_done;
    lane->waits = lane->wanted != FAULT_STOP_REPLICA;
    lane->active = true;
    return true;
}

void flaw_ends(struct nemesis *nemesis, struct lane *lane)
{
    if (lane->wanted == FAULT_STOP_REPLICA) {
        resume_replicas(&nemesis->options);
    }

    finish(nemesis, lane, -1);
    lane->waits = false;
}
