#include "stress/mutex/monitor/queries.h"

#include "stress/shared/program/program.h"
#include "stress/shared/workers/witness.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    ASK_MS = 2000,
    WHY_MAX = 256,
    SERVERS_MAX = 16,
    TOGETHER_S = 2,   /* servers that start within this time of the majority are awaited, too */
    LOG_EVERY_S = 5   /* between two progress lines that do not go to a terminal              */
};

void guest_drop(redisContext **link)
{
    if (*link != NULL) {
        redisFree(*link);
        *link = NULL;
    }
}

redisReply *guest_ask(redisContext **link, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    redisReply *reply = *link != NULL ? redisvCommand(*link, format, arguments) : NULL;
    va_end(arguments);
    if (reply == NULL) {
        guest_drop(link);
    }
    return reply;
}

bool guest_is_error(const redisReply *reply)
{
    return reply != NULL && reply->type == REDIS_REPLY_ERROR;
}

bool guest_has_code(const redisReply *reply, const char *code)
{
    return guest_is_error(reply) && strncmp(reply->str, code, strlen(code)) == 0;
}

bool guest_refuses(const redisReply *reply)
{
    return guest_has_code(reply, "NOPERM ") || guest_has_code(reply, "ERR unknown ");
}

const char *guest_field(const redisReply *reply, const char *name)
{
    bool is_text = reply != NULL && reply->type == REDIS_REPLY_STRING;
    const char *at = is_text ? strstr(reply->str, name) : NULL;
    return at != NULL ? at + strlen(name) : NULL;
}

int64_t guest_number(const redisReply *reply, const char *name)
{
    const char *text = guest_field(reply, name);
    return text != NULL ? strtoll(text, NULL, 10) : -1;
}

struct guest_run guest_run_of(const redisReply *info)
{
    struct guest_run run = {0};
    const char *id = guest_field(info, "\nrun_id:");
    if (id != NULL) {
        (void)snprintf(run.id, sizeof run.id, "%.*s", (int)strcspn(id, "\r\n"), id);
        run.started_at = now_us() - (guest_number(info, "\nuptime_in_seconds:") + 1) * 1000000;
    }
    return run;
}

bool guest_is_other_run(const struct guest_run *a, const struct guest_run *b)
{
    return a->id[0] != '\0' && b->id[0] != '\0' && strcmp(a->id, b->id) != 0;
}

/* No client has the largest ID. */
bool guest_may_kill_clients(const char *url)
{
    bool refused = false;
    for (int nth = 0; nth < link_servers(url) && !refused; nth++) {
        char why[WHY_MAX];
        redisContext *link = link_open_nth(url, nth, ASK_MS, why, sizeof why);
        redisReply *list = guest_ask(&link, "CLIENT LIST TYPE master");
        redisReply *kill = guest_is_error(list)
                               ? NULL
                               : guest_ask(&link, "CLIENT KILL ID %lld", (long long)INT64_MAX);
        refused = guest_is_error(list) || guest_is_error(kill);
        freeReplyObject(list);
        freeReplyObject(kill);
        guest_drop(&link);
    }
    return !refused;
}

/* The seconds for which a server still abstains; -1 if it does not say. The library distrusts the
 * last second of an uptime. */
static int64_t abstains_s(const char *url, int nth, int64_t abstain_ms)
{
    char why[WHY_MAX];
    redisContext *link = link_open_nth(url, nth, ASK_MS, why, sizeof why);
    redisReply *info = guest_ask(&link, "INFO server");
    int64_t uptime = guest_number(info, "\nuptime_in_seconds:");
    int64_t needed = (abstain_ms + 999) / 1000 + 1;
    freeReplyObject(info);
    guest_drop(&link);
    return uptime < 0 ? -1 : uptime < needed ? needed - uptime : 0;
}

static int64_t quorum_abstains_s(const char *url, int64_t abstain_ms)
{
    int64_t left[SERVERS_MAX] = {0};   /* in ascending order */
    int servers = link_servers(url);
    int count = 0;
    for (int nth = 0; nth < servers && count < SERVERS_MAX; nth++) {
        int64_t seconds = abstains_s(url, nth, abstain_ms);
        if (seconds >= 0) {
            int at = count++;
            for (; at > 0 && left[at - 1] > seconds; at--) {
                left[at] = left[at - 1];
            }
            left[at] = seconds;
        }
    }
    int majority = servers / 2;   /* the place of its last server */
    int64_t longest = 0;
    for (int i = majority; i >= 0 && i < count && left[i] <= left[majority] + TOGETHER_S; i++) {
        longest = left[i];
    }
    return longest;
}

bool guest_await_quorum(const char *url, bool (*is_interrupted)(void))
{
    int64_t abstain_ms = link_is_quorum(url) ? link_setup_of(url, 0).abstain_ms : 0;
    bool terminal = isatty(STDERR_FILENO) == 1;
    bool interrupted = false;
    for (int round = 0; abstain_ms > 0 && !interrupted; round++) {
        int64_t left = quorum_abstains_s(url, abstain_ms);
        if (left == 0) {
            break;
        }
        if (terminal || round % LOG_EVERY_S == 0) {
            (void)fprintf(stderr,
                          "%swaiting %" PRId64 " s for the quorum: its servers have just started, "
                          "and abstain%s",
                          terminal ? "\r" : "", left, terminal ? "  " : "\n");
        }
        for (int64_t end = now_us() + 1000000; !interrupted && now_us() < end;) {
            interrupted = is_interrupted();
        }
    }
    clear_progress();
    return !interrupted;
}
