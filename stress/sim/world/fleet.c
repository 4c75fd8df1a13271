/* A fleet: a master, two replicas that follow it at a distance, and three sentinels that say which
 * of them is the master. Server 0 is the master, on whatever host. When a replica takes its place
 * with what it has, the old one goes on as server OLD_MASTER, for as long as nobody tells it. */
#include "stress/sim/world/fleet.h"
#include "stress/sim/checks/follower.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/server.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/faults/one_fault.h"
#include "stress/sim/world/replicas.h"
#include "stress/sim/faults/restarts.h"
#include "stress/sim/world/world.h"

#include <errno.h>
#include <string.h>

enum {
    PORT = 6379,
    FAR_US = 8000   /* what a sentinel in another zone may add to the latency */
};

static const char *const hosts[HOSTS] = {"host0", "host1", "host2"};

/* ------------------------------------------------------------------------------------- replicas */

/* From when do that many replicas confirm writes? */
static int64_t confirms_from(const struct fleet *fleet, int replicas)
{
    int64_t first = NEVER;
    int64_t last = 0;
    for (int i = 0; i < HOSTS; i++) {
        int64_t ready_at = most(fleet->copies[i].joins_at, fleet->copies[i].lags_until);
        if (i != fleet->master) {
            first = least(first, ready_at);
            last = most(last, ready_at);
        }
    }
    return replicas == 1 ? first : last;
}

void fleet_hinder_strict(struct world *world, int64_t until)
{
    for (int i = 0; i < world->client_count; i++) {
        struct client *client = &world->clients[i];
        int64_t lacks_until = least(until, confirms_from(&world->fleet, client->replicas));
        if (client->replicas > 0 && lacks_until > world->now) {
            promise_lack(client, lacks_until);
        }
    }
}

/* In every second lag, the replica sends no acknowledgements either. */
void fleet_lag(struct world *world, int host, int64_t until)
{
    copy_stall(world, &world->fleet.copies[host], until, until % 2 == 0);
    fleet_hinder_strict(world, until);
}

bool fleet_is_short(const struct world *world, int replicas)
{
    const struct fleet *fleet = &world->fleet;
    int count = 0;
    for (int i = 0; i < HOSTS; i++) {
        const struct copy *copy = &fleet->copies[i];
        count +=
            i != fleet->master && copy->joins_at <= world->now && copy->lags_until <= world->now;
    }
    return count < replicas;
}

/* ------------------------------------------------------------------------------------ sentinels */

static void sentinel_name(const struct fleet *fleet, struct sentinel *sentinel, int host)
{
    sentinel->master.epoch = host >= 0 ? fleet->epochs[host] : 0;
    sentinel->names = host;
    sentinel->master.name = host >= 0 ? MASTER_NAME : NULL;
    sentinel->master.host = host >= 0 ? hosts[host] : NULL;
    sentinel->master.port = PORT;
}

void fleet_replied(struct world *world, struct socket *socket, const struct request *request,
                   const char *reply)
{
    const struct sentinel *sentinel = &world->fleet.sentinels[socket->server - SENTINEL];
    if (word_is(request, 0, "SENTINEL") && leader_warns(world, socket->server - SENTINEL)) {
        warning_send(world, socket);
    }
    socket->lacks_address = word_is(request, 1, "MASTER");
    if (socket->lacks_address) {
        socket->epoch = sentinel->master.epoch;
        socket->warnings.has_given_flags = true;
        socket->shows_leader =
            model_switches(world->servers[socket->server].model)->failover_state != NULL;
    } else if (word_is(request, 1, "GET-MASTER-ADDR-BY-NAME")) {
        /* After an error or nil the client hangs up, and parses nothing that follows. */
        socket->discredited = socket->discredited || strncmp(reply, "*2", 2) != 0;
        news_send(socket, (struct news){sentinel->names, -1,
                                        .epoch = (int)least(socket->epoch, sentinel->master.epoch),
                                        .leads = socket->shows_leader});
    }
}

