/* A server that replies as the steps of the input say. */
#ifndef FUZZ_SESSION_SERVER_H
#define FUZZ_SESSION_SERVER_H

#include "fuzz/session/world.h"
#include "fuzz/shared/edges.h"

enum { SERVER_REPLY_MAX = 256 };
enum { SERVER_COUNT_IS_STEP = 8 };   /* a bit of the step C */

/* The connection of the commands, or the inbox, that came last before `fd`; NULL: there is none. */
static FUZZ_PLAIN struct socket *world_newest(struct world *world, bool inbox, int fd)
{
    struct socket *newest = NULL;
    for (int i = 0; i < SOCKETS; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->fd != 0 && socket->up && socket->inbox == inbox && socket->fd < fd &&
            (newest == NULL || socket->fd > newest->fd)) {
            newest = socket;
        }
    }
    return newest;
}

/* The connection that the steps mean. */
static inline struct socket *world_side(struct world *world, bool inbox)
{
    struct socket *socket = world_newest(world, inbox, INT_MAX);
    for (unsigned i = 0; i < world->passed && socket != NULL; i++) {
        socket = world_newest(world, inbox, socket->fd);
    }
    return socket;
}

static inline void server_say(struct socket *socket, const char *bytes, size_t count)
{
    if (socket != NULL && count < DOWN_MAX - (socket->down.to - socket->down.from)) {
        bytes_put(&socket->down, bytes, count);
    }
}

/* Sends a reply, with the edge that a step Z has asked for. */
static inline void server_send(const struct world *world, struct socket *socket, const char *bytes,
                               size_t count)
{
    uint8_t copy[SERVER_REPLY_MAX + EDGES_GROWTH];
    FUZZ_CHECK(count <= SERVER_REPLY_MAX);
    memcpy(copy, bytes, count);

    struct edges_text text = {EDGES_RESP, copy, count};
    if (world->edge.is_due) {
        (void)edges_change(&text, world->edge.which, world->edge.value);
    }
    server_say(socket, (const char *)copy, text.size);
}

static inline void server_error(struct socket *socket, unsigned which)
{
    static const char *const errors[] = {
        "NOSCRIPT No matching script.",
        "LOADING Redis is loading " FUZZ_SERVER_WORD,
        "BUSY Redis is busy running a script.",
        "OOM command not allowed when used memory > 'maxmemory'.",
        "READONLY You can't write against a read only replica.",
        "MOVED " FUZZ_SERVER_WORD ":1",
        "NOAUTH Authentication required.",
        "NOPERM this user has no permissions " FUZZ_SERVER_WORD,
        "WRONGTYPE Operation against a key " FUZZ_SERVER_WORD,
        "ERR unknown command `EVALSHA`, with args beginning with: `" FUZZ_SECRET "`",
        "ERR max number of clients reached",
        "WRONGPASS invalid username-password pair",
        "ERR Error running script (call to f_1): @user_script:1: @user_script: 1: -OOM no",
        "ERR " FUZZ_SERVER_WORD,
        "",
        "TRYAGAIN Multiple keys request during rehashing of slot",
    };
    char line[160];
    int length = snprintf(line, sizeof line, "-%s\r\n", errors[which & 15]);
    server_say(socket, line, (size_t)length);
}

/* What the node of a cluster says instead of a reply. The key "k" is in slot 7629. */
static inline void server_redirect(const struct world *world, struct socket *socket, unsigned which)
{
    static const char *const lines[16] = {
        "MOVED 7629 n0:7000", "MOVED 7629 n1:7000",
        "MOVED 7629 n2:7000", "MOVED 7629 :7001",
        "ASK 7629 n0:7000",   "ASK 7629 n1:7000",
        "ASK 7629 n2:7000",   "MOVED 0 ::1:7000",
        "MOVED 7629 ?:7000",  "MOVED 16384 n1:7000",
        "MOVED 7629 n1:0",    "ASK",
        "TRYAGAIN x",         "CLUSTERDOWN x",
        "CROSSSLOT x",        "ERR Script attempted to access a non local key",
    };
    char line[80];
    server_send(world, socket, line, (size_t)snprintf(line, sizeof line, "-%s\r\n", lines[which]));
}

