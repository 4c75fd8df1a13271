/* What goes wrong. Each kind of fault strikes at a pace of its own, until the calm. */
#include "stress/sim/clients/client.h"
#include "stress/sim/world/cluster.h"
#include "stress/sim/world/fleet.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/faults/nemesis.h"
#include "stress/sim/world/net.h"
#include "stress/sim/faults/partial_break.h"
#include "stress/sim/faults/quorum_restart.h"
#include "stress/sim/world/server.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/sleeper.h"
#include "stress/sim/faults/announced_server.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/faults/passwords.h"
#include "stress/sim/faults/restarts.h"
#include "stress/sim/checks/put_backs.h"
#include "stress/sim/world/world.h"

#include <string.h>

/* Outside of what dlock.h promises: rarer, because the judge has to look away a little. */
static bool is_outside(int fault)
{
    return fault == FAULT_CLOCK_AHEAD || fault == FAULT_LOSE || fault == FAULT_FAILOVER;
}

bool is_gentle(int fault)
{
    return fault == FAULT_DRIFT || fault == FAULT_SCRIPT_FLUSH || fault == FAULT_MONITOR ||
           fault == FAULT_FOREIGN || fault == FAULT_GOSSIP;
}

/* A fleet, a cluster and a service have failovers of their own, and no proxy. The nodes of a
 * cluster with sharers keep the same clock. */
static bool has_part(const struct world *world, int fault)
{
    bool is_plain = fault == FAULT_FAILOVER || fault == FAULT_MOVE || fault == FAULT_STRAY;
    bool sets_clock = fault == FAULT_CLOCK_BACK || fault == FAULT_CLOCK_AHEAD;
    if (fault == FAULT_MINORITY || (fault == FAULT_MOVE && world->quorum.need > 0)) {
        return false; /* quorum_begin draws the minority, and its servers have no replicas */
    }
    if (fault == FAULT_LOOKUP) {
        return true;
    }
    if (is_lossy_restart(fault)) {
        return world->quorum.need == 0 && !world->service.stands && !world->hot.stands;
    }
    if (fault == FAULT_PASSWORD || fault == FAULT_SLEW || fault >= FAULT_PARTITION) {
        return false; /* passwords_begin, slew_begin and one_fault_begin choose their lives */
    }
    if (fault == FAULT_HANG) {
        return world->service.stands;
    }
    if (fault >= FAULT_STALL) {
        return world->has_tls;
    }
    if (fault == FAULT_EMPTY_REPLICA || fault == FAULT_SLOW_LOGIN) {
        /* Only a single server is replaced through its name. A fleet's names have one address. */
        bool is_single = !world->cluster.stands && world->quorum.need == 0;
        return world->names.move && !world->fleet.stands &&
               (is_single || fault == FAULT_SLOW_LOGIN);
    }
    if (fault >= FAULT_POD_REPLACED) {
        return world->names.move;
    }
    if (world->names.move && (fault == FAULT_PLANNED || fault == FAULT_ROLLING)) {
        return false; /* the conditions of their promise say nothing about names */
    }
    if (fault == FAULT_STRANGER || fault == FAULT_PLANNED) {
        return world->cluster.stands || world->fleet.stands;
    }
    if (fault == FAULT_ROLLING) {
        return world->cluster.stands || world->fleet.stands || world->quorum.need > 0;
    }
    if (fault == FAULT_PARTIAL_BREAK) {
        return world->quorum.need > 0;
    }
    if (fault >= FAULT_SWITCH) {
        return fault >= FAULT_RESHARD ? world->cluster.stands : world->fleet.stands;
    }
    if (world->cluster.stands) {
        return !is_plain && fault != FAULT_READ_ONLY && !(sets_clock && world->permits != 0);
    }
    return !is_plain || !(world->fleet.stands || world->service.stands);
}

bool may_strike(const struct world *world, int fault)
{
    return world->is_allowed[fault] && has_part(world, fault);
}

enum { GENTLE, GENTLE_TOO, EVERYTHING, MODES = 12 };

