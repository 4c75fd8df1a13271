/* Redis Cluster. The machine still knows one server: this file chooses a handle's home before each
 * command, and bounces a command that a node has redirected.
 *
 * Each new connection reads the map of slots, and MOVED corrects it. A member that fails or says
 * CLUSTERDOWN is in doubt. Its commands then go to another member, the guide, which redirects them:
 * to the new master after a failover, or else back to the same one. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "base/scan.h"
#include "protocol/url.h"
#include "protocol/keys.h"
#include "protocol/commands.h"
#include "protocol/replies.h"
#include "protocol/verdicts.h"
#include "machine/phases.h"
#include "machine/rules.h"
#include "factory/state.h"
#include "factory/resources.h"
#include "factory/lists.h"
#include "factory/debts.h"
#include "factory/calls.h"
#include "net/link.h"
#include "net/flights.h"
#include "net/failure.h"
#include "net/connect.h"
#include "net/receive.h"
#include "net/send.h"
#include "net/node.h"
#include "servers/peer.h"

/* An address in a cluster. */
typedef struct dlocki_member {
    dlocki_place place;
    char id[DLOCKI_ID_LENGTH + 1];   /* "" = unknown                                       */
    bool listed;               /* in the last map or in the URL, or named since            */
    bool has_passed;           /* the cluster has answered at this address before          */
    bool asked_mode;           /* it gave no map, and was sent HELLO                       */
    int64_t named_until;       /* a redirection to it counts until then                    */
    uint64_t doubt;            /* the number of its last failure; 0 = it is not in doubt   */
    int64_t doubted_at;
    struct dlocki_node *node;  /* NULL = none                                              */
} dlocki_member;

typedef struct dlocki_cluster {
    int count;
    int seeds;                 /* the first members are those of the URL                   */
    bool changed;              /* commands may be waiting at the wrong node                */
    bool seed_is_next;         /* the last member that failed is not one of the URL's      */
    uint64_t doubts;           /* the number of failures,                                  */
    uint64_t doubts_mapped;    /* and that number when the last map was accepted           */
    bool discovering;          /* a plain URL's server has yet to give its map             */
    bool mapped;               /* a map was accepted                                       */
    int64_t survey_until;      /* the seeds' maps are being compared; 0 = they are not     */
    int64_t divided_until;     /* they were of different clusters: no node is used         */
    int64_t staggered_at;      /* when commands last left the slow members                 */
    int64_t sweep_at;
    int64_t resend_at;         /* the earliest end of a pause in `paused`                  */
    dlocki_list paused;        /* commands, by _in_unsent                                  */
    uint16_t slots[DLOCKI_SLOTS];   /* the index of the master, plus 1; 0 = unknown        */
    int64_t outages[DLOCKI_MEMBERS_MAX + 1];   /* outage_until, indexed by `slots`         */
    dlocki_member members[DLOCKI_MEMBERS_MAX];
} dlocki_cluster;

/* --- members and their nodes */

/* Finds a member, or adds it in place of one that has left. NULL: there is no room. */
static dlocki_member *dlocki_member_find_or_add(dlocki_cluster *cluster, const dlocki_place *place)
{
    dlocki_member *member;
    dlocki_member *spare = NULL;
    for (member = cluster->members; member < cluster->members + cluster->count; member++) {
        if (dlocki_is_place(&member->place, place)) {
            member->listed = true;
            return member;
        }
        spare = !member->listed && member->node == NULL ? member : spare;
    }
    member = cluster->count < DLOCKI_MEMBERS_MAX ? &cluster->members[cluster->count++] : spare;
    if (member != NULL) {
        memset(member, 0, sizeof *member);
        member->place = *place;
        member->listed = true;
    }
    return member;
}

/* Drops a member from the full table. A cluster may have more nodes than the table holds,
 * but few of them are connected, and a redirection brings back one that was dropped. */
static void dlocki_members_make_room(dlocki_cluster *cluster)
{
    int last = cluster->count - 1;
    int slot;
    while (last > cluster->seeds && cluster->members[last].node != NULL) {
        last--;
    }
    cluster->members[last].listed = false;
    cluster->outages[last + 1] = 0;
    for (slot = 0; slot < DLOCKI_SLOTS; slot++) {
        if (cluster->slots[slot] == last + 1) {
            cluster->slots[slot] = 0;
        }
    }
}

static void dlocki_cluster_stir(dlock_factory *factory)
{
    factory->cluster->changed = true;
    factory->stirred = true;
}

static void dlocki_member_doubt(dlock_factory *factory, dlocki_member *member)
{
    dlocki_cluster *cluster = factory->cluster;
    member->doubt = ++cluster->doubts;
    member->doubted_at = factory->now;
    cluster->seed_is_next = member >= cluster->members + cluster->seeds;
    dlocki_cluster_stir(factory);
}

