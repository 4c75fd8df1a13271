/* Time, chance, and the life from its beginning to its end. */
#include "stress/sim/clients/client.h"
#include "stress/sim/world/cluster.h"
#include "stress/sim/world/fleet.h"
#include "stress/sim/clients/jobs.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/split.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/faults/nemesis.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/server.h"
#include "stress/sim/faults/passwords.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/clients/default_leases.h"
#include "stress/sim/checks/confirmation.h"
#include "stress/sim/faults/one_fault.h"
#include "stress/sim/world/electors.h"
#include "stress/sim/faults/restarts.h"
#include "stress/sim/world/world.h"
#include "tests/harness/random.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum {
    STEPS_MAX = 400000,
    WORK_STEP_US = 500,   /* a waiter that polls five servers every 20 ms takes a step in 2 ms */
    HOLDS_MAX = 8   /* leases, for which a lock is held at most */
};

/* --------------------------------------------------------------------------------------- chance */

int64_t pick(struct world *world, int64_t most)
{
    return most > 1 ? (int64_t)(random_next(&world->chance) % (uint64_t)most) : 0;
}

bool one_in(struct world *world, int64_t most)
{
    return pick(world, most) == 0;
}

int64_t between(struct world *world, int64_t least, int64_t most)
{
    return least + pick(world, most - least + 1);
}

/* ---------------------------------------------------------------------------------------- words */

/* FNV-1a, of everything that servers answer, and when. */
void digest(struct world *world, const void *bytes, size_t count)
{
    const unsigned char *at = (const unsigned char *)bytes;
    for (size_t i = 0; i < count; i++) {
        world->digest = (world->digest ^ at[i]) * UINT64_C(0x100000001b3);
    }
}

static void tell_line(struct world *world, const char *format, va_list arguments)
{
    char line[LINE_LENGTH];
    (void)vsnprintf(line, sizeof line, format, arguments);
    (void)fprintf(world->trace, "%4lld.%06lld  %s\n", (long long)(world->now / SECOND),
                  (long long)(world->now % SECOND), line);
}

void tell(struct world *world, const char *format, ...)
{
    if (world->trace != NULL) {
        va_list arguments;
        va_start(arguments, format);
        tell_line(world, format, arguments);
        va_end(arguments);
    }
}

void find(struct world *world, const char *format, ...)
{
    if (!world->broken) {
        va_list arguments;
        va_start(arguments, format);
        (void)vsnprintf(world->finding, sizeof world->finding, format, arguments);
        va_end(arguments);
        world->broken = true;
        tell(world, "BROKEN: %s", world->finding);
    }
}

/* ---------------------------------------------------------------------------------------- lives */

/* A lease of this life lasts about so long: from what a program can hardly use to half a minute. */
static int draw_scale_ms(struct world *world)
{
    static const int scales[] = {30, 100, 300, 1000, 3000, 10000, 20000};
    bool has_long_faults =
        world->service.stands || world->one_fault.stands || world->restarts.stand;
    int first = has_long_faults ? 3 : 0;   /* short leases would take too many steps */
    return scales[between(world, first, sizeof scales / sizeof scales[0] - 1)];
}

/* Clocks may run apart by 1 %: half of it is a client's, half a server's. */
static int32_t draw_drift_ppm(struct world *world)
{
    return world->pace_us[FAULT_DRIFT] != 0 ? (int32_t)between(world, -4900, 4900) : 0;
}

static void draw_permits(struct world *world)
{
    world->permits = one_in(world, 3) ? DLOCK_SHARED : (int)between(world, 2, 4);
    world->writers = (int)between(world, 2, 12);
}

