/* The rolling restart of a fleet or a cluster. The operator restarts one process at a time: first
 * the replicas, then the sentinels, and each master after a planned failover. */
#include "stress/sim/world/cluster.h"
#include "stress/sim/world/fleet.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

enum {
    AGAIN = -1,         /* the step cannot be taken yet */
    LOOKS_US = 100000   /* and is tried again after this time */
};

/* A short life needs quick restarts, or the calm would begin before the failover. */
static int64_t draw_down_us(struct world *world)
{
    return pick(world, least(2 * SECOND, world->calm_at / 20));
}

/* Each step returns the time until the next one, or AGAIN. */

static int64_t restart_replica(struct world *world, int host)
{
    int64_t down_us = draw_down_us(world);
    bool restarts = world->fleet.stands ? fleet_restart(world, host, world->now + down_us)
                                        : cluster_restart(world, host, world->now + down_us);
    return restarts ? down_us + MS + draw_down_us(world) : AGAIN;
}

/* Before the failover, a careful operator gives the clients time to reconnect. */
static int64_t restart_sentinel(struct world *world, int number)
{
    struct server *server = &world->servers[SENTINEL + number];
    int64_t down_us = draw_down_us(world);
    bool waits = number == SENTINELS - 1 && world->calm_at > 20 * SECOND && !one_in(world, 4);
    if (world->now < most(server->down_until, server->stopped_until)) {
        return AGAIN;
    }
    tell(world, "sentinel %d restarts", number);
    server_reboot(world, server, down_us);
    return down_us + draw_down_us(world) + (waits ? RECONNECTS_US + LOOKS_US : 0);
}

/* An aborted failover is repeated. */
static int64_t replace_master(struct world *world, int shard)
{
    const struct maintenance *maintenance = &world->maintenance;
    int master = world->fleet.stands ? world->fleet.master : world->cluster.masters[shard];
    if (leader_is_busy(world) || maintenance->swap.ends_at < NEVER) {
        return AGAIN;
    }
    if (master != maintenance->upgrade.old) {
        return LOOKS_US + draw_down_us(world) * between(world, 1, 4);
    }
    (void)(world->fleet.stands ? leader_plan(world) : swap_begin(world, shard));
    return AGAIN;
}

static int64_t note_master(struct world *world, int master)
{
    world->maintenance.upgrade.old = master;
    return 0;
}

/* The three steps that restart a master. */
static int64_t master_step(struct world *world, int shard, int step)
{
    int master = world->fleet.stands ? world->fleet.master : world->cluster.masters[shard];
    int old = world->maintenance.upgrade.old;
    if (step == 2 && master == old) {
        return 0;   /* another failover has made it the master again */
    }
    return step == 0   ? note_master(world, master)
           : step == 1 ? replace_master(world, shard)
                       : restart_replica(world, old);
}

void upgrade_begin(struct world *world)
{
    tell(world, "fault: rolling restart");
    world->maintenance.upgrade = (struct upgrade){.steps_at = world->now};
}

void upgrade_step(struct world *world)
{
    struct upgrade *upgrade = &world->maintenance.upgrade;
    bool is_fleet = world->fleet.stands;
    int replicas = is_fleet ? HOSTS - 1 : SHARDS;
    int others = replicas + (is_fleet ? SENTINELS : 0);
    int masters = is_fleet ? 1 : SHARDS;
    int step = upgrade->step;
    int64_t span;
    if (step < replicas) {
        span = restart_replica(world, is_fleet ? (world->fleet.master + 1 + step) % HOSTS
                                               : cluster_partner(world->cluster.masters[step]));
    } else if (step < others) {
        span = restart_sentinel(world, step - replicas);
    } else {
        span = master_step(world, (step - others) / 3, (step - others) % 3);
    }
    upgrade->step += span != AGAIN;
    upgrade->steps_at = world->now + (span != AGAIN ? span : LOOKS_US);
    if (upgrade->step == others + 3 * masters) {
        upgrade->steps_at = NEVER;
        world->counts->maintenance.rolled++;
        world->counts->maintenance.rolled_within += upgrade->within >= masters;
    }
}