/* From when on is this node slow to connect or to greet? DLOCKI_NEVER: neither is awaited. */
static int64_t dlocki_slow_at(const dlocki_node *node)
{
    if (node == NULL || node->link.state == DLOCKI_LINK_DOWN) {
        return DLOCKI_NEVER;
    }
    if (node->link.state != DLOCKI_LINK_UP) {
        return dlocki_plus(node->link.opened_at, DLOCKI_SLOW_MS);
    }
    return node->link.unchecked && node->link.flight_count > 0
               ? dlocki_plus(node->link.flights[node->link.flight_first].sent_at, DLOCKI_SLOW_MS)
               : DLOCKI_NEVER;
}

/* The lower, the better a guide. A slow member keeps connecting while the next one is tried. */
static uint64_t dlocki_member_rank(const dlock_factory *factory, const dlocki_member *member)
{
    return 2 * member->doubt + (factory->now >= dlocki_slow_at(member->node));
}

/* Which member is asked for the way? One that has just replied, or else the one that has failed
 * least recently. All addresses may have changed, so every second try goes to a host of the URL. */
static dlocki_member *dlocki_guide(const dlock_factory *factory)
{
    dlocki_cluster *cluster = factory->cluster;
    dlocki_member *best = cluster->members;
    dlocki_member *seed = best;
    int i;
    for (i = 0; i < cluster->count; i++) {
        dlocki_member *member = &cluster->members[i];
        uint64_t rank = dlocki_member_rank(factory, member);
        if (member->listed && rank == 0 && member->node != NULL && member->node->link.proven &&
            factory->now - member->node->link.used_at < DLOCKI_MEMBER_MS) {
            return member;
        }
        best = member->listed && rank < dlocki_member_rank(factory, best) ? member : best;
        seed = i < cluster->seeds ? best : seed;
    }
    return cluster->seed_is_next && factory->now - seed->doubted_at >= DLOCKI_MEMBER_MS &&
                   factory->now < dlocki_slow_at(seed->node)
               ? seed
               : best;
}

/* Closes the connections of an idle node, and forgets how they have fared. */
static void dlocki_node_clear(dlocki_node *node)
{
    int i;
    for (i = 0; i < node->link_count; i++) {
        dlocki_link_close(node->links[i]);
        dlocki_link_back_off(node->links[i], true);
    }
    memset(node->dials, 0, sizeof node->dials);
    node->stranger.is_there = false;
}

/* Returns the member's node. It reuses that of a member that has left, or at the limit any idle
 * one. NULL: there is none. */
static dlocki_node *dlocki_member_node(dlock_factory *factory, dlocki_member *member)
{
    bool full = factory->node_count == DLOCKI_NODES_MAX;
    dlocki_node *node = NULL;
    int i;
    if (member->node != NULL) {
        return member->node;
    }
    for (i = 0; i < factory->node_count; i++) {
        dlocki_node *other = factory->nodes[i];
        bool left = other->member == NULL || !other->member->listed;
        node = !other->is_active && (left || (full && node == NULL)) ? other : node;
    }
    node = node != NULL || full ? node : dlocki_node_add(factory, factory->node.topology);
    if (node == NULL || !dlocki_greeting_reserve(node)) {
        return NULL;
    }
    if (node->member != NULL) {
        dlocki_node_clear(node);
        node->member->node = NULL;
    }
    node->member = member;
    node->place = member->place;
    member->node = node;
    return node;
}

/* --- where a command goes */

/* The master of a key. NULL: it is unknown, or in doubt. */
static dlocki_member *dlocki_master_of(dlocki_cluster *cluster, const char *key, size_t length)
{
    int number = cluster->slots[dlocki_key_slot(key, length)];
    return number > 0 && cluster->members[number - 1].doubt == 0 ? &cluster->members[number - 1]
                                                                 : NULL;
}

/* Returns the node of `member`, or the guide's node if `member` is NULL. Returns `from` if no node
 * is available. */
static dlocki_node *dlocki_route(dlocki_node *from, dlocki_member *member)
{
    dlock_factory *factory = from->factory;
    dlocki_node *node =
        dlocki_member_node(factory, member != NULL ? member : dlocki_guide(factory));
    return node != NULL ? node : from;
}

static dlocki_node *dlocki_lock_route(const dlocki_record *lock)
{
    dlocki_node *home = lock->_home;
    if (lock->_detour.named && home->member->doubt == 0) {
        return home;
    }
    if (lock->_call == DLOCKI_EVENT_QUERY &&
        strcmp(((dlocki_query *)lock->_done_user)->command, "DEL") != 0) {
        bool stays = home->member->doubt == 0 && home->member->listed && home->member->has_passed;
        return dlocki_route(home, stays ? home->member : NULL);
    }
    return dlocki_route(home,
                        dlocki_master_of(home->factory->cluster, lock->_key, lock->_key_length));
}

/* Moves a handle to another node. It uses that node's inbox from now on, because a script sees only
 * the subscribers of its own node. */
static void dlocki_lock_move(dlocki_record *lock, dlocki_node *home)
{
    if (home != lock->_home) {
        lock->_home->listeners -= lock->_listens;
        home->listeners += lock->_listens;
        lock->_home = home;
        lock->_detour.named = lock->_detour.asking = false;
        home->factory->stirred = true;
    }
    dlocki_node_activate(home);
}

/* Moves a debt to another node, and returns its new address. If memory runs out, the debt stays
 * where it is, and is retried later. */
