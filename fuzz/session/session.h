/* The world of fuzz/session.c: a kernel in which nothing happens by itself, a server that reads
 * what it is sent and answers as the steps want, and a witness who writes down what was granted to
 * whom. Its clock moves by steps, and while a call blocks. */
#ifndef FUZZ_SESSION_H
#define FUZZ_SESSION_H

#include "fuzz/fuzz.h"

enum {
    SOCKETS = 16,        /* that can be open at the same time */
    THINGS = 12,         /* descriptors of all kinds */
    COMMANDS = 256,      /* of one socket that are not answered */
    QUORUM = 3,          /* servers, whose ports are 1 and up */
    OWNERS = 8192,
    GRANTS = 8,          /* fences that are remembered of one owner */
    DOWN_MAX = 200000,   /* bytes of the server that nobody has read */
    FIRST_FD = 1 << 20,  /* no descriptor of ours is so large: to write to it is nothing */
    PORT_AT = offsetof(struct sockaddr_in, sin_port),
    SPINS = 20000
};

/* What the server is told of an owner, and what it said to him. */
struct owner {
    char text[DLOCKI_OWNER_LENGTH + 1];
    int server;
    int64_t expiry_ms;
    int64_t ends;   /* no lease that was granted lasts longer */
    int grants;
    uint64_t fences[GRANTS];
    int64_t seats[GRANTS];   /* that came with them; -1 = none */
    int64_t holders;         /* that it asked with */
    int releases;   /* that were sent, less the probes that got their replies */
    bool queued;    /* it has asked with a ticket */
    bool has_held;  /* by a reply, or by a message after it queued: its release is no probe */
};

struct sent {
    int kind;
    bool fenced;
    bool plain;
    char letter;
    int64_t expiry_ms;
    int64_t at;   /* when its last byte left */
    int owner;    /* -1 = it has none */
};

struct bytes {
    size_t from;
    size_t to;
    size_t room;
    char *at;
};

struct socket {
    int fd;   /* 0 = the slot is free */
    int server;   /* of a quorum; else 0 */
    bool up;
    bool inbox;
    char channel[DLOCKI_CHANNEL_SIZE];   /* that it has subscribed to */
    bool lost;     /* the witness cannot read on: nothing more is granted here */
    int ends;      /* behind what the server said: 0 nothing, 1 end of file, 2 reset */
    int connect_errno;
    int64_t connects_at;
    int first;     /* of the commands: the oldest that the library has no answer to */
    int answered;  /* the oldest that the server has not answered */
    int count;
    struct bytes sent;   /* by the library, and not yet a whole command */
    struct bytes down;   /* by the server, and not yet read */
    struct bytes read;   /* by the library, and not yet a whole reply */
    struct sent commands[COMMANDS];   /* last: what is not in use is not cleared */
};

struct world {
    int64_t now;
    int64_t limit;      /* a blocked call looks up then */
    int64_t timer_at;
    int64_t jump_us;    /* of the server's clock */
    int32_t connect_timeout_ms;
    int32_t command_timeout_ms;
    int address_count;
    unsigned connects;  /* how the next ones go */
    long send_room;     /* -1 = any number of bytes, -2 = sending fails */
    unsigned passed;    /* steps go to the connection that has this many newer ones */
    bool is_quorum;
    bool no_random;
    bool no_descriptors;
    bool woken;
    uint64_t randoms;
    uint64_t fence;
    int next_fd;
    int open_fds;
    int things[THINGS];   /* wake-up descriptors, sets, timers */
    struct fuzz_input *blocked;   /* steps for a call that blocks; NULL: none does */
    dlock_lock *blocked_lock;
    bool bounded;
    int64_t deadline;
    int spins;
    uint64_t connected;   /* sockets that have come up                       */
    uint64_t places;      /* a bit for each place in a reply, modulo 64      */
    int owner_count;
    struct socket sockets[SOCKETS];   /* world_end clears them */
    struct owner owners[OWNERS];   /* last: what is not in use is not cleared */
};

/* A real server behind the sockets, for the step S; only in fuzz/record.c. */
struct recorder {
    void (*sent)(const struct socket *socket, const void *bytes, size_t count);
    void (*says)(struct world *world, struct fuzz_input *input);
    void (*closed)(const struct socket *socket);
};