void fleet_publish(struct world *world, int number, struct news news, const char *channel,
                   const char *text)
{
    world->fleet.says = news;
    tell(world, "sentinel %d: %s %s", number, channel, text);
    model_publish(world->servers[SENTINEL + number].model, channel, text);
}

/* They watch other masters, too. */
static void gossip(struct world *world)
{
    static const char *const news[][2] = {
        {"+switch-master", "other host0 6379 host1 6379"},
        {"+switch-master", "led2 host0 6379 host9 6379"},
        {"+switch-master", "mis-led host1 6379 host2 6379"},
        {"+promoted-slave", "slave host9:6379 host9 6379 @ led2 host0 6379"},
        {"+try-failover", "master led2 host0 6379"},
    };
    int which = (int)pick(world, sizeof news / sizeof *news);
    for (int i = 0; i < SENTINELS; i++) {
        fleet_publish(world, i, (struct news){.host = -1}, news[which][0], news[which][1]);
    }
}

/* That another host is the master now. The one that leads the failover says so at once,
 * but in other words. */
static void announce(struct world *world, int number, bool promoted)
{
    int was = world->fleet.sentinels[number].replaced;
    int host = world->fleet.master;
    char text[100];
    if (promoted) {
        (void)snprintf(text, sizeof text, "slave %s:%d %s %d @ %s %s %d", hosts[host], PORT,
                       hosts[host], PORT, MASTER_NAME, hosts[was], PORT);
    } else {
        (void)snprintf(text, sizeof text, "%s %s %d %s %d", MASTER_NAME, hosts[was], PORT,
                       hosts[host], PORT);
    }
    fleet_publish(world, number, (struct news){host, was, .epoch = world->fleet.epoch},
                  promoted ? "+promoted-slave" : "+switch-master", text);
}

static void sentinel_learn(struct world *world, int number)
{
    struct sentinel *sentinel = &world->fleet.sentinels[number];
    struct server *server = &world->servers[SENTINEL + number];
    int64_t away_until = most(server->down_until, server->stopped_until);
    int was = sentinel->names;
    if (world->now < away_until) {
        bool lies = sentinel->learns_at == sentinel->lies_until;
        sentinel->learns_at = away_until + pick(world, 2 * SECOND);
        if (lies) {   /* it comes back with its lie */
            sentinel->lies_until = sentinel->learns_at;
            hinder(world, ALL, 0, sentinel->lies_until);
        }
        return;
    }
    sentinel->learns_at = NEVER;
    if (was < 0 || model_switches(server->model)->master == NULL) {
        sentinel->lies_until = world->now;   /* a missed failover may have made the lie longer */
    }
    leader_learn(world, number);
    model_switches(server->model)->master = &sentinel->master;
    sentinel_name(&world->fleet, sentinel, world->fleet.master);
    if (was >= 0 && was != sentinel->names) {
        sentinel->learned_at = world->now;
        sentinel->replaced = was;
        announce(world, number, sentinel->leads);
        if (sentinel->leads) {
            sentinel->tells_at = world->now + pick(world, one_in(world, 2) ? 10 * SECOND : SECOND);
        }
    }
    sentinel->leads = false;
}

/* ------------------------------------------------------------------------------------- failover */

/* As a rule the one that has most, and never one before its first copy; -1: none can take over. */
static int find_heir(struct world *world)
{
    const struct fleet *fleet = &world->fleet;
    if (world->one_fault.stands) {
        return world->one_fault.partition.heir;
    }

    bool any = one_in(world, 4);
    int heir = -1;
    for (int i = 0; i < HOSTS; i++) {
        const struct copy *copy = &fleet->copies[i];
        if (i != fleet->master && copy->joins_at < world->now && copy->taken_at >= copy->joins_at &&
            (heir < 0 || (any ? one_in(world, 2) : copy->due_at > fleet->copies[heir].due_at))) {
            heir = i;
        }
    }
    return heir;
}

