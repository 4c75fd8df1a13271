/* The clock, sockets and server that replace the real ones in these tests. */

enum { SOCKET = 1000, SOCKETS = 4 };

/* A connection, and what the server has said on it. */
typedef struct connection {
    bool open;
    bool is_inbox;
    size_t from;
    size_t to;
    char replies[4096];
} connection;

typedef struct world {
    int64_t now;
    long pid;
    int wake_fds;          /* open ones, with those of the event loop                  */
    int network;           /* calls that reach the network, or would                   */
    int sends;
    int commands;
    int asks;              /* of them, for a lock                                      */
    int granted_after;     /* so many asks are told that somebody holds it             */
    int tickets;           /* asks that would line up                                  */
    int subscriptions;
    int extends;
    int releases;
    int tickets_back;      /* of the releases, with a ticket                           */
    bool unreachable;
    bool no_random;
    bool no_wake_fd;
    uint64_t random;
    int64_t px;            /* the last expiry that was asked for                       */
    const char *auth_says; /* instead of +OK                                           */
    const char *seen_says; /* to inspect; NULL: it is free                             */
    const char *break_says;
    const char *extend_says;
    void (*during_wait)(struct world *);
    connection connections[SOCKETS];
} world;

static int64_t world_now(void *at)
{
    return ((world *)at)->now;
}

static bool world_random(void *at, unsigned char *bytes, size_t count)
{
    world *in = (world *)at;
    for (; count > 0; count--) {
        in->random = in->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
        *bytes++ = (unsigned char)(in->random >> 56);
    }
    return !in->no_random;
}

static long world_pid(void *at)
{
    return ((world *)at)->pid;
}

static int world_wake_fd(void *at)
{
    world *in = (world *)at;
    if (in->no_wake_fd) {
        return -EMFILE;
    }
    in->wake_fds++;
    return dlocki_wake_fd(NULL);
}

static int world_resolve(void *at, const char *host, int port, dlocki_address *found, int room)
{
    world *in = (world *)at;
    in->network++;
    (void)host;
    (void)port;
    assert_true(room > 0);
    memset(found, 0, sizeof *found);
    return in->unreachable ? -ENOENT : 1;
}

static int world_connect(void *at, const dlocki_address *address)
{
    world *in = (world *)at;
    int i = 0;
    (void)address;
    in->network++;
    while (i < SOCKETS && in->connections[i].open) {
        i++;
    }
    assert_true(i < SOCKETS);
    if (!in->unreachable) {
        memset(&in->connections[i], 0, sizeof in->connections[i]);
        in->connections[i].open = true;
    }
    return in->unreachable ? -ECONNREFUSED : SOCKET + i;
}

/* The connection of a descriptor; NULL: it is something else. */
static connection *connection_of(world *in, int fd)
{
    return fd >= SOCKET && fd < SOCKET + SOCKETS ? &in->connections[fd - SOCKET] : NULL;
}

static int world_connected(void *at, int fd)
{
    world *in = (world *)at;
    in->network++;
    return connection_of(in, fd) != NULL ? 0 : EBADF;
}

static void reply(connection *on, const char *text)
{
    size_t length = strlen(text);
    assert_true(on->to + length <= sizeof on->replies);
    memcpy(on->replies + on->to, text, length);
    on->to += length;
}

static void grant(world *in, connection *on, const struct request *command)
{
    char text[128];
    bool script = command->count > 6;
    bool fenced = command->count < 11 || *command->words[10] != '0';
    int place = command->count > 8 && command->lengths[8] == 1;
    in->px = word_number(command, script ? 7 : 5);
    in->asks++;
    in->tickets += place;
    if (in->asks <= in->granted_after) {
        (void)snprintf(text, sizeof text,
                       "*6\r\n:0\r\n:-1\r\n:1795398000123456\r\n:%d\r\n:%d\r\n:0\r\n", place,
                       place);
        reply(on, script ? text : "$-1\r\n");
    } else if (!script) {
        reply(on, "+OK\r\n");
    } else if (fenced) {
        (void)snprintf(text, sizeof text, ":%lld\r\n", (long long)FENCE);
        reply(on, text);
    } else {
        (void)snprintf(text, sizeof text, "*4\r\n:1\r\n:0\r\n:%lld\r\n:1795398000123456\r\n",
                       (long long)in->px);
        reply(on, text);
    }
}

static void subscribe(world *in, connection *on, const struct request *command)
{
    char text[128];
    in->subscriptions++;
    on->is_inbox = true;
    assert_int_equal(command->lengths[1], 22);
    (void)snprintf(text, sizeof text, "*3\r\n$9\r\nsubscribe\r\n$22\r\n%.22s\r\n:1\r\n",
                   command->words[1]);
    reply(on, text);
}

static const char *or_else(const char *says, const char *otherwise)
{
    return says != NULL ? says : otherwise;
}

