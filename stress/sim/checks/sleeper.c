/* Who waits asks again now and then. Not too late: nobody sleeps beside a free lock. Whoever was
 * first in line when he last asked has it soon after it became free, in whatever way that came
 * about and whoever failed to wake him. He can ask, so that only what keeps him from that is an
 * excuse: not his inbox, nor a lost message, nor an operator. And not too often: a server has more
 * to do. */
#include "stress/sim/world/cluster.h"
#include "stress/sim/world/fleet.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/server.h"
#include "stress/sim/checks/sleeper.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/world/world.h"

#include <string.h>

enum {
    STAGGER_US = 20000,      /* a later ask for each place in line                           */
    POLL_US = 250000,
    TROUBLED_US = 2000000,   /* the same for who remembers that he could not connect         */
    REASK_US = 30000000,
    LOOK_US = 2500000,       /* nobody in line relies on being told                          */
    LOOKS_US = 10000000,     /* which may be used up at once: all look when an inbox is new  */
    WAKES_US = 3000000
};

/* --------------------------------------------------------------------------------- asking again */

void judge_wait_begins(struct hand *hand)
{
    hand->asks_by = NEVER;
    hand->rests_until = 0;
    hand->served_at = NEVER;
    hand->looked_until = 0;
    hand->score = 0;
    hand->own[0] = 0;
    hand->lined_up = false;
    judge_first(hand->client->world, hand, false);
}

/* When is it to ask again at the latest? "When the holder's lease must have ended, at the latest
 * after its own expiry or 30 s, and a little later for each place in line"; at a pace of its own if
 * it has one, or if the holder tells nobody; at once when it can stand in line; and there every
 * few seconds, whatever else. */
void judge_pause(struct world *world, struct server *server, struct hand *hand,
                 const struct holders *holders, int place, bool heard)
{
    const dlock_options *options = &hand->options;
    bool counts = options->retry_count > 0 || (options->retry_count == 0 && options->wait_ms == 0);
    bool shares = holders->shared && holders->count > 0 && hand->limit > 1;
    bool foreign = !holders->shared && holders->all[0].owner[0] != 'd';
    int64_t ends_us = shares ? holders->all[holders->count - 1].ends_us : holders->ends_us;
    int64_t lease_us = ends_us + MS - server_clock(server, world->now);
    int64_t slack_us = 20 * MS + 40 * server->latency_us;
    int64_t pause = least(options->expiry_ms * MS, REASK_US);
    /* With one attempt, dlock_acquire_all looks at a busy key again after a pause of its own. */
    bool looks_again =
        hand->asks == ASKS_SEVERAL && options->retry_count == 0 && options->wait_ms == 0;
    if (!options->no_queue && !looks_again && place == 0) {
        hand->asks_by = world->now + slack_us;
        return;
    }
    if (options->retry_delay_ms > 0 && !looks_again) {
        pause = options->retry_delay_ms * MS;
    } else if (counts || place == 0 || foreign || !heard) {
        pause = world->strict_at == 0 ? POLL_US : TROUBLED_US;
    } else {
        hand->rests_until = world->now + least(pause, lease_us) * 49 / 50 - 5 * MS;
    }
    pause = least(pause + options->retry_jitter_ms * MS, lease_us);
    pause = place > 0 ? least(pause, LOOK_US) : pause;
    hand->asks_by = world->now + pause + pause / 50 + slack_us + STAGGER_US * place;
}

void judge_pace(struct world *world, struct hand *hand, const struct scene *scene, int place)
{
    int64_t *until = &hand->looked_until;
    if (!scene->in_line || place == 0 || world->now >= hand->rests_until || !all_is_well(hand)) {
        return;
    }
    *until = most(*until, world->now) + LOOK_US * 49 / 50;
    if (*until > world->now + LOOKS_US) {
        find(world, "client %d.%d looks after lock%d all the time", hand->client->number,
             hand->number, hand->key);
    }
}

void dials_forget(struct client *client, int server)
{
    for (int i = 0; i < DIALS; i++) {
        client->dialled_at[server][i] = -SECOND;
    }
}

void judge_dial(struct client *client, int server)
{
    struct world *world = client->world;
    int64_t *dialled = client->dialled_at[server];
    if (dialled[0] > world->now - SECOND + SECOND / 50) {
        find(world, "client %d begins more than %d connections to server %d in a second",
             client->number, DIALS, server);
    }
    memmove(dialled, dialled + 1, (DIALS - 1) * sizeof *dialled);
    dialled[DIALS - 1] = world->now;
}

