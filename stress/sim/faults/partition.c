/* A partition cuts the master off, with some clients. In a fleet, one sentinel and one replica may
 * be at its side. Other clients reach both sides. If the partition lasts long enough, the other
 * side promotes a replica. A silent partition delays all packets until it heals, and the other kind
 * resets connections and refuses new ones.
 *
 * A crash is a partition in which the master is alone, and never comes back as a master. Its last
 * writes have reached no replica. */
#include "stress/sim/checks/excuses.h"
#include "stress/sim/faults/one_fault.h"
#include "stress/sim/world/cluster.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/replicas.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

#include <errno.h>

enum {
    MASTER = 0,              /* the host that is the master at first                        */
    ELECTS_US = 200000,      /* sentinels that have begun a failover do not look back       */
    DOWN_AFTER_US = 5000000, /* in a life without a partition */
    DEMOTES_US = 10000000,   /* after the partition, sentinels reconfigure the old master   */
    HELLO_US = 2000000       /* and tell each other of the failover                         */
};

static bool is_crash(const struct world *world)
{
    return world->one_fault.fault == FAULT_MASTER_CRASH;
}

static bool is_cut_off(const struct partition *partition, int host)
{
    return (partition->minority >> host & 1U) != 0;
}

/* ------------------------------------------------------------------------------------- the plan */

static void draw_sides(struct world *world, struct partition *partition)
{
    partition->minority = 1U << MASTER;
    partition->heir = world->fleet.stands ? (int)between(world, 1, REPLICAS) : SHARDS;
    if (is_crash(world)) {
        return;
    }

    for (int i = 0; i < CLIENTS; i++) {
        partition->sides[i] = (enum side)pick(world, SIDES);
    }
    if (world->fleet.stands && !one_in(world, 4)) {
        partition->minority |= 1U << (HOSTS + pick(world, SENTINELS));
    }
    if (world->fleet.stands && one_in(world, 3)) {
        partition->minority |= 1U << (HOSTS - partition->heir);
    }
}

/* Sentinels wait for down-after-milliseconds. Nodes wait for the node timeout after a ping. */
static int64_t draw_promotion_us(struct world *world)
{
    const struct electors *electors = &world->electors;
    if (world->fleet.stands && is_crash(world) && one_in(world, 3)) {
        return SENTINEL_FAILOVER_US;
    }
    if (world->fleet.stands) {
        return between(world, SECOND, one_in(world, 4) ? 30 * SECOND : 5 * SECOND) + ELECTS_US;
    }
    return electors->node_timeout_us + SECOND / 2 + pick(world, electors->period_us + SECOND / 2);
}

int64_t partition_down_after_us(const struct world *world)
{
    const int64_t promotes_us = world->one_fault.partition.promotes_us;
    return promotes_us > 0 ? promotes_us - ELECTS_US : DOWN_AFTER_US;
}

/* Some partitions heal before the failover, or in the middle of it. */
static int64_t draw_length_us(struct world *world, int64_t promotes_us, int64_t lease_us)
{
    if (!is_crash(world) && one_in(world, 4)) {
        return one_in(world, 2) ? between(world, MS, promotes_us)
                                : promotes_us + between(world, -ELECTS_US, SECOND);
    }
    return promotes_us + SECOND + pick(world, 3 * lease_us);
}

int64_t partition_plan(struct world *world, int64_t lease_us)
{
    struct partition *partition = &world->one_fault.partition;
    draw_sides(world, partition);
    partition->resets =
        is_crash(world) ? one_in(world, 2) : world->one_fault.fault == FAULT_RESET_PARTITION;
    /* An old master with a longer node timeout than the others would reject no keys. */
    partition->stays_up = world->cluster.stands && one_in(world, 2);
    partition->promotes_us = draw_promotion_us(world);
    partition->length_us = draw_length_us(world, partition->promotes_us, lease_us);
    return UNSENT_US + most(partition->length_us, partition->promotes_us) + DEMOTES_US + SECOND;
}