static void change_master(struct world *world)
{
    struct fleet *fleet = &world->fleet;
    int heir = fleet->old < 0 ? find_heir(world) : -1;
    int64_t known_at;
    int leader;
    struct model *memory;
    fleet->switches_at = NEVER;
    if (heir < 0) {   /* a master that stands still is not replaced after all */
        hinder(world, ALL, 0, world->servers[0].stopped_until);
        leader_abort(world);
        return;
    }
    known_at = leader_promote(world);
    leader = world->maintenance.attempt.leader;
    promise_promote(world,
                    fleet->copies[heir].due_at < NEVER ? fleet->copies[heir].lacks_since : NEVER);
    tell(world, "%s takes over from %s", hosts[heir], hosts[fleet->master]);
    fleet->old = fleet->master;
    fleet->master = heir;
    fleet->epochs[heir] = ++fleet->epoch;
    fleet->switched_at = world->now;
    fleet->old_until = known_at + between(world, SECOND, 10 * SECOND);
    fleet->alone_at = known_at + pick(world, SECOND);
    memory = fleet->copies[heir].memory;
    fleet->copies[heir].memory = NULL;
    server_part(world, memory);
    model_close(memory);
    for (int i = 0; i < HOSTS; i++) {
        copy_join(&fleet->copies[i], i == heir || i == fleet->old ? NEVER : fleet->alone_at);
    }
    for (int i = 0; i < SENTINELS; i++) {
        struct sentinel *sentinel = &fleet->sentinels[i];
        sentinel->leads = i == leader;
        sentinel->was_asked = world->maintenance.attempt.is_planned;
        sentinel->learns_at = known_at + (i == leader ? 0 : pick(world, 200 * MS));
        sentinel->learned_at = 0;
        sentinel->tells_at = NEVER;
    }
    if (fleet->outvotes) {
        int outvoted = (leader + (int)between(world, 1, SENTINELS - 1)) % SENTINELS;
        tell(world, "sentinel %d misses the failover", outvoted);
        fleet->sentinels[outvoted].learns_at = between(world, known_at + SECOND, fleet->old_until);
        fleet->outvotes = false;
    }
    if (world->one_fault.stands) {
        partition_note_promotion(world, known_at);
    }
    promise_hinder(world, known_at + SECOND);
    fleet_hinder_strict(world, fleet->old_until);
}

/* The old master hears that it is none. */
static void demote(struct world *world)
{
    struct fleet *fleet = &world->fleet;
    tell(world, "%s is a replica now", hosts[fleet->old]);
    server_retire_old(world);
    copy_join(&fleet->copies[fleet->old], world->now + pick(world, SECOND));
    promise_hinder(world, world->now);
    promise_end(world);
    fleet_hinder_strict(world, fleet->copies[fleet->old].joins_at);
    fleet->old = -1;
}

/* The old master comes back as a replica. */
bool fleet_restart(struct world *world, int host, int64_t until)
{
    struct fleet *fleet = &world->fleet;
    if (host == fleet->master || world->maintenance.attempt.stage != STAGE_NONE) {
        return false;
    }
    tell(world, "%s restarts", hosts[host]);
    if (host == fleet->old) {
        demote(world);
    }
    net_retire(world, host);
    fleet->copies[host].down_until = until;
    process_start(world, &world->servers[0], host, until);
    copy_join(&fleet->copies[host], most(until, fleet->copies[host].joins_at));
    fleet_hinder_strict(world, fleet->copies[host].joins_at);
    return true;
}

/* --------------------------------------------------------------------------------------- faults */

/* A running sentinel never goes back to an older master. So no question gets the new epoch with the
 * old address. */
static void half_answered_questions_end(struct world *world, const struct server *server)
{
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->served && socket->server == server->number && socket->lacks_address) {
            net_hang_up(world, socket, false);
        }
    }
}