static void choose(struct world *world, int fault, int64_t mode)
{
    bool is_special = fault >= FAULT_SWITCH && fault != FAULT_LOOKUP && !is_lossy_restart(fault);
    bool drawn = one_in(world, is_special ? 2 : is_outside(fault) ? 18 : 6);
    int64_t pace = world->calm_at / between(world, 1, 12);
    bool chosen =
        mode <= GENTLE_TOO ? is_gentle(fault) && one_in(world, 2) : mode == EVERYTHING || drawn;
    chosen = (chosen || fault == FAULT_HANG) && may_strike(world, fault);
    world->pace_us[fault] = chosen ? pace : 0;
    world->strikes_at[fault] = chosen && fault != FAULT_DRIFT ? pick(world, 2 * pace) : NEVER;
}

/* Gentle ones, or all of them, or a few. Those that came later are drawn aside, so that the lives
 * without them are what they were. */
void nemesis_begin(struct world *world)
{
    bool has_harm = world->service.stands || world->restarts.stand;
    int64_t mode = between(world, has_harm ? EVERYTHING : GENTLE, MODES - 1);
    uint64_t chance;
    world->late_grants = 0;
    if (mode <= GENTLE_TOO) {
        world->strict_at = 0;
    }
    for (int i = 0; i < FAULT_MOVE; i++) {
        choose(world, i, mode);
    }
    chance = world->chance;
    world->chance = ~chance;
    for (int i = FAULT_MOVE; i < FAULT_COUNT; i++) {
        choose(world, i, mode);
    }
    world->chance = chance;
}

int64_t nemesis_next(const struct world *world)
{
    int64_t at = world->calm ? NEVER : world->calm_at;
    for (int i = 0; i < FAULT_COUNT; i++) {
        at = least(at, world->strikes_at[i]);
    }
    for (int i = 0; i < world->server_count; i++) {
        at = least(at, world->servers[i].fails_over_at);
    }
    return at;
}

/* ---------------------------------------------------------------------------------- connections */

/* One that both ends still have; NULL: none. */
static struct socket *some_socket(struct world *world)
{
    int first = (int)pick(world, world->socket_count);
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[(first + i) % world->socket_count];
        if (net_is_kept(socket) && socket->served && !socket->up.dead && !socket->down.dead) {
            return socket;
        }
    }
    return NULL;
}

static void strike_socket(struct world *world, struct socket *socket, int fault)
{
    struct pipe *pipe = one_in(world, 2) ? &socket->up : &socket->down;
    int64_t span = pick(world, one_in(world, 4) ? 5 * SECOND : 200 * MS);
    switch (fault) {
    case FAULT_DELAY:
        pipe_hold(pipe, world->now + span, world->now);
        if (net_carries_requests(socket)) {
            hinder(world, socket->client, socket->server, world->now + span);
        }
        break;
    case FAULT_CUT:
        pipe->breaks_after = pick(world, one_in(world, 2) ? 100 : 4000);
        break;
    default:   /* sooner or later keepalive finds out, but for those who told it so */
        socket->up.dead = pipe == &socket->up || one_in(world, 2);
        socket->down.dead = pipe == &socket->down || one_in(world, 2);
        socket->leaves_at = world->now + between(world, SECOND, 60 * SECOND);
        socket->ends_at = world->now + between(world, SECOND, 60 * SECOND);
        break;
    }
    tell(world, "fault: %s between client %d and server %d (%s), %s",
         fault == FAULT_DELAY ? "delay"
         : fault == FAULT_CUT ? "cut"
                              : "vanish",
         socket->client, socket->server, socket->is_inbox ? "inbox" : "commands",
         pipe == &socket->up ? "what is asked" : "what is answered");
}

void clog_up(struct world *world, struct client *client, int server, int64_t until)
{
    client->clogged_until[server] = until;
    hinder(world, client->number, server, until);
    tell(world, "fault: clog between client %d and server %d until %lld ms", client->number, server,
         (long long)(until / MS));
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->client == client->number && socket->server == server) {
            pipe_hold(&socket->up, until, world->now);
            pipe_hold(&socket->down, until, world->now);
        }
    }
}

