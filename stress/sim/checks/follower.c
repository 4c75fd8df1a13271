/* When a client must stay away from an old master that still accepts writes:
 * - a sentinel has just announced to it that this master was replaced;
 * - enough sentinels have named the new master to it: one with an epoch, else a majority;
 * - it begins to use this master, and the sentinels that it could have asked know better. */
#include "stress/sim/checks/follower.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/world.h"

#include <string.h>

enum {
    TOLD_US = 100000,      /* an announcement reaches a subscriber within this time        */
    COUNTED_US = 150000,   /* a client may wait this long for more votes                   */
    BELIEVED_US = 4400000, /* one announcement outweighs the other sentinels for this time */
    SETTLED_US = 2500000   /* after a fault, a client has reconnected within this time     */
};

/* ----------------------------------------------------------------------- what a client has read */

void news_send(struct socket *socket, struct news news)
{
    const struct stream *stream = &socket->down.stream;
    if (news.host >= 0 && !socket->down.dead && !socket->discredited) {
        news.ends = socket->heard + stream->to - stream->from;
        socket->news_count = (int)least(socket->news_count, NEWS - 1);
        socket->news[socket->news_count++] = news;
    }
}

/* If this replaces a misleading announcement, the client must first ask that sentinel again. */
static void announcement_keep(struct client *client, int sentinel, struct news news)
{
    struct news *last = &client->announcements[sentinel];
    bool was_believed = last->read_at > 0 && news.read_at < last->read_at + BELIEVED_US;
    if (client->no_epoch && was_believed && last->replaced == client->world->fleet.master) {
        client->recounts_until = news.read_at + COUNTED_US;
    }
    *last = news;
}

void news_read(struct world *world, struct socket *socket, size_t count)
{
    socket->heard += count;
    warning_read(world, socket);
    while (socket->news_count > 0 && socket->news[0].ends <= socket->heard) {
        struct news news = socket->news[0];
        news.read_at = world->now;
        socket->vote.read_at = 0;   /* after an announcement the sentinel is asked again */
        *(news.replaced >= 0 ? &socket->announcement : &socket->vote) = news;
        socket->asked_again = socket->asked_again && news.replaced >= 0;
        world->clients[socket->client].heard_sentinels |= 1U << (socket->server - SENTINEL);
        if (news.leads && world->now < world->one_fault.partition.heals_at) {
            world->clients[socket->client].saw_leader_at = world->now;
        }
        if (news.replaced >= 0) {
            announcement_keep(&world->clients[socket->client], socket->server - SENTINEL, news);
        }
        memmove(socket->news, socket->news + 1, sizeof socket->news - sizeof news);
        socket->news_count--;
    }
}

/* The sentinel at the other end, if this client is connected to it and it names the master. */
static const struct sentinel *informer(const struct client *client, const struct socket *socket)
{
    const struct fleet *fleet = &client->world->fleet;
    const struct sentinel *sentinel;
    if (!socket->open || socket->client != client->number || socket->server < SENTINEL) {
        return NULL;
    }
    if (socket->session.catches_up) {
        return NULL;   /* the client skips what it reads, and then asks again */
    }
    sentinel = &fleet->sentinels[socket->server - SENTINEL];
    return sentinel->master.epoch == fleet->epoch && !socket->discredited ? sentinel : NULL;
}

/* After a failover and back, a client without epochs cannot tell that the first announcement is out
 * of date. Until when may that outweigh a majority? */
static int64_t misled_until(const struct client *client)
{
    const struct fleet *fleet = &client->world->fleet;
    int64_t until = client->recounts_until;
    for (int i = 0; i < SENTINELS && client->no_epoch; i++) {
        const struct news *news = &client->announcements[i];
        if (news->read_at > 0 && news->replaced == fleet->master) {
            until = most(until, news->read_at + BELIEVED_US + COUNTED_US);
        }
    }
    return until;
}

/* Has the same sentinel named another master since, on a second connection? Only an epoch would
 * show that this later vote is the wrong one. */
static bool is_retracted(const struct client *client, const struct socket *voter)
{
    const struct world *world = client->world;
    for (int i = 0; i < world->socket_count && client->no_epoch; i++) {
        const struct socket *twin = &world->sockets[i];
        if (twin->open && twin->client == voter->client && twin->server == voter->server &&
            twin->vote.read_at > voter->vote.read_at && twin->vote.host != voter->vote.host) {
            return true;
        }
    }
    return false;
}

/* While a sentinel is asked again, its last vote binds only a client that has followed it. */
int64_t knows_master_since(const struct client *client)
{
    const struct world *world = client->world;
    int64_t first = NEVER;
    int64_t last = misled_until(client);
    bool followed = client->dialled_epoch == world->fleet.epoch;
    bool has_voted[SENTINELS] = {false};   /* a process with two addresses has one vote */
    int votes = 0;
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        int64_t known_at = socket->vote.read_at;
        if (informer(client, socket) != NULL && known_at > 0 &&
            socket->vote.epoch == world->fleet.epoch && (followed || !socket->asked_again) &&
            !is_retracted(client, socket)) {
            first = least(first, known_at + COUNTED_US);
            last = most(last, known_at + COUNTED_US);
            votes += !has_voted[socket->server - SENTINEL];
            has_voted[socket->server - SENTINEL] = true;
        }
    }
    return !client->no_epoch ? first : 2 * votes > SENTINELS ? last : NEVER;
}