static void strike_sentinel(struct world *world, int fault, int64_t until)
{
    int number = (int)pick(world, SENTINELS);
    struct sentinel *sentinel = &world->fleet.sentinels[number];
    struct server *server = &world->servers[SENTINEL + number];
    tell(world, "fault: %s, sentinel %d, until %lld ms", fault == FAULT_LIE ? "lie" : "sentinel",
         number, (long long)(until / MS));
    hinder(world, ALL, server->number, until);
    if (fault == FAULT_LIE) {
        half_answered_questions_end(world, server);
        sentinel->tells_at = NEVER;
        sentinel->lies_until = until;
        hinder(world, ALL, 0, until);
        sentinel_name(&world->fleet, sentinel, (int)pick(world, HOSTS + 1) - 1);
        sentinel->learns_at = until;
        sentinel->learned_at = 0;
        if (one_in(world, 8)) {   /* it is none at all */
            model_switches(server->model)->master = NULL;
        }
    } else if (one_in(world, 2)) {
        server_reboot(world, server, until - world->now);
    } else {
        server->stopped_until = until;
    }
}

static void strike_master(struct world *world, int fault)
{
    struct fleet *fleet = &world->fleet;
    fleet->outvotes = fleet->outvotes || fault == FAULT_OUTVOTE;
    if (fault == FAULT_OUTVOTE || one_in(world, 2)) {   /* only the sentinels cannot reach it */
        fleet->switches_at = world->now + between(world, 100 * MS, 300 * MS);
    } else {   /* it stands still, and may wake up later as if nothing had happened */
        fleet->switches_at = world->now + between(world, SECOND / 2, 2 * SECOND);
        world->servers[0].stopped_until =
            fleet->switches_at + pick(world, one_in(world, 2) ? 10 * SECOND : 10 * MS);
        hinder(world, ALL, 0, fleet->switches_at);
    }
    leader_suspect(world, fleet->switches_at);
}

void fleet_strike(struct world *world, int fault)
{
    int64_t until = world->now + pick(world, one_in(world, 4) ? 10 * SECOND : SECOND);
    int host = (int)pick(world, HOSTS);
    if (fault == FAULT_LAG) {
        tell(world, "fault: lag of %s until %lld ms", hosts[host], (long long)(until / MS));
        fleet_lag(world, host, until);
    } else if (fault == FAULT_GOSSIP) {
        gossip(world);
    } else if (fault != FAULT_SWITCH && fault != FAULT_OUTVOTE) {
        strike_sentinel(world, fault, until);
    } else if (!leader_is_busy(world)) {
        strike_master(world, fault);
    }
}

/* One sentinel may be gone for good: there are others. */
void fleet_heal(struct world *world)
{
    struct fleet *fleet = &world->fleet;
    int gone = SENTINEL + (int)pick(world, 3 * SENTINELS);
    int64_t soon = world->now + pick(world, SECOND);
    fleet->switches_at = NEVER;
    fleet->old_until = least(fleet->old_until, soon);
    fleet->alone_at = least(fleet->alone_at, soon);
    for (int i = 0; i < HOSTS; i++) {
        struct copy *copy = &fleet->copies[i];
        copy->lags_until = 0;
        copy->down_until = 0;
        copy->joins_at = copy->joins_at < NEVER ? least(copy->joins_at, soon) : NEVER;
        copy->due_at = copy->due_at < NEVER ? most(copy->joins_at, world->now) : NEVER;
    }
    for (int i = OLD_MASTER; i < MACHINES; i++) {
        world->servers[i].down_until = 0;
        world->servers[i].stopped_until = 0;
        world->servers[i].slow_until = 0;
    }
    for (int i = 0; i < SENTINELS; i++) {
        struct sentinel *sentinel = &fleet->sentinels[i];   /* a lie is a fault, and ends now */
        sentinel->learns_at = sentinel->lies_until > world->now ? world->now : soon;
    }
    if (gone < MACHINES && world->is_allowed[FAULT_SENTINEL]) {
        tell(world, "sentinel %d is gone for good", gone - SENTINEL);
        server_reboot(world, &world->servers[gone], NEVER / 2);
    }
}

