/* Makes a model a node of a cluster. test_model.c compares it with real nodes. */
#ifndef MODEL_CLUSTER_H
#define MODEL_CLUSTER_H

#include "tests/harness/model/parts/commands_keys.h"
#include "tests/harness/model/parts/commands_scripts.h"

int model_slot(const void *key, size_t length)
{
    const unsigned char *at = (const unsigned char *)key;
    const unsigned char *end = at + length;
    const unsigned char *open = memchr(at, '{', length);
    const unsigned char *close = open != NULL ? memchr(open, '}', (size_t)(end - open)) : NULL;
    unsigned crc = 0;
    if (close != NULL && close > open + 1) {
        at = open + 1;
        end = close;
    }
    for (; at < end; at++) {
        crc ^= (unsigned)*at << 8;
        for (int bit = 0; bit < 8; bit++) {
            crc = (crc & 0x8000) != 0 ? (crc << 1) ^ 0x1021 : crc << 1;
        }
    }
    return (int)(crc % MODEL_SLOTS);
}

static struct model_slots range_of(const struct model_cluster *cluster, int slot)
{
    for (int i = cluster->slot_count - 1; i >= 0; i--) {
        if (cluster->slots[i].first <= slot && slot <= cluster->slots[i].last) {
            return cluster->slots[i];
        }
    }
    return (struct model_slots){slot, slot, NULL, NULL};
}

/* -------------------------------------------------------------------------------------- routing */

struct route {
    enum { HERE, MOVED, ASK, TRYAGAIN, CROSSSLOT, NOT_SERVED, CLUSTER_DOWN } verdict;
    int slot;
    const struct model_node *to;
};

/* Returns the number of keys in a command, and the position of the first. */
static int keys_of(const struct call *call, int *first)
{
    void (*run)(struct call *) = call->command->run;
    long long count = 0;
    *first = run == run_eval ? 3 : 1;
    if (run == run_eval) {
        (void)integer_of(call->argv[2], call->lengths[2], &count);
        return count > 0 && count <= call->argc - 3 ? (int)count : 0;
    }
    if (run == run_del || run == run_exists) {
        return call->argc - 1;
    }
    return (call->command->flags & KEYED) != 0;
}

/* A real node checks each command of a script, too. So in a slot that migrates, a script cannot
 * use a key again after it has deleted it. */
static struct route route_of(struct call *call)
{
    const struct model_cluster *cluster = call->model->switches.cluster;
    int first = 0;
    int count = cluster != NULL ? keys_of(call, &first) : 0;
    int missing = 0;
    bool several = false;
    if (count == 0) {
        return (struct route){HERE, 0, NULL};
    }
    int slot = model_slot(call->argv[first], call->lengths[first]);
    struct model_slots range = range_of(cluster, slot);
    if (range.owner == NULL) {
        return (struct route){NOT_SERVED, slot, NULL};
    }
    for (int i = first; i < first + count; i++) {
        if (i > first && model_slot(call->argv[i], call->lengths[i]) != slot) {
            return (struct route){CROSSSLOT, slot, NULL};
        }
        several = several || !same_bytes(call->argv[i], call->lengths[i], call->argv[first],
                                         call->lengths[first]);
        missing += range.importer != NULL && key_at(call, i) == NULL;
    }
    struct route route = {MOVED, slot, range.owner};
    if (cluster->down) {
        route.verdict = CLUSTER_DOWN;
    } else if (range.owner->model == call->model) {
        route.verdict = missing == 0 ? HERE : missing < count ? TRYAGAIN : ASK;
        route.to = range.importer;
    } else if (range.importer != NULL && range.importer->model == call->model &&
               call->client->asking) {
        route.verdict = several && missing > 0 ? TRYAGAIN : HERE;
    }
    return route;
}

static void put_route(struct call *call, struct route route)
{
    static const char *const texts[] = {
        [MOVED] = "MOVED",
        [ASK] = "ASK",
        [TRYAGAIN] = "TRYAGAIN Multiple keys request during rehashing of slot",
        [CROSSSLOT] = "CROSSSLOT Keys in request don't hash to the same slot",
        [NOT_SERVED] = "CLUSTERDOWN Hash slot not served",
        [CLUSTER_DOWN] = "CLUSTERDOWN The cluster is down"};
    if (route.verdict == MOVED || route.verdict == ASK) {
        put_error(call, "%s %d %s:%d", texts[route.verdict], route.slot,
                  route.to->host != NULL ? route.to->host : "", route.to->port);
    } else {
        put_error(call, "%s", texts[route.verdict]);
    }
}

/* ------------------------------------------------------------------------------------- commands */

/* If it is not, the error is the reply. */
static bool is_node(struct call *call)
{
    if (call->model->switches.cluster == NULL) {
        put_error(call, "ERR This instance has cluster support disabled");
    }
    return call->model->switches.cluster != NULL;
}

