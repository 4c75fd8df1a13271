/* Scenes on a cluster of model servers. Servers 0 to 2 start as masters, and 3 to 5 as their
 * replicas. A replica gets its master's keys when it is promoted.
 *
 * Whenever time passes, each lock that a call holds is compared with the cluster's keys. */
#ifndef CLUSTER_H
#define CLUSTER_H

#include "tests/engine/calls.h"

enum {
    MASTERS = 3,
    SEED = 0,       /* the only host in the URL; the master of the key "b"      */
    HOME = 1,       /* the master of "k"                                        */
    TARGET = 2,     /* the master of "a"; the slot of "k" usually moves there   */
    HEIR = 4,       /* the replica of HOME                                      */
    SLOT = 7629,    /* of "k"                                                   */
};

static struct {
    struct model_cluster view;
    struct model_node nodes[WORLD_SERVERS];
    char ids[WORLD_SERVERS][41];
    struct model_slots slots[2048];
} cluster;

/* ---------------------------------------------------------------------------------------- slots */

static inline struct model_slots *range_of(const char *key)
{
    int slot = model_slot(key, strlen(key));
    struct model_slots *range = &cluster.slots[cluster.view.slot_count - 1];
    while (slot < range->first || slot > range->last) {
        range--;
    }
    return range;
}

static inline int index_of(const struct model_node *node)
{
    return (int)(node - cluster.nodes);
}

static inline int master_of(const char *key)
{
    return index_of(range_of(key)->owner);
}

/* The server that stores the key, or would store it. */
static inline struct world *at_key(const char *key)
{
    const struct model_node *importer = range_of(key)->importer;
    struct world *world = on(master_of(key));
    return importer != NULL && world_find(world, key) == NULL ? on(index_of(importer)) : world;
}

static inline struct model_slots *assign(int first, int last, int master)
{
    assert_true(cluster.view.slot_count < (int)COUNT(cluster.slots));
    struct model_slots *range = &cluster.slots[cluster.view.slot_count++];
    *range = (struct model_slots){first, last, &cluster.nodes[master], NULL};
    return range;
}

/* The key keeps its time to live, as with MIGRATE. */
static inline void carry(struct model_key *key, int from, int to)
{
    key = model_key_move(server_at(from)->model, server_at(to)->model, key);
    key->ends += key->ends != MODEL_NEVER ? server_at(to)->ahead_ms - server_at(from)->ahead_ms : 0;
}

/* Of one slot, or of all for -1. */
static inline void carry_all(int slot, int from, int to)
{
    struct model *model = server_at(from)->model;
    int64_t now = server_now_us(on(from));
    for (struct model_key *key = model_key_next(model, NULL, now), *next; key != NULL; key = next) {
        next = model_key_next(model, key, now);
        if (slot < 0 || model_slot(key->key, key->key_length) == slot) {
            carry(key, from, to);
        }
    }
}

/* The three stages in which the slot of "k" moves. */
static inline void move_begin(int to)
{
    assign(SLOT, SLOT, master_of("k"))->importer = &cluster.nodes[to];
}

static inline void move_key(const char *name)
{
    struct model_key *key = world_find(on(master_of("k")), name);
    if (key != NULL) {
        carry(key, master_of("k"), index_of(range_of("k")->importer));
    }
}

static inline void move_end(void)
{
    struct model_slots *range = range_of("k");
    carry_all(SLOT, index_of(range->owner), index_of(range->importer));
    range->owner = range->importer;
    range->importer = NULL;
}

static inline void move_slot(int to)
{
    move_begin(to);
    move_end();
}

/* `heir` gets the slots and keys of `master`, which becomes its replica. */
static inline void fail_over(int master, int heir)
{
    carry_all(-1, master, heir);
    cluster.nodes[heir].master = NULL;
    cluster.nodes[master].master = &cluster.nodes[heir];
    for (int i = 0; i < cluster.view.slot_count; i++) {
        if (cluster.slots[i].owner == &cluster.nodes[master]) {
            cluster.slots[i].owner = &cluster.nodes[heir];
        }
    }
}

/* --------------------------------------------------------------------------------------- scenes */

static inline void cluster_judge(struct world *world)
{
    for (int i = 0; i < the_crowd.call_count; i++) {
        const dlock_lock *lock = &the_crowd.calls[i].lock;
        char key[DLOCK_KEY_MAX + 1] = "";
        if (!dlock_is_acquired(lock) || dlock_is_degraded(lock)) {
            continue;
        }
        memcpy(key, record_of(lock)->_key, record_of(lock)->_key_length);
        assert_in_range(dlock_remaining_ms(lock), 0, world_lease(at_key(key), key));
        if (record_of(lock)->_options.holders == 0) {
            assert_string_equal(world_holder(world, key), dlock_owner(lock));
        }
    }
}

/* A cluster without clients. The servers after the masters and replicas have no slots. */
static inline void cluster_build(int masters, int replicas, int servers)
{
    crowd_begin(0, LATENCY)->meddled = true;   /* the crowd's own check knows one server */
    several_begin(servers);
    the_world.judge = cluster_judge;
    the_world.url = "redis+cluster://s0";
    cluster.view = (struct model_cluster){cluster.nodes, servers, cluster.slots, 0, false};
    for (int i = 0; i < servers; i++) {
        bool replica = i >= masters && i < masters + replicas;
        model_sha1(server_at(i)->name, strlen(server_at(i)->name), cluster.ids[i]);
        cluster.nodes[i] =
            (struct model_node){server_at(i)->model, server_at(i)->name, 6379, cluster.ids[i],
                                replica ? &cluster.nodes[i - masters] : NULL};
        world_switches(on(i))->cluster = &cluster.view;
        if (i < masters) {
            assign(MODEL_SLOTS * i / masters, MODEL_SLOTS * (i + 1) / masters - 1, i);
        }
    }
}

/* Returns the first factory. */
static inline dlock_factory *cluster_join(int factories)
{
    for (int i = 0; i < factories; i++) {
        join(NULL, NULL);
    }
    return the_crowd.factories[0];
}

static inline dlock_factory *cluster_begin(int factories)
{
    cluster_build(MASTERS, MASTERS, 2 * MASTERS);
    return cluster_join(factories);
}

/* For scenes that count round trips: no lock needs a confirmation. */
static inline dlock_factory *cluster_begin_without_replicas(int factories)
{
    cluster_build(MASTERS, 0, MASTERS);
    return cluster_join(factories);
}

static inline void hide_the_map(void)
{
    for (int i = 0; i < the_world.server_count; i++) {
        world_switches(on(i))->no_cluster_slots = true;
    }
}

static inline struct call *waiter_in(int factory, const dlock_options *options)
{
    int tickets = world_ticket_count(on(master_of("k")));
    struct call *call = ask_for(factory, options);
    run(2 * SETTLE);
    assert_int_equal(world_ticket_count(on(master_of("k"))), tickets + 1);
    return call;
}

/* Acquires more locks in the slot of "k" than a node has room for debts. */
static inline void hold_many(void)
{
    char key[16];
    for (int i = 0; i < 2 * DLOCK_DEBT_MAX; i++) {
        (void)snprintf(key, sizeof key, "{k}%d", i);
        crowd_take(&the_crowd, 0, key, &(dlock_options){.expiry_ms = AGES});
    }
}

static inline void release_all_as_debts(void)
{
    for (int i = 0; i < the_crowd.call_count; i++) {
        assert_true(dlock_release_start(&the_crowd.calls[i].lock, NULL, NULL));
    }
}

#endif /* CLUSTER_H */