/* What the server says to one command. */
static void answer(world *in, connection *on, const struct request *command)
{
    in->commands++;
    assert_true(in->commands < 100000); /* somebody asks without end */
    switch (request_kind(command)) {
    case DLOCKI_COMMAND_AUTH:
        reply(on, or_else(in->auth_says, "+OK\r\n"));
        break;
    case DLOCKI_COMMAND_SUBSCRIBE:
        subscribe(in, on, command);
        break;
    case DLOCKI_COMMAND_PING:
        reply(on, on->is_inbox ? "*2\r\n$4\r\npong\r\n$0\r\n\r\n" : "+PONG\r\n");
        break;
    case DLOCKI_COMMAND_SET:
    case DLOCKI_COMMAND_ASK:
        grant(in, on, command);
        break;
    case DLOCKI_COMMAND_EXTEND:
        in->px = word_number(command, 4 + (int)word_number(command, 2));
        in->extends++;
        reply(on, or_else(in->extend_says, ":1\r\n"));
        break;
    case DLOCKI_COMMAND_RELEASE:
        in->releases++;
        in->tickets_back += command->count > 7;
        reply(on, ":1\r\n");
        break;
    case DLOCKI_COMMAND_INSPECT:
        reply(on, or_else(in->seen_says, "*5\r\n:-2\r\n:0\r\n:0\r\n$0\r\n\r\n$0\r\n\r\n"));
        break;
    case DLOCKI_COMMAND_BREAK:
        reply(on, or_else(in->break_says, ":0\r\n"));
        break;
    default:
        reply(on, "+OK\r\n");
        break;
    }
}

/* The whole commands in these bytes; every send here consists of such. */
static long world_send(void *at, int fd, const void *bytes, size_t count)
{
    world *in = (world *)at;
    connection *on = connection_of(in, fd);
    size_t done = 0;
    assert_non_null(on);
    in->network++;
    in->sends++;
    while (done < count) {
        struct request command;
        long size = request_read(&command, (const char *)bytes + done, count - done);
        assert_true(size > 0);
        answer(in, on, &command);
        done += (size_t)size;
    }
    return (long)count;
}

static long world_receive(void *at, int fd, void *bytes, size_t count)
{
    world *in = (world *)at;
    connection *on = connection_of(in, fd);
    size_t ready;
    assert_non_null(on);
    in->network++;
    ready = on->to - on->from;
    if (ready == 0) {
        return -EAGAIN;
    }
    ready = ready < count ? ready : count;
    memcpy(bytes, on->replies + on->from, ready);
    on->from += ready;
    if (on->from == on->to) {
        on->from = 0;
        on->to = 0;
    }
    return (long)ready;
}

static void world_close(void *at, int fd)
{
    world *in = (world *)at;
    connection *on = connection_of(in, fd);
    if (on != NULL) {
        on->open = false;
    } else {
        in->wake_fds--;
        dlocki_close_fd(NULL, fd);
    }
}

static int world_wait(void *at, struct pollfd *fds, int count, int timeout_ms)
{
    world *in = (world *)at;
    bool ready = false;
    int i;
    assert_in_range(count, 1, 3);   /* the connections, and then the waker */
    if (in->during_wait != NULL) {
        in->during_wait(in);
    }
    for (i = 0; i < count - 1; i++) {
        const connection *on = connection_of(in, fds[i].fd);
        if (on != NULL) {
            fds[i].revents = (short)((fds[i].events & POLLOUT) | (on->to > on->from ? POLLIN : 0));
        }
        ready = ready || fds[i].revents != 0;
    }
    if (poll(&fds[count - 1], 1, 0) == 0 && !ready) {
        assert_true(timeout_ms >= 0);   /* nothing will come: it must not wait for ever */
        in->now = dlocki_plus(in->now, timeout_ms);
    }
    return 1;
}

static int world_set_watch(void *at, int set, int fd, short events)
{
    (void)at;
    (void)set;
    (void)fd;
    (void)events;
    return 0;
}

static void world_timer_set(void *at, int timer, int64_t when)
{
    (void)at;
    (void)timer;
    (void)when;
}

static const dlocki_kernel kernel = {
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

static world earth;

static dlock_factory *open_in_world(const char *url, const dlock_config *config)
{
    dlock_error error;
    dlock_factory *factory;
    memset(&earth, 0, sizeof earth);
    earth.now = 1000000;
    earth.pid = 1234;
    factory = dlocki_open_in(&kernel, &earth, url, config, &error);
    if (factory == NULL) {
        fail_msg("%s", error.text);
    }
    assert_int_equal(earth.network, 0);   /* to open reaches nobody */
    return factory;
}

static void close_world(dlock_factory *factory)
{
    loop_close(factory);
    assert_int_equal(earth.wake_fds, 0);
}

static void check_holds_nothing(const dlock_lock *lock)
{
    assert_false(dlock_is_acquired(lock));
    assert_false(dlock_is_degraded(lock));
    assert_int_equal(dlock_remaining_ms(lock), 0);
    assert_int_equal(dlock_fence(lock), 0);
    assert_string_equal(dlock_owner(lock), "");
}

/* What a poll of dlock_fd would lead to: time passes until something is due. */
static void turn(dlock_factory *factory)
{
    int64_t next = dlocki_next_wake(factory);
    bool ready = false;
    int i;
    for (i = 0; i < SOCKETS; i++) {
        ready = ready || earth.connections[i].to > earth.connections[i].from;
    }
    ready = ready || factory->node.link.state == DLOCKI_LINK_CONNECTING;
    ready = ready || factory->node.inbox.state == DLOCKI_LINK_CONNECTING;
    ready = ready || factory->callbacks.done.first != NULL || factory->callbacks.news.first != NULL;
    ready = ready || factory->handles.lost.first != NULL;
    if (!ready) {
        assert_true(next < DLOCKI_NEVER);   /* nothing will ever come */
        earth.now = next > earth.now ? next : earth.now;
    }
    loop_process(factory);
}

#define TURN_UNTIL(factory, condition) \
    for (int turns_ = 0; !(condition); turns_++) { \
        assert_true(turns_ < 10000); \
        turn(factory); \
    }