static bool tells_of_the_failover(const struct fleet *fleet, const struct news *news)
{
    return news->replaced == fleet->old && news->epoch == fleet->epoch;
}

/* After a failover and back, a client without epochs that reads both announcements at once, or in
 * the wrong order, cannot tell which is the newer one. */
static bool is_contradicted(const struct client *client, const struct socket *socket)
{
    for (int i = 0; i < SENTINELS && client->no_epoch; i++) {
        const struct news *news = &client->announcements[i];
        if (news->read_at > 0 && news->replaced == client->world->fleet.master &&
            news->read_at + MS >= socket->announcement.read_at) {
            return true;
        }
    }
    return false;
}

/* From when on must the client act on this sentinel's announcement? NEVER: it need not. */
static int64_t announced_at(const struct client *client, const struct socket *socket)
{
    const struct world *world = client->world;
    const struct sentinel *sentinel = informer(client, socket);
    const struct news *read = &socket->announcement;
    if (sentinel == NULL || sentinel->learned_at == 0 || is_contradicted(client, socket)) {
        return NEVER;
    }
    if (tells_of_the_failover(&world->fleet, read) && read->read_at >= sentinel->learned_at) {
        return world->now - read->read_at < BELIEVED_US - COUNTED_US ? read->read_at : NEVER;
    }
    for (int i = 0; i < socket->news_count; i++) {
        if (tells_of_the_failover(&world->fleet, &socket->news[i])) {
            size_t ends = socket->news[i].ends - socket->heard;
            return stream_next(&socket->down.stream, ends - 1) + UNREAD_US;
        }
    }
    /* None was sent: has the client left out a channel? */
    return socket->is_inbox && socket->subscribed_at < sentinel->learned_at &&
                   socket->model.channel_count > 0 && socket->news_count < NEWS &&
                   sentinel->replaced == world->fleet.old && net_is_sound(socket) &&
                   socket->down.held_until < sentinel->learned_at
               ? sentinel->learned_at + TOLD_US
               : NEVER;
}

/* ------------------------------------------------------------------- what it could have learned */

static bool can_ask(const struct client *client, int server)
{
    const struct world *world = client->world;
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        if (socket->open && socket->client == client->number && socket->server == server &&
            !net_is_sound(socket)) {
            return false;
        }
    }

    int64_t until = most(client->hindered_until[server], client->silenced_until[server]);
    return until == 0 || until < world->now - SETTLED_US;
}

/* Would the sentinels have named the new master to a client that asked them all at that time? A
 * majority does. With epochs one is enough, unless a majority that is quicker says otherwise. */
static bool is_outvoted(const struct client *client, int64_t at)
{
    const struct world *world = client->world;
    int right = 0;
    int reachable = 0;
    for (int i = 0; i < SENTINELS; i++) {
        const struct sentinel *sentinel = &world->fleet.sentinels[i];
        if (sentinel->master.epoch == world->fleet.epoch && sentinel->learned_at > 0 &&
            sentinel->learned_at < at - TOLD_US - COUNTED_US) {
            right++;
            reachable += can_ask(client, SENTINEL + i);
        }
    }
    return 2 * (client->no_epoch ? reachable : right) > SENTINELS && reachable > 0 &&
           at > misled_until(client);
}

/* A second connection goes where the first one is, without a search. */
static bool uses_the_old_master(const struct client *client)
{
    const struct world *world = client->world;
    for (int i = 0; i < world->socket_count; i++) {
        const struct socket *socket = &world->sockets[i];
        if (socket->open && socket->used && socket->client == client->number &&
            socket->server == OLD_MASTER && socket->host == world->fleet.old) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------------------------------- rules */

/* A connection may be so old that its host is the master again, or a replica. A client greets a
 * server while it waits for further votes, so that alone is not yet a choice. */
void judge_sender(struct world *world, struct socket *socket, bool is_greeting)
{
    const struct client *client = &world->clients[socket->client];
    if (socket->server != OLD_MASTER || socket->host != world->fleet.old) {
        return;
    }
    if (!uses_the_old_master(client) && is_outvoted(client, socket->dialled_at)) {
        socket->is_misled = true;
    }
    if (socket->is_misled && !is_greeting) {
        socket->astray = "only an outvoted sentinel names it";
    }
    if (knows_master_since(client) <= world->now) {
        socket->astray = "sentinels have named the new one";
    }
    for (int i = 0; i < world->socket_count; i++) {
        if (announced_at(client, &world->sockets[i]) <= world->now) {
            socket->astray = "a sentinel has announced the new one";
        }
    }
}

/* A connection that the client has closed in the same turn may have carried its last releases. */
void judge_follower(const struct client *client)
{
    struct world *world = client->world;
    for (int i = 0; i < world->socket_count && world->fleet.old >= 0; i++) {
        const struct socket *socket = &world->sockets[i];
        if (socket->open && socket->client == client->number && socket->astray != NULL) {
            find(world, "client %d asks the old master, although %s", client->number,
                 socket->astray);
        }
    }
}
