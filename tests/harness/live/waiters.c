/* Queues and inboxes: see waiters.h. */
#define _GNU_SOURCE
#include "tests/harness/live/waiters.h"
#include "tests/harness/cleanup.h"
#include "tests/harness/live/commands.h"
#include "tests/harness/timing.h"

enum { LINE_MS = 10000 };

int64_t line_length(struct server *server, const char *key)
{
    return server_integer(server, "ZCARD {%s}:queue", key);
}

void line_wait(struct server *server, const char *key, int64_t length)
{
    int64_t end = now_ms() + LINE_MS;
    int64_t is;
    while ((is = line_length(server, key)) != length) {
        if (now_ms() > end) {
            broken("%lld stand in line for %s, not %lld", (long long)is, key, (long long)length);
        }
        pause_ms(1);
    }
}

void line_ticket(struct server *server, const char *key, int place, char ticket[TICKET_MAX])
{
    redisReply *reply = server_command(server, "ZRANGE {%s}:queue %d %d", key, place, place);
    bool one = reply->type == REDIS_REPLY_ARRAY && reply->elements == 1;
    (void)snprintf(ticket, TICKET_MAX, "%s", one ? reply->element[0]->str : "");
    freeReplyObject(reply);
}

int64_t line_score(struct server *server, const char *key, const char *ticket)
{
    char text[64];
    server_text(server, text, sizeof text, "ZSCORE {%s}:queue %s", key, ticket);
    return text[0] == '(' ? -1 : (int64_t)strtod(text, NULL);
}

int64_t inboxes(struct server *server)
{
    redisReply *reply = server_command(server, "PUBSUB CHANNELS dlock:*");
    int64_t count = reply->type == REDIS_REPLY_ARRAY ? (int64_t)reply->elements : -1;
    freeReplyObject(reply);
    return count;
}

void inboxes_wait(struct server *server, int64_t count)
{
    int64_t end = now_ms() + LINE_MS;
    int64_t is;
    while ((is = inboxes(server)) != count) {
        if (now_ms() > end) {
            broken("%lld inboxes are subscribed, not %lld", (long long)is, (long long)count);
        }
        pause_ms(1);
    }
}

void clients_wait(struct server *server, int64_t count)
{
    int64_t end = now_ms() + LINE_MS;
    int64_t is;
    while ((is = server_info(server, "clients", "connected_clients") - 1) != count) {
        if (now_ms() > end) {
            broken("%lld clients are connected, not %lld", (long long)is, (long long)count);
        }
        pause_ms(1);
    }
}

void line_is_over(struct server *server, const char *key)
{
    int64_t end = now_ms() + LINE_MS;
    while (server_integer(server, "EXISTS %s {%s}:queue", key, key) != 0) {
        if (now_ms() > end) {
            broken("something is left of %s", key);
        }
        pause_ms(1);
    }
}
