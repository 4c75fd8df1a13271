/* With no option, a client of a fleet or a cluster counts a grant or a renewal only if the replicas
 * confirm it, or the electors vouch for the master. plain_url.c has the rules without electors.
 *
 * In a life with one fault, such a client never relies on a lease that the new master lacks, unless
 * dlock_is_degraded() says so. Only these leases are excused, each until its own end, and the
 * records of jobs from the same windows. A lease that names no length is excused for 30 s at most.
 *
 * - With Sentinel, one from the first 3 s of a partition that resets connections, if the client
 *   reaches both sides, on a connection that was made after the partition began.
 * - In a cluster, one from the first half node timeout plus 1.5 s of such a partition, if the
 *   client reaches both sides.
 * - With Sentinel, one from between the end of a partition and the announcement of a failover that
 *   had already begun, unless its leader had told the client of it.
 * - With Sentinel, one from the first 2 s after a partition that resets connections, if the client
 *   has only ever heard a sentinel that was cut off.
 * - In a cluster, one from between the end of a partition and the demotion of the old master.
 *
 * The last three do not apply to a connection that has seen the partition in the last 5 s.
 *
 * If the fault strikes between a hand-off and its proof, the next holder does not rely on that
 * hand-off until a replica has it, or the holder has sent a command of its own.
 *
 * In all lives, a missing replica may delay a write by one WAIT and by the wait for the electors.
 * That excuses no loss of a renewed lock whose lease outlasts this delay, unless a fault also keeps
 * the electors from vouching. If the one fault of a life is harmless, a lease of 2 s is enough. If
 * it is a crash, a lock that names no lease outlasts it. The numbers are repeated here, so that a
 * change of the library shows. */
#include "stress/sim/checks/confirmation.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/faults/one_fault.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/electors.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/replicas.h"
#include "stress/sim/world/world.h"

#include <string.h>

enum {
    WAIT_US = 250000,
    ASKS_US = 250000,   /* between two questions to the electors */
    PATIENCE_US = 1750000,   /* a write waits this long for the electors */
    VETO_US = 2000000,   /* a leader's reply outweighs the other sentinels for this time */
    KEPT_MS = 2000,   /* a harmless fault costs no renewed lock with such a lease */
    CUT_US = 2000000,   /* pongs that are overdue for this time show a partition */
    OUTLIVES_US = 1000000,   /* without electors, a write waits this long after a miss */
    TURN_US = 500000,   /* an ask that a WAIT has held up may take this much longer */
    RESERVED_US = 1000000,   /* a lock that was held for this time has its reserve */
    REJOIN_US = 5000000   /* after that, a connection trusts no elector for this time */
};

/* The lengths that docs/contributing/protocol.md names. */
enum {
    SENTINEL_RESET_US = 3000000,
    CLUSTER_RESET_US = 1500000,   /* plus half of the node timeout */
    SENTINEL_HEALED_US = 3000000,
    CLUSTER_HEALED_US = 5000000,
    OUTDATED_US = 2000000   /* a sentinel that has missed the failover */
};

/* -------------------------------------------------------------------------------------- clients */

static int replica_count(const struct world *world)
{
    return world->fleet.stands ? REPLICAS : world->cluster.stands || world->managed.stands;
}

bool master_has_replicas(const struct world *world)
{
    return replica_count(world) > 0 || world->service.stands;
}

bool has_plain_url(const struct client *client)
{
    const struct world *world = client->world;
    const int every = world->one_fault.stands ? CLIENTS : 3;   /* a partition can mislead it */
    return world->cluster.stands ? client->number % every == 0 : !world->fleet.stands;
}

void confirmation_draw(struct client *client)
{
    struct world *world = client->world;
    const int count = replica_count(world);
    const bool has_option = count > 0 && one_in(world, world->one_fault.stands ? 5 : 2);
    const bool is_strict = has_option && !one_in(world, world->fleet.stands ? 3 : 2);
    client->replicas = is_strict ? (int)between(world, 1, count) : 0;
    client->skips_replicas = has_option && !is_strict;
}

static bool has_default(const struct client *client)
{
    return master_has_replicas(client->world) && client->replicas == 0 && !client->skips_replicas &&
           !client->no_info;
}

/* Without INFO, the electors still name the replicas. */
bool may_see_replicas(const struct client *client)
{
    return master_has_replicas(client->world) && !client->skips_replicas;
}

bool awaits_replicas(const struct client *client)
{
    return client->replicas > 0 || has_default(client);
}

bool awaits_all_replicas(const struct client *client)
{
    return client->replicas > 0 && client->replicas == replica_count(client->world);
}