static const struct recorder *world_recorder;

static inline int64_t session_bound_ms(const struct world *world)
{
    return (int64_t)world->connect_timeout_ms + world->command_timeout_ms;
}

/* -------------------------------------------------------------------------------------- bytes */

static inline void bytes_put(struct bytes *bytes, const void *from, size_t count)
{
    if (count == 0) {
        return;
    }
    if (bytes->from == bytes->to) {
        bytes->from = 0;
        bytes->to = 0;
    }
    if (count > bytes->room - bytes->to) {
        bytes->room = 2 * (bytes->to + count);
        bytes->at = (char *)realloc(bytes->at, bytes->room);
        FUZZ_CHECK(bytes->at != NULL);
    }
    memcpy(bytes->at + bytes->to, from, count);
    bytes->to += count;
}

static inline void bytes_free(struct bytes *bytes)
{
    free(bytes->at);
    memset(bytes, 0, sizeof *bytes);
}

/* ---------------------------------------------------------------------------------- the witness */

static inline int owner_index(const struct world *world, int server, const char *text)
{
    for (int i = world->owner_count - 1; i >= 0; i--) {
        if (world->owners[i].server == server &&
            memcmp(world->owners[i].text, text, DLOCKI_OWNER_LENGTH) == 0) {
            return i;
        }
    }
    return -1;
}

static inline const struct owner *owner_find(const struct world *world, int server,
                                             const char *text)
{
    int i = strlen(text) == DLOCKI_OWNER_LENGTH ? owner_index(world, server, text) : -1;
    return i >= 0 ? &world->owners[i] : NULL;
}

/* Did the fence and the seat come in one grant? A sharer with no_fence hides its fence. */
static inline bool owner_was_given(const struct owner *owner, uint64_t fence, int64_t seat)
{
    for (int i = 0; i < owner->grants && i < GRANTS; i++) {
        if ((owner->fences[i] == fence || (fence == 0 && owner->holders != 0)) &&
            owner->seats[i] == seat) {
            return true;
        }
    }
    return owner->grants > GRANTS;
}

static inline void owner_lasts(struct owner *owner, int64_t from, int64_t span)
{
    int64_t ends = from + span - span / 100 - 2;
    owner->ends = ends > owner->ends ? ends : owner->ends;
}

/* No server hands a lock to an owner that never queued, so the library ignores such a message. */
static inline void owner_given(struct owner *owner, uint64_t fence, int64_t seat, bool by_message)
{
    owner->has_held |= !by_message || owner->queued;
    if (!owner_was_given(owner, fence, seat)) {
        owner->seats[owner->grants % GRANTS] = seat;
        owner->fences[owner->grants % GRANTS] = fence;
        owner->grants++;
    }
}

/* The library has sent a whole command. */
static inline void witness_command(struct world *world, struct socket *socket,
                                   const struct fuzz_command *command)
{
    struct sent *sent = &socket->commands[(socket->first + socket->count) % COMMANDS];
    FUZZ_CHECK(socket->count < COMMANDS);
    memset(sent, 0, sizeof *sent);
    sent->kind = command->kind;
    sent->fenced = command->fenced;
    sent->plain = command->plain;
    sent->letter = command->letter;
    sent->expiry_ms = command->expiry_ms;
    sent->at = world->now;
    sent->owner = command->owner != NULL ? owner_index(world, socket->server, command->owner) : -1;
    socket->count++;
    socket->inbox = socket->inbox || command->kind == DLOCKI_COMMAND_SUBSCRIBE;
    if (command->owner != NULL && sent->owner < 0) {
        struct owner *owner = &world->owners[world->owner_count];
        FUZZ_CHECK(world->owner_count < OWNERS);
        FUZZ_CHECK(dlocki_is_owner(command->owner, DLOCKI_OWNER_LENGTH));
        memset(owner, 0, sizeof *owner);
        memcpy(owner->text, command->owner, DLOCKI_OWNER_LENGTH);
        owner->server = socket->server;
        sent->owner = world->owner_count++;
    }
    if (command->kind == DLOCKI_COMMAND_ASK || command->kind == DLOCKI_COMMAND_SET ||
        command->kind == DLOCKI_COMMAND_ADOPT) {
        FUZZ_CHECK(world->owners[sent->owner].releases == 0);   /* never used again */
        world->owners[sent->owner].expiry_ms = command->expiry_ms;
        world->owners[sent->owner].holders = command->holders;
        world->owners[sent->owner].queued |= command->letter != 0;
    } else if (command->kind == DLOCKI_COMMAND_RELEASE ||
               (command->exactly && command->expiry_ms == 0)) {
        world->owners[sent->owner].releases++;
    }
}

