#define _GNU_SOURCE
#include "tests/harness/proxy/relay.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { EVENTS_MAX = 64 };

/* Any other tag is twice the index of a pair, plus 1 for its connection to the server. */
#define TAG_LISTENER UINT64_MAX

int64_t relay_clock_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static void watch(struct relay *relay, int operation, int fd, uint32_t events, uint64_t tag)
{
    struct epoll_event event = {.events = events, .data = {.u64 = tag}};
    epoll_ctl(relay->epoll, operation, fd, &event);
}

void relay_disconnect(struct relay *relay, struct pair *pair)
{
    close(pair->up.from);
    close(pair->up.to);
    pair->used = false;
    relay->connections--;
}

/* False: its sender has ended, or the connection is broken. */
static bool stream_read(struct stream *stream)
{
    if (stream->length > 0) {
        return true;
    }
    ssize_t got = recv(stream->from, stream->bytes, RELAY_READ, 0);
    stream->start = 0;
    stream->length = got > 0 ? (size_t)got : 0;
    return got > 0 || (got < 0 && (errno == EAGAIN || errno == EINTR));
}

static bool stream_write(struct stream *stream, size_t most)
{
    size_t length = stream->length < most ? stream->length : most;
    ssize_t sent =
        length > 0 ? send(stream->to, stream->bytes + stream->start, length, MSG_NOSIGNAL) : 0;
    if (sent < 0) {
        return errno == EAGAIN || errno == EINTR;
    }
    stream->start += (size_t)sent;
    stream->length -= (size_t)sent;
    return true;
}

/* Everything that is due of what comes from the server. False: the connection is over. */
static bool deliver(struct relay *relay, struct pair *pair)
{
    struct stream *down = &pair->down;
    while (down->length > 0 && down->due <= relay->now) {
        int64_t pause = relay->drip_us != NULL ? relay->drip_us(relay->owner, pair) : -1;
        bool drips = pause >= 0;
        size_t before = down->length;
        if (!stream_write(down, drips ? 1 : RELAY_ROOM)) {
            return false;
        }
        if (down->length == before) {
            down->due = 0;   /* the client does not take it: epoll tells when it does */
            break;
        }
        down->due = drips ? relay->now + pause : 0;
    }
    return !(pair->cut && down->length == 0);
}

static bool pull_up(struct relay *relay, struct pair *pair)
{
    bool was_empty = pair->up.length == 0;
    bool good = stream_read(&pair->up);
    if (was_empty && pair->up.length > 0 && relay->on_request != NULL) {
        relay->on_request(relay->owner, pair);
    }
    return good;
}

static bool pull_down(struct relay *relay, struct pair *pair)
{
    while (pair->down.length == 0) {
        bool good = stream_read(&pair->down);
        bool some = pair->down.length > 0;
        pair->down.due = 0;
        if (some && relay->on_reply != NULL) {
            relay->on_reply(relay->owner, pair);
        }
        if (!good || !deliver(relay, pair)) {
            return false;
        }
        if (!some || !pair->ended) {
            break;   /* what has not ended says when there is more */
        }
    }
    return true;
}

/* Watches for the events that would let the pair make progress. */
static void pair_watch(struct relay *relay, struct pair *pair)
{
    uint64_t tag = 2 * (uint64_t)(pair - relay->pairs);
    bool blocked = pair->down.length > 0 && pair->down.due <= relay->now;
    bool has_request = pair->up.length > 0 && pair->up.due == 0;
    uint32_t client = (pair->up.length == 0 ? EPOLLIN : 0u) | (blocked ? EPOLLOUT : 0u);
    uint32_t server =
        (pair->down.length == 0 ? EPOLLIN : 0u) | (pair->connecting || has_request ? EPOLLOUT : 0u);
    if (client != pair->client_events) {
        watch(relay, EPOLL_CTL_MOD, pair->up.from, client, tag);
        pair->client_events = client;
    }
    if (server != pair->server_events && !pair->ended) {
        watch(relay, EPOLL_CTL_MOD, pair->up.to, server, tag + 1);
        pair->server_events = server;
    }
}

/* What a client sent before it ended is passed on still. */
static void pass_the_rest(struct relay *relay, struct pair *pair)
{
    while (pull_up(relay, pair) && pair->up.length > 0) {
        if (!stream_write(&pair->up, RELAY_ROOM) || pair->up.length > 0) {
            break;
        }
    }
}