/* ---------------------------------------------------------------------------------- connections */

static bool stands(const struct world *world)
{
    const struct partition *partition = &world->one_fault.partition;
    return partition->stage > PARTITION_DUE && world->now < partition->heals_at;
}

int64_t partition_separates_until(const struct world *world, int one, int other)
{
    const struct partition *partition = &world->one_fault.partition;
    bool is_across = is_cut_off(partition, one) != is_cut_off(partition, other);
    return partition->stage > PARTITION_DUE && is_across ? partition->heals_at : 0;
}

static bool blocks(const struct world *world, int client, int host)
{
    const struct partition *partition = &world->one_fault.partition;
    enum side unreachable_from = is_cut_off(partition, host) ? SIDE_MAJORITY : SIDE_MINORITY;
    return stands(world) && partition->sides[client] == unreachable_from;
}

static void socket_hold(struct world *world, struct socket *socket)
{
    pipe_hold(&socket->up, world->one_fault.partition.heals_at, world->now);
    pipe_hold(&socket->down, world->one_fault.partition.heals_at, world->now);
}

void partition_apply(struct world *world, struct socket *socket, int host)
{
    const struct partition *partition = &world->one_fault.partition;
    if (!blocks(world, socket->client, host)) {
        return;
    }

    if (!partition->resets) {
        socket_hold(world, socket);
        socket->connects_at += partition->heals_at - world->now;
    }
    if (partition->resets || is_crash(world)) {
        socket->served = false;
        socket->connect_errno = ECONNREFUSED;
    }
}

static void sockets_cut(struct world *world)
{
    const bool resets = world->one_fault.partition.resets;
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        int host = socket->server >= SENTINEL ? HOSTS + socket->server - SENTINEL : socket->host;
        if (!socket->served || !blocks(world, socket->client, host)) {
            continue;
        }

        if (!resets) {
            socket_hold(world, socket);
        }
        if (resets || is_crash(world)) {
            net_hang_up(world, socket, true);
        }
    }
}

/* --------------------------------------------------------------------------------------- stages */

static bool is_at_masters_side(const struct world *world, const struct copy *copy)
{
    return world->fleet.stands &&
           is_cut_off(&world->one_fault.partition, (int)(copy - world->fleet.copies));
}

static void replicas_cut(struct world *world)
{
    struct partition *partition = &world->one_fault.partition;
    struct copy *copies[REPLICAS];
    int count = replicas_of(world, 0, copies);
    for (int i = 0; i < count; i++) {
        if (is_at_masters_side(world, copies[i])) {
            continue;
        }

        partition->cut_replicas++;
        partition->offset = copies[i]->offset;
        if (partition->resets && !is_crash(world)) {
            copy_join(copies[i], partition->heals_at + pick(world, SECOND));
        } else {
            copy_stall(world, copies[i], partition->heals_at, true);
        }
    }
}

/* A new process has never seen the replicas that are cut off. */
static void newcomers_plan(struct world *world)
{
    for (int i = 0; i < world->client_count && !is_crash(world); i++) {
        struct client *client = &world->clients[i];
        if (one_in(world, world->cluster.is_young ? 2 : 6)) {
            tell(world, "client %d is to start again", i);
            client->leaves = true;
            client->returns_at = world->now + between(world, MS, 2 * SECOND);
            client->waits_until = least(client->waits_until, world->now);
        }
    }
}

/* Some jobs end before the electors can miss the master. */
static void jobs_hurry(struct world *world)
{
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        if (hand->doing == HOLDING && hand->job_stage == JOB_BEGUN && !one_in(world, 4)) {
            hand->acts_at = hand->leave_at = world->now + pick(world, SECOND);
            hand->client->waits_until = least(hand->client->waits_until, hand->acts_at);
        }
    }
}

void partition_strike(struct world *world)
{
    struct partition *partition = &world->one_fault.partition;
    partition->stage = PARTITION_DUE;
    partition->began_at = world->now + (is_crash(world) ? pick(world, UNSENT_US) : 0);
    partition->heals_at = partition->began_at + partition->length_us;
    replicas_cut(world);
    newcomers_plan(world);
    jobs_hurry(world);
    hinder(world, ALL, ALL, partition->heals_at + SECOND);
}