static void draw_setup(struct world *world, enum kind kind)
{
    bool led = kind == KIND_SENTINELS || (kind == KIND_SHARED && one_in(world, 4));
    memset(&world->fleet, 0, sizeof world->fleet);
    world->fleet.stands = led;
    world->cluster = (struct cluster){.stands = kind == KIND_CLUSTER};
    world->service = (struct service){.stands = kind == KIND_SERVICE};
    world->quorum = (struct quorum){.need = kind == KIND_QUORUM_5   ? 3
                                            : kind == KIND_QUORUM_3 ? 2
                                                                    : 0};
    world->client_count = (int)between(world, 2, CLIENTS);
    world->factory_count =
        kind == KIND_PLAIN && one_in(world, 3) ? (int)between(world, 2, FACTORIES) : 1;
    world->server_count = kind == KIND_CLUSTER     ? SHARDS
                          : world->quorum.need > 0 ? 2 * world->quorum.need - 1
                                                   : world->factory_count;
    world->machine_count = led ? MACHINES : world->server_count;
    world->lock_count = one_in(world, 2) ? 1 : (int)between(world, 2, LOCKS);
    world->permits = 0;
    bool may_share = kind == KIND_CLUSTER || kind == KIND_SERVICE;
    if (kind == KIND_SHARED || (may_share && one_in(world, 3))) {
        draw_permits(world);
    } else if (world->quorum.need > 0 && one_in(world, 3)) {
        world->permits = world->writers = 1; /* only margins, labels and several keys */
    }
}

/* All clients want one key, on one server, with Sentinel, in a cluster or in a quorum. */
static void draw_hot_setup(struct world *world)
{
    static const enum kind setups[] = {KIND_PLAIN, KIND_SENTINELS, KIND_CLUSTER};
    enum kind setup = world->seed % 7 == 1   ? KIND_QUORUM_3
                      : world->seed % 7 == 4 ? KIND_QUORUM_5
                                             : setups[world->seed % 3];
    draw_setup(world, setup);

    world->client_count = CLIENTS;
    world->lock_count = 1;
    if (world->factory_count > 1) {
        world->factory_count = world->server_count = world->machine_count = 1;
    }

    static const int permits[] = {0, 0, 0, 2, 3, DLOCK_SHARED};
    world->permits = permits[pick(world, sizeof permits / sizeof *permits)];
    world->permits = world->quorum.need > 0 ? 0 : world->permits;
    world->writers = world->permits == DLOCK_SHARED ? 2 : 12;
}

/* A plain URL for every fifth seed, a fleet for the other odd ones, and else a cluster. A third of
 * each have shared locks. */
static void draw_one_fault_setup(struct world *world)
{
    const enum kind with_electors = world->seed % 2 == 1 ? KIND_SENTINELS : KIND_CLUSTER;
    world->managed.stands = world->seed % 5 == 0;
    draw_setup(world, world->managed.stands ? KIND_PLAIN : with_electors);
    if (world->managed.stands) {
        world->factory_count = world->server_count = 1;
    }

    if (world->cluster.stands) {
        world->machine_count = OLD_MASTER + 1;
        world->cluster.is_young = one_in(world, 4);
    } else if (one_in(world, 3)) {
        draw_permits(world);
    }
}

/* One server, a fleet or a cluster. Two in three of these lives have only one fault. */
static void draw_restarts_setup(struct world *world)
{
    static const enum kind setups[SETUPS] = {KIND_PLAIN, KIND_SENTINELS, KIND_CLUSTER};
    const enum kind setup = setups[pick(world, SETUPS)];
    world->one_fault.stands = !one_in(world, 3);
    draw_setup(world, setup);

    if (setup == KIND_PLAIN) {
        world->factory_count = world->server_count = world->machine_count = 1;
    }
    if (setup != KIND_CLUSTER && one_in(world, 3)) {
        draw_permits(world);
    }
    if (has_long_line(world)) {
        world->lock_count = 1;
    }
}

/* Returns the usual lease in ms. */
static int draw_times(struct world *world)
{
    int scale_ms = draw_scale_ms(world);
    int64_t longest_us = LONGEST * scale_ms * MS;

    world->calm_at = most(2 * SECOND, scale_ms * MS * between(world, 5, 30));
    if (world->service.stands) {
        world->calm_at = between(world, 40 * SECOND, 150 * SECOND);
    }
    world->strict_at = world->calm_at + 5 * SECOND + longest_us;
    world->ends_at = world->strict_at + least(5 * SECOND, longest_us);
    return scale_ms;
}

/* After a stall, a quorum's backlogs have hundreds of undos. */
static int undone_room(const struct world *world)
{
    const bool has_backlogs = world->has_tls && world->quorum.need > 0;
    return world->hot.stands ? HOT_UNDONE : has_backlogs ? 4 * UNDONE : UNDONE;
}

