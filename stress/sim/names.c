/* The table from names to addresses, its cache, and the faults that change it. */
#include "stress/sim/cluster.h"
#include "stress/sim/fleet.h"
#include "stress/sim/kernel.h"
#include "stress/sim/net.h"
#include "stress/sim/server.h"
#include "stress/sim/sleeper.h"
#include "stress/sim/world.h"

#include <errno.h>
#include <string.h>

/* Sentinels tell their clients when a master moves, so its name keeps one address. */
static enum shape draw_shape(struct world *world, int pod)
{
    if (world->names.headless && pod > HOSTS) { /* a client uses only one family of a name */
        return world->names.pods[HOSTS].shape == SHAPE_FAMILIES ? SHAPE_FAMILIES : SHAPE_SINGLE;
    }
    if (world->fleet.stands && pod == HOSTS && one_in(world, 4)) {
        return SHAPE_SEVERAL;
    }
    if (world->fleet.stands && pod >= HOSTS && pod < HOSTS + SENTINELS) {
        return one_in(world, 2) ? SHAPE_FAMILIES : SHAPE_SINGLE;
    }
    if (world->fleet.stands || one_in(world, 2)) {
        return SHAPE_SINGLE;
    }
    return (enum shape)pick(world, SHAPES);
}

void names_begin(struct world *world)
{
    struct names *names = &world->names;
    *names = (struct names){.move = names->move};
    if (!names->move) {
        return;
    }

    names->headless = world->fleet.stands && one_in(world, 2);
    names->cache_us = one_in(world, 2) ? 0 : pick(world, 3 * SECOND);
    tell(world, "names are cached for %lld ms%s", (long long)(names->cache_us / MS),
         names->headless ? "; the sentinels have one name" : "");

    for (int i = 0; i < NODES; i++) {
        names->pods[i].shape = draw_shape(world, i);
        tell(world, "name %d has shape %d", i, (int)names->pods[i].shape);
    }
}

const char *names_run_id(struct world *world, const struct socket *socket)
{
    int number = socket->route.address.pod;
    struct pod *pod = &world->names.pods[number];
    (void)snprintf(pod->run_id, sizeof pod->run_id, "%04d%06d%030d", number, pod->process, 0);
    return pod->run_id;
}

/* Without its id, no client can tell that several addresses are one sentinel. */
bool names_denies_id(const struct world *world, const struct socket *socket,
                     const struct order *order)
{
    bool asks = word_is(&order->request, 0, "SENTINEL") && word_is(&order->request, 1, "MYID");
    return asks && world->clients[socket->client].no_info &&
           world->names.pods[HOSTS].shape != SHAPE_SEVERAL;
}

/* -------------------------------------------------------------------------------------- answers */

static void answer_add(struct answer *answer, struct address address, int variant)
{
    address.variant = variant;
    answer->addresses[answer->count++] = address;
}

static void answer_add_pod(struct world *world, struct answer *answer, int number)
{
    struct pod *pod = &world->names.pods[number];
    struct address address = {number, pod->generation, 0};
    if (world->now < pod->cached_until) {
        address.generation--;
    } else if (world->now < pod->missing_until) {
        return;
    }

    if (pod->shape == SHAPE_ROTATING) {
        answer_add(answer, address, pod->rotation++ % 3);
        return;
    }
    if (pod->shape == SHAPE_USELESS && !world->calm && world->strict_at > 0) {
        answer_add(answer, address, number % 2 == 0 ? VARIANT_FROZEN : VARIANT_LOADING);
    }

    answer_add(answer, address, 0);
    if (pod->shape == SHAPE_FAMILIES) {
        answer_add(answer, address, VARIANT_IPV6);
    } else if (pod->shape == SHAPE_SEVERAL) {
        answer_add(answer, address, 1);
        answer_add(answer, address, 2);
    }
}

static void answer_shuffle(struct world *world, struct answer *answer)
{
    for (int i = answer->count - 1; i > 0; i--) {
        int64_t other = pick(world, i + 1);
        struct address swapped = answer->addresses[i];
        answer->addresses[i] = answer->addresses[other];
        answer->addresses[other] = swapped;
    }
}

struct answer names_answer(struct world *world, int name)
{
    struct answer answer = {0};
    if (world->names.headless && name == HEADLESS) {
        for (int i = 0; i < SENTINELS; i++) {
            answer_add_pod(world, &answer, HOSTS + i);
        }
    } else {
        answer_add_pod(world, &answer, name);
    }

    if (world->names.pods[name].shape != SHAPE_USELESS) {
        answer_shuffle(world, &answer);
    }
    return answer;
}

static bool answer_has(const struct answer *answer, struct address address)
{
    for (int i = 0; i < answer->count; i++) {
        if (memcmp(&answer->addresses[i], &address, sizeof address) == 0) {
            return true;
        }
    }
    return false;
}

void names_note_answer(struct client *client, int name, const struct answer *answer, int64_t at)
{
    struct world *world = client->world;
    client->knowledge.found_at[name] = answer->count > 0 ? at : NEVER;
    for (int i = 0; i < answer->count; i++) {
        const struct address *address = &answer->addresses[i];
        client->knowledge.answered_at[address->pod][address->generation % 2] = at;
    }

    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->open && socket->client == client->number &&
            answer_has(answer, socket->route.address)) {
            socket->route.vouched_at = least(socket->route.vouched_at, at);
        }
    }
}

/* ---------------------------------------------------------------------------------- connections */

