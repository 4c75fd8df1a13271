/* Tests of the rules in service_judge.c. trials.c explains how they work. */
#include "stress/sim/selftest/trials.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

#define OWNER "dl1-0123456789abcdef0123456789abcdef"
#define SET \
    "*6\r\n$3\r\nSET\r\n$5\r\nlock0\r\n$36\r\n" OWNER "\r\n$2\r\nNX\r\n$2\r\nPX\r\n$3\r\n900\r\n"

/* The first hand asks for a lock. The replica will lack all that follows. */
static struct socket *begin(struct world *world, enum role role)
{
    struct hand *hand = &world->clients[0].hands[0];
    hand->doing = ASKING;
    hand->options.expiry_ms = 900;
    lock_pretend(hand, OWNER);

    server_remember(world, &world->servers[0]);
    return &world->sockets[names_connect(hand->client, (struct address){0}, false, role)];
}

static void say(struct world *world, struct socket *socket, const char *command)
{
    (void)net_send(world, socket, command, strlen(command));
    world->now += 20 * MS;
    server_run(world, &world->servers[socket->server]);
}

static void time_out(struct world *world, struct socket *socket)
{
    socket_park(world, socket);
    socket_resume(world, socket);
}

static bool is_blamed_for_lease(struct world *world, int lease_ms)
{
    judge_missing_lease(world, &world->clients[0].hands[0], world->now + lease_ms * MS);
    return world->broken;
}

static bool acquires_on_the_old_master(struct world *world, bool excuse)
{
    struct socket *socket = begin(world, ROLE_COMMANDS);
    time_out(world, socket);
    if (excuse) {
        say(world, socket, PING);
    }

    service_move(world);
    say(world, socket, SET);
    return world->broken;
}

static bool renews_on_the_old_master(struct world *world, bool excuse)
{
    struct socket *socket = begin(world, ROLE_COMMANDS);
    say(world, socket, SET);
    service_move(world);
    time_out(world, socket);
    say(world, socket, PING);

    const struct order order = {.command = excuse ? COMMAND_GIVE_BACK : COMMAND_EXTEND,
                                .owner = OWNER};
    judge_old_master(world, socket, &order);
    return world->broken;
}

static bool relies_on_a_lost_write(struct world *world, bool excuse)
{
    say(world, begin(world, ROLE_COMMANDS), SET);
    service_move(world);
    return is_blamed_for_lease(world, excuse ? 800 : 1000);
}

static bool relies_on_a_reply(struct world *world, bool excuse)
{
    struct socket *socket = begin(world, ROLE_COMMANDS);
    service_move(world);
    (void)net_send(world, socket, SET, strlen(SET));
    socket->session.catches_up = !excuse;

    world->now += 20 * MS;
    server_run(world, &world->servers[OLD_MASTER]);
    return is_blamed_for_lease(world, 800);
}

static bool relies_on_a_hand_off(struct world *world, bool excuse)
{
    struct socket *inbox = begin(world, ROLE_MESSAGES);
    service_move(world);
    if (!excuse) {
        time_out(world, inbox);
    }

    say(world, inbox, PING);
    service_note_hand_off(world, inbox, OWNER);
    return is_blamed_for_lease(world, 800);
}

static bool relies_on_a_resumed_inbox(struct world *world, bool excuse)
{
    struct socket *commands = begin(world, ROLE_COMMANDS);
    if (!excuse) {
        net_close(world, commands);
    }
    return relies_on_a_hand_off(world, false);
}

static bool acquires_after_a_redial(struct world *world, int silent_seconds)
{
    struct socket *socket = begin(world, ROLE_COMMANDS);
    world->clients[0].outages[0].redials_at_most = 1;
    say(world, socket, PING);
    service_move(world);

    world->now += silent_seconds * SECOND;
    time_out(world, socket);
    say(world, socket, SET);
    return world->broken;
}

static bool tolerates_a_silence(struct world *world, bool excuse)
{
    world->is_strict = false;
    return acquires_after_a_redial(world, excuse ? 4 : 6);
}

static bool tolerates_after_a_recovery(struct world *world, bool excuse)
{
    struct socket *socket = begin(world, ROLE_COMMANDS);
    world->is_strict = false;
    world->clients[0].outages[0].redials_at_most = 1;
    socket->session.works_since = world->now - (excuse ? 2 : 4) * SECOND;
    socket->session.has_timed_out = socket->used = socket->proven = true;
    session_note_read(world, socket);

    service_move(world);
    time_out(world, socket);
    say(world, socket, SET);
    return world->broken;
}

static bool meets_the_known_limit(struct world *world, bool excuse)
{
    world->is_strict = !excuse;
    return acquires_after_a_redial(world, 4);
}

const struct trial service_trials[] = {
    {acquires_on_the_old_master, "its socket to the old master worked again before the move"},
    {renews_on_the_old_master, "it only releases on a resumed socket to the old master"},
    {relies_on_a_lost_write, "the old master gave it the whole lease before the move"},
    {relies_on_a_reply, "the old master's grant came without a timeout"},
    {relies_on_a_hand_off, "the inbox with the old master's hand-off has not timed out"},
    {relies_on_a_resumed_inbox, "its commands reach the old master too, without a timeout"},
    {tolerates_a_silence, "the old master was silent for less than 5 s after its first redial"},
    {tolerates_after_a_recovery, "its socket had worked for less than 3 s since a redial"},
    {meets_the_known_limit, "the run in which it tolerates a silence is not strict"},
    {NULL, NULL},
};