static dlocki_debt *dlocki_debt_move(dlocki_node *from, dlocki_debt *debt, dlocki_node *to)
{
    dlocki_debt *moved = to != from ? dlocki_debt_new(to) : NULL;
    dlocki_item item;
    if (moved == NULL) {
        return debt;
    }
    item = moved->item;
    *moved = *debt;
    moved->item = item;
    moved->detoured = true;
    moved->detour.named = moved->detour.asking = false;
    dlocki_debt_remove(&from->debts, debt);
    to->factory->stirred = true;
    return moved;
}

/* An outage concerns one master. It begins when fail_open applies to one of its keys. */
static int64_t *dlocki_outage_of(const dlocki_record *lock)
{
    dlocki_cluster *cluster = lock->_factory->cluster;
    return &cluster->outages[cluster->slots[dlocki_key_slot(lock->_key, lock->_key_length)]];
}

static void dlocki_cluster_enter(dlocki_record *lock, const dlocki_event *in, int phase)
{
    if (phase == DLOCKI_PHASE_DEGRADED && !dlocki_may_retry(lock) &&
        DLOCKI_ACQUIRES(lock->_phase) && !lock->_detour.split) {
        *dlocki_outage_of(lock) = dlocki_plus(lock->_factory->now, DLOCKI_OUTAGE_MS);
    }
    if (phase == DLOCKI_PHASE_ASK && lock->_options.fail_open) {   /* it may only get to a guide */
        const dlocki_cluster *cluster = lock->_factory->cluster;
        int number = cluster->slots[dlocki_key_slot(lock->_key, lock->_key_length)];
        if (number > 0 && cluster->members[number - 1].node != NULL) {
            dlocki_stranger_meet(lock, cluster->members[number - 1].node);
        }
    }
    if (in->kind != DLOCKI_EVENT_BOUNCED) {
        memset(&lock->_detour, 0, sizeof lock->_detour);
    }
    if (dlocki_phases[phase].command != DLOCKI_NO_COMMAND) {
        dlocki_lock_move(lock, dlocki_lock_route(lock));
    }
}

/* Moves the commands that wait at the wrong node. If that node has just `failed`, a command moves
 * only if another node may help; the others are left to report the failure. */
static void dlocki_unsent_reroute(dlocki_node *node, bool failed)
{
    dlock_factory *factory = node->factory;
    dlock_error why;
    int i;
    if (node->stranger.is_there) {
        why = node->stranger.why;
    } else if (failed) {
        dlocki_say_server(node, &why, DLOCK_UNREACHABLE, 0, "cannot be reached");
    }
    for (i = 0; i < DLOCKI_UNSENT_LISTS; i++) {
        dlocki_item *item = node->unsent[i].first;
        while (item != NULL) {
            dlocki_record *lock = DLOCKI_LOCK(item, _in_unsent);
            const dlocki_member *next = dlocki_lock_route(lock)->member;
            bool promising =
                next->doubt == 0 || (failed && factory->now - next->doubted_at >= DLOCKI_DIAL_MS);
            item = item->next;
            if (next != node->member && promising &&
                (!failed || (!lock->_detour.named && ++lock->_detour.hops < DLOCKI_HOPS_MAX))) {
                dlocki_feed_kind(factory, lock, DLOCKI_EVENT_BOUNCED, failed ? &why : NULL);
            }
        }
    }
}

static void dlocki_debts_reroute(dlocki_node *node)
{
    dlocki_item *item = node->debts.owed.first;
    while (item != NULL) {
        dlocki_debt *debt = (dlocki_debt *)(void *)item;
        item = item->next;
        if (!debt->sent && (!debt->detour.named || node->member->doubt != 0)) {
            dlocki_member *master =
                dlocki_master_of(node->factory->cluster, debt->key, debt->key_length);
            (void)dlocki_debt_move(node, debt, dlocki_route(node, master));
        }
    }
}

/* Moves the handles in this phase whose slots have a new master. A waiter asks there at once. A
 * lock with a timer is renewed at once, as after any failover. */
static void dlocki_locks_reroute(dlock_factory *factory, dlocki_item *item, int phase, int event)
{
    while (item != NULL) {
        dlocki_record *lock = DLOCKI_LOCK(item, _in_phase);
        dlocki_member *master = dlocki_master_of(factory->cluster, lock->_key, lock->_key_length);
        item = item->next;
        if (lock->_phase == phase && master != NULL && master != lock->_home->member) {
            dlocki_lock_move(lock, dlocki_route(lock->_home, master));
            if (phase == DLOCKI_PHASE_REST ? lock->_place > 0 : lock->_due_at < DLOCKI_NEVER) {
                dlocki_feed_kind(factory, lock, event, NULL);
            }
        }
    }
}

static void dlocki_outage_end(const dlocki_node *node)
{
    dlocki_cluster *cluster = node->factory->cluster;
    cluster->outages[0] = cluster->outages[node->member - cluster->members + 1] = 0;
}

/* The command connection has ended. If it had worked and did not time out, dlock reconnects to the
 * same node. Otherwise the member is in doubt. */
