/* The system calls that the library gets in place of the real ones. */
#ifndef SCRIPTED_KERNEL_H
#define SCRIPTED_KERNEL_H

#include "tests/harness/scripted/parts/server.h"

static inline struct world *world_of(void *world)
{
    return (struct world *)world;
}

static inline bool kernel_fails(struct world *world)
{
    world->calls++;
    return world->fail_at > 0 &&
           (world->calls == world->fail_at || (world->fail_on && world->calls > world->fail_at));
}

static inline int64_t fake_now(void *world)
{
    return world_of(world)->now;
}

static inline bool fake_random(void *world, unsigned char *bytes, size_t count)
{
    if (kernel_fails(world_of(world)) || world_of(world)->no_random) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        bytes[i] = (unsigned char)random_next(&world_of(world)->seed);
    }
    return true;
}

static inline long fake_pid(void *world)
{
    return world_of(world)->pid;
}

/* The one real descriptor: dlock_cancel writes to it without asking the world. */
static inline int fake_wake_fd(void *world)
{
    int fd;
    if (kernel_fails(world_of(world)) || world_of(world)->no_descriptors) {
        return -EMFILE;
    }
    fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    assert_true(fd >= 0);
    world_of(world)->open_wakes++;
    return fd;
}

static inline int fake_resolve(void *world, const char *host, int port, dlocki_address *found,
                               int room)
{
    struct world *our = world_of(world);
    int count = 0;
    our->resolves++;
    if (kernel_fails(our)) {
        return -ENOENT;
    }
    for (int i = 0; i < our->address_count && count < room; i++) {
        struct sockaddr_in address;
        const struct fake_address *one = &our->addresses[i];
        if ((one->name != NULL && strcmp(one->name, host) != 0) ||
            (one->port != 0 && one->port != port)) {
            continue;
        }
        memset(&address, 0, sizeof address);
        address.sin_family = AF_INET;
        address.sin_port = htons((uint16_t)(i + 1));
        memcpy(&found[count].at, &address, sizeof address);
        found[count++].length = (socklen_t)sizeof address;
    }
    return count;
}

static inline struct fake_socket *socket_new(struct world *world)
{
    int i = 0;
    while (i < world->socket_count && world->sockets[i].alive) {
        i++;
    }
    if (i == world->socket_count) {
        assert_true(i < WORLD_SOCKETS);
        world->socket_count++;
    }
    world->sockets[i].alive = true;
    return &world->sockets[i];
}

/* A stopped server keeps each connection, also after the library has closed it. */
static inline bool backlog_is_full(const struct world *world)
{
    if (!world->limits_backlog || !world->stopped) {
        return false;
    }

    int alive = 0;
    for (int i = 0; i < world->socket_count; i++) {
        alive += world->sockets[i].alive;
    }
    return alive == WORLD_SOCKETS;
}

static inline int fake_connect(void *world, const dlocki_address *address)
{
    struct world *our = world_of(world);
    const struct fake_address *plan;
    struct fake_socket *socket;
    int at = 0;
    if (our->connects < WORLD_LOG) {
        our->connected_at[our->connects] = our->now;
    }
    our->connects++;
    if (kernel_fails(our) || our->no_descriptors) {
        return -EMFILE;
    }
    if (address->at.ss_family == AF_INET) {
        struct sockaddr_in inet;
        memcpy(&inet, &address->at, sizeof inet);
        at = ntohs(inet.sin_port) - 1;
    }
    plan = &our->addresses[at];
    our->addresses[at].connects++;
    if (plan->now_errno != 0 || our->down) {
        return our->down ? -ECONNREFUSED : -plan->now_errno;
    }
    if (backlog_is_full(our)) {
        return -ECONNREFUSED;
    }
    socket = socket_new(our);
    socket->open = true;
    socket->hung_up = false;
    socket->broken = false;
    socket->reset = false;
    socket->sent_one = false;
    socket->mute = false;
    socket->deaf = false;
    socket->authenticated = false;
    socket->inbox = false;
    socket->address = plan;
    socket->flood = NULL;
    socket->number = ++our->socket_number;
    socket->connect_errno = plan->later_errno;
    socket->connects_at = dlocki_plus(our->now, plan->delay_ms);
    socket->eof_at = 0;
    socket->closed_at = 0;
    memset(socket->id, 0, sizeof socket->id);
    memset(&socket->client, 0, sizeof socket->client);
    socket->client.user = socket;
    stream_clear(&socket->up);
    stream_clear(&socket->down);
    our->open_sockets++;
    return WORLD_FD + (int)(socket - our->sockets);
}

