/* The server's end of the connections: serves requests, applies faults, stops and restarts. */
#ifndef SCRIPTED_SERVER_H
#define SCRIPTED_SERVER_H

#include "tests/harness/scripted/parts/transit.h"
#include "tests/harness/scripted/parts/execution.h"

static inline void socket_hang_up(struct world *world, struct fake_socket *socket, bool reset)
{
    socket->hung_up = true;
    socket->reset = reset;
    socket->eof_at = socket_due(world, socket);
    stream_clear(&socket->up);
}

/* Is a fault meant for such a command, or for a message, on this connection? */
static inline bool fault_is_for(const struct fault *fault, int command,
                                const struct fake_socket *socket)
{
    return (fault->command == command || (fault->command == ANY_COMMAND && command != A_MESSAGE)) &&
           (fault->side == ANY_SIDE || fault->side == socket_side(socket)) &&
           (fault->address == NULL || fault->address == socket->address) &&
           (fault->socket == 0 || fault->socket == socket->number);
}

/* The fault that is due for this command; false: none. */
static inline bool fault_take(struct world *world, int command, const struct fake_socket *socket,
                              struct fault *due)
{
    for (int i = 0; i < world->fault_count; i++) {
        struct fault *fault = &world->faults[i];
        if (!fault_is_for(fault, command, socket)) {
            continue;
        }
        if (fault->skip > 0) {
            fault->skip--;
            continue;
        }
        *due = *fault;
        if (fault->times == 1) {
            world->fault_count--;
            memmove(fault, fault + 1, (size_t)(world->fault_count - i) * sizeof *fault);
        } else if (fault->times > 1) {
            fault->times--;
        }
        return true;
    }
    return false;
}

static inline void server_goes_on(struct world *world)
{
    world->stopped = false;
}

/* The reply's way back, with what goes wrong there. */
static inline void server_reply(struct world *world, struct fake_socket *socket,
                                const struct fault *fault, const char *reply, size_t length)
{
    struct stream *down = &socket->down;
    size_t head = fault != NULL && fault->bytes < length ? fault->bytes : length;
    int64_t due = socket_due(world, socket);
    if (fault == NULL) {
        world_carry(down, reply, length, due);
        return;
    }
    switch (fault->kind) {
    case FAULT_CUT_REPLY:
        world_carry(down, reply, head, due);
        socket_hang_up(world, socket, false);
        break;
    case FAULT_DELAY:
        world_carry(down, reply, length, due + fault->delay_ms);
        break;
    case FAULT_PIECES:
        world_carry(down, reply, head, due);
        world_carry(down, reply + head, length - head, due + fault->delay_ms);
        break;
    case FAULT_DRIP:
        for (size_t i = 0; i < length; i++) {
            world_carry(down, reply + i, 1, due + (int64_t)i * fault->delay_ms);
        }
        break;
    case FAULT_MORE:
        world_carry(down, reply, length, due);
        world_carry(down, fault->text, strlen(fault->text), due + fault->delay_ms);
        break;
    case FAULT_TWICE:
        world_carry(down, reply, length, due);
        world_carry(down, reply, length, due + fault->delay_ms);
        break;
    case FAULT_ANSWER:
    case FAULT_ANSWER_AFTER:
        world_carry(down, fault->text, strlen(fault->text), due + fault->delay_ms);
        break;
    case FAULT_ANSWER_LAST:
        world_carry(down, fault->text, strlen(fault->text), due);
        socket_hang_up(world, socket, false);
        break;
    case FAULT_FLOOD:
        socket->flood = fault->text;
        break;
    case FAULT_CLOSE_BEFORE:
    case FAULT_CLOSE_AFTER:
        socket_hang_up(world, socket, fault->bytes != 0);
        break;
    default:
        break;
    }
}

/* The payload of a message, which ends where its bytes do: behind the words "message" and the
 * channel, each with its length in front. */
static inline const char *message_payload(const char *bytes, size_t *length)
{
    for (int i = 0; i < 3; i++) {
        bytes = strchr(bytes, '$') + 1;
        *length = (size_t)strtoul(bytes, NULL, 10);
        bytes = strchr(bytes, '\n') + 1;
        bytes += i < 2 ? *length : 0;
    }
    return bytes;
}