static void dlocki_cluster_doubt(dlocki_node *node, bool served)
{
    if (served && node->factory->now < dlocki_link_deadline(&node->link)) {
        node->link.barrier = false;
        return;
    }
    if (node->stranger.is_there) {
        dlocki_outage_end(node);
    }
    dlocki_member_doubt(node->factory, node->member);
    dlocki_unsent_reroute(node, true);
}

static void dlocki_cluster_answered(dlocki_node *node, const dlocki_flight *flight,
                                    const dlocki_verdict *verdict)
{
    (void)flight;
    if (verdict->kind <= DLOCKI_VERDICT_FLAGS) {
        node->member->doubt = 0;
        node->stranger.is_there = false;
        dlocki_outage_end(node);
        if (node->factory->now < node->trusted_until) {
            node->trusted_until = dlocki_plus(node->factory->now, DLOCKI_MEMBER_MS);
        }
    }
}

/* --- the map */

/* Finds or adds the member for an address in this node's reply. An empty host means the node's own
 * host. NULL: the address is invalid or unknown ("?"), or not `needed` and the table is full. */
static dlocki_member *dlocki_member_parse(const dlocki_node *node, dlocki_part host,
                                          dlocki_part port, bool needed)
{
    dlocki_place place = node->place;
    (void)dlocki_strip(&host, "[", "]");
    if (dlocki_skip(host, ":._-%") != host.to || dlocki_length(host) > DLOCKI_HOST_MAX ||
        !dlocki_number(port, 65535, &place.port) || place.port == 0) {
        return NULL;
    }
    if (host.from < host.to) {
        memcpy(place.host, host.from, dlocki_length(host));
        place.host[dlocki_length(host)] = 0;
    }
    if (needed && dlocki_member_find_or_add(node->factory->cluster, &place) == NULL) {
        dlocki_members_make_room(node->factory->cluster);
    }
    return dlocki_member_find_or_add(node->factory->cluster, &place);
}

/* Lists the members in the lines of dlocki_reply_map. The first of each range is its master. */
static void dlocki_map_read(const dlocki_node *node)
{
    dlocki_cluster *cluster = node->factory->cluster;
    dlocki_part rest = {node->greeting.bytes, node->greeting.bytes + node->greeting.length};
    dlocki_part host = {rest.from, rest.from};
    dlocki_member *member = NULL;
    int64_t slot = 0;
    int64_t last = -1;
    while (dlocki_length(rest) > 1) {
        char letter = *rest.from++;
        dlocki_part value = {rest.from, dlocki_find(rest, '\n', false)};
        rest.from = value.to + (value.to < rest.to);
        if (letter == 'f' || letter == 'l') {
            last = -1;   /* an invalid number leaves the range empty */
            slot = letter == 'f' ? DLOCKI_SLOTS : slot;
            (void)dlocki_number(value, DLOCKI_SLOTS - 1, letter == 'f' ? &slot : &last);
        } else if (letter == 'h') {
            host = value;
        } else if (letter == 'p') {
            member = dlocki_member_parse(node, host, value, false);
            for (; slot <= last; slot++) {
                cluster->slots[slot] =
                    (uint16_t)(member != NULL ? member - cluster->members + 1 : 0);
            }
        } else if (letter == 'i' && member != NULL && dlocki_length(value) == DLOCKI_ID_LENGTH) {
            memcpy(member->id, value.from, DLOCKI_ID_LENGTH);
        }
    }
}

static void dlocki_map_forget(dlock_factory *factory)
{
    dlocki_cluster *cluster = factory->cluster;
    int i;
    memset(cluster->slots, 0, sizeof cluster->slots);
    for (i = 0; i < cluster->count; i++) {
        dlocki_member *member = &cluster->members[i];
        member->listed = i < cluster->seeds || factory->now < member->named_until;
        member->id[0] = 0;
    }
    cluster->mapped = false;
}

/* --- who answers at a member's address */

static bool dlocki_is_seed(const dlocki_node *node)
{
    return node->member < node->factory->cluster->members + node->factory->cluster->seeds;
}

static bool dlocki_is_only_master(const dlocki_cluster *cluster, const dlocki_member *member)
{
    int slot = 0;
    while (slot < DLOCKI_SLOTS && cluster->slots[slot] == member - cluster->members + 1) {
        slot++;
    }
    return slot == DLOCKI_SLOTS;
}

/* Does the node's map describe our cluster? A cluster has no id, so the known node ids decide:
 *   it has another node's   yes
 *   only its own            a removed node keeps its id, and may get slots elsewhere. Yes only if
 *                           it had all slots, the cluster redirects to it, or the rest is gone
 *   none                    only if the cluster is gone, and was rebuilt at a host of the URL */
