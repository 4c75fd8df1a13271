#include "stress/mutex/faults/strike.h"

#include "stress/shared/servers/link.h"
#include "stress/shared/servers/proxy.h"
#include "stress/shared/workers/targets.h"

#include <inttypes.h>
#include <string.h>

enum {
    NODE_TIMEOUT_MS = 2000,
    NODE_DOWN_MAX_MS = 7000,      /* a replica takes over after 3 to 5 s        */
    TAKEOVER_MS = 5000,
    MOVE_MAX_MS = 2000,
    HOLDER_WAIT_MS = 1000,        /* of a staged fault in a cluster             */
    KEY_ONE_IN = 3,               /* of the steps of a move                     */
    SERVER_DOWN_MAX_MS = 3000,
    MAJORITY_ONE_IN = 4,          /* of the faults in a quorum                  */
    UPTIME_ERROR_MS = 2000,       /* servers report whole seconds               */
    GIVEN_UP_MS = 80000
};

static bool is_quorum(const struct nodes *nodes)
{
    return nodes->plan.servers > 0;
}

/* Replicas may take over only during a fault. Otherwise a busy machine could cause a failover, and
 * lose locks, without the judge knowing of it. */
bool strike_open_nodes(struct nodes *nodes, int servers, int64_t expiry_ms,
                       const struct clocks *clocks, bool tls)
{
    const struct nodes_plan cluster = {.masters = CLUSTER_MASTERS,
                                       .replicas = CLUSTER_REPLICAS,
                                       .tls = tls,
                                       .durable = true,
                                       .node_timeout_ms = NODE_TIMEOUT_MS,
                                       .settings = "cluster-replica-no-failover yes",
                                       .under = clocks->under};
    const struct nodes_plan quorum = {
        .servers = servers, .tls = tls, .durable = true, .under = clocks->under};
    bool good = nodes_open(nodes, servers > 0 ? &quorum : &cluster);
    if (is_quorum(nodes)) {
        size_t length = strlen(nodes->url);
        snprintf(nodes->url + length, sizeof nodes->url - length, "?abstain_ms=%" PRId64,
                 abstain_ms_for(expiry_ms));
    }
    return good;
}

int64_t strike_abstain_us(const struct nodes *nodes, int64_t expiry_ms)
{
    return is_quorum(nodes) ? (expiry_ms + UPTIME_ERROR_MS) * 1000 : 0;
}

static int below(struct strike *strike, int64_t limit)
{
    return (int)draw(&strike->dice, (uint64_t)limit);
}

/* The fault lasts for up to two leases, so that some locks outlive it and some do not. */
static void last_for_leases(struct strike *strike, int64_t most_ms)
{
    int64_t span_ms = 2 * strike->work->expiry_ms;
    strike->mend_at = strike->began + below(strike, span_ms < most_ms ? span_ms : most_ms) * 1000;
}

static void take_down(struct strike *strike, int node)
{
    struct member *member = &strike->nodes->members[node];
    if (strike->fault == FAULT_STOP_SERVER || strike->fault == FAULT_STOP_MASTER) {
        member_freeze(member);
    } else {
        member_kill(member);
    }
    if (strike->fault == FAULT_LOSE_SERVER) {
        nodes_forget(strike->nodes, node);
    }
}