static inline struct fake_socket *socket_at(struct world *world, int fd)
{
    assert_in_range(fd, WORLD_FD, WORLD_FD + world->socket_count - 1);
    assert_true(world->sockets[fd - WORLD_FD].open);
    return &world->sockets[fd - WORLD_FD];
}

static inline int fake_connected(void *world, int fd)
{
    if (kernel_fails(world_of(world))) {
        return ECONNREFUSED;
    }
    return socket_at(world_of(world), fd)->connect_errno;
}

static inline long fake_send(void *world, int fd, const void *bytes, size_t count)
{
    struct world *our = world_of(world);
    struct fake_socket *socket = socket_at(our, fd);
    if (kernel_fails(our)) {
        return -EPIPE;
    }
    if (our->one_byte) {
        if (socket->sent_one) {
            return -EAGAIN;
        }
        socket->sent_one = true;
        count = 1;
    }
    /* A peer that has closed answers with a reset, so its socket does not stay full. */
    if (socket->hung_up && our->now >= socket->eof_at) {
        bool second = socket->broken || socket->reset;
        socket->broken = true; /* the kernel takes one send before it notices */
        return second ? -EPIPE : (long)count;
    }
    if (our->send_room >= 0 && count > (size_t)our->send_room) {
        count = (size_t)our->send_room;
    }
    if (!socket->hung_up && count > stream_room(&socket->up)) {   /* the server does not read */
        count = stream_room(&socket->up);
    }
    if (count == 0) {
        return -EAGAIN;
    }
    our->send_room -= our->send_room >= 0 ? (long)count : 0;
    our->sends++;
    if (!socket->hung_up) {
        world_carry(&socket->up, bytes, count, socket_due(our, socket));
        server_serve(our);
    }
    return (long)count;
}

static inline bool socket_readable(const struct world *world, const struct fake_socket *socket)
{
    return socket->flood != NULL || stream_arrived(&socket->down, world->now) > 0 ||
           (socket->hung_up && socket->down.from == socket->down.to &&
            world->now >= socket->eof_at);
}

static inline long fake_receive(void *world, int fd, void *bytes, size_t count)
{
    struct world *our = world_of(world);
    struct fake_socket *socket = socket_at(our, fd);
    size_t arrived = stream_arrived(&socket->down, our->now);
    our->receives++;
    if (kernel_fails(our)) {
        return -ECONNRESET;
    }
    if (socket->flood != NULL) {
        size_t length = strlen(socket->flood);
        for (size_t i = 0; i < count; i++) {
            ((char *)bytes)[i] = socket->flood[i % length];
        }
        return (long)count;
    }
    if (arrived == 0) {
        return !socket_readable(our, socket) ? -EAGAIN : socket->reset ? -ECONNRESET : 0;
    }
    if (arrived > count) {
        arrived = count;
    }
    memcpy(bytes, socket->down.bytes + socket->down.from, arrived);
    stream_take(&socket->down, arrived);
    return (long)arrived;
}

static inline void fake_close(void *world, int fd)
{
    struct world *our = world_of(world);
    struct fake_socket *socket;
    if (fd < WORLD_FD) {
        our->open_wakes--;
        assert_int_equal(close(fd), 0);
        return;
    }
    if (fd >= WORLD_SET_FD) {
        bool *open = fd >= WORLD_TIMER_FD ? &our->timers[fd - WORLD_TIMER_FD].open
                                          : &our->sets[fd - WORLD_SET_FD].open;
        assert_true(*open);
        *open = false;
        our->open_sets--;
        return;
    }
    socket = socket_at(our, fd);
    for (int i = 0; i < WORLD_SETS; i++) { /* which the kernel would forgive, but once only */
        for (int j = 0; our->sets[i].open && j < WORLD_WATCHED; j++) {
            assert_int_not_equal(our->sets[i].watched[j].fd, fd);
        }
    }
    socket->open = false;
    socket->closed_at = socket_due(our, socket);
    our->open_sockets--;
    server_forget(our, socket);
}

/* Without it what is on its way when a connection is closed arrives all the same, as with TCP. */
static inline void fake_abort(void *world, int fd)
{
    struct world *our = world_of(world);
    our->aborts++;
    if (our->direct) {
        stream_cut(&socket_at(our, fd)->up, our->now);
    }
}