static void sentinels_suspect(struct world *world, int64_t promotes_at)
{
    struct attempt *attempt = &world->maintenance.attempt;
    world->fleet.switches_at = promotes_at;
    leader_suspect(world, promotes_at);
    if (is_cut_off(&world->one_fault.partition, HOSTS + attempt->leader)) {
        attempt->leader = (attempt->leader + 1) % SENTINELS;
    }
}

static void cut(struct world *world)
{
    struct partition *partition = &world->one_fault.partition;
    const int64_t promotes_at = partition->began_at + partition->promotes_us;
    const bool promotes = partition->heals_at > promotes_at - (world->fleet.stands ? ELECTS_US : 0);
    partition->stage = promotes && world->cluster.stands ? PARTITION_CUT : PARTITION_OVER;
    tell(world, "hosts %x are cut off %s until %lld ms", partition->minority,
         partition->resets ? "with resets" : "silently", (long long)(partition->heals_at / MS));
    for (int i = 0; i < world->client_count; i++) {
        static const char *const sides[] = {"the other side", "the master's side", "both sides"};
        tell(world, "client %d reaches %s", i, sides[partition->sides[i]]);
    }

    sockets_cut(world);
    if (promotes && world->fleet.stands) {
        sentinels_suspect(world, promotes_at);
    }
}

void partition_note_promotion(struct world *world, int64_t known_at)
{
    struct partition *partition = &world->one_fault.partition;
    struct fleet *fleet = &world->fleet;
    const int other = HOSTS - partition->heir;
    const int64_t healed_at = most(known_at, partition->heals_at);
    partition->announced_by = known_at + ELECTS_US;
    world->counts->confirmations.failovers++;

    fleet->old_until = is_crash(world) ? healed_at : healed_at + between(world, SECOND, DEMOTES_US);
    fleet->copies[other].lags_until = 0;
    if (is_cut_off(partition, other)) {
        fleet->alone_at = between(world, healed_at, fleet->old_until);
        copy_join(&fleet->copies[other], fleet->alone_at);
    } else if (world->now < partition->heals_at) {
        fleet->alone_at = world->now;
    }
    if (is_crash(world)) {
        world->servers[OLD_MASTER].down_until = fleet->old_until;
    }

    for (int i = 0; i < SENTINELS; i++) {
        if (is_cut_off(partition, HOSTS + i)) {
            fleet->sentinels[i].learns_at = healed_at + pick(world, HELLO_US);
        }
    }
    hinder(world, ALL, ALL, healed_at + HELLO_US);
}

/* The other masters may answer the old master's pings before they tell it of the failover. */
static int64_t draw_update_us(struct world *world)
{
    return is_crash(world) || one_in(world, 4) ? 0 : pick(world, SECOND);
}

/* A fleet's sentinels take the later steps themselves. */
int64_t partition_next(const struct world *world)
{
    const struct partition *partition = &world->one_fault.partition;
    switch (partition->stage) {
    case PARTITION_DUE:
        return partition->began_at;
    case PARTITION_CUT:
        return partition->began_at + partition->promotes_us;
    case PARTITION_PROMOTED:
        return partition->announced_by;
    default:
        return NEVER;
    }
}

void partition_run(struct world *world)
{
    struct partition *partition = &world->one_fault.partition;
    if (partition->stage == PARTITION_DUE) {
        cut(world);
    } else if (partition->stage == PARTITION_CUT) {
        partition->stage = PARTITION_PROMOTED;
        partition->announced_by = partition->heals_at + draw_update_us(world);
        hinder(world, ALL, ALL, partition->announced_by + SECOND);
        world->counts->confirmations.failovers++;
        cluster_split(world);
    } else {
        partition->stage = PARTITION_OVER;
        cluster_reunite(world);
    }
}