static bool dlocki_map_is_ours(const dlocki_node *node)
{
    const dlocki_cluster *cluster = node->factory->cluster;
    const dlocki_member *self = node->member;
    const dlocki_member *found = NULL;   /* without its id, one match may be the node itself */
    const dlocki_member *member;
    bool named = node->factory->now < self->named_until;
    bool gone;
    int missing = 0;
    int failed = 0;
    for (member = cluster->members; member < cluster->members + cluster->count; member++) {
        if (!member->listed || member->id[0] == 0) {
            continue;
        }
        if (strstr(node->greeting.bytes, member->id) == NULL) {
            missing += member != self;
            failed += member != self && member->doubt > cluster->doubts_mapped;
        } else if (found != NULL || (member != self && self->id[0] != 0)) {
            return true;
        } else {
            found = member;
        }
    }
    gone = failed >= dlocki_least(missing, DLOCKI_WITNESSES);
    if (found != NULL) {
        return gone || named || dlocki_is_only_master(cluster, found);
    }
    return (missing == 0 && self->id[0] == 0) ||
           (gone && !named && dlocki_is_seed(node) && self->has_passed);
}

/* The first map has come. If the URL names two clusters, clients would lock in whichever answers
 * first, so the other hosts are asked too. A silent one must not use up the time of a call. */
static void dlocki_survey_begin(const dlocki_node *first)
{
    dlock_factory *factory = first->factory;
    int64_t span_ms = DLOCKI_MINORITY_MS + (factory->now - first->link.opened_at);
    dlocki_item *item;
    int i;
    for (item = factory->handles.pending.first; item != NULL; item = item->next) {
        int64_t left_ms = dlocki_plus(DLOCKI_LOCK(item, _in_phase)->_deadline, -factory->now);
        span_ms = dlocki_least(span_ms, left_ms / 4);
    }
    factory->cluster->survey_until =
        dlocki_plus(factory->now, dlocki_least(span_ms, DLOCKI_PAUSE_MAX_MS));
    for (i = 0; i < factory->cluster->seeds; i++) {
        dlocki_node *node = dlocki_member_node(factory, &factory->cluster->members[i]);
        if (node != NULL && node->link.state == DLOCKI_LINK_DOWN) {
            dlocki_node_activate(node);
            node->link.retry_at = 0;
            if (factory->now < dlocki_dial_at(&node->link) && node->stranger.is_there &&
                factory->cluster->divided_until != 0) {   /* its last reply has to stand */
                factory->cluster->divided_until = dlocki_plus(factory->now, DLOCKI_MEMBER_MS);
            }
            dlocki_link_dial(&node->link);
        }
    }
}

/* Once all hosts have replied or the time is up, admits the nodes that have passed, or none. */
static void dlocki_survey_conclude(dlock_factory *factory)
{
    dlocki_cluster *cluster = factory->cluster;
    bool divided = factory->now < cluster->divided_until;
    int i;
    for (i = 0; i < cluster->seeds && factory->now < cluster->survey_until; i++) {
        if (dlocki_slow_at(cluster->members[i].node) < DLOCKI_NEVER) {
            return;
        }
    }
    cluster->survey_until = 0;
    if (divided) {
        dlocki_map_forget(factory);
    }
    for (i = 0; i < factory->node_count; i++) {
        dlocki_node *node = factory->nodes[i];
        dlock_error why;
        if (divided && node->link.state == DLOCKI_LINK_UP) {
            dlocki_say_cause(node, &why, DLOCKI_CAUSE_TWO_CLUSTERS);
            dlocki_stranger_reject(node, &why);
        } else if (node->link.unchecked && node->trusted_until != 0) {
            dlocki_link_admit(&node->link);
        }
    }
}

/* Only the single host of a URL may be a plain server: it stands in for no other one. */
static dlocki_expectation dlocki_cluster_expect(const dlocki_node *node, bool has_map)
{
    const dlock_factory *factory = node->factory;
    dlocki_cluster *cluster = factory->cluster;
    dlocki_expectation expected = {DLOCKI_MODE_CLUSTER, DLOCKI_CAUSE_NONE, DLOCK_UNREACHABLE};
    if (!cluster->mapped && dlocki_is_seed(node) && !has_map) {
        expected.modes |= cluster->seeds == 1 ? DLOCKI_MODE_PLAIN : 0;
        expected.code = DLOCK_REFUSED;
    }
    if (cluster->discovering && !dlocki_is_seed(node)) {
        expected.mismatch = DLOCKI_CAUSE_NO_MAP;
    } else if (has_map && !dlocki_map_is_ours(node)) {
        expected.mismatch = DLOCKI_CAUSE_OTHER_CLUSTER;
        if (cluster->survey_until != 0 && dlocki_is_seed(node) && node->greeting.length > 0) {
            cluster->divided_until = dlocki_plus(factory->now, DLOCKI_MEMBER_MS);
        }
    }
    if (factory->now < cluster->divided_until) {
        expected.mismatch = DLOCKI_CAUSE_TWO_CLUSTERS;
    }
    return expected;
}

/* Handles the reply to CLUSTER SLOTS. Without a map, dlock learns the masters from redirections,
 * and the server's mode from HELLO, which needs no right. */