static inline void message_log(struct world *world, const struct fake_socket *socket, bool whole,
                               const char *payload, size_t length)
{
    long long fence;
    if (sscanf(payload, "g dl1-%*32s %lld", &fence) == 1 && fence > 0) {
        world->fence = (uint64_t)fence;
    }
    if (world->message_count < WORLD_LOG) {
        struct seen_message *message = &world->messages[world->message_count++];
        message->socket = socket->number;
        message->at = world->now;
        message->whole = whole;
        (void)snprintf(message->text, sizeof message->text, "%.*s", (int)length, payload);
    }
}

/* A published message on its way to one inbox; the model calls it. */
static inline void server_deliver(void *user, struct model_client *to, const char *bytes,
                                  size_t length)
{
    struct world *world = (struct world *)user;
    struct fake_socket *socket = (struct fake_socket *)to->user;
    struct fault fault;
    bool faulty = fault_take(world, A_MESSAGE, socket, &fault);
    size_t payload_length;
    const char *payload = message_payload(bytes, &payload_length);
    if (faulty && (fault.kind == FAULT_MUTE || fault.kind == FAULT_DEAF)) {
        socket->mute = true;
        socket->deaf = socket->deaf || fault.kind == FAULT_DEAF;
    }
    message_log(world, socket, !faulty && !socket->mute && !socket->hung_up, payload,
                payload_length);
    if (!socket->mute && !socket->hung_up) {
        server_reply(world, socket, faulty ? &fault : NULL, bytes, length);
    }
}

static inline void server_log(struct world *world, const struct seen *seen)
{
    world->served++;
    world->wholes += seen->whole;
    if (world->log_count < WORLD_LOG) {
        world->log[world->log_count++] = *seen;
    }
}

/* Is a command executed in spite of this fault? */
static inline bool fault_lets_execute(const struct fault *fault)
{
    return fault->kind != FAULT_DROP_REQUEST && fault->kind != FAULT_CLOSE_BEFORE &&
           fault->kind != FAULT_ANSWER && fault->kind != FAULT_ANSWER_LAST &&
           fault->kind != FAULT_FLOOD;
}

/* Whose connection is it? Owners and channels begin with the factory's digits. */
static inline void socket_learn(struct fake_socket *socket, const struct seen *seen)
{
    const char *id = seen->kind == DLOCKI_COMMAND_SUBSCRIBE ? seen->owner + 6 : seen->owner + 4;
    socket->inbox = socket->inbox || seen->kind == DLOCKI_COMMAND_SUBSCRIBE;
    if (strlen(seen->owner) >= 6 + 16) {
        memcpy(socket->id, id, 16);
    }
}

/* Serves one command of this connection; false: there is none, or the server has just stopped. */
static inline bool server_serve_one(struct world *world, struct fake_socket *socket)
{
    struct request request;
    struct seen seen;
    struct fault fault;
    bool faulty;
    long size = request_read(&request, (const char *)socket->up.bytes + socket->up.from,
                             stream_arrived(&socket->up, world->now));
    if (size == 0) {
        return false;
    }
    assert_true(size > 0);
    request_look(&request, &seen);
    socket_learn(socket, &seen);
    faulty = fault_take(world, seen.kind, socket, &fault);
    if (faulty && fault.kind == FAULT_STOP) {
        world->stopped = true;
        if (fault.delay_ms > 0) {
            world_at(world, fault.delay_ms, server_goes_on);
        }
        return false;
    }
    seen.inbox = socket->inbox;
    seen.database = socket->client.database;
    seen.server = (int)(socket->address - world->addresses);
    seen.socket = socket->number;
    seen.at = world->now;
    socket->deaf = socket->deaf || (faulty && fault.kind == FAULT_DEAF);
    socket->mute = socket->mute || socket->deaf || (faulty && fault.kind == FAULT_MUTE);
    reply_say(&world->reply, "");
    if (!socket->deaf && (!faulty || fault_lets_execute(&fault))) {
        server_execute(world, socket, &request, &seen);
    }
    server_log(world, &seen);
    stream_take(&socket->up, (size_t)size);
    if (!socket->mute && !socket->hung_up) {
        server_reply(world, socket, faulty ? &fault : NULL, world->reply.bytes,
                     world->reply.length);
    }
    return true;
}