/* For a while; and it may hang up on who had subscribed. */
static void lead_astray(struct world *world)
{
    struct client *client = &world->clients[pick(world, world->client_count)];
    int server = (int)pick(world, world->server_count);
    bool ends = one_in(world, 2);
    client->strays_until[server] =
        world->now + pick(world, one_in(world, 4) ? 60 * SECOND : SECOND);
    tell(world, "fault: stray, client %d and server %d, until %lld ms", client->number, server,
         (long long)(client->strays_until[server] / MS));
    for (int i = 0; i < world->socket_count && ends; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->is_inbox && socket->client == client->number && socket->server == server) {
            socket->ends_at = least(socket->ends_at, world->now);
            socket->leaves_at = least(socket->leaves_at, world->now);
        }
    }
}

/* Delays the waiter's asks until its grant has expired, and perhaps the message for longer. The
 * same owner can then be granted the lock again, with another fence and seat. */
void nemesis_sees_grant(struct world *world, const char *owner)
{
    const struct hand *hand = world->late_grants > 0 && !world->calm ? hand_of(world, owner) : NULL;
    int64_t lease_us = hand != NULL ? least(hand->options.expiry_ms, BRIEF_MS) * MS : 0;
    world->late_grants -= hand != NULL;
    for (int i = 0; i < world->socket_count && hand != NULL; i++) {
        struct socket *socket = &world->sockets[i];
        int64_t until =
            world->now + (socket->is_inbox ? pick(world, 2 * lease_us) : lease_us + 2 * MS);
        if (socket->open && socket->client == hand->client->number) {
            tell(world, "fault: delay of client %d (%s) until %lld ms", socket->client,
                 socket->is_inbox ? "inbox" : "commands", (long long)(until / MS));
            pipe_hold(socket->is_inbox ? &socket->down : &socket->up, until, world->now);
            hinder(world, socket->client, socket->server, net_carries_requests(socket) ? until : 0);
        }
    }
}

static void strike_net(struct world *world, int fault)
{
    struct socket *socket;
    if (fault == FAULT_STRAY) {
        lead_astray(world);
        return;
    }
    if (fault == FAULT_DELAY && world->permits != 0) {
        world->late_grants = 3;
    }
    socket = some_socket(world);
    if (fault != FAULT_CLOG) {
        if (socket != NULL) {
            strike_socket(world, socket, fault);
        }
        return;
    }
    for (int i = 0; i < world->client_count; i++) {
        for (int j = 0; j < world->machine_count; j++) {
            if (one_in(world, 2)) {
                clog_up(world, &world->clients[i], j, world->now + pick(world, 5 * SECOND));
            }
        }
    }
}

/* -------------------------------------------------------------------------------------- clients */

/* The connections of a machine that sleeps do not all survive. */
static void strike_machine(struct world *world, const struct client *client)
{
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->client == client->number && net_is_kept(socket) && one_in(world, 2)) {
            socket->up.dead = true;
            socket->down.dead = true;
            socket->leaves_at = world->now + pick(world, 60 * SECOND);
            socket->ends_at = client->stopped_until + pick(world, 30 * SECOND);
        }
    }
}

/* Its connections stay as they are, until a server's keepalive notices. */
static void crash(struct world *world, const struct client *client)
{
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->client == client->number && net_is_kept(socket)) {
            socket->up.dead = true;
            socket->down.dead = true;
            socket->leaves_at = world->now + between(world, 10 * SECOND, 600 * SECOND);
        }
    }
}