/* A sentinel that denies SENTINEL MASTER counts as vouching. put_backs.c judges a restart. */
static bool is_guarded(const struct client *client)
{
    const struct world *world = client->world;
    return world->one_fault.stands && !world->restarts.stand && has_default(client) &&
           !client->no_epoch && has_plain_url(client) == world->managed.stands;
}

/* --------------------------------------------------------------------------------------- delays */

/* Only a replica that is connected and stalled makes a client of a cluster wait for new pongs. */
static int64_t delay_us(const struct client *client)
{
    const struct world *world = client->world;
    const int fault = world->one_fault.stands ? world->one_fault.fault : FAULT_COUNT;
    const bool stalls = fault == FAULT_REPLICA_STALL || fault == FAULT_REPLICA_LAG;
    const int64_t ping_us = world->fleet.stands || stalls ? world->electors.period_us : 0;
    const int64_t vouch_us = has_plain_url(client) ? OUTLIVES_US : ping_us;
    return slewed_most(world, WAIT_US + vouch_us + ASKS_US) + 4 * longest_trip_us(world) + SLACK_US;
}

/* Only a call that cannot fail for want of a replica gets that turn. */
int64_t turn_us(const struct hand *hand)
{
    const struct client *client = hand->client;
    const bool gets_turn =
        has_default(client) && (has_plain_url(client) || hand->options.fail_open);
    return gets_turn ? slewed_most(client->world, TURN_US) : 0;
}

bool wait_has_ended(const struct hand *hand)
{
    const struct world *world = hand->client->world;
    const int64_t wait_us = slewed_least(world, hand->options.wait_ms * MS * 99 / 100);
    return hand->doing == ASKING && hand->options.wait_ms > 0 &&
           world->now - hand->began_at >= wait_us - MS;
}

bool goes_on_without_lock(const struct hand *hand)
{
    const bool has_grant = lock_state(hand->lock) != STATE_DEGRADED;
    return dlock_is_degraded(hand->lock) && !(has_grant && wait_has_ended(hand));
}

/* A renewal begins when a quarter of the lease has passed. */
bool outlasts_confirmation(const struct hand *hand)
{
    return !has_default(hand->client) || hand->options.expiry_ms * MS / 2 > delay_us(hand->client);
}

static bool is_connected_to(const struct client *client, int server)
{
    const struct world *world = client->world;
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        if (socket->open && socket->client == client->number && socket->server == server &&
            !net_is_sound(socket)) {
            return false;
        }
    }

    int64_t cut_off_until = most(client->hindered_until[server], client->silenced_until[server]);
    return cut_off_until == 0 || cut_off_until + RECONNECTS_US < world->now;
}

/* A fault that hits a node of a cluster hinders all clients anyway. */
static bool reaches_electors(const struct client *client)
{
    const struct fleet *fleet = &client->world->fleet;
    int vouching = 0;
    for (int i = 0; i < SENTINELS && fleet->stands; i++) {
        vouching += is_connected_to(client, SENTINEL + i);
    }
    return !fleet->stands || 2 * vouching > SENTINELS;
}

static bool lacks_replica(struct world *world)
{
    bool lacks = false;
    for (int i = 0; i < world->server_count; i++) {
        lacks = lacks || replicas_are_short(world, i);
    }
    return lacks;
}

/* Can the client count no write while a replica is missing? In a fleet with many faults, fleet.c
 * decides that for the clients with replicas=N. */
static bool is_stuck(const struct client *client)
{
    const struct world *world = client->world;
    if (has_default(client)) {
        return !reaches_electors(client);
    }
    return awaits_all_replicas(client) && (world->cluster.stands || world->one_fault.stands);
}

void confirmation_watch(struct world *world)
{
    if (replica_count(world) == 0 || !lacks_replica(world)) {
        return;
    }

    for (int i = 0; i < world->client_count; i++) {
        struct client *client = &world->clients[i];
        const int64_t until = world->now + delay_us(client);
        if (has_default(client)) {
            pause_until(client, until);
        }
        if (is_stuck(client)) {
            hinder(world, i, 0, until);
        }
    }
}

/* Under a harmless fault, an attempt has time for the electors unless nodes ping rarely. A plain
 * URL needs no time. */
