#define _GNU_SOURCE
#include "stress/any/gate.h"

#include "tests/harness/servers/servers.h"

#include <netinet/tcp.h>

enum { PAIRS_MAX = 128 };   /* some clients open a pool of dozens of connections */

#define NEVER INT64_MAX

static bool contains(const struct stream *stream, const char *text)
{
    return text != NULL && memmem(stream->bytes, stream->length, text, strlen(text)) != NULL;
}

static bool swallow(const struct gate *gate, struct pair *pair, struct stream *stream)
{
    pair->swallowed = pair->swallowed || gate->cut_off;
    if (pair->swallowed) {
        stream->length = 0;
    }
    return pair->swallowed;
}

static void spring_trap(struct gate *gate, struct pair *pair, struct stream *stream)
{
    static const char *const deeds[] = {
        [TRAP_LOSE_REQUEST] = "drops the request, and disconnects",
        [TRAP_LOSE_REPLY] = "drops that reply, and disconnects",
        [TRAP_CUT_REPLY] = "delivers half of that reply, and disconnects",
        [TRAP_DELAY_REPLY] = "delays that reply to",
    };
    timeline_add_at(gate->timeline, PROXY_STRUCK, gate->worker, gate->server, "%s %c",
                    deeds[gate->trap], worker_letter(gate->worker));
    if (gate->trap == TRAP_DELAY_REPLY) {
        stream->due = NEVER;
    } else {
        stream->length = gate->trap == TRAP_CUT_REPLY ? stream->length / 2 : 0;
        pair->cut = true;
    }
    gate->trap = TRAP_NONE;
}

static void on_request(void *owner, struct pair *pair)
{
    struct gate *gate = owner;
    gate->used = true;
    if (swallow(gate, pair, &pair->up) || !contains(&pair->up, gate->key)) {
        return;
    }
    if (gate->trap == TRAP_LOSE_REQUEST) {
        spring_trap(gate, pair, &pair->up);
        return;
    }
    pair->chosen = true;
    timeline_add_at(gate->timeline, PROXY_FORWARDED, gate->worker, gate->server,
                    "forwards a request of %c", worker_letter(gate->worker));
}

static void on_reply(void *owner, struct pair *pair)
{
    struct gate *gate = owner;
    struct stream *reply = &pair->down;
    if (swallow(gate, pair, reply) || gate->key == NULL) {
        return;
    }
    struct event *event =
        timeline_add_at(gate->timeline, SERVER_REPLIED, gate->worker, gate->server, "to %c: %.*s",
                        worker_letter(gate->worker), (int)reply->length, reply->bytes);
    event->on_key = pair->chosen && reply->bytes[0] != '-';
    if (gate->delay > 0) {
        reply->due = gate->relay.now + gate->delay;
    }

    /* After NOSCRIPT nothing has happened yet. The trap waits for the script to run. */
    if (pair->chosen && !contains(reply, "-NOSCRIPT")) {
        gate->replies++;
        if (gate->trap != TRAP_NONE && gate->trap != TRAP_LOSE_REQUEST) {
            spring_trap(gate, pair, reply);
        }
    }
    pair->chosen = false;
}

/* Returns the port, or 0. */
static int start_listening(int fd)
{
    struct sockaddr_in address = {0};
    socklen_t length = sizeof address;
    bool good = fd >= 0 && setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) == 0 &&
                listen(fd, PAIRS_MAX) == 0 &&
                getsockname(fd, (struct sockaddr *)&address, &length) == 0;
    return good ? ntohs(address.sin_port) : 0;
}

bool gate_open(struct gate *gate, struct timeline *timeline, int worker, int server,
               const char *path)
{
    struct relay relay = {
        .listener = port_bind(SOCK_STREAM | SOCK_NONBLOCK, 0),
        .pairs = calloc(PAIRS_MAX, sizeof(struct pair)),
        .room = PAIRS_MAX,
        .owner = gate,
        .on_request = on_request,
        .on_reply = on_reply,
    };
    int port = start_listening(relay.listener);
    if (port == 0 || relay.pairs == NULL || !relay_open(&relay)) {
        timeline_end(timeline, END_FATAL, "cannot start a proxy: %s", strerror(errno));
        free(relay.pairs);
        close(relay.listener);
        return false;
    }
    *gate = (struct gate){
        .relay = relay, .timeline = timeline, .worker = worker, .server = server, .port = port};
    gate_redirect(gate, path);
    return true;
}

void gate_close(struct gate *gate)
{
    if (gate->port != 0) {
        gate_disconnect(gate);
        close(gate->relay.epoll);
        close(gate->relay.listener);
        free(gate->relay.pairs);
    }
    *gate = (struct gate){0};
}

int gate_fd(const struct gate *gate)
{
    return gate->port != 0 ? gate->relay.epoll : -1;
}

void gate_run(struct gate *gate)
{
    if (gate->port != 0) {
        relay_run(&gate->relay, 0);
    }
}

void gate_redirect(struct gate *gate, const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    memcpy(&gate->relay.server, &address, sizeof address);
    gate->relay.server_length = sizeof address;
    gate_disconnect(gate);
}

void gate_disconnect(struct gate *gate)
{
    for (int i = 0; i < gate->relay.room; i++) {
        if (gate->relay.pairs[i].used) {
            relay_disconnect(&gate->relay, &gate->relay.pairs[i]);
        }
    }
}

static bool is_delayed(const struct pair *pair)
{
    return pair->used && pair->down.length > 0 && pair->down.due == NEVER;
}

void gate_set_delay(struct gate *gate, int64_t delay)
{
    gate->delay = delay;
    for (int i = 0; i < gate->relay.room; i++) {
        struct pair *pair = &gate->relay.pairs[i];
        if (pair->used && pair->down.length > 0 && !is_delayed(pair)) {
            relay_flush(&gate->relay, pair);
        }
    }
}

void gate_restore(struct gate *gate)
{
    gate->trap = TRAP_NONE;
    gate->cut_off = false;
    for (int i = 0; i < gate->relay.room; i++) {
        struct pair *pair = &gate->relay.pairs[i];
        if (pair->used && pair->swallowed) {
            relay_disconnect(&gate->relay, pair);
        } else if (is_delayed(pair)) {
            timeline_add_at(gate->timeline, PROXY_DELIVERED, gate->worker, gate->server,
                            "delivers the delayed reply to %c", worker_letter(gate->worker));
            relay_flush(&gate->relay, pair);
        }
    }
}

bool gate_delays(const struct gate *gate)
{
    bool delays = false;
    for (int i = 0; i < gate->relay.room; i++) {
        delays = delays || is_delayed(&gate->relay.pairs[i]);
    }
    return delays;
}

bool gate_withholds(const struct gate *gate)
{
    return gate->cut_off || gate->delay > 0 || gate_delays(gate);
}