/* ---------------------------------------------------------------------------------- connections */

int fleet_connect(struct client *client, int host)
{
    struct world *world = client->world;
    const struct fleet *fleet = &world->fleet;
    bool follows = host < HOSTS && host != fleet->master && host != fleet->old;
    int number = net_connect(client,
                             host >= HOSTS        ? SENTINEL + host - HOSTS
                             : host == fleet->old ? OLD_MASTER
                                                  : 0,
                             host < HOSTS);
    if (number >= 0 && host >= HOSTS) {
        pause_for_vote(client, &world->sockets[number]);
    }
    if (number >= 0 && host < HOSTS) {
        struct socket *socket = &world->sockets[number];
        socket->host = host;
        client->dialled_epoch = host == fleet->master ? fleet->epoch : client->dialled_epoch;
        socket->model.machine = follows ? MODEL_REPLICA : MODEL_SERVER;
        if (follows && world->now < fleet->copies[host].down_until) {
            socket->served = false;
            socket->connect_errno = ECONNREFUSED;
        }
    }
    if (number >= 0) {
        partition_apply(world, &world->sockets[number], host);
    }
    return number;
}

/* ----------------------------------------------------------------------------------------- time */

void fleet_begin(struct world *world)
{
    struct fleet *fleet = &world->fleet;
    for (int i = 1; i < MACHINES; i++) {
        world->servers[i] = (struct server){.number = i};
    }
    fleet->old = -1;
    fleet->epoch = HOSTS;
    fleet->switches_at = NEVER;
    for (int i = 0; i < HOSTS; i++) {
        fleet->copies[i].due_at = NEVER;
        fleet->epochs[i] = HOSTS - i;
    }
    for (int i = 0; i < SENTINELS; i++) {
        struct sentinel *sentinel = &fleet->sentinels[i];
        server_begin(world, SENTINEL + i);
        if (one_in(world, 3)) {
            world->servers[SENTINEL + i].latency_us += pick(world, FAR_US);
        }
        sentinel_name(&world->fleet, sentinel, 0);
        sentinel->learns_at = NEVER;
        sentinel->tells_at = NEVER;
        model_switches(world->servers[SENTINEL + i].model)->master = &sentinel->master;
    }
}

void fleet_end(struct world *world)
{
    for (int i = 0; i < HOSTS; i++) {
        model_close(world->fleet.copies[i].memory);
    }
}

int64_t fleet_next(const struct world *world)
{
    const struct fleet *fleet = &world->fleet;
    int64_t at = fleet->stands ? fleet->switches_at : NEVER;
    if (fleet->stands && fleet->old >= 0) {
        at = least(at, fleet->old_until);
    }
    for (int i = 0; i < HOSTS && fleet->stands; i++) {
        at = least(at, fleet->copies[i].due_at);
    }
    for (int i = 0; i < SENTINELS && fleet->stands; i++) {
        at = least(at, least(fleet->sentinels[i].learns_at, fleet->sentinels[i].tells_at));
    }
    return at;
}

void fleet_run(struct world *world)
{
    struct fleet *fleet = &world->fleet;
    replicas_run(world);
    for (int i = 0; i < SENTINELS; i++) {
        if (world->now >= fleet->sentinels[i].learns_at) {
            sentinel_learn(world, i);
        }
        if (world->now >= fleet->sentinels[i].tells_at) {
            fleet->sentinels[i].tells_at = NEVER;
            announce(world, i, false);
        }
    }
    if (fleet->old >= 0 && world->now >= fleet->old_until) {
        demote(world);
    }
    if (world->now >= fleet->switches_at) {
        change_master(world);
    }
}