static bool bring_back(struct nodes *nodes)
{
    for (int node = 0; node < nodes->count; node++) {
        if (nodes->members[node].frozen) {
            member_thaw(&nodes->members[node]);
        } else if (nodes->members[node].pid == 0 && !nodes_begin(nodes, node)) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------------------------- a quorum */

/* Mostly hits a minority, which must not stop the locks. A majority must not break them.
 * A staged fault hits a majority, which is back at once, while the holders are still valid. */
static void begin_in_quorum(struct strike *strike)
{
    int count = strike->nodes->count;
    int spare = (count - 1) / 2;
    int victims = strike->staged || spare == 0 || below(strike, MAJORITY_ONE_IN) == 0
                      ? spare + 1 + below(strike, count - spare)
                      : 1 + below(strike, spare);
    if (victims <= spare) {
        strike->key = -1;
    }
    for (int node = 0; node < count; node++) {
        if (below(strike, count - node) < victims) {
            take_down(strike, node);
            victims--;
        }
    }
    last_for_leases(strike, strike->staged ? 0 : SERVER_DOWN_MAX_MS);
}

/* ------------------------------------------------------------------------------------ a cluster */

/* Finds the slot of one of the keys, its master and replica, and another master. */
static bool aim(struct strike *strike)
{
    struct nodes_move *move = &strike->move;
    char key[WORKER_KEY_MAX];
    int chosen = strike->key >= 0 ? strike->key : below(strike, strike->work->keys);
    worker_key(strike->work, chosen, key);
    move->slot = nodes_slot(strike->nodes, key);
    move->from = nodes_master(strike->nodes, move->slot);
    strike->replica = nodes_replica(strike->nodes, move->from);
    do {
        move->to = nodes_master(strike->nodes, below(strike, NODES_SLOTS));
    } while (move->to == move->from && move->to >= 0);
    return strike->replica >= 0 && move->to >= 0;
}

static bool allow_failover(struct strike *strike, bool allowed)
{
    return nodes_ask(strike->nodes, strike->replica, NULL, 0,
                     "CONFIG SET cluster-replica-no-failover %s", allowed ? "no" : "yes");
}

/* Parts a held lock from its fence for longer than a lease. The two take turns to move first. */
static void move_half(struct strike *strike)
{
    char name[WORKER_KEY_MAX];
    char key[LINK_KEY_MAX];
    worker_key(strike->work, strike->key, name);
    link_key("", name, strike->staged_moves++ % 2 == 0 ? NULL : "fence", key);
    (void)nodes_move_key(strike->nodes, &strike->move, key);

    int64_t span_ms = strike->work->expiry_ms * 6 / 5;
    strike->mend_at = now_us() + (span_ms < MOVE_MAX_MS ? span_ms : MOVE_MAX_MS) * 1000;
}

static bool is_staged_move(const struct strike *strike)
{
    return strike->fault == FAULT_MOVE_SLOT && strike->staged && strike->key >= 0;
}

static enum strike_state begin_move(struct strike *strike)
{
    if (!nodes_move_begin(strike->nodes, &strike->move)) {
        return STRIKE_FAILED;
    }

    if (is_staged_move(strike)) {
        move_half(strike);
    } else {
        last_for_leases(strike, MOVE_MAX_MS);
    }
    return STRIKE_LASTS;
}

static enum strike_state begin_in_cluster(struct strike *strike)
{
    int64_t down_ms = strike->staged ? TAKEOVER_MS : below(strike, NODE_DOWN_MAX_MS);
    strike->mend_at = strike->began + down_ms * 1000;
    switch (strike->fault) {
    case FAULT_MOVE_SLOT:
        return begin_move(strike);
    case FAULT_KILL_REPLICA:
        take_down(strike, strike->replica);
        return STRIKE_LASTS;
    default:
        take_down(strike, strike->move.from);
        return allow_failover(strike, true) ? STRIKE_LASTS : STRIKE_FAILED;
    }
}

/* On a busy machine, finding the masters can take longer than a holder stays. So a fault has met a
 * held lock only if its key is still contested, and a staged fault waits for that. */
static enum strike_state begin_at_holder(struct strike *strike, bool hurry)
{
    bool has_left = strike->key >= 0 && !target_is_contested(strike->work, strike->key);
    bool may_wait = !hurry && now_us() < strike->began + HOLDER_WAIT_MS * INT64_C(1000);
    strike->awaits_holder = has_left && strike->staged && may_wait;
    if (strike->awaits_holder) {
        return STRIKE_LASTS;
    }

    strike->key = has_left ? -1 : strike->key;
    strike->began = now_us();
    return begin_in_cluster(strike);
}

/* In a staged move, the holder must renew while its lock is parted from its fence, and again on
 * the new master. */
static void keep_holders(const struct strike *strike)
{
    if (strike->awaits_holder || (is_staged_move(strike) && !strike->mended)) {
        targets_gather(strike->work, is_staged_move(strike));
    }
}

/* ---------------------------------------------------------------------------------------- steps */

bool strike_all_run(const struct nodes *nodes)
{
    for (int node = 0; node < nodes->count; node++) {
        if (nodes->members[node].pid == 0) {
            return false;
        }
    }
    return true;
}

enum strike_state strike_begin(struct strike *strike, int fault)
{
    if (!nodes_settle(strike->nodes, 0) || (!is_quorum(strike->nodes) && !aim(strike))) {
        return strike_all_run(strike->nodes) ? STRIKE_OVER : STRIKE_FAILED;
    }
    strike->fault = fault;
    strike->began = now_us();
    strike->mended = false;
    if (!is_quorum(strike->nodes)) {
        keep_holders(strike);
        return begin_at_holder(strike, false);
    }
    begin_in_quorum(strike);
    return STRIKE_LASTS;
}

/* Tells the holders if too few servers will be left to vote after the restart. */
static void announce_abstention(const struct strike *strike)
{
    int running = 0;
    for (int node = 0; node < strike->nodes->count; node++) {
        running += strike->nodes->members[node].pid != 0;
    }

    if (running <= strike->nodes->count / 2) {
        atomic_store(&strike->work->witness->erased_at, now_us());
    }
}

static bool mend(struct strike *strike)
{
    switch (strike->fault) {
    case FAULT_MOVE_SLOT:
        return nodes_move_end(strike->nodes, &strike->move);
    case FAULT_KILL_MASTER:
    case FAULT_STOP_MASTER:
        return allow_failover(strike, false) && bring_back(strike->nodes);
    case FAULT_LOSE_SERVER:
        announce_abstention(strike);
        return bring_back(strike->nodes);
    default:
        return bring_back(strike->nodes);
    }
}

/* A step that fails is repeated: on a busy machine the cluster can be down for a moment. */
enum strike_state strike_step(struct strike *strike, bool hurry)
{
    keep_holders(strike);
    if (strike->awaits_holder) {
        return begin_at_holder(strike, hurry);
    }

    if (strike->mended) {
        if (nodes_settle(strike->nodes, 0)) {
            return STRIKE_OVER;
        }
    } else if (hurry || now_us() >= strike->mend_at) {
        strike->mended = mend(strike);
    } else if (strike->fault == FAULT_MOVE_SLOT && !strike->staged &&
               below(strike, KEY_ONE_IN) == 0) {
        nodes_move_key(strike->nodes, &strike->move, NULL);
    }
    bool crashed = strike->mended && !strike_all_run(strike->nodes);
    return crashed || now_us() >= strike->began + GIVEN_UP_MS * 1000 ? STRIKE_FAILED : STRIKE_LASTS;
}