static inline int fake_set_open(void *world)
{
    struct world *our = world_of(world);
    int i = 0;
    if (kernel_fails(our) || our->no_descriptors) {
        return -EMFILE;
    }
    while (our->sets[i].open) {
        i++;
        assert_true(i < WORLD_SETS);
    }
    memset(&our->sets[i], 0, sizeof our->sets[i]);
    our->sets[i].open = true;
    our->open_sets++;
    return WORLD_SET_FD + i;
}

static inline int fake_set_watch(void *world, int set, int fd, short events)
{
    struct fake_set *one = &world_of(world)->sets[set - WORLD_SET_FD];
    int free_at = -1;
    assert_true(one->open);
    if (world_of(world)->no_watches && events != 0) {
        return -ENOSPC;
    }
    for (int i = 0; i < WORLD_WATCHED; i++) {
        if (one->watched[i].fd == fd) {
            one->watched[i].events = events;
            one->watched[i].fd = events != 0 ? fd : 0;
            return 0;
        }
        free_at = one->watched[i].fd == 0 ? i : free_at;
    }
    if (events != 0) {
        assert_true(free_at >= 0);
        one->watched[free_at].fd = fd;
        one->watched[free_at].events = events;
    }
    return 0;
}

static inline int fake_timer_open(void *world)
{
    struct world *our = world_of(world);
    int i = 0;
    if (kernel_fails(our) || our->no_descriptors) {
        return -EMFILE;
    }
    while (our->timers[i].open) {
        i++;
        assert_true(i < WORLD_SETS);
    }
    our->timers[i].open = true;
    our->timers[i].at = DLOCKI_NEVER;
    our->open_sets++;
    return WORLD_TIMER_FD + i;
}

static inline void fake_timer_set(void *world, int timer, int64_t at)
{
    struct fake_timer *one = &world_of(world)->timers[timer - WORLD_TIMER_FD];
    assert_true(one->open);
    one->at = at;
}

static inline bool world_fd_ready(struct world *world, int set);

/* What can be done with one descriptor of this kind, or of the two others? */
static inline short world_events_of(struct world *world, int fd, short events)
{
    const struct fake_socket *socket;
    short ready = 0;
    if (fd >= WORLD_TIMER_FD) {
        return world->timers[fd - WORLD_TIMER_FD].at <= world->now ? POLLIN : 0;
    }
    if (fd >= WORLD_SET_FD) {
        return world_fd_ready(world, fd) ? POLLIN : 0;
    }
    if (fd < WORLD_FD) {
        struct pollfd real = {fd, events, 0};
        return poll(&real, 1, 0) > 0 ? real.revents : 0;
    }
    socket = socket_at(world, fd);
    if (world->now < socket->connects_at) {
        return 0;
    }
    if ((events & POLLIN) != 0 &&
        (world->readable != NULL ? world->readable(world, fd) : socket_readable(world, socket))) {
        ready = POLLIN;
    }
    if (socket->connect_errno != 0) {
        ready = POLLIN | POLLERR | POLLHUP;
    }
    bool has_room = world->send_room != 0 && (socket->hung_up || stream_room(&socket->up) > 0);
    if ((events & POLLOUT) != 0 && has_room) {
        ready = (short)(ready | POLLOUT);
    }
    return ready;
}

static inline int world_ready(struct world *world, struct pollfd *fds, int count)
{
    int ready = 0;
    for (int i = 0; i < count; i++) {
        fds[i].revents = 0;
        if (fds[i].fd < 0 || (fds[i].fd < WORLD_FD && !world->woken)) {
            continue;
        }
        fds[i].revents = world_events_of(world, fds[i].fd, fds[i].events);
        if (fds[i].fd >= WORLD_FD && fds[i].fd < WORLD_SET_FD) {
            socket_at(world, fds[i].fd)->sent_one = false;
        }
        ready += fds[i].revents != 0;
    }
    return ready;
}

/* Would a loop that polls dlock_fd() be woken now? */
static inline bool world_fd_ready(struct world *world, int set)
{
    const struct fake_set *one = &world->sets[set - WORLD_SET_FD];
    assert_in_range(set, WORLD_SET_FD, WORLD_SET_FD + WORLD_SETS - 1);
    assert_true(one->open);
    for (int i = 0; i < WORLD_WATCHED; i++) {
        if (one->watched[i].fd != 0 &&
            world_events_of(world, one->watched[i].fd, one->watched[i].events) != 0) {
            return true;
        }
    }
    return false;
}