static void strike_client(struct world *world, int fault)
{
#define FAULT(name, text, means) text,
    static const char *const names[] = {FAULTS(FAULT)};
#undef FAULT
    struct client *client = &world->clients[pick(world, world->client_count)];
    int64_t lease_us = client->expiry_scale_ms * MS;
    if (!client->alive) {
        return;
    }
    tell(world, "fault: %s, client %d", names[fault], client->number);
    switch (fault) {
    case FAULT_CRASH:
    case FAULT_KILL:
        if (fault == FAULT_CRASH) {
            crash(world, client);
        }
        client_kill(client);
        client->born_at = world->now + pick(world, 2 * lease_us);
        break;
    case FAULT_LEAVE:
        client->leaves = true;
        break;
    case FAULT_BREAK:
        client->breaks = (int)pick(world, world->lock_count) + 1;
        if (world->restarts.stand) {   /* or the holders would be back first */
            client->waits_until = least(client->waits_until, world->now);
        }
        break;
    case FAULT_SLOW_CALLBACK:
        client->dawdles[pick(world, CALLBACKS)] = (int)between(world, 1, 3);
        break;
    default:
        client->stopped_until = world->now + pick(world, 5 * lease_us);
        hinder(world, client->number, ALL, client->stopped_until);
        if (fault == FAULT_SUSPEND) {
            strike_machine(world, client);
        }
        break;
    }
}

/* -------------------------------------------------------------------------------------- servers */

/* An early version of dlock raises the stored fence whenever it finds the lock held. */
static void raise_fence(struct world *world, struct server *server, int lock)
{
    const struct model_key *fence = server_key(world, server, lock, "fence");
    struct holders holders;
    holders_read(world, server, lock, &holders);
    if (holders.shared && fence != NULL) {
        server_obey(world, server, 4, (const char *const[]){"ZINCRBY", fence->key, "1", "f"});
    }
}

/* Somebody else's program writes to a key of ours. */
static void write_key(struct world *world, struct server *server, int fault)
{
    char key[32];
    char number[24];
    const char *const set[] = {"SET", key, "somebody else", "NX", "PX", number};
    const char *const ticket[] = {"ZADD", key, number, one_in(world, 2) ? "no ticket" : "dl1- 5 g"};
    const char *const string[] = {"SET", key, "no queue", "PX", number};
    int lock = (int)pick(world, world->lock_count);
    int64_t scale_ms = world->clients[0].expiry_scale_ms;
    if (cluster_has_moved(world, lock, NEVER)) {
        return;
    }
    server = server_for(world, server->number, lock);
    if (fault == FAULT_FOREIGN) {
        (void)snprintf(key, sizeof key, "lock%d", lock);
        (void)snprintf(number, sizeof number, "%lld", (long long)between(world, 1, scale_ms));
        server_obey(world, server, 6, set);
        raise_fence(world, server, lock);
        sleep_note_change(world, server, lock);
        return;
    }
    (void)snprintf(key, sizeof key, "{lock%d}:queue", lock);
    if (one_in(world, 3)) {
        (void)snprintf(number, sizeof number, "%lld", (long long)between(world, 1, scale_ms));
        server_obey(world, server, 5, string);
        judge_strike(world, server);   /* those who stood there do so no more */
        return;
    }
    (void)snprintf(number, sizeof number, "%lld",
                   one_in(world, 2) ? 1 : (long long)server_clock(server, world->now));
    server_obey(world, server, 4, ticket);
}

/* Nobody is told: neither who holds it nor who waits. */
static void delete_key(struct world *world, struct server *server)
{
    int lock = (int)pick(world, world->lock_count);
    char key[32];
    const char *const words[] = {"DEL", key};
    struct holders holders;
    server = server_for(world, server->number, lock);
    holders_read(world, server, lock, &holders);
    if (one_in(world, 3)) {
        (void)snprintf(key, sizeof key, "{lock%d}:queue", lock);
    } else {
        (void)snprintf(key, sizeof key,
                       holders.shared && one_in(world, 4) ? "{lock%d}:fence" : "lock%d", lock);
        judge_strike_holders(world, server, lock, false);
        claims_note_deletion(world, server, lock, key[0] == '{');
    }
    tell(world, "server %d: DEL %s", server->number, key);
    server_obey(world, server, 2, words);
    judge_fences(world, server);
    sleep_note_change(world, server, lock);
}

/* What stands in between may give up connections to a server that does not answer: then the client
 * is told, and what it sent is still there when the server goes on. */
static void forsake(struct world *world, const struct server *server)
{
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->server == server->number && net_is_kept(socket) && one_in(world, 2)) {
            socket->ends_at =
                least(socket->ends_at, between(world, world->now, server->stopped_until));
            socket->down.dead = true;
        }
    }
}

