/* Tests of the rules in waste_judge.c, parked_judge.c and redial_judge.c. trials.c explains how
 * they work. */
#include "stress/sim/selftest/trials.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

#define OWNER "dl1-0123456789abcdef0123456789abcdef"
#define SET \
    "*6\r\n$3\r\nSET\r\n$5\r\nlock0\r\n$36\r\n" OWNER "\r\n$2\r\nNX\r\n$2\r\nPX\r\n$3\r\n900\r\n"

static struct socket *dial(struct world *world)
{
    int number = names_connect(&world->clients[0], (struct address){0}, false, ROLE_COMMANDS);
    world->sockets[number].session.link = world;
    return &world->sockets[number];
}

static struct socket *shake(struct world *world, struct socket *socket)
{
    judge_handshake(world, socket);
    (void)handshake_advance(world, socket);
    return socket;
}

static void serve(struct world *world, struct socket *socket)
{
    world->now += 20 * MS;
    server_run(world, &world->servers[0]);

    world->now += 20 * MS;
    (void)handshake_advance(world, socket);
}

static void abandon(struct world *world, struct socket *socket, int seconds)
{
    world->now += seconds * SECOND;
    net_close(world, socket);
}

/* ---------------------------------------------------------------------------------------- waste */

static bool keeps_its_pace(struct world *world, bool excuse)
{
    for (int i = 0; i < 5; i++) {
        int growing = i == 0 ? 1 : 5 << (i - 1);
        abandon(world, shake(world, dial(world)), excuse ? growing : 5);
    }
    return world->broken;
}

static bool hurries(struct world *world, bool excuse)
{
    for (int i = 0; i < 3; i++) {
        struct socket *socket = dial(world);
        socket->session.is_urgent = excuse;
        abandon(world, shake(world, socket), 1);
    }
    return world->broken;
}

static bool replaces_silent_sockets(struct world *world, bool excuse)
{
    for (int i = 0; i < 3; i++) {
        struct socket *socket = dial(world);
        socket->up.dead = true;
        socket->session.has_proxy = !excuse;
        abandon(world, shake(world, socket), 1);
    }
    return world->broken;
}

static bool begins_again(struct world *world, bool excuse)
{
    for (int i = 0; i < 3; i++) {
        struct socket *socket = shake(world, dial(world));
        if (excuse) {
            serve(world, socket);
        }
        abandon(world, socket, 1);
    }
    return world->broken;
}

/* ------------------------------------------------------------------------------- parked sockets */

static bool resumes_after(struct world *world, int seconds, bool has_proxy)
{
    struct socket *socket = dial(world);
    socket->up.dead = true;
    socket->session.has_proxy = has_proxy;
    socket_park(world, shake(world, socket));

    world->now += seconds * SECOND;
    socket_resume(world, socket);
    return world->broken;
}

static bool resumes_late(struct world *world, bool excuse)
{
    return resumes_after(world, excuse ? 19 : 21, true);
}

static bool resumes_another_late(struct world *world, bool excuse)
{
    socket_park(world, dial(world));
    return resumes_after(world, excuse ? 29 : 31, true);
}

static bool resumes_a_dead_path(struct world *world, bool excuse)
{
    return resumes_after(world, 1, excuse);
}

static bool parks_a_command(struct world *world, bool excuse)
{
    struct socket *socket = shake(world, dial(world));
    serve(world, socket);

    const char *command = excuse ? PING : SET;
    (void)net_send(world, socket, command, strlen(command));
    socket_park(world, socket);
    return world->broken;
}

static bool leaves_an_ask_under_way(struct world *world, bool excuse)
{
    struct socket *socket = shake(world, dial(world));
    serve(world, socket);
    (void)net_send(world, socket, SET, strlen(SET));

    socket->had_slow_login = true;
    socket->ends_at = excuse ? world->now : NEVER;
    socket->given_up_at = world->now;
    abandon(world, socket, 0);

    world->now += 20 * MS;
    server_run(world, &world->servers[0]);
    return world->broken;
}

static bool loses_in_silence(struct world *world, int lease_ms)
{
    struct hand *hand = &world->clients[0].hands[0];
    hand->doing = HOLDING;
    hand->renews = true;
    hand->options.expiry_ms = lease_ms;

    struct socket *socket = dial(world);
    socket->up.dead = true;
    socket->session.is_silenced = true;
    socket_park(world, socket);
    socket_resume(world, socket);

    world->now += 2 * SECOND;
    judge_silent_loss(world, hand);
    return world->broken;
}

static bool loses_a_short_lease(struct world *world, bool excuse)
{
    return loses_in_silence(world, excuse ? 3000 : 4000);
}

static bool loses_behind_a_proxy(struct world *world, bool excuse)
{
    world->clients[0].swallowed_until = excuse ? NEVER : 0;
    return loses_in_silence(world, 6000);
}