static void dlocki_cluster_greeted(dlocki_node *node)
{
    dlock_factory *factory = node->factory;
    dlocki_cluster *cluster = factory->cluster;
    bool has_map = node->link.reply.type == REDIS_REPLY_ARRAY && !node->member->asked_mode;
    const dlocki_peer peer = dlocki_peer_read(node);
    const dlocki_expectation expected = dlocki_cluster_expect(node, has_map);
    if (!has_map && peer.mode == 0 && expected.modes == DLOCKI_MODE_CLUSTER &&
        !node->member->asked_mode && !node->link.proven && dlocki_link_has_room(&node->link)) {
        node->member->asked_mode = true;
        dlocki_put_greeting(&node->link, DLOCKI_COMMAND_MAP, "HELLO", "2");
        return;
    }
    if (!dlocki_peer_check(node, &peer, &expected)) {
        int i;
        for (i = 0; i < factory->node_count; i++) {   /* our map may be out of date */
            factory->nodes[i]->trusted_until =
                dlocki_least(factory->nodes[i]->trusted_until, factory->now);
        }
        return;
    }
    cluster->discovering = false;
    node->member->has_passed = true;
    node->trusted_until = dlocki_plus(factory->now, DLOCKI_MEMBER_MS);
    if (has_map && node->greeting.length > 0) {
        if (!cluster->mapped && cluster->seeds > 1) {
            dlocki_survey_begin(node);
        }
        dlocki_map_forget(factory);
        dlocki_map_read(node);
        cluster->mapped = true;
        cluster->doubts_mapped = cluster->doubts;
    }
    if (cluster->survey_until == 0) {
        dlocki_link_admit(&node->link);
    }
    dlocki_cluster_stir(factory);
}

static void dlocki_cluster_greet(dlocki_link *link)
{
    link->node->trusted_until = 0;
    link->node->member->asked_mode = false;
    dlocki_put_greeting(link, DLOCKI_COMMAND_MAP, "CLUSTER", "SLOTS");
}

/* A node that has served no lock for a while may have left the cluster: ask before an acquire. */
static void dlocki_cluster_watch(dlocki_node *node)
{
    dlocki_cluster *cluster = node->factory->cluster;
    dlocki_link *link = &node->link;
    if (link->state == DLOCKI_LINK_CONNECTING && node->factory->now >= link->connect_ends) {
        dlocki_link_hang_up(link);   /* calls may keep timing out before the connection does */
        node->stranger.is_there = false;
        dlocki_cluster_doubt(node, false);
    }
    if (dlocki_peer_is_old(node)) {
        dlocki_cluster_greet(link);
    }
    node->is_found = !cluster->discovering || !node->factory->node.link.unchecked;
}

/* --- redirections */

/* Reads "MOVED slot host:port" or "ASK slot host:port". NULL: that address cannot be used. */
static dlocki_member *dlocki_redirection_read(dlocki_node *node, bool moved)
{
    dlock_factory *factory = node->factory;
    const char *text = node->link.reply.text;
    dlocki_part all = {text, text + strlen(text)};
    dlocki_part digits = {dlocki_find(all, ' ', false) + 1, dlocki_find(all, ' ', true)};
    dlocki_part host = {digits.to + 1, dlocki_find(all, ':', true)};
    dlocki_part port = {host.to + 1, all.to};
    dlocki_member *member;
    int64_t slot;
    if (!dlocki_number(digits, DLOCKI_SLOTS - 1, &slot) || host.from > host.to ||
        (member = dlocki_member_parse(node, host, port, true)) == NULL) {
        return NULL;
    }
    member->doubt = 0;
    member->named_until = dlocki_plus(factory->now, DLOCKI_MEMBER_MS);
    if (moved && factory->cluster->slots[slot] != member - factory->cluster->members + 1) {
        factory->cluster->slots[slot] = (uint16_t)(member - factory->cluster->members + 1);
        dlocki_cluster_stir(factory);
    }
    return member;
}

/* Records a redirection, and returns the pause before the command is sent again. The first TRYAGAIN
 * needs no pause, because the command may be resent in a form with only one key. */
static int64_t dlocki_detour_note(struct dlocki_detour *detour, int cause, bool has_target)
{
    bool splits = cause == DLOCKI_CAUSE_SPLIT && !detour->split;
    bool at_once = (has_target || splits) && ++detour->hops < DLOCKI_HOPS_MAX;
    detour->named = has_target && at_once;
    detour->asking = detour->named && cause == DLOCKI_CAUSE_ASK;
    detour->split = cause != DLOCKI_CAUSE_MOVED && (splits || detour->split);
    if (at_once) {
        return 0;
    }
    detour->hops = 0;
    detour->pauses += detour->pauses < INT_MAX;
    return dlocki_backoff_ms(DLOCKI_DETOUR_MS, DLOCK_DEFAULT_RETRY_MAX_MS, detour->pauses);
}

/* Queues the handle's command again, at `target` unless that is NULL. False: it was repeated too
 * often, so the attempt fails with the server's error. */