void judge_confirmed_acquire(struct world *world, const struct hand *hand, bool answer)
{
    const struct client *client = hand->client;
    const dlock_error *why = dlock_why(hand->lock);
    const bool has_time = hand->options.wait_ms <= 0 && outlasts_confirmation(hand) &&
                          delay_us(client) < PATIENCE_US + SLACK_US;
    const bool needs_no_time =
        world->managed.stands && (hand->options.wait_ms <= 0 || hand->options.wait_ms >= QUICK_MS);
    if (answer || why->code != DLOCK_UNREACHABLE || !has_default(client)) {
        return;
    }

    world->counts->confirmations.denied += dlock_cause(hand->lock) == DLOCK_CAUSE_FEW_REPLICAS;
    if (one_fault_is_harmless(world) && (has_time || needs_no_time) && !client->hurries &&
        !is_troubled(world, hand, hand->began_at)) {
        find(world, "client %d.%d gets no lock, although the fault is harmless", client->number,
             hand->number);
    }
}

/* No crash here takes longer to mend than with default timers. */
static bool must_outlast_crash(const struct hand *hand)
{
    const struct one_fault *one = &hand->client->world->one_fault;
    return one->fault == FAULT_MASTER_CRASH && hand->names_no_lease && is_guarded(hand->client) &&
           hand->known_at + RESERVED_US < one->partition.began_at;
}

/* Until the electors have replied, a renewal counts up to the earliest time for a failover. */
void judge_confirmed_loss(struct world *world, const struct hand *hand)
{
    const struct client *client = hand->client;
    const dlock_options *options = &hand->options;
    const bool is_renewed = hand->doing == HOLDING && hand->renews && options->max_hold_ms == 0;
    if (!has_default(client) || !is_renewed || client->hurries) {
        return;
    }

    if (one_fault_is_harmless(world) && options->expiry_ms - options->margin_ms >= KEPT_MS) {
        find(world, "client %d.%d lost its renewed lock, although the fault is harmless",
             client->number, hand->number);
    } else if (must_outlast_crash(hand)) {
        find(world, "client %d.%d names no lease, and a crash has cost it its lock", client->number,
             hand->number);
    }
}

/* -------------------------------------------------------------------------------------- windows */

static bool has_connected_since(const struct client *client, int64_t since)
{
    const struct world *world = client->world;
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        if (socket->open && socket->client == client->number &&
            socket->route.role == ROLE_COMMANDS && socket->dialled_at >= since) {
            return true;
        }
    }
    return false;
}

/* The replicas have hung up, and the electors, which the client reaches, do not miss the master
 * yet. */
static bool is_in_reset_window(const struct client *client)
{
    const struct world *world = client->world;
    const struct partition *partition = &world->one_fault.partition;
    const int64_t age_us = world->now - partition->began_at;
    if (world->one_fault.fault != FAULT_RESET_PARTITION || partition->stage == PARTITION_NONE ||
        partition->sides[client->number] != SIDE_BOTH) {
        return false;
    }
    if (world->fleet.stands) {
        return age_us <= SENTINEL_RESET_US && has_connected_since(client, partition->began_at);
    }
    return age_us <= world->electors.node_timeout_us / 2 + CLUSTER_RESET_US;
}

static bool has_healed_within(const struct world *world, int64_t window_us)
{
    const int64_t healed_us = world->now - world->one_fault.partition.heals_at;
    return world->one_fault.fault != FAULT_MASTER_CRASH && healed_us >= 0 && healed_us <= window_us;
}

/* Sentinels finish a failover even if they hear from the master again. Only their leader shows that
 * failover, so the others may vouch before it replies. */
static bool is_in_late_failover(const struct client *client)
{
    const struct world *world = client->world;
    const struct partition *partition = &world->one_fault.partition;
    const bool is_under_way =
        world->fleet.switches_at < NEVER || world->now <= partition->announced_by;
    const bool knows_of_it =
        client->saw_leader_at > 0 && world->now < client->saw_leader_at + VETO_US - SLACK_US;
    return world->fleet.stands && has_healed_within(world, SENTINEL_HEALED_US) && is_under_way &&
           !knows_of_it;
}

/* The other sentinels have always refused this client, so it trusts the one that was cut
 * off. That sentinel hears its peers again before they tell it of the failover. */
static bool trusts_outdated_sentinel(const struct client *client)
{
    const struct world *world = client->world;
    const struct partition *partition = &world->one_fault.partition;
    const unsigned cut_off = partition->minority >> HOSTS;
    return world->fleet.stands && partition->resets && (client->heard_sentinels & ~cut_off) == 0 &&
           has_healed_within(world, OUTDATED_US + longest_trip_us(world));
}