void life_begin(struct world *world, uint64_t seed, enum kind kind)
{
    world->seed = seed;
    world->chance = seed * UINT64_C(0x2545f4914f6cdd1d) + 1;
    world->chance ^= -(uint64_t)kind;
    world->now = 0;
    world->digest = UINT64_C(0xcbf29ce484222325);
    world->broken = false;
    world->calm = false;
    world->long_work_us = 0;
    world->opened_count = 0;
    world->home_count = 0;
    world->left_count = 0;
    world->undone_next = 0;
    memset(world->undone, 0, sizeof world->undone);
    world->last_pid = 0;
    world->socket_count = 0;

    world->hot = (struct hot){.stands = kind == KIND_HOT};
    world->one_fault = (struct one_fault){.stands = kind == KIND_ONE_FAULT};
    world->managed = (struct managed){0};
    world->restarts = (struct restarts){.stand = kind == KIND_RESTARTS, .crashes_at = NEVER};
    if (world->hot.stands) {
        draw_hot_setup(world);
    } else if (world->restarts.stand) {
        draw_restarts_setup(world);
    } else if (world->one_fault.stands) {
        draw_one_fault_setup(world);
    } else {
        draw_setup(world, kind);
    }
    world->undone_room = undone_room(world);
    electors_begin(world);
    jobs_begin(world);

    int scale_ms = world->hot.stands ? hot_begin(world) : draw_times(world);
    int64_t longest_us = LONGEST * scale_ms * MS;
    world->patience_us = (CLIENTS * FEW_HANDS * HOLDS_MAX + 4) * longest_us + 5000 * SECOND;

    nemesis_begin(world);
    if (world->one_fault.stands) {
        one_fault_begin(world, scale_ms);
    }
    restarts_begin(world);
    passwords_begin(world);
    default_leases_begin(world, scale_ms);
    slew_begin(world, longest_us);
    if (world->hot.stands) {
        hot_calm_draw(world);
    }
    names_begin(world);
    maintenance_begin(world);
    outages_begin(world);
    for (int i = 0; i < world->server_count; i++) {
        server_begin(world, i);
        world->servers[i].drift_ppm = slew_server_ppm(world, i, draw_drift_ppm(world));
    }
    processes_begin(world);
    if (world->fleet.stands) {
        fleet_begin(world);
    } else if (world->cluster.stands) {
        cluster_begin(world);
    } else if (world->quorum.need > 0) {
        quorum_begin(world, scale_ms);
    } else if (world->service.stands) {
        service_begin(world);
    } else if (world->managed.stands) {
        managed_begin(world);
    }
    memset(world->clients, 0, sizeof world->clients);
    for (int i = 0; i < world->client_count; i++) {
        struct client *client = &world->clients[i];
        client->world = world;
        client->number = i;
        client->clock_ms = between(world, 1, 1000000000);
        client->drift_ppm = slew_client_ppm(world, i, draw_drift_ppm(world));
        client->expiry_scale_ms = scale_ms;
        client_begin(world, i);
    }
    rounds_begin(world);
}

void life_end(struct world *world)
{
    for (int i = 0; i < world->client_count; i++) {
        if (world->clients[i].alive) {
            client_kill(&world->clients[i]);
        }
    }
    for (int i = 0; i < world->machine_count; i++) {
        server_end(&world->servers[i]);
    }
    fleet_end(world);
    cluster_end(world);
    managed_end(world);
    restarts_end(world);
    world->counts->simulated_us += (uint64_t)world->now;
}

static bool all_are_home(const struct world *world)
{
    for (int i = 0; i < world->client_count; i++) {
        if (!world->clients[i].home) {
            return false;
        }
    }
    return true;
}

/* The next one who has something to do. */
struct turn {
    int64_t at;
    struct server *server;
    struct client *client;
    struct hand *cancels;
};

static void turn_offer(struct turn *turn, int64_t at, struct server *server, struct client *client,
                       struct hand *cancels)
{
    if (at < turn->at) {
        turn->at = at;
        turn->server = server;
        turn->client = client;
        turn->cancels = cancels;
    }
}