/* CLUSTER SLOTS, with two masters. `how` selects their hosts, and `much` their ids. */
static inline int server_map(unsigned how, unsigned much, char *line, size_t size)
{
    static const char *const hosts[] = {"$2\r\nn0", "$2\r\nn1", "$2\r\nn2", "$2\r\nn0",
                                        "$-1",      "$1\r\n?",  "$0\r\n",   ":1"};
    int length = snprintf(line, size, "*2\r\n");
    for (unsigned i = 0; i < 2; i++) {
        length += snprintf(line + length, size - (size_t)length,
                           "*3\r\n:%u\r\n:%u\r\n*4\r\n%s\r\n:7000\r\n$40\r\n%016x%024d\r\n*0\r\n",
                           8192 * i, 8192 * i + 8191, hosts[(how + i) & 7], much + i, 0);
    }
    return length;
}

/* INFO */
static inline int server_age(int id, unsigned how, char *line, size_t size)
{
    static const char *const uptimes[] = {"86400", "86400", "601", "600",
                                          "0",     "-1",    "",    "99999999999"};
    char text[96];
    int length = snprintf(text, sizeof text, "run_id:%016d%024d\r\nuptime_in_seconds:%s\r\n", id, 0,
                          uptimes[how]);
    return snprintf(line, size, "$%d\r\n%s\r\n", length, text);
}

/* The reply to the script that counts the replicas. */
static inline int server_replicas(const struct world *world, char *line, size_t size)
{
    static const char *const texts[8] = {
        "role:master\r\nconnected_slaves:0\r\n",
        "role:master\r\nconnected_slaves:1\r\nslave0:ip=a,state=online,offset=9,lag=0\r\n",
        "role:master\r\nconnected_slaves:1\r\nslave0:ip=a,state=online,offset=9,lag=5\r\n",
        "role:master\r\nconnected_slaves:1\r\nslave0:ip=a,state=send_bulk\r\n",
        "role:master\r\nconnected_slaves:2\r\nslave0:ip=a\r\nslave1:ip=b\r\n",
        "role:master\r\nconnected_slaves:0\r\nrepl_backlog_active:1\r\n",
        "role:slave\r\nconnected_slaves:0\r\n",
        "",
    };
    const char *text = texts[world->replicas & 7];
    return snprintf(line, size, "$%zu\r\n%s\r\n", strlen(text), text);
}

/* The oldest command that the server has not answered, or NULL. */
static inline const struct sent *server_next(const struct socket *socket)
{
    const bool has_one = socket != NULL && socket->answered < socket->count;
    return has_one ? &socket->commands[(socket->first + socket->answered) % COMMANDS] : NULL;
}

/* A count is answered together with the command before or after it, so an input need not know when
 * one is due. */
static inline void server_count(const struct world *world, struct socket *socket)
{
    const struct sent *sent = server_next(socket);
    if (sent != NULL && sent->is_count && (world->replicas & SERVER_COUNT_IS_STEP) == 0) {
        char line[SERVER_REPLY_MAX];
        socket->answered++;
        server_say(socket, line, (size_t)server_replicas(world, line, sizeof line));
    }
}

static inline int64_t server_us(const struct world *world)
{
    return INT64_C(1700000000000000) + world->now * 1000 + world->jump_us;
}

