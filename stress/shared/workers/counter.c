#include "stress/shared/workers/counter.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TIMEOUT_MS = 1000, RETRY_MS = 200, ADDRESS_MAX = 300, WHY_MAX = 256 };

/* It returns the value that it overwrites. That shows a lost update at once, even if the replies to
 * other writes never arrive. */
static const char script[] = "local old = redis.call('GET', KEYS[2]) "
                             "redis.call('SET', KEYS[2], ARGV[2]) return old";

/* Route 0 leads to the URL's server, and the others to the masters that a cluster has named. */
static struct route {
    redisContext *link;
    int64_t retry_at;
    char address[ADDRESS_MAX];
} routes[KEYS_MAX + 1];

static int route_of[KEYS_MAX];

void counter_key(const struct work *work, int key, int seat, char stored[LINK_KEY_MAX])
{
    char name[WORKER_KEY_MAX];
    char part[WORKER_KEY_MAX];
    worker_key(work, key, name);
    (void)snprintf(part, sizeof part, "count:%d", seat);
    link_key(work->url_prefix, name, part, stored);
}

static bool starts_with(const redisReply *reply, const char *code)
{
    return reply != NULL && reply->type == REDIS_REPLY_ERROR &&
           strncmp(reply->str, code, strlen(code)) == 0;
}

static redisContext *link_for(const struct work *work, int key)
{
    static int attempts;
    struct route *route = &routes[route_of[key]];
    const char *url = work->counter_url;
    char why[WHY_MAX];
    if (route->link == NULL && now_us() >= route->retry_at) {
        route->link = route == routes ? link_open_nth(url, attempts++ % link_servers(url),
                                                      TIMEOUT_MS, why, sizeof why)
                                      : link_open_at(url, route->address, TIMEOUT_MS);
    }
    return route->link;
}

static void follow(int key, const char *address)
{
    int i = 1;
    while (i < KEYS_MAX && routes[i].address[0] != '\0' &&
           strcmp(routes[i].address, address) != 0) {
        i++;
    }
    (void)snprintf(routes[i].address, ADDRESS_MAX, "%s", address);
    route_of[key] = i;
}

/* Frees the reply, and returns true if it has a value. After any error the server may no longer be
 * the lock's master, so the next read looks for that again. */
static bool read_reply(int key, redisReply *reply, uint64_t *value)
{
    struct route *route = &routes[route_of[key]];
    bool good = reply != NULL && reply->type != REDIS_REPLY_ERROR;
    if (good) {
        *value = reply->str != NULL ? strtoull(reply->str, NULL, 10) : 0;
    } else if (starts_with(reply, "MOVED ")) {
        follow(key, strrchr(reply->str, ' ') + 1);
    } else {
        if (route->link != NULL) {
            redisFree(route->link);
        }
        if (!starts_with(reply, "LOST") && now_us() >= route->retry_at) {
            route->retry_at = now_us() + RETRY_MS * INT64_C(1000);
        }
        route->link = NULL;
        route_of[key] = 0;
    }
    freeReplyObject(reply);
    return good;
}

bool counter_read(const struct work *work, int key, int seat, uint64_t *value)
{
    char name[LINK_KEY_MAX];
    redisContext *link = link_for(work, key);
    counter_key(work, key, seat, name);
    return read_reply(key, link != NULL ? redisCommand(link, "GET %s", name) : NULL, value);
}

enum guarded counter_write(const struct work *work, int key, int seat, const char *owner,
                           uint64_t value, uint64_t *replaced)
{
    char lock[WORKER_KEY_MAX];
    char stored[LINK_KEY_MAX];
    char name[LINK_KEY_MAX];
    worker_key(work, key, lock);
    link_key(work->url_prefix, lock, NULL, stored);
    counter_key(work, key, seat, name);
    redisReply *reply =
        redisCommand(routes[route_of[key]].link, "EVAL %s%s 2 %s %s %s %llu", link_if_held, script,
                     stored, name, owner, (unsigned long long)value);
    enum guarded failure = starts_with(reply, "LOST") ? GUARDED_REJECTED : GUARDED_FAILED;
    return read_reply(key, reply, replaced) ? GUARDED_WRITTEN : failure;
}

int64_t counter_lock_ends(const struct work *work, int key)
{
    enum { NO_EXPIRY = -1 };
    char lock[WORKER_KEY_MAX];
    char stored[LINK_KEY_MAX];
    worker_key(work, key, lock);
    link_key(work->url_prefix, lock, NULL, stored);

    redisContext *link = link_for(work, key);
    redisReply *reply = link != NULL ? redisCommand(link, "PTTL %s", stored) : NULL;
    int64_t ends = INT64_MAX;
    if (reply != NULL && reply->type == REDIS_REPLY_INTEGER && reply->integer != NO_EXPIRY) {
        int64_t left_ms = reply->integer > 0 ? reply->integer : 0;
        ends = now_us() + (left_ms + 1) * 1000;
    }

    uint64_t unused;
    (void)read_reply(key, reply, &unused);
    return ends;
}