/* A count follows each question to the sentinels, so counts in a row show a write that waits. */
static bool meets_long_silence(const struct world *world, const struct socket *socket)
{
    const struct partition *partition = &world->one_fault.partition;
    const int64_t silence_us = most(CUT_US, partition_down_after_us(world)) * 102 / 100 + SLACK_US;
    const bool is_waiting = socket->counted_at > socket->wrote_at &&
                            world->now - socket->counted_at < ASKS_US + SLACK_US &&
                            world->now - socket->wrote_at > OUTLIVES_US + SLACK_US;
    return is_waiting && socket->host == 0 && world->now < partition->heals_at &&
           world->now > partition->began_at + silence_us;
}

static bool sees_cut(const struct world *world, const struct socket *socket,
                     const struct request *request)
{
    if (world->fleet.stands) {
        return word_is(request, 1, "replication") && meets_long_silence(world, socket);
    }
    return world->cluster.stands && word_is(request, 0, "CLUSTER") &&
           word_is(request, 1, "NODES") && electors_have_suspect(world, socket->host) &&
           electors_owe_pongs(world, socket->host, CUT_US + SLACK_US);
}

void confirmation_note_command(struct world *world, struct socket *socket,
                               const struct order *order)
{
    if (world->managed.stands) {
        judge_plain_command(world, socket, order);
    }
    if (strcmp(order->owner, world->one_fault.promised) == 0) {
        world->one_fault.promised[0] = 0;
    }
    if (sees_cut(world, socket, &order->request)) {
        socket->saw_cut_at = world->now;
    }

    if (word_is(&order->request, 1, "replication")) {
        socket->counted_at = world->now;
    } else if (order->command != COMMAND_OTHER) {
        socket->wrote_at = world->now;
    }
}

static bool has_seen_cut(const struct client *client)
{
    const struct world *world = client->world;
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        if (socket->open && socket->client == client->number && socket->saw_cut_at > 0 &&
            world->now < socket->saw_cut_at + REJOIN_US * 99 / 100 - SLACK_US) {
            return true;
        }
    }
    return false;
}

/* After a partition, the other masters answer the old one before it learns that it is replaced. */
static bool is_in_rejoin(const struct world *world)
{
    return world->cluster.stands && has_healed_within(world, CLUSTER_HEALED_US) &&
           world->now <= world->one_fault.partition.announced_by + longest_trip_us(world);
}

static bool is_in_window(const struct client *client)
{
    const bool has_just_healed = is_in_late_failover(client) || trusts_outdated_sentinel(client) ||
                                 is_in_rejoin(client->world);
    return is_in_reset_window(client) || (has_just_healed && !has_seen_cut(client));
}

bool loses_no_write(const struct client *client)
{
    return awaits_all_replicas(client) || (is_guarded(client) && !is_in_window(client));
}

static void judge_proof(struct world *world, const struct hand *hand)
{
    const struct one_fault *one = &world->one_fault;
    if (!is_guarded(hand->client) || one->promised[0] == 0 ||
        strcmp(dlock_owner(hand->lock), one->promised) != 0) {
        return;
    }

    struct copy *copies[REPLICAS];
    const int count = replicas_of(world, 0, copies);
    for (int i = 0; i < count; i++) {
        if (copies[i]->offset >= one->promised_offset) {
            return;
        }
    }
    find(world, "client %d.%d relies on a hand-off that no replica has", hand->client->number,
         hand->number);
}

void confirmation_note_belief(struct hand *hand)
{
    struct world *world = hand->client->world;
    const int64_t safe_until = lock_safe_until(hand);
    if (!has_default(hand->client) || dlock_is_degraded(hand->lock)) {
        return;
    }

    const bool is_new = safe_until > hand->counted_until;
    hand->counted_until = safe_until;
    if (!is_new) {
        return;
    }

    judge_proof(world, hand);
    if (world->managed.stands ? plain_lease_is_excused(hand) : is_in_window(hand->client)) {
        const int64_t named_us = most(hand->options.expiry_ms, hand->extend_ms) * MS;
        hand->unconfirmed_until = hand->names_no_lease && hand->asks != ASKS_ADOPTION
                                      ? least(safe_until, world->now + named_us)
                                      : safe_until;
    }

    struct confirmation_counts *counts = &world->counts->confirmations;
    const bool is_short = replicas_are_short(world, hand->server);
    counts->by_electors += is_short;
    counts->by_replicas += !is_short;
}

void judge_unconfirmed(struct world *world, struct hand *hand)
{
    if (!is_guarded(hand->client) || dlock_is_degraded(hand->lock)) {
        return;
    }

    if (lock_safe_until(hand) > hand->unconfirmed_until) {
        find(world, "client %d.%d believes in lock%d, which one fault has lost",
             hand->client->number, hand->number, hand->key);
    } else if (!hand->excused) {
        world->counts->confirmations.in_windows++;
    }
}