static inline void witness_sends(struct world *world, struct socket *socket)
{
    struct fuzz_reply words;
    struct fuzz_command command;
    while (socket->sent.to > socket->sent.from) {
        long used = fuzz_parse(socket->sent.at + socket->sent.from,
                               socket->sent.to - socket->sent.from, &words);
        FUZZ_CHECK(used >= 0);
        if (used == 0) {
            break;
        }
        FUZZ_CHECK(fuzz_command_look(&words, &command));
        witness_command(world, socket, &command);
        if (command.kind == DLOCKI_COMMAND_SUBSCRIBE) {
            FUZZ_CHECK(words.lengths[1] == sizeof socket->channel - 1);
            memcpy(socket->channel, words.texts[1], words.lengths[1]);
        }
        socket->sent.from += (size_t)used;
    }
}

/* The library has read an answer. Is it a grant? */
static inline void witness_answer(struct world *world, struct socket *socket,
                                  const struct fuzz_reply *reply)
{
    const struct sent *sent = &socket->commands[socket->first];
    struct owner *owner = sent->owner >= 0 ? &world->owners[sent->owner] : NULL;
    const int64_t *n = reply->numbers;
    if (socket->count == 0) {
        socket->lost = true;
        return;
    }
    socket->first = (socket->first + 1) % COMMANDS;
    socket->count--;
    socket->answered -= socket->answered > 0;
    if (sent->kind == DLOCKI_COMMAND_ASK && reply->count == 6) {
        world->places |= UINT64_C(1) << (n[4] & 63);
    }
    if (sent->kind == DLOCKI_COMMAND_SET && reply->type == '+' && fuzz_word_is(reply, 0, "OK")) {
        owner_given(owner, 0, -1, false);
        owner_lasts(owner, sent->at, sent->expiry_ms);
    } else if (sent->kind == DLOCKI_COMMAND_ASK && reply->type == ':' && n[0] > 0 && sent->fenced) {
        owner_given(owner, (uint64_t)n[0], owner->holders > 0 ? 0 : -1, false);
        owner_lasts(owner, sent->at, sent->expiry_ms);
    } else if ((sent->kind == DLOCKI_COMMAND_ASK || sent->kind == DLOCKI_COMMAND_ADOPT) &&
               reply->type == '*' && reply->count >= 4 && n[0] == 1) {
        bool extended = sent->kind == DLOCKI_COMMAND_ADOPT;   /* its reply has the key's lease */
        int64_t lease = !extended && n[2] >= 0 && n[2] < sent->expiry_ms ? n[2] : sent->expiry_ms;
        owner_given(owner, sent->fenced ? (uint64_t)n[1] : 0, reply->count > 4 ? n[4] : -1, false);
        owner_lasts(owner, sent->at, lease);
    } else if (sent->kind == DLOCKI_COMMAND_RELEASE && sent->plain && !owner->has_held) {
        owner->releases--;   /* it has only found out whether the server knows the command */
    } else if (sent->kind == DLOCKI_COMMAND_EXTEND &&
               (sent->plain ? fuzz_word_is(reply, 0, "OK") : reply->type == ':' && n[0] == 1)) {
        owner_lasts(owner, sent->at, sent->expiry_ms);
    }
}

/* The library has been told something. "g owner fence server-time [seat]" */
static inline void witness_message(struct world *world, int server, const struct fuzz_reply *reply)
{
    char text[96] = {0};
    int index;
    uint64_t fence = 0;
    int64_t seat = -1;
    if (reply->type != '*' || !fuzz_word_is(reply, 0, "message") || reply->count != 3 ||
        reply->lengths[2] < 40 || reply->lengths[2] >= sizeof text) {
        return;
    }
    memcpy(text, reply->texts[2], reply->lengths[2]);
    index = owner_index(world, server, text + 2);
    if (text[0] == 'g' && index >= 0 &&
        sscanf(text + 38, " %" SCNu64 " %*s %" SCNd64, &fence, &seat) >= 1) {
        struct owner *owner = &world->owners[index];
        owner_given(owner, fence, seat, true);
        owner_lasts(owner, world->now, owner->expiry_ms);
    }
}

