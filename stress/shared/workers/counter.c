#include "stress/shared/workers/counter.h"

#include "stress/shared/workers/routes.h"

#include <stdio.h>

/* It returns the value that it overwrites. That shows a lost update at once, even if the replies to
 * other writes never arrive. */
static const char script[] = "local old = redis.call('GET', KEYS[2]) "
                             "redis.call('SET', KEYS[2], ARGV[2]) return old";

void counter_key(const struct work *work, int key, int seat, char stored[LINK_KEY_MAX])
{
    char name[WORKER_KEY_MAX];
    char part[WORKER_KEY_MAX];
    worker_key(work, key, name);
    (void)snprintf(part, sizeof part, "count:%d", seat);
    link_key(work->url_prefix, name, part, stored);
}

bool counter_read(const struct work *work, int key, int seat, uint64_t *value)
{
    char name[LINK_KEY_MAX];
    redisContext *link = route_link(work, key);
    counter_key(work, key, seat, name);
    return route_read(key, link != NULL ? redisCommand(link, "GET %s", name) : NULL, value);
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
        redisCommand(route_link(work, key), "EVAL %s%s 2 %s %s %s %llu", link_if_held, script,
                     stored, name, owner, (unsigned long long)value);
    enum guarded failure = reply_has_code(reply, "LOST") ? GUARDED_REJECTED : GUARDED_FAILED;
    return route_read(key, reply, replaced) ? GUARDED_WRITTEN : failure;
}
