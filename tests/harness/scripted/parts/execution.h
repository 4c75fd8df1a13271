/* Runs one request on the model, and records its result. */
#ifndef SCRIPTED_EXECUTION_H
#define SCRIPTED_EXECUTION_H

#include "tests/harness/scripted/parts/keys.h"
#include "tests/harness/scripted/parts/requests.h"

/* The integers that a reply begins with: one, or those of an array; how many. */
static inline int reply_numbers(const struct model_reply *reply, int64_t *numbers, int room)
{
    const char *at = reply->bytes;
    const char *end = reply->bytes + reply->length;
    int count = 0;
    if (at < end && *at == '*') {
        at = (const char *)memchr(at, '\n', reply->length) + 1;
    }
    while (at < end && *at == ':' && count < room) {
        numbers[count++] = strtoll(at + 1, NULL, 10);
        at = (const char *)memchr(at, '\n', (size_t)(end - at)) + 1;
    }
    return count;
}

/* What became of a command about a lock. */
static inline void seen_look(struct world *world, struct seen *seen,
                             const struct model_reply *reply)
{
    int64_t numbers[6] = {0};
    int count = reply_numbers(reply, numbers, 6);
    int64_t fence = 0;
    seen->executed = strncmp(reply->bytes, "-NO", 3) != 0;
    switch (seen->kind) {
    case DLOCKI_COMMAND_SET:
        seen->result = reply->bytes[0] == '+';
        break;
    case DLOCKI_COMMAND_ASK:
        seen->result = count == 1 || (count == 4 && numbers[0] == 1);
        seen->result = seen->result && (reply->bytes[0] == ':' || count == 4);
        seen->place = count == 6 ? numbers[4] : 0;
        fence = reply->bytes[0] == ':' ? numbers[0] : count == 4 ? numbers[1] : 0;
        world->fence = fence > 0 ? (uint64_t)fence : world->fence;
        break;
    case DLOCKI_COMMAND_INSPECT:
        seen->result = count > 0 && numbers[0] != -2;
        break;
    case DLOCKI_COMMAND_ADOPT:
        seen->result = numbers[0] == 1;
        break;
    case DLOCKI_COMMAND_EXTEND:
        seen->result = count == 1 && numbers[0] == 1;
        break;
    default:
        seen->flags = count == 1 ? (int)numbers[0] : 0;
        seen->result = seen->flags & 1;
        break;
    }
}

/* A test that has struck out a script means that the server has lost it. */
static inline void scripts_obey(struct world *world, const struct script *script)
{
    if (!world->loaded[script - scripts]) {
        model_forget_scripts(world->model);
        for (int i = 0; i < SCRIPTS; i++) {
            if (world->loaded[i]) {
                model_load_script(world->model, scripts[i].text, strlen(scripts[i].text));
            }
        }
    }
}

static inline void reply_say(struct model_reply *reply, const char *text)
{
    size_t length = strlen(text);
    if (reply->room < length + 1) {
        reply->bytes = (char *)realloc(reply->bytes, length + 1);
        assert_non_null(reply->bytes);
        reply->room = length + 1;
    }
    memcpy(reply->bytes, text, length + 1);
    reply->length = length;
}

static inline void server_authenticate(struct world *world, struct fake_socket *socket,
                                       const struct request *request)
{
    const char *own = socket->address->password;
    const char *password = own != NULL ? own : world->password;
    bool right = password != NULL && word_is(request, request->count - 1, password) &&
                 (request->count == 2 || word_is(request, 1, world->user));
    socket->authenticated = socket->authenticated || right;
    reply_say(&world->reply, password == NULL
                                 ? "-ERR AUTH <password> called without any password configured\r\n"
                             : right ? "+OK\r\n"
                                     : "-WRONGPASS invalid username-password pair\r\n");
}

static inline enum side socket_side(const struct fake_socket *socket)
{
    return socket->address->sentinel ? ON_SENTINEL : socket->inbox ? ON_INBOX : ON_COMMANDS;
}

/* Who is at the other end? */
static inline struct model *socket_model(const struct world *world,
                                         const struct fake_socket *socket)
{
    return socket->address->model != NULL ? socket->address->model : world->model;
}

/* A connection that is over for the server is nobody's inbox any more. */
static inline void server_unsubscribe(struct world *world)
{
    for (int i = 0; i < world->socket_count; i++) {
        struct fake_socket *socket = &world->sockets[i];
        if (socket->client.channel_count > 0 && (socket->hung_up || !socket->alive)) {
            model_client_close(socket_model(world, socket), &socket->client);
        }
    }
}

/* Executes a command; the reply is in world->reply. */
static inline void server_execute(struct world *world, struct fake_socket *socket,
                                  const struct request *request, struct seen *seen)
{
    const struct script *script = world->server_count == 0 ? request_script(request) : NULL;
    struct model_reply *reply = &world->reply;
    reply->length = 0;
    if (world->stand_in != NULL) {
        world->stand_in(world, socket, request);
        return;
    }
    if (seen->kind == DLOCKI_COMMAND_AUTH) {
        server_authenticate(world, socket, request);
        return;
    }
    if ((world->needs_password || socket->address->password != NULL) && !socket->authenticated) {
        reply_say(reply, "-NOAUTH Authentication required.\r\n");
        return;
    }
    server_unsubscribe(world);
    if (script != NULL) {
        scripts_obey(world, script);
    }
    model_execute(socket_model(world, socket), &socket->client, request->count, request->words,
                  request->lengths, address_now_us(world, socket->address), reply);
    if (script != NULL) {
        world->loaded[script - scripts] = model_knows_script(world->model, script->sum);
    }
    if (seen_is_about_lock(seen)) {
        seen_look(world, seen, reply);
    }
}

#endif /* SCRIPTED_EXECUTION_H */