static inline void witness_reads(struct world *world, struct socket *socket, const void *bytes,
                                 size_t count)
{
    if (socket->lost || socket->read.to - socket->read.from > 2 * DLOCKI_OUT_MAX) {
        socket->lost = true;
        return;
    }
    bytes_put(&socket->read, bytes, count);
    while (!socket->lost && socket->read.to > socket->read.from) {
        struct fuzz_reply reply = {0};
        const char *next = socket->read.at + socket->read.from;
        size_t left = socket->read.to - socket->read.from;
        bool is_map =
            socket->count > 0 && socket->commands[socket->first].kind == DLOCKI_COMMAND_MAP;
        long used = is_map ? fuzz_skip(next, left) : fuzz_parse(next, left, &reply);
        if (used == 0) {
            break;
        }
        socket->lost = used < 0;
        if (used > 0 && socket->inbox && fuzz_word_is(&reply, 0, "message")) {
            witness_message(world, socket->server, &reply);
        } else if (used > 0) {
            witness_answer(world, socket, &reply);
        }
        socket->read.from += used > 0 ? (size_t)used : 0;
    }
}

/* ----------------------------------------------------------------------------------- the kernel */

static inline struct world *world_of(void *world)
{
    return (struct world *)world;
}

static int64_t world_now(void *world)
{
    return world_of(world)->now;
}

/* All different, and the same in every run. */
static bool world_random(void *world, unsigned char *bytes, size_t count)
{
    if (world_of(world)->no_random) {
        return false;
    }
    for (size_t i = 0; i + 8 <= count; i += 8) {
        uint64_t n = ++world_of(world)->randoms;
        for (int j = 7; j >= 0; j--, n >>= 8) {
            bytes[i + (size_t)j] = (unsigned char)n;
        }
    }
    return true;
}

static long world_pid(void *world)
{
    (void)world;
    return 7;
}

static inline int world_fd_new(struct world *world)
{
    world->open_fds++;
    return world->next_fd++;
}

static inline int world_thing_new(struct world *world)
{
    for (int i = 0; i < THINGS && !world->no_descriptors; i++) {
        if (world->things[i] == 0) {
            return world->things[i] = world_fd_new(world);
        }
    }
    FUZZ_CHECK(world->no_descriptors);
    return -EMFILE;
}

static int world_wake_fd(void *world)
{
    return world_thing_new(world_of(world));
}

static int world_resolve(void *world, const char *host, int port, dlocki_address *found, int room)
{
    FUZZ_CHECK(strlen(host) > 0 && port > 0 && room >= 2);
    if ((world_of(world)->connects & 7) == 7) {
        return -ENOENT;
    }
    memset(found, 0, 2 * sizeof *found);
    found[0].length = sizeof(struct sockaddr_in);
    memcpy((char *)&found[0].at + PORT_AT, &(uint16_t){(uint16_t)port}, sizeof(uint16_t));
    found[1] = found[0];
    return world_of(world)->address_count;
}

/* 0 at once; 1 refused; 2 later; 3 refused later; 4 never; 5 no descriptor; 6 refused in the end;
 * 7 there is no such name. */
static int world_connect(void *world, const dlocki_address *address)
{
    struct world *w = world_of(world);
    unsigned how = w->connects & 7;
    uint16_t port;
    memcpy(&port, (const char *)&address->at + PORT_AT, sizeof port);
    FUZZ_CHECK(address->length > 0);
    if (how == 1 || how == 5 || how == 7 || w->no_descriptors) {
        return how == 1 || how == 7 ? -ECONNREFUSED : -EMFILE;
    }
    for (int i = 0; i < SOCKETS; i++) {
        struct socket *socket = &w->sockets[i];
        if (socket->fd == 0) {
            memset(socket, 0, offsetof(struct socket, commands));
            socket->fd = world_fd_new(w);
            socket->server = w->is_quorum ? port - 1 : 0;
            socket->connects_at = how == 4 ? DLOCKI_NEVER : how == 0 ? w->now : w->now + 30;
            socket->connect_errno = how == 3 || how == 6 ? ECONNREFUSED : 0;
            return socket->fd;
        }
    }
    return -EMFILE;
}