static inline int server_ask(struct world *world, const struct sent *sent, unsigned how,
                             unsigned much, char *line, size_t size)
{
    static const int64_t leases[] = {100, 0, 1, 5000, 30000, -1, 600000, 20};
    int64_t fence = (int64_t)++world->fence;
    if (how < 5 && much >= 8) {   /* with a seat, which may not be a valid one */
        return snprintf(line, size,
                        "*5\r\n:1\r\n:%" PRId64 "\r\n:%" PRId64 "\r\n:%" PRId64 "\r\n:%d\r\n",
                        sent->fenced ? fence : 0, much == 8 ? sent->expiry_ms : leases[much & 7],
                        server_us(world), (int)how - 1);
    }
    if (how < 4 && sent->fenced) {
        return snprintf(line, size, ":%" PRId64 "\r\n", fence);
    }
    if (how < 5) {
        return snprintf(line, size, "*4\r\n:1\r\n:%" PRId64 "\r\n:%" PRId64 "\r\n:%" PRId64 "\r\n",
                        sent->fenced ? fence : 0, how < 4 ? sent->expiry_ms : leases[much & 7],
                        server_us(world));
    }
    if (how < 8) {
        int stands = sent->letter != 0;
        return snprintf(line, size,
                        "*6\r\n:0\r\n:%" PRId64 "\r\n:%" PRId64 "\r\n:%" PRId64
                        "\r\n:%d\r\n:%d\r\n",
                        leases[much & 7], server_us(world), stands ? server_us(world) : 0,
                        stands ? (int)(how - 4 + world->ahead) : 0, (int)(much >> 3 & 1));
    }
    return snprintf(line, size, "*1\r\n:%d\r\n", how == 8 ? 2 : 3);
}

/* Five values, or also the number of sharers, or also a seat. */
static inline int server_inspect(unsigned how, unsigned much, char *line, size_t size)
{
    static const char *const more[] = {"", ":2\r\n", ":2\r\n:1\r\n"};
    return snprintf(line, size, "*%u\r\n:%d\r\n:%d\r\n:%u\r\n$5\r\now\tn!\r\n$0\r\n\r\n%s",
                    5 + much % 3, how < 4 ? 1000 : -2, how < 2 ? 77 : 0, much, more[much % 3]);
}

/* Writes a reply that is not an error, and returns its length. */
static inline int server_reply(struct world *world, const struct socket *socket,
                               const struct sent *sent, unsigned how, unsigned much, char *line,
                               size_t size)
{
    static const int flags[] = {1, 0, 2, 3, 5, 9, 15, 7};
    static const int extends[] = {1, 1, 1, 1, 0, 0, 2, -1};
    switch (sent->kind == DLOCKI_COMMAND_EXTEND && sent->plain ? DLOCKI_COMMAND_SET : sent->kind) {
    case DLOCKI_COMMAND_ASK:
    case DLOCKI_COMMAND_ADOPT:
        return server_ask(world, sent, how, much, line, size);
    case DLOCKI_COMMAND_SET:
        return snprintf(line, size, how < 5 ? "+OK\r\n" : "$-1\r\n");
    case DLOCKI_COMMAND_EXTEND:
        return snprintf(line, size, ":%d\r\n", extends[how & 7]);
    case DLOCKI_COMMAND_RELEASE:
    case DLOCKI_COMMAND_STEP_OUT:
    case DLOCKI_COMMAND_BREAK:
        return snprintf(line, size, ":%d\r\n", flags[how & 7]);
    case DLOCKI_COMMAND_INSPECT:
        return server_inspect(how, much, line, size);
    case DLOCKI_COMMAND_SELF:
        return server_age(socket->server + (int)much, how, line, size);
    case DLOCKI_COMMAND_MAP:
        return server_map(how, much, line, size);
    case DLOCKI_COMMAND_ROLE:
        if (sent->is_count || world->replicas != 0) {   /* a cluster counts with INFO */
            return server_replicas(world, line, size);
        }
        return snprintf(line, size, "$11\r\nrole:%s\r\n", how < 7 ? "master" : "slave ");
    case DLOCKI_COMMAND_WAIT:
        return snprintf(line, size, ":%u\r\n", how < 6 ? 1 : much);
    case DLOCKI_COMMAND_PING:
        return snprintf(line, size, socket->inbox ? "*2\r\n$4\r\npong\r\n$0\r\n\r\n" : "+PONG\r\n");
    case DLOCKI_COMMAND_SUBSCRIBE:
        return snprintf(line, size, "*3\r\n$9\r\nsubscribe\r\n$22\r\n%s\r\n:%d\r\n",
                        socket->channel, how < 7 ? 1 : 2);
    default:
        return snprintf(line, size, "+OK\r\n");
    }
}

