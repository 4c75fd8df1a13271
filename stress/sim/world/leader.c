/* The sentinel that leads a failover. It alone publishes "+try-failover", and shows the failover in
 * its reply to SENTINEL MASTER. It takes one step at each tick of its timer, and promotes a replica
 * at the third. Only a later INFO tells it that this has worked. It publishes nothing that a client
 * subscribes to when it aborts. */
#include "stress/sim/world/fleet.h"
#include "stress/sim/world/world.h"

enum {
    ACTS_US = 150,         /* a client that is woken has acted within this time   */
    SUSPECTS_US = 200000   /* from the start of a crash failover to its promotion */
};

static struct server *leader_server(struct world *world)
{
    return &world->servers[SENTINEL + world->maintenance.attempt.leader];
}

static bool can_lead(const struct world *world, int number)
{
    const struct sentinel *sentinel = &world->fleet.sentinels[number];
    const struct server *server = &world->servers[SENTINEL + number];
    return sentinel->learns_at == NEVER && sentinel->tells_at == NEVER &&
           world->now >= most(server->down_until, server->stopped_until);
}

static void attempt_begin(struct world *world, int leader, bool is_planned, int64_t at)
{
    struct attempt *attempt = &world->maintenance.attempt;
    *attempt = (struct attempt){.number = attempt->number + 1,
                                .stage = STAGE_DUE,
                                .leader = leader,
                                .is_planned = is_planned,
                                .began_at = at,
                                .steps_at = at};
}

/* A failover is stuck while its leader has no connection to the replica. */
bool leader_plan(struct world *world)
{
    struct attempt *attempt = &world->maintenance.attempt;
    int leader = (int)pick(world, SENTINELS);
    if (attempt->stage != STAGE_NONE || world->fleet.old >= 0 || world->fleet.switches_at < NEVER ||
        !can_lead(world, leader)) {
        return false;
    }
    tell(world, "fault: SENTINEL FAILOVER, sentinel %d", leader);
    attempt_begin(world, leader, true, world->now + ACTS_US);
    attempt->straddles = straddle_begin(world);
    attempt->shows_s_down = one_in(world, 2);
    if (one_in(world, 6)) {
        attempt->stuck_until = world->now + between(world, SECOND / 2, 10 * SECOND);
        world->counts->maintenance.stuck++;
    }
    attempt->aborts = one_in(world, attempt->stuck_until > 0 ? 2 : 10);
    world->counts->maintenance.begun++;
    return true;
}

void leader_suspect(struct world *world, int64_t promotes_at)
{
    attempt_begin(world, (int)pick(world, SENTINELS), false,
                  most(world->now, promotes_at - SUSPECTS_US));
}

bool leader_is_busy(const struct world *world)
{
    return world->maintenance.attempt.stage != STAGE_NONE && world->maintenance.attempt.is_planned;
}

void leader_abort(struct world *world)
{
    struct attempt *attempt = &world->maintenance.attempt;
    if (attempt->stage == STAGE_NONE || attempt->stage == STAGE_PROMOTED) {
        return;
    }
    tell(world, "sentinel %d aborts its failover", attempt->leader);
    if (attempt->is_planned) {
        world->counts->maintenance.aborted++;
        promise_end(world);
    }
    attempt->stage = STAGE_NONE;
    attempt->steps_at = NEVER;
}

static void leader_warn(struct world *world)
{
    struct attempt *attempt = &world->maintenance.attempt;
    char text[64];
    attempt->began_at = world->now;
    (void)snprintf(text, sizeof text, "master " MASTER_NAME " host%d 6379", world->fleet.master);
    fleet_publish(world, attempt->leader, (struct news){.host = -1, .warns = true}, "+try-failover",
                  text);
    if (attempt->is_planned) {
        promise_begin(world, attempt->leader);
        straddle_warn(world, attempt->straddles);
        straddle_start(world);
    }
}

/* Often the replicas miss the last writes before the promotion. */
static void replicas_lag(struct world *world, int64_t until)
{
    for (int i = 0; i < HOSTS; i++) {
        fleet_lag(world, i, until);
    }
}