static void strike_service(struct world *world, struct server *server, int fault, int64_t until)
{
    static const char *const away[] = {"-LOADING Redis is loading the dataset in memory\r\n",
                                       "-BUSY Redis is busy running a script.\r\n",
                                       "-MASTERDOWN Link with MASTER is down.\r\n"};
    if (fault == FAULT_STOP_SERVER || fault == FAULT_SLOW_SERVER || fault == FAULT_TURN_AWAY ||
        fault == FAULT_OUT_OF_MEMORY || fault == FAULT_READ_ONLY) {
        hinder(world, ALL, server->number, until);
    }
    switch (fault) {
    case FAULT_STOP_SERVER:
        server->stopped_until = until;
        if (one_in(world, 2)) {
            forsake(world, server);
        }
        break;
    case FAULT_SLOW_SERVER:
        server->slow_until = until;
        break;
    case FAULT_TURN_AWAY:
        server->away_until = until;
        server->turns_away = away[pick(world, 3)];
        break;
    case FAULT_SCRIPT_FLUSH:
        model_forget_scripts(server->model);
        world->hot.flushed_at = world->now;
        break;
    case FAULT_OUT_OF_MEMORY:
        server->full_until = until;
        break;
    case FAULT_READ_ONLY:
        server->replica_until = until;
        break;
    case FAULT_FORBID:
        server->mute_until = until;
        server->no_publish = one_in(world, 2);
        break;
    case FAULT_MONITOR:
        model_switches(server->model)->monitors = 1;
        break;
    default:
        write_key(world, server, fault);
        break;
    }
}

static void strike_server(struct world *world, int fault)
{
#define FAULT(name, text, means) text,
    static const char *const names[] = {FAULTS(FAULT)};
#undef FAULT
    struct server *server = &world->servers[pick(world, world->server_count)];
    int64_t span = pick(world, one_in(world, 4) ? 5 * SECOND : 500 * MS);
    tell(world, "fault: %s, server %d, %lld ms", names[fault], server->number,
         (long long)(span / MS));
    switch (fault) {
    case FAULT_RESTART:
        server_reboot(world, server, span);
        break;
    case FAULT_LOSE:
        if (one_in(world, 2)) {
            server_reboot(world, server, span);
        }
        server_flush(world, server);
        break;
    case FAULT_FAILOVER:
        server_remember(world, server);
        server->fails_over_at = world->now + span;
        break;
    case FAULT_MOVE:
        server_move(world, server);
        break;
    case FAULT_DELETE:
        delete_key(world, server);
        break;
    case FAULT_CLOCK_BACK:
        server_set_clock(world, server, -pick(world, 10 * SECOND));
        break;
    case FAULT_CLOCK_AHEAD:   /* and a new connection: an old answer dates nothing any more */
        server_set_clock(world, server, pick(world, 10 * SECOND));
        server_reboot(world, server, 0);
        judge_strike(world, server);
        break;
    default:
        strike_service(world, server, fault, world->now + span);
        break;
    }
}

static void fail_over(struct world *world, struct server *server)
{
    server->fails_over_at = NEVER;
    tell(world, "server %d: the replica takes over", server->number);
    server_reboot(world, server, pick(world, SECOND));
    server_set_clock(world, server, between(world, -20 * MS, 20 * MS));
    server_recall(world, server);
    reign_begin(world, server);
}

/* ------------------------------------------------------------------------------------- the rest */