static bool dlocki_lock_redirect(dlocki_record *lock, dlocki_node *target, int cause)
{
    dlock_factory *factory = lock->_factory;
    dlock_error why;
    int64_t pause;
    if (lock->_deadline == DLOCKI_NEVER && lock->_detour.pauses >= DLOCKI_PAUSES_MAX) {
        return false;
    }
    dlocki_say_cause(lock->_home, &why, cause);
    if (target != NULL) {
        dlocki_lock_move(lock, target);
    }
    pause = dlocki_detour_note(&lock->_detour, cause, target != NULL);
    dlocki_feed_kind(factory, lock, DLOCKI_EVENT_BOUNCED, pause > 0 ? &why : NULL);
    if (pause > 0 && lock->_in_unsent.list != NULL) {
        lock->_resend_at = dlocki_plus(factory->now, pause);
        factory->cluster->resend_at = dlocki_least(factory->cluster->resend_at, lock->_resend_at);
        dlocki_list_append(&factory->cluster->paused, &lock->_in_unsent);
    }
    return true;
}

static void dlocki_debt_redirect(dlocki_node *node, dlocki_debt *debt, dlocki_node *target,
                                 int cause)
{
    dlocki_member *master = dlocki_master_of(node->factory->cluster, debt->key, debt->key_length);
    dlocki_debt_mark(&node->debts, debt, false);
    debt->detoured = true;
    debt = dlocki_debt_move(node, debt, target != NULL ? target : dlocki_route(node, master));
    debt->due_at =
        dlocki_plus(node->factory->now, dlocki_detour_note(&debt->detour, cause, target != NULL));
}

static bool dlocki_is_redirection(const dlocki_verdict *verdict)
{
    return verdict->cause == DLOCKI_CAUSE_MOVED || verdict->cause == DLOCKI_CAUSE_ASK;
}

static bool dlocki_cluster_redirect(dlocki_node *node, const dlocki_flight *flight,
                                    dlocki_verdict *verdict)
{
    dlocki_node *target = NULL;
    if (dlocki_is_redirection(verdict)) {
        dlocki_member *member = dlocki_redirection_read(node, verdict->cause == DLOCKI_CAUSE_MOVED);
        node->member->doubt = 0;
        node->link.proven = true;
        verdict->kind = DLOCKI_VERDICT_LATER;
        if (member == NULL) {
            verdict->cause = DLOCKI_CAUSE_BAD_ADDRESS;
        } else if (member == node->member) {
            dlock_error why;
            verdict->cause = DLOCKI_CAUSE_OTHER_NODE;
            dlocki_say_cause(node, &why, verdict->cause);
            dlocki_stranger_note(node, &why);
            dlocki_outage_end(node);
        } else if ((target = dlocki_member_node(node->factory, member)) == NULL) {
            verdict->cause = node->factory->node_count < DLOCKI_NODES_MAX
                                 ? DLOCKI_CAUSE_NO_MEMORY
                                 : DLOCKI_CAUSE_MANY_MASTERS;
        }
    } else if (verdict->cause == DLOCKI_CAUSE_DOWN) {
        dlocki_member_doubt(node->factory, node->member);
    } else if (verdict->cause != DLOCKI_CAUSE_SPLIT) {
        return false;
    }
    if (flight->debt != NULL) {
        dlocki_debt_redirect(node, flight->debt, target, verdict->cause);
    }
    return flight->lock == NULL || dlocki_lock_redirect(flight->lock, target, verdict->cause);
}

/* --- what is due */

static void dlocki_paused_resend(dlock_factory *factory)
{
    dlocki_cluster *cluster = factory->cluster;
    dlocki_item *item = cluster->paused.first;
    cluster->resend_at = DLOCKI_NEVER;
    while (item != NULL) {
        dlocki_record *lock = DLOCKI_LOCK(item, _in_unsent);
        item = item->next;
        if (factory->now >= lock->_resend_at) {
            dlocki_feed_kind(factory, lock, DLOCKI_EVENT_BOUNCED, NULL);
        } else {
            cluster->resend_at = dlocki_least(cluster->resend_at, lock->_resend_at);
        }
    }
}

/* Closes the idle nodes that have left the cluster, and reads the inboxes of the other idle nodes.
 * Those inboxes are not polled, but get a copy of every message. */
static void dlocki_nodes_sweep(dlock_factory *factory)
{
    int i;
    factory->cluster->sweep_at = dlocki_plus(factory->now, DLOCKI_PAUSE_MAX_MS);
    for (i = 0; i < factory->node_count; i++) {
        dlocki_node *node = factory->nodes[i];
        if (!node->is_active && node->member != NULL && !node->member->listed) {
            dlocki_node_clear(node);
        } else if (!node->is_active && node->inbox.state == DLOCKI_LINK_UP) {
            dlocki_link_read(&node->inbox);
        }
    }
}

static bool dlocki_node_has_work(const dlocki_node *node)
{
    return node->listeners > 0 || node->debts.count > 0 || !dlocki_is_idle(node) ||
           (node->acks != NULL && node->acks->needed) ||
           dlocki_link_deadline(&node->link) < DLOCKI_NEVER ||
           dlocki_link_deadline(&node->inbox) < DLOCKI_NEVER;
}

/* Stops polling the nodes that have no work. */
static void dlocki_nodes_deactivate(dlock_factory *factory)
{
    dlocki_active *active = &factory->active;
    int count = active->node_count;
    int i;
    active->node_count = 0;
    active->link_count = 0;
    for (i = 0; i < count; i++) {
        dlocki_node *node = active->nodes[i];
        node->is_active = false;
        if (dlocki_node_has_work(node)) {
            dlocki_node_activate(node);
        } else {
            dlocki_link_unwatch(&node->link, node->link.fd);
            dlocki_link_unwatch(&node->inbox, node->inbox.fd);
        }
    }
}

