/* The four set-ups, each with one factory, for tests that restart their servers. */
#ifndef RENEWAL_SETUPS_H
#define RENEWAL_SETUPS_H

#include "tests/engine/cluster/cluster.h"
#include "tests/engine/quorum/quorum.h"

enum { SECOND = 1000, MINUTE = 60 * SECOND };

static inline void single_build(void)
{
    quorum_begin(".", 1);
}

static inline void sentinels_build(void)
{
    static const struct model_master master = {"led", "s0", 6379, 0};
    quorum_begin("....", 0);
    world_switches(on(0))->watched = true;
    for (int i = 1; i < the_world.server_count; i++) {
        server_at(i)->sentinel = true;
        world_switches(on(i))->master = &master;
    }
    join("redis+sentinel://s1:6379,s2:6379,s3:6379/led", NULL);
}

static inline void masters_build(void)
{
    cluster_begin(1);
}

static inline void quorum_build(void)
{
    quorum_begin("...", 0);
    join(NULL, &(dlock_config){.abstain_ms = DLOCK_NO_ABSTAIN});
}

struct setup {
    void (*build)(void);
    const char *dies;      /* for strike(): the servers that "k" depends on */
    const char *returns;
};

static const struct setup single = {single_build, "k", "y"};
static const struct setup sentinels = {sentinels_build, "k...", "y..."};
static const struct setup masters = {masters_build, ".k....", ".y...."};
static const struct setup quorum = {quorum_build, ".kk", ".yy"};

#endif /* RENEWAL_SETUPS_H */
