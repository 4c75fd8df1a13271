/* When a client has its rounds. It ends its usual work during the faults, and has a round after
 * each of the next ones. Once a round has failed, it rests until all is well, or minutes longer.
 *
 * A steady client first keeps calling until all is well, because calls can also renew old evidence
 * of a fault. */
#include "stress/sim/clients/rounds.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/world.h"

enum {
    TRIES_MAX = 6,
    STEADY_US = 12000000,   /* more seconds of steady rounds would cost too much time */
    SETTLES_US = 5000000    /* a factory recovers from a lease that was too short     */
};

/* The seed decides without a random draw, so a change to the rounds leaves all other lives as they
 * are, such as those that tests name. No other choice by the seed depends on 17. */
static bool has_rounds(const struct world *world)
{
    bool has_faults = world->strict_at > 0;
    return has_faults && !world->one_fault.stands && world->seed % 17 >= 10;
}

static int64_t steady_at(const struct world *world)
{
    return world->strict_at - STEADY_US;
}

static bool heals_soon(const struct world *world)
{
    return steady_at(world) < world->calm_at;
}

/* Each new connection corrects the map of a cluster. So a failover leaves a wrong map only if it is
 * about the last fault, which chance alone rarely makes it. */
static void takeover_aim(struct world *world)
{
    bool may_die =
        world->is_allowed[FAULT_TAKEOVER] && !world->maintenance.is_alone && !world->has_passwords;
    if (world->cluster.stands && may_die && heals_soon(world)) {
        world->pace_us[FAULT_TAKEOVER] = world->calm_at;
        int64_t lead_us = between(world, 2 * SECOND, 3 * SECOND);
        world->strikes_at[FAULT_TAKEOVER] = most(SECOND / 4, world->calm_at - lead_us);
    }
}

static void rounds_draw(struct client *client)
{
    struct world *world = client->world;
    struct rounds *rounds = &client->rounds;

    rounds->is_steady = heals_soon(world) && (world->cluster.stands || one_in(world, 16));
    rounds->begin_at = pick(world, rounds->is_steady ? steady_at(world) : world->calm_at);
    rounds->has_threads = one_in(world, 2);
    rounds->tries_left = (int)between(world, 1, TRIES_MAX);
    rounds->rests_left = one_in(world, 4) ? 2 : 1;
}

void rounds_begin(struct world *world)
{
    for (int i = 0; i < world->client_count; i++) {
        world->clients[i].rounds.begin_at = NEVER;
        if (has_rounds(world) && one_in(world, 2)) {
            rounds_draw(&world->clients[i]);
        }
    }

    if (has_rounds(world)) {
        takeover_aim(world);
    }
}

void rounds_note_fault(struct world *world)
{
    for (int i = 0; i < world->client_count; i++) {
        struct client *client = &world->clients[i];
        struct rounds *rounds = &client->rounds;
        if (rounds->awaits_fault) {
            rounds->awaits_fault = false;
            rounds->next_at = world->now + pick(world, 50 * MS);
            client->waits_until = least(client->waits_until, rounds->next_at);
        }
    }
}

bool rounds_are_due(const struct client *client)
{
    return client->world->now >= client->rounds.begin_at && client->rounds.next_at < NEVER;
}

static void rest_plan(struct client *client)
{
    static const int longest_seconds[] = {2, 10, 60, 400};
    struct world *world = client->world;
    struct rounds *rounds = &client->rounds;

    int64_t rest_us = pick(world, longest_seconds[pick(world, 4)] * SECOND);
    rounds->next_at = most(world->strict_at, world->now + SECOND) + rest_us;
    rounds->awaits_fault = !rounds->has_met_fault && rounds->tries_left-- > 0;
    tell(world, "client %d rests until %lld ms%s", client->number,
         (long long)(rounds->next_at / MS), rounds->awaits_fault ? ", or the next fault" : "");
}

static void rest_end(struct client *client)
{
    struct round_counts *counts = &client->world->counts->rounds;
    counts->rests++;
    counts->after_failure += client->rounds.has_met_fault;
    counts->undriven += client->blocks && !client->has_renewer;

    client->rounds.rests_left--;
}

static void next_round_plan(struct client *client)
{
    struct world *world = client->world;
    struct rounds *rounds = &client->rounds;
    rounds->is_steady = rounds->is_steady && world->now < world->strict_at + SECOND;

    if (rounds->is_steady) {
        int64_t pause_us = between(world, 200 * MS, 400 * MS);
        rounds->next_at = most(world->now + pause_us, steady_at(world));
    } else if (rounds->rests_left > 0) {
        rest_plan(client);
    } else {
        rounds->next_at = NEVER;
    }
}

void rounds_continue(struct client *client)
{
    struct world *world = client->world;
    struct rounds *rounds = &client->rounds;
    if (world->now < rounds->next_at) {
        client_rest(client, rounds->next_at);
        return;
    }

    if (rounds->first_at == 0) {
        rounds->first_at = world->now;
    } else if (!rounds->is_steady && world->now >= world->strict_at) {
        rest_end(client);
    }
    client->hurries = client->hurries && world->now < rounds->first_at + SETTLES_US;
    rounds->awaits_fault = false;

    round_run(client);
    next_round_plan(client);
}
