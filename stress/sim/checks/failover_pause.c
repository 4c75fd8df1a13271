/* A client may pause for 2 s when it reads that a failover has begun, and maintenance may delay it
 * in other ways. That excuses a late command. It does not excuse the loss of a renewed lock whose
 * lease is 4 s or more, even if the failover is stuck or aborted. */
#include "stress/sim/faults/quorum_restart.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/checks/confirmation.h"
#include "stress/sim/world/world.h"

#include <string.h>

enum { PAUSE_US = 2050000 };   /* clocks drift */

static int64_t pause_us(const struct world *world)
{
    return slewed_most(world, PAUSE_US);
}

void pause_until(struct client *client, int64_t until)
{
    client->paused_until = most(client->paused_until, until);
}

/* The network may split the question and its reply, and then each takes twice as long. */
void pause_for_vote(struct client *client, const struct socket *socket)
{
    const struct world *world = client->world;
    int64_t question_us = socket->served ? 8 * world->servers[socket->server].latency_us : 0;
    int64_t shake_us = world->has_tls ? question_us / 2 : 0;
    int64_t asks_at = most(socket->connects_at, world->now) + shake_us;
    int64_t heard_at = least(asks_at + question_us, world->now + AWAITS_US);
    client->awaits_until = most(client->awaits_until, heard_at + UNREAD_US);
}

void pause_for_lookup(struct client *client, const struct socket *closed)
{
    const struct world *world = client->world;
    if (world->fleet.stands && closed->server >= SENTINEL && closed->heard > 0) {
        client->awaits_until = most(client->awaits_until, world->now + UNREAD_US);
    }
}

void warning_send(struct world *world, struct socket *socket)
{
    struct warnings *warnings = &socket->warnings;
    warnings->last_ends = socket->heard + socket->down.stream.to - socket->down.stream.from;
    warnings->first_ends = warnings->first_ends > 0 ? warnings->first_ends : warnings->last_ends;
    warnings->attempt = world->maintenance.attempt.number;
}

/* The pauses of two failovers in a row add up, and may outlast any lease. */
void warning_read(struct world *world, struct socket *socket)
{
    struct warnings *warnings = &socket->warnings;
    struct client *client = &world->clients[socket->client];
    if (warnings->first_ends == 0 || socket->heard < warnings->first_ends) {
        return;
    }
    if (client->paused_for != warnings->attempt && client->paused_until > 0 &&
        world->now < client->paused_until + SECOND) {
        hinder(world, client->number, 0, world->now + pause_us(world));
    }
    client->paused_for = warnings->attempt;
    client->warned_until[socket->server - SENTINEL] = world->now + pause_us(world);
    pause_until(client, world->now + pause_us(world));
    warnings->first_ends = socket->heard < warnings->last_ends ? warnings->first_ends : 0;
}

bool is_hindered(const struct world *world, const struct hand *hand, int64_t since)
{
    return (hand->client->paused_until > 0 && hand->client->paused_until >= since) ||
           is_troubled(world, hand, since);
}

/* A break on the old master leaves the lock on the new one, which looks like a repair. The holder
 * still has to give the lock up when the message of that break arrives. */
void judge_paused_loss(struct world *world, const struct hand *hand, const char *why)
{
    bool obeys_break = hand->ousted && strstr(why, "released by force") != NULL;
    if (hand->client->paused_until > 0 && must_survive(hand) && outlasts_confirmation(hand) &&
        !obeys_break && (!hand->struck || is_promised(hand)) &&
        !is_troubled(world, hand, world->now - hand->options.expiry_ms * MS)) {
        find(world, "client %d.%d lost its renewed lock during maintenance", hand->client->number,
             hand->number);
    }
}
