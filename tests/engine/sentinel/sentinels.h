/* A scripted world with three sentinels and two hosts, which have the same data. */
#ifndef ENGINE_SENTINELS_H
#define ENGINE_SENTINELS_H

#include "tests/engine/crowd.h"
#include "tests/harness/scripted/scripted.h"

enum { LATENCY = 3, HOSTS = 2, SENTINELS = 3, PORT = 6379 };

static const dlock_options try_once = {.expiry_ms = 10000};
static const dlock_options waits = {.expiry_ms = 60000, .wait_ms = 60000};

static struct model_master masters[SENTINELS];   /* as each sentinel knows it */

static inline struct fake_address *sentinel(int i)
{
    return &the_world.addresses[HOSTS + i];
}

/* From now on this sentinel names this host. */
static inline void names(int i, int host, int epoch)
{
    masters[i] = (struct model_master){"led", the_world.addresses[host].name, PORT, epoch};
}

/* From now on that host is the master. */
static inline void move_to(struct world *world, int host)
{
    for (int i = 0; i < SENTINELS; i++) {
        names(i, host, masters[i].epoch + 1);
    }
    world->addresses[1 - host].now_errno = ECONNREFUSED;
    world->addresses[host].now_errno = 0;
}

static inline struct crowd *begin(void)
{
    static const char *const hosts[] = {"host0", "host1", "s0", "s1", "s2"};
    struct crowd *crowd = crowd_begin(0, LATENCY);
    struct world *world = crowd->world;
    world->url = "redis+sentinel://s0,s1,s2/led";
    world_switches(world)->watched = true;
    world->address_count = HOSTS + SENTINELS;
    for (int i = 0; i < HOSTS + SENTINELS; i++) {
        world->addresses[i].name = hosts[i];
        world->addresses[i].sentinel = i >= HOSTS;
    }
    for (int i = 0; i < SENTINELS; i++) {
        names(i, 0, 0);
        sentinel(i)->model = model_open(world->lua, server_deliver, world);
        model_switches(sentinel(i)->model)->master = &masters[i];
    }
    crowd_join(crowd, &fake_kernel, NULL);
    return crowd;
}

#endif /* ENGINE_SENTINELS_H */
