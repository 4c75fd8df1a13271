/* The table from names to addresses, its cache, and the faults that change it. */
#include "stress/sim/world/cluster.h"
#include "stress/sim/world/fleet.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/server.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/faults/restarts.h"
#include "stress/sim/world/world.h"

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
    if (!world->fleet.stands && world->pace_us[FAULT_SLOW_LOGIN] > 0 && one_in(world, 2)) {
        return SHAPE_SEVERAL;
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
    wrong_answers_begin(world);
}

const char *names_pod_id(struct world *world, int number)
{
    struct pod *pod = &world->names.pods[number];
    (void)snprintf(pod->run_id, sizeof pod->run_id, "%04d%06d%030d", number, pod->process, 0);
    return pod->run_id;
}

const char *names_run_id(struct world *world, const struct socket *socket)
{
    return names_pod_id(world, socket->route.address.pod);
}

/* Without its id, no client can tell that several addresses are one sentinel. */
bool names_denies_id(const struct world *world, const struct socket *socket,
                     const struct order *order)
{
    bool asks = word_is(&order->request, 0, "SENTINEL") && word_is(&order->request, 1, "MYID");
    return asks && socket->no_info && world->names.pods[HOSTS].shape != SHAPE_SEVERAL;
}

/* -------------------------------------------------------------------------------------- answers */

static void answer_add(struct answer *answer, struct address address, int variant)
{
    address.variant = variant;
    /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): sentinels have one address each */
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

static bool is_outdated(const struct client *client, int name, struct address address)
{
    const struct answer *answer = &client->knowledge.answers[name];
    bool is_under_way = answer->count > 0 && client->knowledge.found_at[name] > client->world->now;
    return is_under_way && !answer_has(answer, address);
}