/* When does the next node become slow? */
static int64_t dlocki_stagger_due(const dlock_factory *factory)
{
    int64_t due = DLOCKI_NEVER;
    int i;
    for (i = 0; i < factory->active.node_count; i++) {
        int64_t at = dlocki_slow_at(factory->active.nodes[i]);
        due = at > factory->cluster->staggered_at ? dlocki_least(due, at) : due;
    }
    return due;
}

static void dlocki_cluster_step(dlock_factory *factory)
{
    dlocki_cluster *cluster = factory->cluster;
    const dlocki_handles *handles = &factory->handles;
    int i;
    if (factory->now >= cluster->sweep_at) {
        dlocki_nodes_sweep(factory);
    }
    if (factory->now >= cluster->resend_at) {
        dlocki_paused_resend(factory);
    }
    if (cluster->survey_until != 0) {
        dlocki_survey_conclude(factory);
    }
    if (cluster->changed || factory->now >= dlocki_stagger_due(factory)) {
        cluster->staggered_at = factory->now;
        cluster->changed = false;
        dlocki_locks_reroute(factory, handles->pending.first, DLOCKI_PHASE_REST,
                             DLOCKI_EVENT_HINTED);
        dlocki_locks_reroute(factory, handles->held.first, DLOCKI_PHASE_HELD,
                             DLOCKI_EVENT_FAILED_OVER);
        for (i = 0; i < factory->active.node_count; i++) {
            dlocki_debts_reroute(factory->active.nodes[i]);
            dlocki_unsent_reroute(factory->active.nodes[i], false);
        }
    }
    if (factory->active.node_count > 1) {   /* a single one is likely to be used again */
        dlocki_nodes_deactivate(factory);
    }
}

static int64_t dlocki_cluster_wake(const dlock_factory *factory)
{
    const dlocki_cluster *cluster = factory->cluster;
    int64_t at = dlocki_least(cluster->resend_at, dlocki_stagger_due(factory));
    return cluster->survey_until != 0 ? dlocki_least(at, cluster->survey_until) : at;
}

/* Makes the factory a client of the cluster that its URL leads into. False: out of memory. */
static bool dlocki_cluster_start(dlock_factory *factory)
{
    static const dlocki_layout layout = {dlocki_cluster_step, dlocki_cluster_wake,
                                         dlocki_cluster_enter, NULL, dlocki_outage_of};
    /* A cluster sends each message to all nodes, and only nodes with work are polled. */
    static const dlocki_topology topology = {DLOCKI_TRAIT_MANY_CLOCKS | DLOCKI_TRAIT_LAZY_INBOX,
                                             dlocki_cluster_watch,
                                             NULL,
                                             dlocki_cluster_doubt,
                                             dlocki_cluster_greet,
                                             dlocki_cluster_answered,
                                             dlocki_cluster_greeted,
                                             dlocki_cluster_redirect,
                                             NULL};
    dlocki_node *first = &factory->node;
    dlocki_cluster *cluster;
    int i;
    if (!dlocki_greeting_reserve(first) ||
        (cluster = (dlocki_cluster *)dlocki_allocate(factory, sizeof *cluster)) == NULL) {
        return false;
    }
    for (i = 0; i < factory->url.place_count; i++) {
        (void)dlocki_member_find_or_add(cluster, &factory->url.places[i]);
    }
    cluster->seeds = cluster->count;
    cluster->resend_at = DLOCKI_NEVER;
    cluster->members->node = first;
    first->member = cluster->members;
    first->topology = &topology;
    factory->cluster = cluster;
    factory->layout = &layout;
    return true;
}

static void dlocki_cluster_free(dlock_factory *factory)
{
    dlocki_deallocate(factory, factory->cluster, sizeof *factory->cluster);
}

/* A plain URL may turn out to lead into a cluster. The password for a unix socket must not be sent
 * over the network, so no redirection is followed from there. */
static bool dlocki_cluster_discover(dlocki_node *node, const dlocki_flight *flight,
                                    dlocki_verdict *verdict)
{
    if (node->place.is_unix ||
        (!dlocki_is_redirection(verdict) && verdict->cause != DLOCKI_CAUSE_SPLIT)) {
        return false;
    }
    if (!dlocki_cluster_start(node->factory)) {
        verdict->kind = DLOCKI_VERDICT_LATER;
        verdict->cause = DLOCKI_CAUSE_NO_MEMORY;
        return false;
    }
    node->factory->cluster->discovering = true;   /* other nodes are checked against its map */
    node->member->has_passed = true;
    if (dlocki_link_has_room(&node->link)) {
        dlocki_cluster_greet(&node->link);
    }
    return dlocki_cluster_redirect(node, flight, verdict);
}

static const dlocki_topology dlocki_one_server = {
    0, NULL, NULL, NULL, NULL, NULL, NULL, dlocki_cluster_discover, NULL};
