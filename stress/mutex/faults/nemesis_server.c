/* Faults that stop or restart a server, or send it a disruptive command. */
#include "stress/mutex/faults/nemesis_lanes.h"

#include <stdlib.h>
#include <string.h>

void drop_link(struct nemesis *nemesis)
{
    if (nemesis->link != NULL) {
        redisFree(nemesis->link);
        nemesis->link = NULL;
    }
}

/* Of several servers, it connects to a random one. */
static bool have_link(struct nemesis *nemesis)
{
    char why[TEXT_MAX];
    if (nemesis->link == NULL) {
        const char *url = nemesis->options.url;
        int nth = (int)draw(&nemesis->link_dice, (uint64_t)link_servers(url));
        nemesis->link = link_open_nth(url, nth, LINK_MS, why, sizeof why);
        if (nemesis->link == NULL && nemesis->options.server != NULL) {
            give_up(nemesis, "cannot reach the server to inject faults: %.150s", why);
        }
    }
    return nemesis->link != NULL;
}

/* The reply to a command; NULL: not done. Somebody else's server may be gone for a while, and the
 * run goes on; but one that refuses does so for good. */
static redisReply *taken(struct nemesis *nemesis, redisReply *reply)
{
    const char *name = kinds[nemesis->lanes[LANE_SERVER].wanted].name;
    if (reply == NULL) {
        if (nemesis->options.server != NULL) {
            give_up(nemesis, "%s: no answer: %.150s", name, nemesis->link->errstr);
        }
        drop_link(nemesis);
    } else if (reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, "READONLY ", 9) == 0) {
        drop_link(nemesis);   /* another is the master by now */
        freeReplyObject(reply);
        reply = NULL;
    } else if (reply->type == REDIS_REPLY_ERROR) {
        give_up(nemesis, "%s: the server refuses: %.150s", name, reply->str);
        freeReplyObject(reply);
        reply = NULL;
    }
    return reply;
}

static bool obeyed(struct nemesis *nemesis, redisReply *reply)
{
    reply = taken(nemesis, reply);
    bool good = reply != NULL;
    freeReplyObject(reply);
    return good;
}

/* The number of a line of CLIENT LIST if that client is one of ours; 0 = it is not. */
static long long our_client(const struct nemesis *nemesis, const char *line)
{
    size_t length = strcspn(line, "\n");
    const char *name = strstr(line, " name=");
    size_t wanted = strlen(nemesis->options.client_name);
    if (name == NULL || name >= line + length || strncmp(line, "id=", 3) != 0) {
        return 0;
    }
    name += strlen(" name=");
    bool ours =
        strcspn(name, " \n") == wanted && strncmp(name, nemesis->options.client_name, wanted) == 0;
    return ours ? strtoll(line + 3, NULL, 10) : 0;
}

/* All of them, half, or a few. */
static bool kill_clients(struct nemesis *nemesis, struct lane *lane)
{
    static const uint64_t chances[] = {1000, 500, 100};
    uint64_t chance = chances[draw(&lane->dice, sizeof chances / sizeof *chances)];
    redisReply *list = taken(nemesis, redisCommand(nemesis->link, "CLIENT LIST"));
    bool good = list != NULL && list->str != NULL;
    int killed = 0;
    for (const char *line = good ? list->str : NULL; good && line != NULL;) {
        long long id = our_client(nemesis, line);
        if (id > 0 && draw(&lane->dice, 1000) < chance) {
            /* The answer 0 is none of our business: that client has gone by itself. */
            good = obeyed(nemesis, redisCommand(nemesis->link, "CLIENT KILL ID %lld", id));
            killed++;
        }
        line = strchr(line, '\n');
        line = line != NULL && line[1] != '\0' ? line + 1 : NULL;
    }
    freeReplyObject(list);
    return good && killed > 0;
}