/* --------------------------------------------------------------------------- beside a free lock */

static void hinder_each(struct world *world, int client, int server, int64_t until, bool disturbs)
{
    server = world->cluster.stands ? ALL : server == OLD_MASTER ? 0 : server;
    for (int i = 0; i < CLIENTS * MACHINES; i++) {
        int64_t *hindered = &world->clients[i / MACHINES].hindered_until[i % MACHINES];
        int64_t *disturbed = &world->clients[i / MACHINES].disturbed_until[i % MACHINES];
        if ((client == ALL || client == i / MACHINES) &&
            (server == ALL || server == i % MACHINES)) {
            *hindered = most(*hindered, until);
            *disturbed = disturbs ? most(*disturbed, until) : *disturbed;
        }
    }
}

void hinder(struct world *world, int client, int server, int64_t until)
{
    hinder_each(world, client, server, until, true);
}

void hinder_dial(struct world *world, int client, int server, int64_t until)
{
    hinder_each(world, client, server, until, false);
}

/* In a cluster, any node may be on the way to a lock. */
static bool is_cut_off(const struct client *client, int server, int64_t since)
{
    const struct world *world = client->world;
    if (client->busy > 0 || client->hindered_until[server] >= since ||
        client->dialled_at[server][0] + SECOND >= since) {   /* it could not connect again */
        return true;
    }
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        if (socket->open && !socket->is_inbox && socket->client == client->number &&
            (socket->server == server || socket->server == OLD_MASTER || world->cluster.stands) &&
            socket->route.role != ROLE_SCOUT && !net_is_sound(socket)) {
            return true;
        }
    }
    return false;
}

/* A single holder needs only one key, so a moving slot is no excuse for it. Nor is a minority of a
 * quorum. */
bool is_troubled(const struct world *world, const struct hand *hand, int64_t since)
{
    if (hand->doing == ASKING && hand->client->knowledge.unproven_until > most(since, 0)) {
        return true;   /* an unconfirmed connection only extends and releases */
    }
    const struct client *client = hand->client;
    bool needs_one_key = hand->doing == HOLDING && hand->limit == 1;
    int usable = 0;
    if (world->quorum.need == 0) {
        return fleet_is_short(world, client->replicas) || is_cut_off(client, hand->server, since) ||
               (!needs_one_key && cluster_has_moved(world, hand->key, since));
    }
    for (int i = 0; i < world->server_count; i++) {
        usable += quorum_can_renew(hand, i) && !is_cut_off(client, i, since);
    }
    return usable < world->quorum.need;
}

void judge_first(struct world *world, struct hand *hand, bool first)
{
    hand->first_at = first ? world->now : 0;
    hand->wakes_by = NEVER;
}

void judge_free(struct world *world, struct server *server, int lock)
{
    const struct model_key *queue = server_key(world, server, lock, "queue");
    struct holders holders;
    holders_read(world, server, lock, &holders);
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        int64_t fits_at;
        if (hand->doing != ASKING || hand->first_at == 0 || hand->server != server->number ||
            hand->key != lock) {
            continue;
        }
        /* A writer may have got an earlier place back. */
        fits_at = holders_fit_at(
            &holders, place_in_line(queue, lock_owner(hand->lock)) == 1 ? hand->limit : 1);
        if (fits_at == 0 || holder_find(&holders, lock_owner(hand->lock)) != NULL) {
            hand->wakes_by = least(hand->wakes_by, world->now + WAKES_US);
        } else {
            int64_t lapses_at = server_true_time(world, server, fits_at);
            hand->wakes_by = lapses_at < NEVER ? lapses_at + WAKES_US : NEVER;
        }
    }
}

void judge_sleeper(struct world *world, struct hand *hand)
{
    if (hand->doing != ASKING || world->now <= hand->wakes_by) {
        return;
    }
    if (is_waiting(hand) && !hand->client->hurries && !is_hindered(world, hand, hand->first_at)) {
        find(world, "client %d.%d sleeps beside lock%d, which has been free for %d s",
             hand->client->number, hand->number, hand->key, (int)(WAKES_US / SECOND));
    }
    judge_first(world, hand, false);
}