static void strike(struct world *world, int fault)
{
    world->counts->faults[fault]++;
    if (fault == FAULT_LOOKUP) {
        resolver_strike(world);
    } else if (is_lossy_restart(fault)) {
        restart_strike(world, fault);
    } else if (fault == FAULT_PASSWORD) {
        password_strike(world);
    } else if (fault == FAULT_HANG) {
        service_strike(world);
    } else if (fault >= FAULT_STALL) {
        outages_strike(world, fault);
    } else if (fault >= FAULT_POD_REPLACED) {
        names_strike(world, fault);
    } else if (fault == FAULT_STRANGER) {
        stranger_strike(world);
    } else if (fault == FAULT_ROLLING && world->quorum.need > 0) {
        rolling_strike(world);
    } else if (fault == FAULT_ROLLING || fault == FAULT_PLANNED) {
        maintenance_strike(world, fault);
    } else if (fault == FAULT_PARTIAL_BREAK) {
        partial_break_strike(world);
    } else if (fault >= FAULT_RESHARD) {
        cluster_strike(world, fault);
    } else if (fault >= FAULT_SWITCH) {
        fleet_strike(world, fault);
    } else if (fault <= FAULT_CLOG || fault == FAULT_STRAY) {
        strike_net(world, fault);
    } else if (fault <= FAULT_LEAVE || fault == FAULT_BREAK || fault >= FAULT_SLOW_CALLBACK) {
        strike_client(world, fault);
    } else {
        strike_server(world, fault);
    }
}

/* Broken connections end. Delayed bytes stay delayed, and hinder their client until they arrive.
 * A hang-up after a refused login is no such fault: its replies must still arrive. */
static void heal_sockets(struct world *world)
{
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        socket->up.breaks_after = -1;
        socket->down.breaks_after = -1;
        bool is_broken = socket->up.dead || socket->down.dead || socket->ends_at < NEVER ||
                         socket->model.machine == MODEL_STRANGER;
        if (is_broken && socket->login != LOGIN_REFUSED) {
            socket->ends_at = least(socket->ends_at, world->now);
            socket->leaves_at = least(socket->leaves_at, world->now);
        }
        if (net_is_kept(socket) && !socket->is_inbox && socket->route.role != ROLE_SCOUT) {
            hinder(world, socket->client, socket->server,
                   most(socket->up.held_until, socket->down.held_until));
        }
    }
}

/* Everything is well again, and whoever had not noticed is told. */
static void heal(struct world *world)
{
    tell(world, "the calm begins");
    world->calm = true;
    maintenance_heal(world);
    for (int i = 0; i < FAULT_COUNT; i++) {
        world->strikes_at[i] = NEVER;
    }
    for (int i = 0; i < world->server_count; i++) {
        struct server *server = &world->servers[i];
        server->fails_over_at = NEVER;
        server->down_until = 0;
        server->stopped_until = 0;
        server->slow_until = 0;
        server->away_until = 0;
        server->full_until = 0;
        server->replica_until = 0;
        server->mute_until = 0;
        for (int j = 0; j < LOCKS; j++) {
            struct model_key *queue = server_own_key(world, server, j, "queue");
            if (queue != NULL && !queue->sorted) {
                model_key_delete(server->model, queue);
            }
        }
    }
    if (world->fleet.stands) {
        fleet_heal(world);
    } else if (world->cluster.stands) {
        cluster_heal(world);
    }
    for (int i = 0; i < world->client_count; i++) {
        world->clients[i].stopped_until = 0;
        memset(world->clients[i].dawdles, 0, sizeof world->clients[i].dawdles);
        if (world->clients[i].dawdles_until > world->now) {
            world->clients[i].dawdles_until = world->now;
            world->clients[i].waits_until = world->now;
        }
        memset(world->clients[i].clogged_until, 0, sizeof world->clients[i].clogged_until);
        for (int j = 0; j < SERVERS; j++) {
            int64_t *hindered = &world->clients[i].hindered_until[j];
            int64_t *strays = &world->clients[i].strays_until[j];
            *hindered = least(*hindered, world->quorum.need > 0 ? world->strict_at : world->now);
            *strays = least(*strays, world->now);
        }
    }
    heal_sockets(world);
}

void nemesis_strike(struct world *world)
{
    if (world->now >= world->calm_at) {
        heal(world);
        return;
    }
    for (int i = 0; i < FAULT_COUNT; i++) {
        if (world->now >= world->strikes_at[i]) {
            world->strikes_at[i] = world->now + 1 + pick(world, 2 * world->pace_us[i]);
            strike(world, i);
            rounds_note_fault(world);
        }
    }
    for (int i = 0; i < world->server_count; i++) {
        if (world->now >= world->servers[i].fails_over_at) {
            fail_over(world, &world->servers[i]);
        }
    }
}