/* One answer to the oldest command that has none. */
static inline void server_answer(struct world *world, struct socket *socket, unsigned how)
{
    char line[SERVER_REPLY_MAX];
    unsigned much = how >> 4;
    how &= 15;
    server_count(world, socket);
    const struct sent *sent = server_next(socket);
    if (sent == NULL) {
        return;
    }

    socket->answered++;
    if (how >= 14) {
        server_redirect(world, socket, much);
    } else if (how >= 10 || (how >= 8 && sent->kind != DLOCKI_COMMAND_ASK)) {
        server_error(socket, much);
    } else {
        server_send(world, socket, line,
                    (size_t)server_reply(world, socket, sent, how, much, line, sizeof line));
    }
    server_count(world, socket);
}

/* Answers on all connections: commands about locks with `how`, and all others with success. */
static inline void server_answer_all(struct world *world, unsigned how)
{
    for (struct socket *socket = world->sockets; socket < world->sockets + SOCKETS; socket++) {
        server_count(world, socket);
        for (const struct sent *sent; (sent = server_next(socket)) != NULL;) {
            server_answer(world, socket, sent->kind >= DLOCKI_COMMAND_SET ? how : 0);
        }
    }
}

/* A message for one of those who asked last: a grant, or something like it. */
static inline void server_tell(struct world *world, struct socket *inbox, unsigned how)
{
    static const int64_t shifts[] = {0, -20000, -600000, 3600000000};
    int which = world->owner_count - 1 - (int)(how & 3);
    char owner[DLOCKI_OWNER_LENGTH + 1];
    char payload[128];
    char line[SERVER_REPLY_MAX];
    int64_t at = server_us(world) + shifts[how >> 6 & 3];
    int length;
    if (inbox == NULL || which < 0) {
        return;
    }
    memcpy(owner, world->owners[which].text, sizeof owner);
    length =
        snprintf(payload, sizeof payload, "g %s %" PRIu64 " %" PRId64, owner, ++world->fence, at);
    switch (how >> 2 & 7) {
    case 1:
        payload[0] = 'x';   /* a message of a later version */
        break;
    case 2:
        length = snprintf(payload, sizeof payload, "g %s 0 %" PRId64, owner, at);
        break;
    case 3:
    case 4:
        owner[(how >> 2 & 7) == 3 ? 22 : 6] ^= 1;   /* another's, who looks alike */
        memcpy(payload + 2, owner, DLOCKI_OWNER_LENGTH);
        break;
    case 5:
        length = snprintf(payload, sizeof payload, "b %s", owner);
        break;
    case 6:
        length = snprintf(payload, sizeof payload, "h key");
        break;
    case 7:
        memset(payload + 30, 'z', 8);   /* no owner of anybody's */
        break;
    default:
        if ((how & 32) != 0) {
            length += sprintf(payload + length, " %d", (int)(world->fence % 4));   /* a seat */
        }
        break;
    }
    length =
        snprintf(line, sizeof line, "*3\r\n$7\r\nmessage\r\n$22\r\ndlock:%.16s\r\n$%d\r\n%s\r\n",
                 world->owners[which].text + 4, length, payload);
    server_send(world, inbox, line, (size_t)length);
}

/* Bytes as they stand in the input. */
static inline void server_raw(const struct world *world, struct socket *socket,
                              struct fuzz_input *input)
{
    size_t count = fuzz_byte(input);
    size_t from = 0;
    long used = 1;
    count = count < input->left ? count : input->left;
    server_count(world, socket);
    server_send(world, socket, (const char *)input->at, count);
    while (socket != NULL && from < count && used > 0) {   /* so many answers were that */
        used = fuzz_skip((const char *)input->at + from, count - from);
        from += used > 0 ? (size_t)used : 0;
        socket->answered += used > 0 && socket->answered < socket->count;
    }
    server_count(world, socket);
    input->at += count;
    input->left -= count;
}

static inline void server_flood(struct socket *socket, struct fuzz_input *input)
{
    size_t count = 1024 * (size_t)(fuzz_byte(input) % 160);
    char byte = (char)fuzz_byte(input);
    char block[1024];
    memset(block, byte, sizeof block);
    for (size_t i = 0; i < count; i += sizeof block) {
        server_say(socket, block, sizeof block);
    }
}

#endif /* FUZZ_SESSION_SERVER_H */