/* When does something happen next by itself? */
static inline int64_t world_next(const struct world *world)
{
    int64_t at = DLOCKI_NEVER;
    for (int i = 0; i < WORLD_EVENTS; i++) {
        if (world->events[i].at != 0) {
            at = dlocki_least(at, world->events[i].at);
        }
    }
    for (int i = 0; i < WORLD_SETS; i++) {
        if (world->timers[i].open && world->timers[i].at > world->now) {
            at = dlocki_least(at, world->timers[i].at);
        }
    }
    for (int i = 0; i < world->socket_count; i++) {
        const struct fake_socket *socket = &world->sockets[i];
        if (!socket->alive) {
            continue;
        }
        if (!world->stopped) {
            at = dlocki_least(at, world_brings(world, &socket->up));
        }
        if (!socket->open && socket->closed_at > world->now) {
            at = dlocki_least(at, socket->closed_at);
        }
        if (socket->open) {
            at = dlocki_least(at, world_brings(world, &socket->down));
            if (socket->hung_up && socket->eof_at > world->now) {
                at = dlocki_least(at, socket->eof_at);
            }
            if (socket->connects_at > world->now) {
                at = dlocki_least(at, socket->connects_at);
            }
        }
    }
    return at;
}

/* What is due by now happens. */
static inline void world_happen(struct world *world)
{
    for (int i = 0; i < WORLD_EVENTS; i++) {
        if (world->events[i].at != 0 && world->events[i].at <= world->now) {
            world->events[i].at = 0;
            world->events[i].run(world);
        }
    }
    server_serve(world);
}

/* Time passes, without the library. */
static inline void world_sleep(struct world *world, int64_t span)
{
    int64_t end = dlocki_plus(world->now, span);
    if (world->judge != NULL) {
        world->judge(world);
    }
    world_happen(world);
    while (world->now < end) {
        world->now = dlocki_least(end, world_next(world));
        world->spins = 0;
        world_happen(world);
    }
}

static inline int fake_wait(void *world, struct pollfd *fds, int count, int timeout_ms)
{
    struct world *our = world_of(world);
    int64_t end = timeout_ms < 0 ? DLOCKI_NEVER : dlocki_plus(our->now, timeout_ms);
    our->waits++;
    our->polled += count;
    our->spins++;
    if (our->spins > our->most_spins) {
        our->most_spins = our->spins;
    }
    if (our->spins > WORLD_SPINS) {
        fail_msg("it spins: so many waits while no time passes");
    }
    if (our->on_wait != NULL) {
        our->on_wait(our);
    }
    if (our->pause_ms > 0) {
        world_sleep(our, our->pause_ms);
    }
    our->wanted = end;
    our->ready = 0;
    if (kernel_fails(our)) { /* time passes all the same */
        world_sleep(our, 1);
        return -ENOMEM;
    }
    for (;;) {
        int ready;
        world_happen(our);
        ready = world_ready(our, fds, count);
        if (ready > 0 || our->now >= end || our->stepping) {
            our->ready = ready;
            return ready;
        }
        if (dlocki_least(end, world_next(our)) == DLOCKI_NEVER) {
            fail_msg("it waits for ever");
        }
        our->now = dlocki_least(end, world_next(our));
        our->spins = 0;
    }
}

#define FAKE_KERNEL_TABLE \
    { \
        .now = fake_now, \
        .random = fake_random, \
        .pid = fake_pid, \
        .wake_fd = fake_wake_fd, \
        .resolve = fake_resolve, \
        .connect = fake_connect, \
        .connected = fake_connected, \
        .send = fake_send, \
        .receive = fake_receive, \
        .close = fake_close, \
        .wait = fake_wait, \
        .set_open = fake_set_open, \
        .set_watch = fake_set_watch, \
        .timer_open = fake_timer_open, \
        .timer_set = fake_timer_set, \
        .abort = fake_abort, \
    }

#ifdef WORLD_SHARED
#define fake_kernel WORLD_SHARED(fake_kernel)
extern const dlocki_kernel fake_kernel;
#else
static const dlocki_kernel fake_kernel = FAKE_KERNEL_TABLE;
#endif

#endif /* SCRIPTED_KERNEL_H */