static void run_asking(struct call *call)
{
    if (is_node(call)) {
        call->client->asking = true;
        put_status(call, "OK");
    }
}

static void run_keyslot(struct call *call)
{
    if (is_node(call)) {
        put_number(call->out, ':', model_slot(call->argv[2], call->lengths[2]));
    }
}

static void put_node(struct model_reply *out, const struct model_node *node)
{
    put_number(out, '*', 4);
    if (node->host != NULL) {
        put_text(out, node->host);
    } else {
        put_null(out);
    }
    put_number(out, ':', node->port);
    put_text(out, node->id);
    put_number(out, '*', 0);
}

static bool is_listed_replica(const struct call *call, int node, const struct model_node *owner)
{
    const struct model_switches *switches = &call->model->switches;
    const struct model_link *links = switches->links;
    const bool is_omitted = links != NULL && (links[node].failed || links[node].is_young);
    return switches->cluster->nodes[node].master == owner && !is_omitted;
}

static void put_range(struct call *call, int first, int last, const struct model_node *owner)
{
    const struct model_cluster *cluster = call->model->switches.cluster;
    int replicas = 0;
    for (int i = 0; i < cluster->node_count; i++) {
        replicas += is_listed_replica(call, i, owner);
    }
    put_number(call->out, '*', 3 + replicas);
    put_number(call->out, ':', first);
    put_number(call->out, ':', last);
    put_node(call->out, owner);
    for (int i = 0; i < cluster->node_count; i++) {
        if (is_listed_replica(call, i, owner)) {
            put_node(call->out, &cluster->nodes[i]);
        }
    }
}

/* Returns the next slot with another owner, or MODEL_SLOTS. That is at the edge of a range. */
static int owner_changes_at(const struct model_cluster *cluster, int slot)
{
    const struct model_node *owner = range_of(cluster, slot).owner;
    int next = MODEL_SLOTS;
    for (int i = 0; i < 2 * cluster->slot_count; i++) {
        int edge = i % 2 == 0 ? cluster->slots[i / 2].first : cluster->slots[i / 2].last + 1;
        if (edge > slot && edge < next && range_of(cluster, edge).owner != owner) {
            next = edge;
        }
    }
    return next;
}

static void run_slots(struct call *call)
{
    const struct model_cluster *cluster = call->model->switches.cluster;
    int count = 0;
    if (!is_node(call)) {
        return;
    }
    for (int slot = 0; slot < MODEL_SLOTS; slot = owner_changes_at(cluster, slot)) {
        count += range_of(cluster, slot).owner != NULL;
    }
    put_number(call->out, '*', count);
    for (int slot = 0, next; slot < MODEL_SLOTS; slot = next) {
        const struct model_node *owner = range_of(cluster, slot).owner;
        next = owner_changes_at(cluster, slot);
        if (owner != NULL) {
            put_range(call, slot, next - 1, owner);
        }
    }
}

static void put_slots_of(struct call *call, const struct model_node *node)
{
    const struct model_cluster *cluster = call->model->switches.cluster;
    for (int slot = 0, next; slot < MODEL_SLOTS; slot = next) {
        next = owner_changes_at(cluster, slot);
        if (range_of(cluster, slot).owner != node) {
            continue;
        }
        put_format(call->out, " %d", slot);
        if (next - 1 > slot) {
            put_format(call->out, "-%d", next - 1);
        }
    }
}

/* Every epoch is 0, and slots that migrate are not marked. */
static void put_node_line(struct call *call, const struct model_node *node,
                          const struct model_link *link)
{
    const bool is_myself = node->model == call->model;
    const char *suspicion = link->suspected ? ",fail?" : "";
    put_format(call->out, "%s %s:%d@%d %s%s%s %s %lld %lld 0 %s", node->id,
               node->host != NULL ? node->host : "", node->port, node->port + 10000,
               is_myself ? "myself," : "", node->master != NULL ? "slave" : "master",
               link->failed ? ",fail" : suspicion, node->master != NULL ? node->master->id : "-",
               is_myself ? 0 : (long long)link->ping_sent_ms, (long long)link->pong_received_ms,
               link->disconnected && !is_myself ? "disconnected" : "connected");
    put_slots_of(call, node);
    put(call->out, "\n", 1);
}

static void run_nodes(struct call *call)
{
    const struct model_cluster *cluster = call->model->switches.cluster;
    const size_t start = call->out->length;
    if (!is_node(call)) {
        return;
    }
    for (int i = 0; i < cluster->node_count; i++) {
        put_node_line(call, &cluster->nodes[i], &call->model->switches.links[i]);
    }
    put_as_bulk(call->out, start);
}

#endif /* MODEL_CLUSTER_H */