/* Goes on with a connection; `events` are those of one of its ends, or 0. */
static void pair_go_on(struct relay *relay, struct pair *pair, bool of_server, uint32_t events)
{
    bool over = (events & (EPOLLHUP | EPOLLERR)) != 0;
    if (over && !of_server) {
        if (pair->up.due != 0 && relay->on_stray != NULL) {
            relay->on_stray(relay->owner, pair);
        } else {
            pass_the_rest(relay, pair);
        }
        relay_disconnect(relay, pair);
        return;
    }
    if (over) {
        watch(relay, EPOLL_CTL_DEL, pair->up.to, 0, 0);   /* or it would be told again and again */
        pair->ended = true;
    }
    if (of_server && events != 0) {
        pair->connecting = false;
    }
    bool good = of_server || (events & EPOLLIN) == 0 || pull_up(relay, pair);
    if (!pair->connecting && !pair->ended && pair->up.due == 0) {
        good = stream_write(&pair->up, RELAY_ROOM) && good;
    }
    good = good && deliver(relay, pair);
    if (good && (pair->ended || (of_server && (events & EPOLLIN) != 0))) {
        good = pull_down(relay, pair);
    }
    if (good) {
        pair_watch(relay, pair);
    } else {
        relay_disconnect(relay, pair);
    }
}

static int connect_server(const struct relay *relay)
{
    int on = 1;
    int fd = socket(relay->server.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && relay->server.ss_family != AF_UNIX) {
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    }
    if (fd >= 0 &&
        connect(fd, (const struct sockaddr *)&relay->server, relay->server_length) != 0 &&
        errno != EINPROGRESS) {
        close(fd);
        fd = -1;
    }
    return fd;
}

void relay_accept(struct relay *relay)
{
    int client = accept4(relay->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (client >= 0) {
        bool admitted = relay->admits == NULL || relay->admits(relay->owner);
        relay_adopt(relay, client, admitted ? connect_server(relay) : -1);
    }
}

/* A client for whom there is no server, or no room, is hung up on. */
void relay_adopt(struct relay *relay, int client, int server)
{
    struct pair *pair = relay->pairs;
    while (pair < relay->pairs + relay->room && pair->used) {
        pair++;
    }
    if (server < 0 || pair == relay->pairs + relay->room) {
        close(client);
        if (server >= 0) {
            close(server);
        }
        return;
    }
    relay->reached += pair == relay->pairs + relay->reached;
    uint64_t tag = 2 * (uint64_t)(pair - relay->pairs);
    memset(pair, 0, offsetof(struct pair, up));
    pair->used = true;
    pair->connecting = true;   /* until epoll says otherwise */
    pair->up.from = pair->down.to = client;
    pair->up.to = pair->down.from = server;
    pair->up.length = pair->down.length = 0;
    pair->up.due = 0;
    if (relay->on_open != NULL) {
        relay->on_open(relay->owner, pair);
    }
    relay->connections++;
    watch(relay, EPOLL_CTL_ADD, client, 0, tag);
    watch(relay, EPOLL_CTL_ADD, server, 0, tag + 1);
    pair_watch(relay, pair);
}

/* Passes a delayed request on if it is due, and otherwise lowers `next` to that time. */
static void pass_delayed_request(struct relay *relay, struct pair *pair, int64_t *next)
{
    if (!pair->used || pair->up.due == 0) {
        return;
    }

    if (pair->up.due <= relay->now) {
        pair->up.due = 0;
        pair_go_on(relay, pair, false, 0);
    } else if (pair->up.due < *next) {
        *next = pair->up.due;
    }
}

/* Delivers the delayed bytes that are due. Returns the milliseconds until the next one. */
static int do_what_is_due(struct relay *relay, int limit_ms)
{
    int64_t next = relay->now + limit_ms * INT64_C(1000);
    for (struct pair *pair = relay->pairs; pair < relay->pairs + relay->reached; pair++) {
        pass_delayed_request(relay, pair, &next);
        bool waits = pair->used && pair->down.length > 0 && pair->down.due > 0;
        if (waits && pair->down.due <= relay->now) {
            pair_go_on(relay, pair, false, 0);
            waits = pair->used && pair->down.length > 0 && pair->down.due > 0;
        }
        if (waits && pair->down.due < next) {
            next = pair->down.due;
        }
    }
    return next <= relay->now ? 0 : (int)((next - relay->now + 999) / 1000);
}

bool relay_open(struct relay *relay)
{
    relay->epoll = epoll_create1(EPOLL_CLOEXEC);
    if (relay->epoll >= 0 && relay->listener >= 0) {
        watch(relay, EPOLL_CTL_ADD, relay->listener, EPOLLIN, TAG_LISTENER);
    }
    return relay->epoll >= 0;
}

int relay_run(struct relay *relay, int limit_ms)
{
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(relay->epoll, events, EVENTS_MAX, 0);
    bool knocked = false;
    relay->now = relay_clock_us();
    for (int i = 0; i < count; i++) {
        uint64_t tag = events[i].data.u64;
        if (tag == TAG_LISTENER) {
            knocked = true;
        } else if (relay->pairs[tag / 2].used) {
            pair_go_on(relay, &relay->pairs[tag / 2], tag % 2 == 1, events[i].events);
        }
    }
    if (knocked) {
        relay_accept(relay);   /* last: other events may belong to the pair that it replaces */
    }
    return do_what_is_due(relay, limit_ms);
}

void relay_flush(struct relay *relay, struct pair *pair)
{
    pair->down.due = 0;
    pair_go_on(relay, pair, false, 0);
}
