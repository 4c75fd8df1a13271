/* Opens and closes a world and its factories, and lets a test see and forge their traffic. */
#ifndef SCRIPTED_FIXTURES_H
#define SCRIPTED_FIXTURES_H

#include "tests/harness/scripted/parts/kernel.h"

static struct world the_world;

static inline void world_load_scripts(struct world *world)
{
    for (int i = 0; i < SCRIPTS; i++) {
        world->loaded[i] = true;
        model_load_script(world->model, scripts[i].text, strlen(scripts[i].text));
    }
}

/* A new world; streams keep their old bytes, which nobody can see. */
static inline struct world *world_begin(void)
{
    struct world *world = &the_world;
    model_close(world->server_count == 0 ? world->model : NULL);
    for (int i = 0; i < WORLD_ADDRESSES; i++) {
        model_close(world->addresses[i].model);
    }
    memset(world, 0, offsetof(struct world, sockets));
    for (int i = 0; i < WORLD_SOCKETS; i++) {
        world->sockets[i].alive = false;
        world->sockets[i].open = false;
    }
    if (world->lua == NULL) { /* and room for any reply, before a test counts what is allocated */
        world->lua = model_lua_open();
        world->reply.room = STREAM_ROOM;
        world->reply.bytes = (char *)malloc(STREAM_ROOM);
        assert_non_null(world->reply.bytes);
    }
    world->model = model_open(world->lua, server_deliver, world);
    model_switches(world->model)->databases = 100;
    world->now = WORLD_START;
    world->seed = 1;
    world->pid = 4711;
    world->url = "redis://model:6379";
    world->kernel = &fake_kernel;
    world->send_room = -1;
    world->address_count = 1;
    world->user = "";
    world_load_scripts(world);
    return world;
}

static inline dlock_factory *world_open(struct world *world, const dlock_config *config)
{
    dlock_error error;
    dlock_factory *factory = dlocki_open_in(world->kernel, world, world->url, config, &error);
    if (factory == NULL) {
        fail_msg("dlocki_open_in: %s", error.text);
    }
    return factory;
}

/* Closes, within its bound, and looks for what was left open. */
static inline void world_close(struct world *world, dlock_factory *factory)
{
    int64_t began = world->now;
    int64_t bound = factory->command_timeout_ms;
    world->on_wait = NULL;
    dlock_close(factory);
    assert_true(world->now - began <= bound);
    assert_int_equal(world->open_sockets, 0);
    assert_int_equal(world->open_wakes, 0);
    assert_int_equal(world->open_sets, 0);
}

/* The server that is well again: closing pays all that is owed, and neither a lock nor a place in
 * line is left. */
static inline void world_close_clean(struct world *world, dlock_factory *factory)
{
    world->fault_count = 0;
    world_close(world, factory);
    world_sleep(world, world->latency_ms + 1);
    assert_int_equal(world_key_count(world), 0);
    assert_int_equal(world_ticket_count(world), 0);
}

/* A fresh lock can be had: nothing that went before is in the way. */
static inline void works_again(dlock_factory *factory, const char *key)
{
    dlock_options options = {.expiry_ms = 10000};
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, key, &options), &lock);
    assert_yes(dlock_release(&lock), &lock);
}

/* How often did the server see such a command? */
static inline int world_seen(const struct world *world, int kind)
{
    int count = 0;
    for (int i = 0; i < world->log_count; i++) {
        count += world->log[i].kind == kind;
    }
    return count;
}

/* The n-th such command, counted from 0. */
static inline const struct seen *world_nth(const struct world *world, int kind, int n)
{
    for (int i = 0; i < world->log_count; i++) {
        if (world->log[i].kind == kind && n-- == 0) {
            return &world->log[i];
        }
    }
    fail_msg("the server did not see so many of this command");
    return NULL;
}

/* Bytes that nobody asked for, on every open connection. */
static inline void world_push(struct world *world, const char *text)
{
    for (int i = 0; i < world->socket_count; i++) {
        if (world->sockets[i].open) {
            world_carry(&world->sockets[i].down, text, strlen(text), world->now);
        }
    }
}

/* The same on one side, of one factory, or of all: NULL. */
static inline void world_push_to(struct world *world, enum side side, const dlock_factory *factory,
                                 const char *text)
{
    for (int i = 0; i < world->socket_count; i++) {
        struct fake_socket *socket = &world->sockets[i];
        if (socket->open && (side == ANY_SIDE || side == socket_side(socket)) &&
            (factory == NULL || strcmp(socket->id, factory->id) == 0)) {
            world_carry(&socket->down, text, strlen(text), world->now);
        }
    }
}

/* A message that no script has sent. */
static inline void world_forge(struct world *world, const dlock_factory *factory,
                               const char *payload)
{
    char text[512];
    (void)snprintf(text, sizeof text, "*3\r\n$7\r\nmessage\r\n$22\r\ndlock:%s\r\n$%d\r\n%s\r\n",
                   factory->id, (int)strlen(payload), payload);
    world_push_to(world, ON_INBOX, factory, text);
}

/* The n-th message of a kind ('g', 'h', 'b'), counted from 0; NULL: there were not so many. */
static inline const struct seen_message *world_told(const struct world *world, char kind, int n)
{
    for (int i = 0; i < world->message_count; i++) {
        if (world->messages[i].text[0] == kind && n-- == 0) {
            return &world->messages[i];
        }
    }
    return NULL;
}

/* Takes "k" for ten seconds. */
static inline void hold(dlock_factory *factory, dlock_lock *lock)
{
    static const dlock_options ten_seconds = {.expiry_ms = 10000};
    memset(lock, 0, sizeof *lock);
    assert_yes(dlock_acquire(factory, lock, "k", &ten_seconds), lock);
}

/* "... expires in N ms ...": the number. */
static inline int64_t promised_lapse(const dlock_lock *lock)
{
    const char *at = strstr(dlock_why(lock)->text, "expires in ");
    const char *end;
    int64_t span;
    assert_non_null(at);
    span = strtoll(at + strlen("expires in "), (char **)(uintptr_t)&end, 10);
    assert_memory_equal(end, " ms", 3);
    return span;
}

static inline void *no_memory(size_t size, void *user)
{
    (void)size;
    (void)user;
    return NULL;
}

#endif /* SCRIPTED_FIXTURES_H */
