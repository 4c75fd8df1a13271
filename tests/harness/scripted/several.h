/* Several servers in the world of scripted.h, for a cluster or a quorum. Include this file first.
 *
 * Server i is "si:6379", and world->addresses[i] has its settings: `stopped`, `latency_ms`,
 * `ahead_ms`, `password`, and how connecting goes. */
#ifndef SEVERAL_H
#define SEVERAL_H

#ifndef WORLD_SERVERS
#define WORLD_SERVERS WORLD_SEVERAL
#endif
#include "tests/harness/scripted/scripted.h"

static inline struct fake_address *server_at(int server)
{
    assert_in_range(server, 0, the_world.server_count - 1);
    return &the_world.addresses[server];
}

/* Points the helpers that mean "the server" at this one, until the next call. For example:
 * world_holder(on(2), "k"), ghost_hold(on(0), "k", 100), world_switches(on(1))->read_only. */
static inline struct world *on(int server)
{
    the_world.model = server_at(server)->model;
    the_world.viewed = server;
    return &the_world;
}

/* Starts a server that was killed. It has its data, a new run id, and an uptime of 0. */
static inline void several_start(int server)
{
    static char ids[WORLD_SERVERS][41];
    static unsigned starts;
    struct model_switches *switches = world_switches(on(server));
    (void)snprintf(ids[server], sizeof ids[server], "%08x%032x", ++starts, 0u);
    switches->run_id = ids[server];
    switches->started_us = server_now_us(&the_world);
    server_at(server)->now_errno = 0;
}

/* Replaces the one server of a new world. Each has run for a day, and has the scripts. The caller
 * sets world->url. */
static inline void several_begin(int count)
{
    static char names[WORLD_SERVERS][16];
    struct world *world = &the_world;
    assert_in_range(count, 1, WORLD_SERVERS);
    model_close(world->model);
    world->server_count = count;
    world->address_count = count;
    for (int i = count - 1; i >= 0; i--) {
        (void)snprintf(names[i], sizeof names[i], "s%d", i);
        server_at(i)->name = names[i];
        server_at(i)->port = 6379;
        server_at(i)->model = model_open(world->lua, server_deliver, world);
        several_start(i);
        world_switches(on(i))->started_us -= INT64_C(86400000000);
        world_load_scripts(on(i));
    }
}

/* The server closes its connections of one side. */
static inline void several_cut(int server, enum side side)
{
    for (int i = 0; i < the_world.socket_count; i++) {
        struct fake_socket *socket = &the_world.sockets[i];
        if (socket->alive && !socket->hung_up && socket->address == server_at(server) &&
            (side == ANY_SIDE || side == socket_side(socket))) {
            socket_hang_up(&the_world, socket, false);
        }
    }
}

/* The server refuses connections, and loses its scripts. world_flush(on(i)) loses its data, too. */
static inline void several_kill(int server)
{
    several_cut(server, ANY_SIDE);
    server_at(server)->now_errno = ECONNREFUSED;
    server_at(server)->stopped = false;
    model_forget_scripts(server_at(server)->model);
}

/* SIGSTOP and SIGCONT. */
static inline void several_stop(int server)
{
    server_at(server)->stopped = true;
}

static inline void several_continue(int server)
{
    server_at(server)->stopped = false;
    server_serve(&the_world);
}

/* world_fault and world_answer at one server. FAULT_STOP still stops all servers. */
static inline struct fault *several_fault(int server, enum fault_kind kind, int command)
{
    struct fault *fault = world_fault(&the_world, kind, command);
    fault->address = server_at(server);
    return fault;
}

static inline struct fault *several_answer(int server, int command, const char *text)
{
    struct fault *fault = several_fault(server, FAULT_ANSWER, command);
    fault->text = text;
    return fault;
}

/* The number of commands of this kind, or ANY_COMMAND, that the log has for the server. */
static inline int several_seen(int server, int kind)
{
    int count = 0;
    assert_true(the_world.log_count < WORLD_LOG);
    for (int i = 0; i < the_world.log_count; i++) {
        const struct seen *seen = &the_world.log[i];
        count += seen->server == server && (kind == ANY_COMMAND || seen->kind == kind);
    }
    return count;
}

#endif /* SEVERAL_H */