static int server_of(const struct world *world, int pod)
{
    if (world->fleet.stands) {
        return pod >= HOSTS && pod < HOSTS + SENTINELS ? SENTINEL + pod - HOSTS : 0;
    }
    return world->cluster.stands ? pod % SHARDS : pod;
}

/* Sentinels and a cluster's nodes also lead to other servers. */
static void hinder_pod(struct world *world, int client, int pod, int64_t until)
{
    bool leads_on = world->fleet.stands || world->cluster.stands;
    hinder(world, client, leads_on ? ALL : pod, until);
}

/* No client can tell a cached answer from a true one. So the squatter does not appear while the
 * address is cached, nor to a client that has just been given it, or that could not run since. */
static bool is_fresh(const struct client *client, struct address address)
{
    int64_t answered_at = client->knowledge.answered_at[address.pod][address.generation % 2];
    int64_t absent_until = most(client->stopped_until, client->dawdles_until);
    return client->world->now < most(answered_at, absent_until) + FRESH_US;
}

static bool is_squatted(const struct client *client, struct address address)
{
    const struct world *world = client->world;
    const struct pod *pod = &world->names.pods[address.pod];
    if (world->fleet.stands && address.pod == FOREIGN_MASTER) {
        return true;
    }
    return address.generation < pod->generation && pod->remains == REMAINS_SQUATTER &&
           !world->calm && world->now >= pod->cached_until && !is_fresh(client, address);
}

static bool leads_to_pod(const struct world *world, struct address address)
{
    const struct pod *pod = &world->names.pods[address.pod];
    bool is_foreign = world->fleet.stands && address.pod == FOREIGN_MASTER;
    bool is_alive = address.generation == pod->generation || pod->remains == REMAINS_SERVER;
    return is_alive && !is_foreign && address.variant < VARIANT_FROZEN;
}

static int connect_to_pod(struct client *client, struct address address, bool counts)
{
    const struct world *world = client->world;
    if (world->fleet.stands) {
        return fleet_connect(client, address.pod);
    }
    if (world->cluster.stands) {
        return cluster_connect(client, address.pod, counts);
    }
    return net_connect(client, address.pod, counts);
}

static int connect_elsewhere(struct client *client, struct address address)
{
    struct world *world = client->world;
    int number = net_connect(client, server_of(world, address.pod), false);
    if (number < 0) {
        return number;
    }

    struct socket *socket = &world->sockets[number];
    bool is_current = address.generation == world->names.pods[address.pod].generation;
    bool is_useless = is_current && address.variant >= VARIANT_FROZEN && !world->calm;
    socket->route.is_squatted = is_useless || is_squatted(client, address);
    socket->served = socket->route.is_squatted;
    socket->connect_errno = socket->served ? 0 : ECONNREFUSED;
    socket->model.machine = MODEL_STRANGER;
    socket->discredited = true;

    /* A frozen address costs a time-out, and each failure costs a pause. */
    hinder_pod(world, client->number, address.pod, world->now + (is_useless ? 3 : 1) * SECOND);
    return number;
}

int names_connect(struct client *client, struct address address, bool counts)
{
    int number = leads_to_pod(client->world, address) ? connect_to_pod(client, address, counts)
                                                      : connect_elsewhere(client, address);
    if (number < 0) {
        return number;
    }

    struct world *world = client->world;
    struct socket *socket = &world->sockets[number];
    int name = world->names.headless && socket->server >= SENTINEL ? HEADLESS : address.pod;
    socket->route.address = address;
    socket->route.vouched_at = client->knowledge.found_at[name];
    if (address.generation > 0 || world->names.pods[address.pod].shape == SHAPE_ROTATING) {
        client->knowledge.moved_at = world->now;
    }
    return number;
}

/* --------------------------------------------------------------------------------------- faults */

static int draw_pod(struct world *world)
{
    if (world->fleet.stands) {
        return HOSTS + (int)pick(world, SENTINELS);
    }
    return (int)pick(world, world->cluster.stands ? NODES : world->server_count);
}

/* The new process has the data of the old one, and a new run id. */
static void replace_process(struct world *world, int pod)
{
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->served && socket->route.address.pod == pod) {
            net_hang_up(world, socket, one_in(world, 2));
        }
    }

    world->names.pods[pod].process++;
    for (int i = 0; i < world->client_count; i++) {
        world->clients[i].knowledge.has_run_id[pod] = false;
    }

    if (world->quorum.need > 0) {
        server_reboot(world, &world->servers[pod], 0);
    }
}

void names_strike(struct world *world, int fault)
{
    int number = draw_pod(world);
    struct pod *pod = &world->names.pods[number];
    if (world->now < pod->missing_until) {
        return;
    }

    int64_t missing_us = pick(world, one_in(world, 2) ? 20 * SECOND : SECOND);
    pod->generation++;
    pod->cached_until = least(world->calm_at, world->now + pick(world, world->names.cache_us));
    pod->missing_until = pod->cached_until;
    if (fault == FAULT_NAME_MOVES) {
        tell(world, "fault: name %d moves, and its old address stays up", number);
        pod->remains = REMAINS_SERVER;
        return;
    }

    pod->missing_until = least(world->calm_at, pod->cached_until + missing_us);
    pod->remains = fault == FAULT_ADDRESS_REUSED ? REMAINS_SQUATTER : REMAINS_NOTHING;
    tell(world, "fault: pod %d is replaced%s; cached until %lld ms, missing until %lld ms", number,
         pod->remains == REMAINS_SQUATTER ? " and its address reused" : "",
         (long long)(pod->cached_until / MS), (long long)(pod->missing_until / MS));
    replace_process(world, number);
    hinder_pod(world, ALL, number, pod->missing_until + SECOND);
}
