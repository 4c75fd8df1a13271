/* Raw commands: see commands.h. */
#define _GNU_SOURCE
#include "tests/harness/live/commands.h"
#include "tests/harness/cleanup.h"
#include "tests/harness/timing.h"

static redisReply *server_ask(struct server *server, const char *format, va_list arguments)
{
    char *command = NULL;
    void *reply = NULL;
    if (server->raw == NULL || server->owner != getpid()) {
        broken("no raw connection in this process for %s", format);
    }
    int length = redisvFormatCommand(&command, format, arguments);
    if (length < 0) {
        broken("cannot format %s", format);
    }
    server->own_bytes += length;
    int sent = redisAppendFormattedCommand(server->raw, command, (size_t)length);
    redisFreeCommand(command);
    if (sent != REDIS_OK || redisGetReply(server->raw, &reply) != REDIS_OK) {
        broken("%s: %s", format, server->raw->errstr);
    }
    return (redisReply *)reply;
}

redisReply *server_command(struct server *server, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    redisReply *reply = server_ask(server, format, arguments);
    va_end(arguments);
    return reply;
}

void server_do(struct server *server, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    redisReply *reply = server_ask(server, format, arguments);
    va_end(arguments);
    if (reply->type == REDIS_REPLY_ERROR) {
        broken("%s: %s", format, reply->str);
    }
    freeReplyObject(reply);
}

int64_t server_integer(struct server *server, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    redisReply *reply = server_ask(server, format, arguments);
    va_end(arguments);
    if (reply->type != REDIS_REPLY_INTEGER) {
        broken("%s: not an integer: %s", format, reply->str != NULL ? reply->str : "");
    }
    int64_t value = reply->integer;
    freeReplyObject(reply);
    return value;
}

void server_text(struct server *server, char *text, size_t size, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    redisReply *reply = server_ask(server, format, arguments);
    va_end(arguments);
    if (reply->type == REDIS_REPLY_INTEGER) {
        (void)snprintf(text, size, "%lld", reply->integer);
    } else {
        (void)snprintf(text, size, "%s", reply->str != NULL ? reply->str : "(nil)");
    }
    freeReplyObject(reply);
}

/* The number behind `name` + ':' or '=' in a text; -1 if it is not there. */
static int64_t number_behind(const char *text, const char *name)
{
    const char *at = strstr(text, name);
    return at != NULL ? strtoll(at + strlen(name), NULL, 10) : -1;
}

int64_t server_info(struct server *server, const char *section, const char *field)
{
    char name[64];
    (void)snprintf(name, sizeof name, "\n%s:", field);
    redisReply *reply = server_command(server, "INFO %s", section);
    int64_t value = reply->str != NULL ? number_behind(reply->str, name) : -1;
    freeReplyObject(reply);
    return value;
}

int64_t server_calls(struct server *server, const char *command)
{
    char name[64];
    int64_t calls = 0;
    (void)snprintf(name, sizeof name, "\ncmdstat_%s:", command);
    redisReply *reply = server_command(server, "INFO commandstats");
    const char *at = reply->str != NULL ? strstr(reply->str, name) : NULL;
    if (at != NULL) {
        calls = number_behind(at, "calls=") + number_behind(at, "rejected_calls=");
    }
    freeReplyObject(reply);
    return calls;
}

int64_t server_scripts(struct server *server)
{
    return server_calls(server, "eval") + server_calls(server, "evalsha");
}

int64_t server_heard(struct server *server)
{
    int64_t total = server_info(server, "stats", "total_net_input_bytes");
    return total - server->own_bytes;
}

int64_t server_time(struct server *server)
{
    redisReply *reply = server_command(server, "TIME");
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2) {
        broken("TIME: no array");
    }
    int64_t seconds = strtoll(reply->element[0]->str, NULL, 10);
    int64_t micros = strtoll(reply->element[1]->str, NULL, 10);
    freeReplyObject(reply);
    return seconds * 1000000 + micros;
}

void server_soon(struct server *server, const char *question, int64_t answer)
{
    int64_t end = now_ms() + 10000;
    int64_t last = server_integer(server, question);
    while (last != answer && now_ms() < end) {
        pause_ms(2);
        last = server_integer(server, question);
    }
    if (last != answer) {
        broken("%s: still %lld, not %lld", question, (long long)last, (long long)answer);
    }
}