static struct turn next_turn(struct world *world)
{
    struct turn turn = {least(nemesis_next(world), least(fleet_next(world), cluster_next(world))),
                        NULL, NULL, NULL};
    turn_offer(&turn, maintenance_next(world), NULL, NULL, NULL);
    turn_offer(&turn, one_fault_next(world), NULL, NULL, NULL);
    turn_offer(&turn, restarts_next(world), NULL, NULL, NULL);
    turn_offer(&turn, service_next(world), NULL, NULL, NULL);
    turn_offer(&turn, stalls_next(world), NULL, NULL, NULL);
    int64_t next[MACHINES];
    servers_next(world, next);
    for (int i = 0; i < world->machine_count; i++) {
        turn_offer(&turn, next[i], &world->servers[i], NULL, NULL);
    }
    for (int i = 0; i < world->client_count; i++) {
        struct client *client = &world->clients[i];
        turn_offer(&turn, client->alive ? client_next(client) : client->born_at, NULL, client,
                   NULL);
        for (int j = 0; j < client->hand_count && client->alive; j++) {
            struct hand *hand = &client->hands[j];
            if (hand->doing == ASKING && hand->cancel_at < NEVER) {
                turn_offer(&turn, hand->cancel_at, NULL, client, hand);
            }
        }
    }
    return turn;
}

/* Another thread of the program, or a signal handler, cancels what the client waits for. */
static void cancel(struct hand *hand)
{
    tell(hand->client->world, "client %d.%d: cancel", hand->client->number, hand->number);
    hand->cancel_at = NEVER;
    dlock_cancel(hand->lock);
    client_look(hand->client);
}

static void take_turn(struct world *world, const struct turn *turn)
{
    world->now = most(world->now, turn->at);
    electors_listen(world);
    confirmation_watch(world);
    judge_sleepers(world);
    judge_splits(world);

    if (turn->cancels != NULL) {
        cancel(turn->cancels);
    } else if (turn->client != NULL && !turn->client->alive) {
        client_begin(world, turn->client->number);
    } else if (turn->client != NULL) {
        client_run(turn->client);
        judge_client(turn->client);
    } else if (turn->server != NULL) {
        server_run(world, turn->server);
    } else if (nemesis_next(world) <= world->now) {
        nemesis_strike(world);
    } else if (one_fault_next(world) <= world->now) {
        one_fault_run(world);
    } else if (restarts_next(world) <= world->now) {
        restarts_run(world);
    } else if (maintenance_next(world) <= world->now) {
        maintenance_run(world);
    } else if (stalls_next(world) <= world->now) {
        stalls_run(world);
    } else if (world->cluster.stands) {
        cluster_run(world);
    } else if (world->service.stands) {
        service_run(world);
    } else {
        fleet_run(world);
    }
}

bool life_is_endless(const struct world *world, int steps)
{
    return steps > STEPS_MAX + world->long_work_us / WORK_STEP_US;
}

bool world_live(struct world *world, uint64_t seed, enum kind kind, FILE *trace)
{
    int steps = 0;
    world->trace = trace;
    life_begin(world, seed, kind);
    while (!world->broken && !all_are_home(world)) {
        struct turn turn = next_turn(world);
        if (turn.at == NEVER || life_is_endless(world, ++steps)) {
            find(world, turn.at == NEVER ? "nothing will ever happen, and not all are home"
                                         : "this life does not end");
            break;
        }
        take_turn(world, &turn);
        promise_watch(world);
        judge_patience(world);
    }
    if (!world->broken) {
        judge_end(world);
        judge_hot_end(world);
    }
    digest(world, &world->now, sizeof world->now);
    if (world->has_tls && !world->service.stands) {
        world->counts->tls.digest ^= world->digest;
        world->counts->tls.lives++;
    } else if (world->names.move) {
        world->counts->named_digest ^= world->digest;
        world->counts->named_lives++;
    } else {
        world->counts->digests[kind] ^= world->digest;
        world->counts->lives[kind]++;
    }
    life_end(world);
    return !world->broken;
}

/* --------------------------------------------------------------------------------------- worlds */

struct world *world_open(const bool *allowed, struct counts *counts)
{
    struct world *world = (struct world *)calloc(1, sizeof *world);
    if (world != NULL) {
        memcpy(world->is_allowed, allowed, sizeof world->is_allowed);
        world->counts = counts;
        world->lua = model_lua_open();
    }
    return world;
}

void world_close(struct world *world)
{
    model_lua_close(world->lua);
    free(world);
}