/* -------------------------------------------------------------------------------------- redials */

/* A new socket answers after that time, and lists that many replicas. */
static struct socket *answers_after(struct world *world, int seconds, int replicas)
{
    static const char info[] = "*2\r\n$4\r\nINFO\r\n$11\r\nreplication\r\n";
    struct socket *socket = shake(world, dial(world));
    for (int i = 0; i < seconds; i++) {
        world->now += SECOND;
        socket->session.read_at = world->now;   /* or parked_judge.c would object */
        socket_park(world, socket);
        socket_resume(world, socket);
    }
    serve(world, socket);

    model_switches(world->servers[0].model)->replicas = replicas;
    (void)net_send(world, socket, info, strlen(info));
    serve(world, socket);
    return socket;
}

static bool redials_after(struct world *world, int seconds, int replicas)
{
    struct socket *socket = answers_after(world, seconds, replicas);
    judge_redial(world, socket);
    net_close(world, socket);
    return world->broken;
}

static bool closes_within_a_reply(struct world *world, bool excuse)
{
    struct socket *socket = answers_after(world, 2, 0);
    world->now = socket->session.sent_at + DLOCK_DEFAULT_COMMAND_TIMEOUT_MS * MS / (excuse ? 1 : 2);
    socket->session.read_at = world->now;

    judge_redial(world, socket);
    return world->broken;
}

static bool redials_at_once(struct world *world, bool excuse)
{
    return redials_after(world, 2, excuse ? 1 : 0);
}

static bool redials_a_lone_server(struct world *world, bool excuse)
{
    return redials_after(world, excuse ? 10 : 9, 0);
}

static bool redials_after_a_suspension(struct world *world, bool excuse)
{
    struct socket *socket = dial(world);
    socket->session.awaits_since = world->now;
    world->now += PATIENCE_MOST_US - !excuse;
    judge_redial(world, socket);
    net_close(world, socket);
    return redials_after(world, 2, 0);
}

static bool redials_three_times(struct world *world, bool excuse)
{
    (void)redials_after(world, 2, 1);
    (void)redials_after(world, 5, 1);
    return redials_after(world, excuse ? 10 : 9, 1);
}

/* The request that times out was sent a second before, and 800 ms before the last one. */
static bool redials_after_a_late_reply(struct world *world, bool excuse)
{
    (void)redials_after(world, 2, 1);
    world->now += 2 * SECOND;

    struct socket *socket = dial(world);
    socket->session.sent_at = socket->session.awaits_since = world->now - 200 * MS;
    socket->session.read_at = excuse ? socket->session.sent_at : 0;
    redial_note_timeout(world, socket);
    return redials_after(world, 4, 1);
}

static bool redials_again_soon(struct world *world, bool excuse)
{
    (void)redials_after(world, 2, 2);
    return redials_after(world, 2, excuse ? 1 : 2);
}

static bool redials_six_times(struct world *world, bool excuse)
{
    for (int i = 0; i < 5; i++) {
        (void)redials_after(world, 40, 1);
    }

    world->now += (excuse ? 30 : 25) * SECOND;
    return redials_after(world, 40, 1);
}

const struct trial tls_trials[] = {
    {keeps_its_pace, "it waits longer for each handshake that it abandons"},
    {hurries, "it abandons handshakes for a lease that is about to end"},
    {replaces_silent_sockets, "the handshakes that it abandons at once are on a dead path"},
    {begins_again, "the server has replied between its frequent handshakes"},
    {resumes_late, "the first socket that it resumes has been silent for less than 20 s"},
    {resumes_another_late, "a later socket that it resumes has been silent for less than 30 s"},
    {resumes_a_dead_path, "the silent socket that it resumes is acknowledged"},
    {parks_a_command, "the command that it parks without an undo is no ask"},
    {leaves_an_ask_under_way, "the ask that arrives after its close was with a proxy that hung up"},
    {loses_a_short_lease, "the lease that it loses on a silent socket is shorter than 4 s"},
    {loses_behind_a_proxy, "new sockets are as silent as the one on which it loses a lock"},
    {closes_within_a_reply, "the socket that it closes within a reply has timed out"},
    {redials_at_once, "the server that it redials after a short silence has a replica"},
    {redials_a_lone_server, "the lone server that it redials was silent for 10 s"},
    {redials_after_a_suspension, "it has closed a socket that was silent too long to be parked"},
    {redials_three_times, "it tolerates a longer silence after each redial"},
    {redials_after_a_late_reply, "its silence began with a request before the last reply"},
    {redials_again_soon, "a replica has left between its two quick redials"},
    {redials_six_times, "its sixth redial follows 30 s without a timeout"},
    {NULL, NULL},
};