/* A connection that the library closed, and of which the server has read all it can. */
static inline void server_forget(struct world *world, struct fake_socket *socket)
{
    bool may_come = world->stopped || socket->address->stopped || world->now < socket->closed_at ||
                    world_brings(world, &socket->up) != DLOCKI_NEVER;
    if (socket->alive && !socket->open && (socket->hung_up || !may_come)) {
        socket->alive = false;
        model_client_close(socket_model(world, socket), &socket->client);
    }
}

/* Of two connections that have both sent something, is `one` read before `other`? As a rule what
 * came first is; but a server that was stopped finds both at once. What is sent only after it
 * answered comes later in any case, and that is what a PING in between is good for. */
static inline bool server_reads_first(struct world *world, const struct fake_socket *one,
                                      const struct fake_socket *other)
{
    if (other == NULL || world->newest_first) {
        return other == NULL || one->number > other->number;
    }
    if (world->any_order) {
        return world_pick(world, 2) == 0;
    }
    return one->up.marks[one->up.mark_first].due < other->up.marks[other->up.mark_first].due;
}

/* Reads the connections until nothing is left that has arrived. */
static inline void server_serve_all(struct world *world)
{
    bool tried[WORLD_SOCKETS] = {false};
    while (!world->stopped && !world->down) {
        struct fake_socket *next = NULL;
        for (int i = 0; i < world->socket_count; i++) {
            struct fake_socket *one = &world->sockets[i];
            if (one->alive && one->up.mark_count > 0 && !tried[i] && !one->address->stopped &&
                one->up.marks[one->up.mark_first].due <= world->now &&
                server_reads_first(world, one, next)) {
                next = one;
            }
        }
        if (next == NULL) {
            break;
        }
        tried[next - world->sockets] = !server_serve_one(world, next);
    }
    for (int i = 0; i < world->socket_count && !world->stopped; i++) {
        server_forget(world, &world->sockets[i]);
    }
}

#ifdef WORLD_SHARED
#define server_serve WORLD_SHARED(server_serve)
void server_serve(struct world *world);
#else
#define server_serve server_serve_all
#endif

/* Everybody is hung up on, and nobody listens any more. Data is kept, scripts are not. */
static inline void server_dies(struct world *world)
{
    world->down = true;
    world->stopped = false;
    memset(world->loaded, 0, sizeof world->loaded);
    for (int i = 0; i < world->socket_count; i++) {
        if (world->sockets[i].alive && !world->sockets[i].hung_up) {
            socket_hang_up(world, &world->sockets[i], false);
        }
    }
}

/* Hangs up on every connection of one side; of one factory, or of all: NULL. */
static inline void world_cut(struct world *world, enum side side, const dlock_factory *factory)
{
    for (int i = 0; i < world->socket_count; i++) {
        struct fake_socket *socket = &world->sockets[i];
        if (socket->alive && !socket->hung_up &&
            (side == ANY_SIDE || side == socket_side(socket)) &&
            (factory == NULL || strcmp(socket->id, factory->id) == 0)) {
            socket_hang_up(world, socket, false);
        }
    }
}

/* Now; or at a given moment: world_at(world, span, world_cut_inbox). */
static inline void world_cut_inbox(struct world *world)
{
    world_cut(world, ON_INBOX, NULL);
}

static inline void world_cut_commands(struct world *world)
{
    world_cut(world, ON_COMMANDS, NULL);
}

static inline void server_revives(struct world *world)
{
    world->down = false;
}

static inline void server_restarts(struct world *world)
{
    server_dies(world);
    server_revives(world);
}

static inline void server_stops(struct world *world)
{
    world->stopped = true;
}

#endif /* SCRIPTED_SERVER_H */
