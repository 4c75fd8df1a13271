/* A master with one replica, behind a plain URL, as a managed service or an operator gives it. New
 * connections always lead to the current master, which is server 0.
 *
 * After a crash, the replica takes over without the last writes. In a switchover it has all writes,
 * but the old master keeps its connections and stays writable, as server OLD_MASTER. */
#include "stress/sim/checks/excuses.h"
#include "stress/sim/faults/one_fault.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/replicas.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

enum { JOINS_US = 3000000 };   /* the new master has a replica within this time */

static bool is_crash(const struct world *world)
{
    return world->one_fault.fault == FAULT_MASTER_CRASH;
}

void managed_begin(struct world *world)
{
    for (int i = 1; i <= OLD_MASTER; i++) {
        world->servers[i] = (struct server){.number = i};
    }
    world->machine_count = OLD_MASTER + 1;
    world->managed.copy.due_at = NEVER;
    tell(world, "a plain URL leads to a master with a replica");
}

void managed_end(struct world *world)
{
    model_close(world->managed.copy.memory);
}

/* A service needs up to as long for a failover as sentinels with default timers. */
int64_t managed_plan(struct world *world)
{
    struct partition *partition = &world->one_fault.partition;
    partition->resets = one_in(world, 2);
    partition->promotes_us =
        one_in(world, 3) ? SENTINEL_FAILOVER_US : between(world, MS, 9 * SECOND);
    partition->length_us =
        is_crash(world) ? partition->promotes_us : between(world, MS, 30 * SECOND);
    return UNSENT_US + partition->length_us + JOINS_US + SECOND;
}

static void stage_set(struct world *world, int stage, int64_t for_us)
{
    world->managed.stage = stage;
    world->managed.steps_at = world->now + for_us;
}

/* A machine that dies may tell its clients nothing, so they have to time out. */
static void die(struct world *world)
{
    const struct partition *partition = &world->one_fault.partition;
    tell(world, "the master dies%s", partition->resets ? "" : " silently");
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->served) {
            socket->down.dead = socket->down.dead || !partition->resets;
            socket->ends_at = least(socket->ends_at, world->now + 11 * SECOND);   /* keepalive */
            net_hang_up(world, socket, true);
        }
    }

    world->servers[0].down_until = world->now + partition->promotes_us;
    stage_set(world, MANAGED_FAILING, partition->promotes_us);
}

static void move(struct world *world)
{
    struct managed *managed = &world->managed;
    if (!is_crash(world)) {
        model_close(managed->copy.memory);
        managed->copy.memory = memory_of(world, &world->servers[0]);
    }

    tell(world, "the replica takes over, and the address leads to it");
    world->counts->confirmations.failovers++;
    managed->moved_at = world->now;
    server_part(world, managed->copy.memory);
    managed->copy.lags_until = 0;
    copy_join(&managed->copy, NEVER);
    stage_set(world, MANAGED_MOVED, is_crash(world) ? 0 : world->one_fault.partition.length_us);
}

static void retire(struct world *world)
{
    tell(world, "the old master is gone");
    server_retire_old(world);
    copy_join(&world->managed.copy, world->now + pick(world, JOINS_US));
    stage_set(world, MANAGED_OVER, 0);
}

void managed_strike(struct world *world)
{
    struct partition *partition = &world->one_fault.partition;
    partition->began_at = world->now + (is_crash(world) ? pick(world, UNSENT_US) : 0);
    hinder(world, ALL, ALL, partition->began_at + partition->length_us + SECOND);
    if (is_crash(world)) {
        copy_stall(world, &world->managed.copy, partition->began_at + partition->length_us + 1,
                   true);
        stage_set(world, MANAGED_DYING, partition->began_at - world->now);
    } else {
        move(world);
    }
}

int64_t managed_next(const struct world *world)
{
    const struct managed *managed = &world->managed;
    const bool has_step = managed->stage != MANAGED_SOUND && managed->stage != MANAGED_OVER;
    return managed->stands ? least(managed->copy.due_at, has_step ? managed->steps_at : NEVER)
                           : NEVER;
}

void managed_run(struct world *world)
{
    const struct managed *managed = &world->managed;
    if (world->now >= managed->copy.due_at) {
        replicas_run(world);
    } else if (managed->stage == MANAGED_DYING) {
        die(world);
    } else if (managed->stage == MANAGED_FAILING) {
        move(world);
    } else {
        retire(world);
    }
}
