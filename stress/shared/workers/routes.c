#include "stress/shared/workers/routes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TIMEOUT_MS = 1000, RETRY_MS = 200, ADDRESS_MAX = 300, WHY_MAX = 256 };

/* Route 0 leads to the URL's server, and the others to the masters that a cluster has named. */
static struct route {
    redisContext *link;
    int64_t retry_at;
    char address[ADDRESS_MAX];
} routes[KEYS_MAX + 1];

static int route_of[KEYS_MAX];

bool reply_has_code(const redisReply *reply, const char *code)
{
    return reply != NULL && reply->type == REDIS_REPLY_ERROR &&
           strncmp(reply->str, code, strlen(code)) == 0;
}

redisContext *route_link(const struct work *work, int key)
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

bool route_read(int key, redisReply *reply, uint64_t *value)
{
    struct route *route = &routes[route_of[key]];
    bool good = reply != NULL && reply->type != REDIS_REPLY_ERROR;
    if (good) {
        *value = reply->str != NULL ? strtoull(reply->str, NULL, 10) : 0;
    } else if (reply_has_code(reply, "MOVED ")) {
        follow(key, strrchr(reply->str, ' ') + 1);
    } else {
        if (route->link != NULL) {
            redisFree(route->link);
        }
        if (!reply_has_code(reply, "LOST") && now_us() >= route->retry_at) {
            route->retry_at = now_us() + RETRY_MS * INT64_C(1000);
        }
        route->link = NULL;
        route_of[key] = 0;
    }
    freeReplyObject(reply);
    return good;
}

void routes_forget(void)
{
    for (int i = 0; i <= KEYS_MAX; i++) {
        redisFree(routes[i].link);
        routes[i].link = NULL;
    }
}