void names_note_answer(struct client *client, int name, const struct answer *answer, int64_t at)
{
    struct world *world = client->world;
    client->knowledge.found_at[name] = answer->count > 0 ? at : NEVER;
    client->knowledge.answers[name] = *answer;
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
    hinder_dial(world, client, leads_on ? ALL : pod, until);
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

static bool leads_to_replica(const struct world *world, struct address address)
{
    const struct pod *pod = &world->names.pods[address.pod];
    bool is_left = address.generation < pod->generation && pod->remains == REMAINS_REPLICA;
    bool is_old_master =
        (is_left || world->now < pod->replica_until) && address.variant < VARIANT_FROZEN;
    return (is_old_master || address.variant == VARIANT_REPLICA) && !world->calm;
}

static bool leads_to_pod(const struct world *world, struct address address)
{
    const struct pod *pod = &world->names.pods[address.pod];
    bool is_foreign = world->fleet.stands && address.pod == FOREIGN_MASTER;
    bool is_alive = address.generation == pod->generation || pod->remains == REMAINS_SERVER;
    return is_alive && !is_foreign && address.variant < VARIANT_FROZEN &&
           !leads_to_replica(world, address);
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

/* Does the address accept connections, and then turn out to be of no use? */
static bool is_useless(const struct world *world, struct address address)
{
    bool is_current = address.generation == world->names.pods[address.pod].generation;
    bool is_pod = address.variant == VARIANT_FROZEN || address.variant == VARIANT_LOADING;
    return ((is_pod && is_current) || address.variant >= VARIANT_MUTE) && !world->calm;
}

/* Has a command connection outlasted its grace? Its acquires then wait for the scout. */
static bool has_unlisted_connection(const struct client *client, int pod)
{
    const struct world *world = client->world;
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        const struct route *route = &socket->route;
        bool is_ours = socket->open && socket->client == client->number &&
                       route->role == ROLE_COMMANDS && route->address.pod == pod;
        if (is_ours && route->unlisted_at != 0 && route->unlisted_at <= world->now) {
            return true;
        }
    }
    return false;
}

/* A frozen address costs a time-out, and each failure costs a pause. */
static void hinder_elsewhere(struct client *client, struct address address, enum role role)
{
    struct world *world = client->world;
    bool is_silent = address.variant == VARIANT_SILENT && !world->calm;
    int64_t until = world->now + (is_silent || is_useless(world, address) ? 3 : 1) * SECOND;
    if (role != ROLE_SCOUT) {
        hinder_pod(world, client->number, address.pod, until);
        client->knowledge.misled_until = most(client->knowledge.misled_until, until);
    } else if (has_unlisted_connection(client, address.pod)) {
        client->knowledge.unproven_until = most(client->knowledge.unproven_until, until);
    }
}

static int connect_elsewhere(struct client *client, struct address address, enum role role)
{
    struct world *world = client->world;
    int number = net_connect(client, server_of(world, address.pod), false);
    if (number < 0) {
        return number;
    }

    struct socket *socket = &world->sockets[number];
    struct route *route = &socket->route;
    bool is_silent = address.variant == VARIANT_SILENT && !world->calm;
    bool may_be_squatted = address.variant < VARIANT_REFUSING && is_squatted(client, address);
    route->is_replica = leads_to_replica(world, address);
    route->is_squatted = route->is_replica || is_useless(world, address) || may_be_squatted;
    socket->served = route->is_squatted;
    socket->connect_errno = socket->served ? 0 : ECONNREFUSED;
    socket->connects_at += is_silent ? 60 * SECOND : 0;
    socket->model.machine = MODEL_STRANGER;
    socket->discredited = true;

    hinder_elsewhere(client, address, role);
    return number;
}

static void route_begin(struct client *client, struct socket *socket, struct address address,
                        enum role role)
{
    const struct world *world = client->world;
    int name = world->names.headless && socket->server >= SENTINEL ? HEADLESS : address.pod;
    socket->route.address = address;
    socket->route.role = role;
    if (world->fleet.stands && address.pod == FOREIGN_MASTER) {
        client->works_since[0] = 0;   /* a majority of foreign sentinels looks like a failover */
    }
    socket->route.vouched_at = client->knowledge.found_at[name];
    socket->route.is_outdated = is_outdated(client, name, address);
    socket->route.follows_failure = world->now < client->knowledge.misled_until;

    bool has_moved =
        address.generation > 0 || world->names.pods[address.pod].shape == SHAPE_ROTATING;
    if (has_moved && role != ROLE_SCOUT) {
        client->knowledge.moved_at = world->now;
    }
}

int names_connect(struct client *client, struct address address, bool counts, enum role role)
{
    struct world *world = client->world;
    bool is_ours = leads_to_pod(world, address);
    int number = is_ours ? connect_to_pod(client, address, counts)
                         : connect_elsewhere(client, address, role);
    if (number < 0) {
        return number;
    }

    struct socket *socket = &world->sockets[number];
    route_begin(client, socket, address, role);
    if (is_ours && world->has_tls) {
        outages_apply(world, socket);   /* the login follows the handshake */
    } else if (is_ours) {
        slow_login_apply(world, socket);
    }
    return number;
}

void names_resume(struct client *client, struct socket *socket)
{
    const struct route old = socket->route;
    if (old.is_squatted) {
        hinder_elsewhere(client, old.address, old.role);
    } else if (socket->server >= SENTINEL) {
        pause_for_vote(client, socket);
    }

    socket->route = (struct route){.is_squatted = old.is_squatted, .is_replica = old.is_replica};
    route_begin(client, socket, old.address, old.role);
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

    hinder(world, ALL, server_of(world, pod), world->now); /* even a client without a connection */
    world->names.pods[pod].process++;

    if (world->quorum.need > 0) {
        server_reboot(world, &world->servers[pod], 0);
    } else if (!world->fleet.stands) {
        process_start(world, &world->servers[server_of(world, pod)], pod, world->now);
    }
}

/* The master crashes, and a replica with all the data takes over. The old master is back at once,
 * as a replica without data. The name, or a proxy at its address, follows later. */
static void return_as_replica(struct world *world, int number)
{
    struct pod *pod = &world->names.pods[number];
    int64_t span = pick(world, one_in(world, 2) ? 20 * SECOND : SECOND);
    int64_t follows_at = least(world->calm_at, world->now + span);
    bool has_proxy = one_in(world, 2);
    tell(world, "fault: server %d returns as an empty replica; its %s follows at %lld ms", number,
         has_proxy ? "proxy" : "name", (long long)(follows_at / MS));

    if (has_proxy) {
        pod->replica_until = follows_at;
    } else {
        pod->generation++;
        pod->remains = REMAINS_REPLICA;
        pod->cached_until = follows_at;
        pod->missing_until = follows_at;
    }

    replace_process(world, number);
    model_forget_scripts(world->servers[number].model);
    reign_begin(world, &world->servers[number]);
}

static void graces_begin(struct world *world, int pod)
{
    for (int i = 0; i < world->socket_count; i++) {
        struct route *route = &world->sockets[i].route;
        if (world->sockets[i].open && route->address.pod == pod && route->unlisted_at == 0) {
            route->unlisted_at = world->now + GRACE_US;
        }
    }
}

static void move_name(struct world *world, int number, int fault)
{
    struct pod *pod = &world->names.pods[number];
    int64_t missing_us = pick(world, one_in(world, 2) ? 20 * SECOND : SECOND);
    pod->generation++;
    pod->cached_until = least(world->calm_at, world->now + pick(world, world->names.cache_us));
    pod->missing_until = pod->cached_until;
    if (fault == FAULT_NAME_MOVES) {
        graces_begin(world, number);
        pod->remains = REMAINS_SERVER;
        pod->apart_from = one_in(world, 3) ? pod->apart_from : pod->generation;
        tell(world, "fault: name %d moves%s, and its old address stays up", number,
             pod->apart_from == pod->generation ? "" : " within one server");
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

void names_strike(struct world *world, int fault)
{
    int number = draw_pod(world);
    bool is_changing = world->now < world->names.pods[number].missing_until;
    if (fault == FAULT_WRONG_ANSWER) {
        wrong_answers_strike(world);
    } else if (fault == FAULT_SLOW_LOGIN) {
        slow_login_strike(world, number);
    } else if (fault == FAULT_EMPTY_REPLICA && !is_changing) {
        return_as_replica(world, number);
    } else if (!is_changing) {
        move_name(world, number, fault);
    }
}