/* While all is paused, so are we: such a pause is left to end by itself. */
static bool client_pause(struct nemesis *nemesis, struct lane *lane)
{
    bool all = draw(&lane->dice, 2) == 0;
    int64_t span_ms = server_stall_us(nemesis, lane) / 1000;
    span_ms = span_ms < CLIENT_PAUSE_MAX_MS ? span_ms : CLIENT_PAUSE_MAX_MS;
    if (!obeyed(nemesis, redisCommand(nemesis->link, "CLIENT PAUSE %lld %s", (long long)span_ms,
                                      all ? "ALL" : "WRITE"))) {
        return false;
    }
    lane->waits = all;
    lane->until = now_us() + (span_ms + CLIENT_PAUSE_LATE_MS) * 1000;
    lane->active = true;
    return true;
}

static bool command_begins(struct nemesis *nemesis, struct lane *lane)
{
    bool may_hang = nemesis->lanes[LANE_FLEET].active || nemesis->lanes[LANE_NODES].active;
    if (link_servers(nemesis->options.url) > 1) {
        drop_link(nemesis);
    }
    if (may_hang || !have_link(nemesis)) {
        return false;
    }
    bool good = false;
    lane->from = now_us();
    switch (lane->wanted) {
    case FAULT_KILL_CLIENTS:
        good = kill_clients(nemesis, lane);
        break;
    case FAULT_SCRIPT_FLUSH:
        good = obeyed(nemesis, redisCommand(nemesis->link, "SCRIPT FLUSH"));
        break;
    case FAULT_FLUSHALL:
        good = obeyed(nemesis, redisCommand(nemesis->link, "FLUSHALL"));
        break;
    default:
        return client_pause(nemesis, lane);
    }
    if (good) {
        finish(nemesis, lane, -1);
    }
    return good;
}

bool server_begins(struct nemesis *nemesis, struct lane *lane)
{
    struct server *server = nemesis->options.server;
    if (lane->wanted > FAULT_LOSE_SERVER) {
        return command_begins(nemesis, lane);
    }
    lane->from = now_us();
    lane->waits = false;
    lane->active = true;
    if (lane->wanted == FAULT_STOP_SERVER) {
        lane->until = lane->from + server_stall_us(nemesis, lane);
        server_freeze(server);
    } else {
        drop_link(nemesis);
        lane->until = lane->from + mostly_short(lane, 0, SERVER_DOWN_MAX_MS) * 1000;
        server_crash(server);
    }
    return true;
}

bool restarts(const struct lane *lane)
{
    return lane->active &&
           (lane->wanted == FAULT_RESTART_SERVER || lane->wanted == FAULT_LOSE_SERVER);
}

/* The server is started again when it has been down for long enough, and then waited for. */
static void restart_goes_on(struct nemesis *nemesis, struct lane *lane)
{
    struct server *server = nemesis->options.server;
    if (!lane->waits) {
        if (lane->wanted == FAULT_LOSE_SERVER) {
            server_forget(server);
        }
        lane->waits = true;
        lane->until = now_us() + SERVER_BACK_MS * 1000;
        if (!server_begin(server)) {
            give_up(nemesis, "%.200s", server->why);
            finish(nemesis, lane, -1);
        }
    } else if (now_us() >= lane->until) {
        give_up(nemesis, "the server was started again and does not answer");
        finish(nemesis, lane, -1);
    }
}

void server_ends(struct nemesis *nemesis, struct lane *lane)
{
    switch (lane->wanted) {
    case FAULT_RESTART_SERVER:
    case FAULT_LOSE_SERVER:
        restart_goes_on(nemesis, lane);
        return;
    case FAULT_STOP_SERVER:
        server_thaw(nemesis->options.server);
        break;
    default:
        if (!lane->waits && have_link(nemesis)) {
            obeyed(nemesis, redisCommand(nemesis->link, "CLIENT UNPAUSE"));
        }
        break;
    }
    finish(nemesis, lane, -1);
}