/* A sentinel that restarts forgets its failover. fleet.c times the promotion after a crash. */
void leader_step(struct world *world)
{
    struct attempt *attempt = &world->maintenance.attempt;
    const struct server *server = leader_server(world);
    int64_t waits_until =
        most(server->stopped_until, attempt->stage == STAGE_SEND ? attempt->stuck_until : 0);
    bool gives_up =
        attempt->aborts && attempt->stage == (attempt->stuck_until > 0 ? STAGE_SEND : STAGE_SELECT);
    if (world->now < waits_until) {
        attempt->steps_at = waits_until;
    } else if (gives_up || server->down_until > attempt->began_at) {
        leader_abort(world);
    } else if (attempt->stage == STAGE_SEND) {
        attempt->steps_at = NEVER;
        world->fleet.switches_at = attempt->is_planned ? world->now : world->fleet.switches_at;
    } else {
        attempt->stage++;
        attempt->steps_at =
            world->now + between(world, attempt->stage == STAGE_WAIT_START ? 0 : 50 * MS, 100 * MS);
        if (attempt->stage == STAGE_WAIT_START) {
            leader_warn(world);
        } else if (attempt->stage == STAGE_SEND && attempt->is_planned && one_in(world, 2)) {
            replicas_lag(world, attempt->steps_at + MS);
        }
    }
}

int64_t leader_promote(struct world *world)
{
    struct attempt *attempt = &world->maintenance.attempt;
    if (attempt->stage <= STAGE_DUE) {   /* its first leader has failed, or has not begun */
        attempt_begin(world, (int)pick(world, SENTINELS), false, world->now);
    }
    attempt->stage = STAGE_PROMOTED;
    attempt->steps_at = NEVER;
    if (attempt->is_planned && one_in(world, 12)) {
        return world->now + between(world, SECOND, 4 * SECOND);
    }
    return world->now + (attempt->is_planned && one_in(world, 2) ? between(world, 800 * MS, SECOND)
                                                                 : pick(world, SECOND));
}

void leader_learn(struct world *world, int sentinel)
{
    struct attempt *attempt = &world->maintenance.attempt;
    if (attempt->stage == STAGE_PROMOTED && attempt->leader == sentinel) {
        attempt->stage = STAGE_NONE;
        if (attempt->is_planned) {
            promise_announce(world);
        }
    }
}

static bool is_leading(const struct world *world, int sentinel)
{
    const struct attempt *attempt = &world->maintenance.attempt;
    return attempt->stage > STAGE_DUE && attempt->leader == sentinel &&
           world->servers[SENTINEL + sentinel].down_until <= attempt->began_at;
}

bool leader_warns(const struct world *world, int sentinel)
{
    return is_leading(world, sentinel) && world->maintenance.attempt.is_planned;
}

void leader_show(struct world *world, const struct socket *socket)
{
    static const char *const states[] = {[STAGE_WAIT_START] = "wait_start",
                                         [STAGE_SELECT] = "select_slave",
                                         [STAGE_SEND] = "send_slaveof_noone",
                                         [STAGE_PROMOTED] = "wait_promotion"};
    const struct attempt *attempt = &world->maintenance.attempt;
    int number = socket->server - SENTINEL;
    const struct sentinel *sentinel = &world->fleet.sentinels[number];
    struct model_switches *switches = model_switches(world->servers[socket->server].model);
    bool leads = is_leading(world, number);
    bool is_planned = leads ? attempt->is_planned : sentinel->was_asked;
    bool s_down = leads && attempt->shows_s_down && attempt->stage == STAGE_WAIT_START;
    switches->failover_state = leads                        ? states[attempt->stage]
                               : sentinel->tells_at < NEVER ? "reconf_slaves"
                                                            : NULL;
    switches->failover_flags = !is_planned
                                   ? "s_down,o_down,master,disconnected,failover_in_progress"
                               : s_down ? "s_down,master,failover_in_progress,force_failover"
                                        : "master,failover_in_progress,force_failover";
    switches->no_warnings = world->clients[socket->client].no_warnings;
}
