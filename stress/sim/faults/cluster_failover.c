/* CLUSTER FAILOVER. The master holds back its clients' commands until its replica has all writes.
 * The two then swap roles, and the commands are redirected. So the judge excuses no lock that the
 * new master lacks. If the replica does not catch up, the master goes on after 5 s. */
#include "stress/sim/world/cluster.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/world/world.h"

enum {
    QUICK_US = 500000,   /* a longer wait is outside the conditions */
    TIMEOUT_US = 5000000
};

bool swap_begin(struct world *world, int shard)
{
    struct swap *swap = &world->maintenance.swap;
    struct server *server = &world->servers[shard];
    int64_t span;
    if (swap->ends_at < NEVER || !cluster_has_replica(world, shard)) {
        return false;
    }
    span =
        one_in(world, 8) ? least(TIMEOUT_US, pick(world, 2 * TIMEOUT_US)) : pick(world, 100 * MS);
    *swap = (struct swap){shard, span == TIMEOUT_US, span <= QUICK_US, world->now + span};
    tell(world, "fault: CLUSTER FAILOVER, server %d, %lld ms", shard, (long long)(span / MS));
    world->counts->maintenance.begun++;
    world->counts->maintenance.stuck += !swap->is_quick;
    server->stopped_until = most(server->stopped_until, swap->ends_at);
    for (int i = 0; i < world->client_count; i++) {
        pause_until(&world->clients[i], swap->ends_at);
    }
    if (!swap->is_quick) {
        hinder(world, ALL, ALL, swap->ends_at);
    }
    return true;
}

void swap_end(struct world *world)
{
    struct swap *swap = &world->maintenance.swap;
    swap->ends_at = NEVER;
    if (swap->aborts || !cluster_has_replica(world, swap->shard)) {
        tell(world, "server %d aborts its failover", swap->shard);
        world->counts->maintenance.aborted++;
        return;
    }
    cluster_swap_roles(world, swap->shard);
    maintenance_count(world, swap->is_quick, 1);
    for (int i = 0; i < world->client_count * HANDS && swap->is_quick; i++) {
        const struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        world->counts->maintenance.guarded += hand->doing != IDLE && hand->server == swap->shard;
    }
}
