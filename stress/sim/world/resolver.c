/* The fault "lookup": some of a client's host names are slow, or cannot be found. The client must
 * not block, and has one lookup at a time for a name. A slow or failing name excuses only new
 * connections to its own server. */
#include "stress/sim/checks/excuses.h"
#include "stress/sim/world/world.h"

#include <stdlib.h>

/* The connections end too, or no name would be looked up. */
void resolver_strike(struct world *world)
{
    struct client *client = &world->clients[pick(world, world->client_count)];
    struct resolver *resolver = &client->resolver;
    int64_t span = pick(world, 30 * SECOND);
    resolver->until = least(world->calm_at, world->now + span);
    resolver->hosts = one_in(world, 2) ? UINT32_MAX : (uint32_t)pick(world, INT32_MAX);
    resolver->fails = one_in(world, 2);
    resolver->takes_us = resolver->fails && one_in(world, 2)
                             ? 0
                             : pick(world, one_in(world, 2) ? 5 * SECOND : 400 * MS);
    tell(world, "fault: lookup, client %d, names %x take %lld ms%s until %lld ms", client->number,
         (unsigned)resolver->hosts, (long long)(resolver->takes_us / MS),
         resolver->fails ? " and fail" : "", (long long)(resolver->until / MS));
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->open && socket->served && socket->client == client->number &&
            one_in(world, 2)) {
            socket->up.breaks_after = 0;
        }
    }
}

static bool is_affected(const struct client *client, int host)
{
    return client->world->now < client->resolver.until &&
           (client->resolver.hosts >> host & 1U) != 0;
}

/* Sentinels and a cluster's nodes also lead to other servers. */
static bool names_are_servers(const struct world *world)
{
    return !world->fleet.stands && !world->cluster.stands;
}

/* The pause before the next connection is excused too. */
static void excuse(const struct client *client, int host, int64_t until)
{
    hinder_dial(client->world, client->number, names_are_servers(client->world) ? host : ALL,
                until + SECOND);
}

static void excuse_lookup(struct client *client, const struct lookup *lookup)
{
    bool fails = lookup->answer.count == 0;
    bool is_slow = lookup->ends_at > client->world->now;
    if (is_slow || fails) {
        excuse(client, lookup->host, lookup->ends_at);
    }
    if (fails) {
        promise_miss_name(client, lookup->host);
    } else if (is_slow) {
        promise_await_name(client, lookup->host, lookup->ends_at - client->world->now);
    }
}

struct lookup *resolver_begin(struct client *client, struct lookups *lookups, int host)
{
    struct world *world = client->world;
    if ((lookups->running >> host & 1U) != 0) {
        find(world, "client %d looks up one name twice at a time", client->number);
    }
    judge_lookup(client, host);

    struct lookup *lookup = malloc(sizeof *lookup);
    if (lookup == NULL) {
        return NULL;
    }

    *lookup = (struct lookup){host, world->now, names_answer(world, host)};
    if (is_affected(client, host)) {
        lookup->ends_at = least(world->calm_at, world->now + client->resolver.takes_us);
        client->knowledge.slow_lookup_at = most(client->knowledge.slow_lookup_at, lookup->ends_at);
    }
    if (is_affected(client, host) && client->resolver.fails) {
        lookup->answer.count = 0;
    }
    wrong_answers_apply(client, host, &lookup->answer);
    tell(world, "client %d looks up name %d: %d addresses at %lld ms", client->number, host,
         lookup->answer.count, (long long)(lookup->ends_at / MS));

    excuse_lookup(client, lookup);
    names_note_answer(client, host, &lookup->answer, lookup->ends_at);
    lookups->running |= 1U << host;
    return lookup;
}

void resolver_drop(struct lookups *lookups, struct lookup *lookup)
{
    lookups->running &= ~(1U << lookup->host);
    free(lookup);
}
