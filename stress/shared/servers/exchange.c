#include "stress/shared/servers/exchange.h"

#include "stress/shared/servers/link.h"

#include <stdlib.h>
#include <string.h>

void exchange_open(struct exchange *exchange)
{
    *exchange = (struct exchange){.requests = redisReaderCreate(), .replies = redisReaderCreate()};
    if (exchange->requests == NULL || exchange->replies == NULL) {
        exchange_close(exchange);
    }
}

void exchange_close(struct exchange *exchange)
{
    redisReaderFree(exchange->requests);
    redisReaderFree(exchange->replies);
    exchange->requests = exchange->replies = NULL;
}

bool deed_equals(const struct deed *one, const struct deed *other)
{
    return one->aim == other->aim && memcmp(one->owner, other->owner, EXCHANGE_OWNER) == 0;
}

static enum proxy_aim aim_of(const redisReply *script)
{
    if (link_acquires(script->str, script->len)) {
        return PROXY_GRANT;
    }
    if (link_releases(script->str, script->len)) {
        return PROXY_RELEASE;
    }
    return link_extends(script->str, script->len) ? PROXY_EXTEND : PROXY_ANY;
}

/* A script's arguments are the number of keys, the keys, and then the owner. */
static struct deed deed_of(const redisReply *request)
{
    struct deed deed = {.aim = PROXY_ANY};
    redisReply **words = request->element;
    if (request->elements < 4 || strncmp(words[0]->str, "EVAL", 4) != 0) {
        return deed;
    }
    size_t at = 3 + strtoul(words[2]->str, NULL, 10);
    if (at < request->elements && words[at]->len == EXCHANGE_OWNER) {
        memcpy(deed.owner, words[at]->str, EXCHANGE_OWNER);
        deed.aim = aim_of(words[1]);
    }
    return deed;
}

static bool note_request(struct exchange *exchange, const redisReply *request)
{
    const char *command = request->elements > 0 ? request->element[0]->str : NULL;
    if (command == NULL) {
        return false;
    }
    struct deed deed = deed_of(request);
    deed.number = ++exchange->asked;
    exchange->awaited[deed.number % EXCHANGE_REQUESTS] = deed;
    exchange->is_sentinel = strcmp(command, "SENTINEL") == 0;
    exchange->is_subscriber = exchange->is_subscriber || strcmp(command, "SUBSCRIBE") == 0;
    return !exchange->is_sentinel;
}

/* The usual grant is a bare number, its fence. */
static bool has_effect(enum proxy_aim aim, const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_INTEGER) {
        return aim == PROXY_GRANT || (reply->integer & link_was_held) != 0;
    }
    if (aim == PROXY_EXTEND) {   /* an adoption or a job replies with an array only if it is held */
        return reply->elements > 0;
    }
    return aim == PROXY_GRANT && reply->elements > 0 && reply->element[0]->integer == link_granted;
}

static bool note_reply(struct exchange *exchange, const redisReply *reply)
{
    const struct deed *deed = &exchange->awaited[++exchange->answered % EXCHANGE_REQUESTS];
    if (deed->number == exchange->answered && deed->aim != PROXY_ANY) {
        exchange->last = *deed;
        if (has_effect(deed->aim, reply)) {
            exchange->news = *deed;
        }
    }
    return true;
}

/* The payload of a hand-off begins with "g", a blank and the owner. */
static bool note_message(struct exchange *exchange, const redisReply *message)
{
    const redisReply *payload = message->elements == 3 ? message->element[2] : NULL;
    bool has_owner = payload != NULL && payload->len > 2 + EXCHANGE_OWNER;

    if (has_owner && strncmp(payload->str, "g ", 2) == 0) {
        exchange->news = (struct deed){.aim = PROXY_HAND_OFF};
        memcpy(exchange->news.owner, payload->str + 2, EXCHANGE_OWNER);
        exchange->last = exchange->news;
    }
    return true;
}

static void follow(struct exchange *exchange, redisReader *reader, const char *bytes, size_t length,
                   bool (*note)(struct exchange *, const redisReply *))
{
    void *item = NULL;
    bool good = reader != NULL && redisReaderFeed(reader, bytes, length) == REDIS_OK;
    while (good && (good = redisReaderGetReply(reader, &item) == REDIS_OK) && item != NULL) {
        good = note(exchange, item);
        freeReplyObject(item);
    }
    if (!good) {
        exchange_close(exchange);
    }
}

void exchange_request(struct exchange *exchange, const char *bytes, size_t length)
{
    follow(exchange, exchange->requests, bytes, length, note_request);
}

static bool begins_with_switch(const char *bytes, size_t length)
{
    static const char message[] = "*3\r\n$7\r\nmessage\r\n$14\r\n+switch-master\r\n";
    return length >= strlen(message) && memcmp(bytes, message, strlen(message)) == 0;
}

void exchange_reply(struct exchange *exchange, const char *bytes, size_t length)
{
    if (exchange->fresh_bytes == 0) {
        exchange->begins_with_switch = begins_with_switch(bytes, length);
    }
    exchange->fresh_bytes += length;

    follow(exchange, exchange->replies, bytes, length,
           exchange->is_subscriber ? note_message : note_reply);
}

bool exchange_ends_with_news(const struct exchange *exchange)
{
    const redisReader *reader = exchange->replies;
    return reader != NULL && reader->pos == reader->len && reader->ridx < 0 &&
           exchange->news.number == exchange->answered;
}
