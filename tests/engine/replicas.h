/* Scenes with one master, whose replicas a test can add, silence and remove. */
#ifndef ENGINE_REPLICAS_H
#define ENGINE_REPLICAS_H

#include "tests/engine/calls.h"

enum { WAIT = DLOCKI_COMMAND_WAIT, COUNTS = REQUEST_COUNT_REPLICAS, OFFSET = 900000 };

#define PLAIN "redis://model"

static struct model_replica replicas[2];
static struct model_replication replication;

/* INFO lists that many healthy replicas, and WAIT reports those that confirm. */
static inline void replicas_set(int listed, int confirming)
{
    for (size_t i = 0; i < COUNT(replicas); i++) {
        replicas[i] = (struct model_replica){.port = 6379, .offset = OFFSET};
    }
    replication = (struct model_replication){replicas, listed, OFFSET};
    world_switches(&the_world)->replication = &replication;
    world_switches(&the_world)->replicas = confirming;
}

/* A new scene, whose factory has not connected yet. */
static inline dlock_factory *master_begin(const char *url, int listed)
{
    crowd_begin(0, LATENCY);
    replicas_set(listed, listed);
    return join(url, NULL);
}

/* The same, but the factory has counted the replicas, and the log is empty. */
static inline dlock_factory *master_begin_counted(const char *url, int listed)
{
    dlock_factory *factory = master_begin(url, listed);
    works_again(factory, "warm");
    run(SETTLE);
    the_world.log_count = 0;
    return factory;
}

#endif /* ENGINE_REPLICAS_H */