static FUZZ_PLAIN struct socket *world_socket(struct world *world, int fd)
{
    for (int i = 0; i < SOCKETS; i++) {
        if (world->sockets[i].fd == fd && fd != 0) {
            return &world->sockets[i];
        }
    }
    return NULL;
}

static int world_connected(void *world, int fd)
{
    struct socket *socket = world_socket(world_of(world), fd);
    FUZZ_CHECK(socket != NULL);
    socket->up = socket->connect_errno == 0;
    world_of(world)->connected += socket->up;
    return socket->connect_errno;
}

static long world_send(void *world, int fd, const void *bytes, size_t count)
{
    struct world *w = world_of(world);
    struct socket *socket = world_socket(w, fd);
    FUZZ_CHECK(socket != NULL && socket->up);
    if (w->send_room == -2) {
        return -EPIPE;
    }
    if (w->send_room >= 0 && (size_t)w->send_room < count) {
        count = (size_t)w->send_room;
    }
    if (count == 0) {
        return -EAGAIN;
    }
    w->send_room -= w->send_room >= 0 ? (long)count : 0;
    bytes_put(&socket->sent, bytes, count);
    if (world_recorder != NULL) {
        world_recorder->sent(socket, bytes, count);
    }
    witness_sends(w, socket);
    return (long)count;
}

static long world_receive(void *world, int fd, void *bytes, size_t count)
{
    struct socket *socket = world_socket(world_of(world), fd);
    size_t there;
    FUZZ_CHECK(socket != NULL && socket->up);
    there = socket->down.to - socket->down.from;
    if (there == 0) {
        return socket->ends == 0 ? -EAGAIN : socket->ends == 1 ? 0 : -ECONNRESET;
    }
    count = there < count ? there : count;
    memcpy(bytes, socket->down.at + socket->down.from, count);
    socket->down.from += count;
    witness_reads(world_of(world), socket, bytes, count);
    return (long)count;
}

static inline void socket_free(struct socket *socket)
{
    bytes_free(&socket->sent);
    bytes_free(&socket->down);
    bytes_free(&socket->read);
    memset(socket, 0, offsetof(struct socket, commands));
}

static void world_close(void *world, int fd)
{
    struct world *w = world_of(world);
    struct socket *socket = world_socket(w, fd);
    bool found = socket != NULL;
    if (found && world_recorder != NULL) {
        world_recorder->closed(socket);
    }
    if (found) {
        socket_free(socket);
    }
    for (int i = 0; i < THINGS && !found; i++) {
        if (w->things[i] == fd) {
            w->things[i] = 0;
            found = true;
        }
    }
    FUZZ_CHECK(found && fd != 0);   /* twice, or never opened */
    w->open_fds--;
}

static int world_set_watch(void *world, int set, int fd, short events)
{
    struct world *w = world_of(world);
    bool known = world_socket(w, fd) != NULL;
    bool is_set = false;
    for (int i = 0; i < THINGS; i++) {
        known = known || w->things[i] == fd;
        is_set = is_set || w->things[i] == set;
    }
    FUZZ_CHECK(is_set && (known || events == 0));
    return 0;
}

static void world_timer_set(void *world, int timer, int64_t at)
{
    (void)timer;
    world_of(world)->timer_at = at;
}

static inline int world_ready(struct world *world, struct pollfd *fds, int count)
{
    int ready = 0;
    for (int i = 0; i < count; i++) {
        struct socket *socket = fds[i].fd >= 0 ? world_socket(world, fds[i].fd) : NULL;
        fds[i].revents = 0;
        if (socket == NULL) {
            bool woken = i == count - 1 && world->woken;
            fds[i].revents = woken ? POLLIN : 0;
        } else if (!socket->up) {
            fds[i].revents = world->now >= socket->connects_at ? POLLOUT : 0;
        } else {
            bool readable = socket->down.to > socket->down.from || socket->ends != 0;
            fds[i].revents =
                (short)((readable ? POLLIN : 0) | (world->send_room != 0 ? POLLOUT : 0));
            fds[i].revents &= fds[i].events;
        }
        ready += fds[i].revents != 0;
    }
    return ready;
}

static void world_step(struct world *world, char step, struct fuzz_input *input);

/* A blocked call: the steps go on, those of the API excepted. When there are none any more, who may
 * wait for ever is cancelled. */
static int world_wait(void *world, struct pollfd *fds, int count, int timeout_ms)
{
    struct world *w = world_of(world);
    int64_t began = w->now;
    int ready;
    FUZZ_CHECK(timeout_ms == 0 || w->blocked != NULL);
    FUZZ_CHECK(w->blocked == NULL || !w->bounded || w->now <= w->deadline);
    w->limit = timeout_ms >= 0 ? w->now + timeout_ms : DLOCKI_NEVER;
    while ((ready = world_ready(w, fds, count)) == 0 && w->now < w->limit) {
        if (w->blocked->left > 0) {
            char step = (char)fuzz_byte(w->blocked);
            if (step == 'c' && w->blocked_lock != NULL) {
                dlock_cancel(w->blocked_lock);
                w->woken = true;
            } else {
                world_step(w, step, w->blocked);
            }
        } else if (!w->bounded) {
            dlock_cancel(w->blocked_lock);
            w->woken = true;
        } else {
            FUZZ_CHECK(timeout_ms >= 0);   /* else it would never end */
            w->now = w->limit;
        }
    }
    w->spins = w->now > began ? 0 : w->spins + 1;
    FUZZ_CHECK(w->spins < SPINS);
    w->limit = DLOCKI_NEVER;
    w->woken = false;
    return ready;
}

static const dlocki_kernel world_kernel = {
    .now = world_now,
    .random = world_random,
    .pid = world_pid,
    .wake_fd = world_wake_fd,
    .resolve = world_resolve,
    .connect = world_connect,
    .connected = world_connected,
    .send = world_send,
    .receive = world_receive,
    .close = world_close,
    .wait = world_wait,
    .set_open = world_wake_fd,
    .set_watch = world_set_watch,
    .timer_open = world_wake_fd,
    .timer_set = world_timer_set,
};

/* ----------------------------------------------------------------------------------- the server */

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
static inline void server_redirect(struct socket *socket, unsigned which)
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
    server_say(socket, line, (size_t)snprintf(line, sizeof line, "-%s\r\n", lines[which]));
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
                        stands ? (int)(how - 4) : 0, (int)(much >> 3 & 1));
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
    case DLOCKI_COMMAND_BREAK:
        return snprintf(line, size, ":%d\r\n", flags[how & 7]);
    case DLOCKI_COMMAND_INSPECT:
        return server_inspect(how, much, line, size);
    case DLOCKI_COMMAND_SELF:
        return server_age(socket->server + (int)much, how, line, size);
    case DLOCKI_COMMAND_MAP:
        return server_map(how, much, line, size);
    case DLOCKI_COMMAND_ROLE:
        return snprintf(line, size, "$11\r\nrole:%s\r\n", how < 7 ? "master" : "slave ");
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
    char line[256];
    unsigned much = how >> 4;
    how &= 15;
    if (socket == NULL || socket->answered >= socket->count) {
        return;
    }
    const struct sent *sent = &socket->commands[(socket->first + socket->answered++) % COMMANDS];
    if (how >= 14) {
        server_redirect(socket, much);
    } else if (how >= 10 || (how >= 8 && sent->kind != DLOCKI_COMMAND_ASK)) {
        server_error(socket, much);
    } else {
        server_say(socket, line,
                   (size_t)server_reply(world, socket, sent, how, much, line, sizeof line));
    }
}

/* Answers on all connections: commands about locks with `how`, and all others with success. */
static inline void server_answer_all(struct world *world, unsigned how)
{
    for (struct socket *socket = world->sockets; socket < world->sockets + SOCKETS; socket++) {
        while (socket->answered < socket->count) {
            int kind = socket->commands[(socket->first + socket->answered) % COMMANDS].kind;
            server_answer(world, socket, kind >= DLOCKI_COMMAND_SET ? how : 0);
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
    char line[256];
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
    server_say(inbox, line, (size_t)length);
}

/* Bytes as they stand in the input. */
static inline void server_raw(struct socket *socket, struct fuzz_input *input)
{
    size_t count = fuzz_byte(input);
    size_t from = 0;
    long used = 1;
    count = count < input->left ? count : input->left;
    server_say(socket, (const char *)input->at, count);
    while (socket != NULL && from < count && used > 0) {   /* so many answers were that */
        used = fuzz_skip((const char *)input->at + from, count - from);
        from += used > 0 ? (size_t)used : 0;
        socket->answered += used > 0 && socket->answered < socket->count;
    }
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

/* --------------------------------------------------------------------------------------- steps */

static inline void world_passes(struct world *world, unsigned how)
{
    static const int64_t spans[] = {1,   2,   5,    10,   20,   30,   50,    100,
                                    200, 500, 1000, 2000, 5000, 9999, 30000, 600000};
    int64_t to = world->now + spans[how & 15];
    world->now = to < world->limit ? to : world->limit;
}

/* The steps that take one byte. */
static inline void world_act(struct world *world, char step, unsigned how)
{
    struct socket *link = world_side(world, false);
    struct socket *inbox = world_side(world, true);
    struct socket *side = link;
    switch (step) {
    case 's':
        server_answer(world, link, how);
        break;
    case 'o':
        server_answer(world, inbox, how);
        break;
    case 'u':
        server_answer_all(world, how);
        break;
    case 'k':
        world->passed = how & 3;
        break;
    case 'g':
        server_tell(world, inbox, how);
        break;
    case 'e':
        side = (how & 2) == 0 ? link : inbox;
        if (side != NULL) {
            side->ends = 1 + (int)(how & 1);
        }
        break;
    case 'n':
        world->connects = how;
        break;
    case 'w':
        world->send_room = how == 255 ? -1 : how == 254 ? -2 : (long)how;
        break;
    case 't':
        world_passes(world, how);
        break;
    case 'j':
        world->jump_us += ((int64_t)(how & 127) - 64) * ((how & 128) != 0 ? 1000 : 1000000);
        break;
    default:
        world->no_random = (how & 1) != 0;
        world->no_descriptors = (how & 2) != 0;
        break;
    }
}

/*  d n ...  n bytes on the commands' connection      D n ...  on the inbox
 *  F n c    n KiB of a byte on the former
 *  s how    an answer on the former                  o how    on the latter
 *  g how    a message on the inbox                   e how    a connection ends
 *  n how    how connecting goes from now on          w n      how much sending takes
 *  t how    time passes                              j how    the server's clock jumps
 *  y how    randomness and descriptors are there, or not
 *  u how    answers on all connections               k n      steps skip the n newest connections
 *  S n      what a real server says: only in fuzz/record.c */
static void world_step(struct world *world, char step, struct fuzz_input *input)
{
    if (step == 'd' || step == 'D') {
        server_raw(world_side(world, step == 'D'), input);
    } else if (step == 'F') {
        server_flood(world_side(world, false), input);
    } else if (step == 'S' && world_recorder != NULL) {
        world_recorder->says(world, input);
    } else if (step != 0 && strchr("sogenwtjyuk", step) != NULL) {   /* else the next byte may be */
        world_act(world, step, fuzz_byte(input));
    }
}

static inline void world_begin(struct world *world)
{
    world->now = 1000000;
    world->limit = DLOCKI_NEVER;
    world->timer_at = DLOCKI_NEVER;
    world->send_room = -1;
    world->fence = UINT64_C(1700000000000000);
    world->next_fd = FIRST_FD;
}

/* A call may block from here on: the steps go on in it. */
static inline void world_block(struct world *world, struct fuzz_input *input, dlock_lock *lock,
                               bool bounded, int64_t deadline)
{
    world->blocked = input;
    world->blocked_lock = lock;
    world->bounded = bounded;
    world->deadline = deadline;
    world->spins = 0;
}

static inline void world_unblock(struct world *world)
{
    FUZZ_CHECK(!world->bounded || world->now <= world->deadline);
    world->blocked = NULL;
}

static inline void world_end(struct world *world)
{
    for (int i = 0; i < SOCKETS; i++) {
        if (world->sockets[i].fd != 0) {
            socket_free(&world->sockets[i]);
        }
    }
}

#endif /* FUZZ_SESSION_H */
