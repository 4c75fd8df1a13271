/* Tests of the rules in harm_judge.c and scout.c. trials.c explains how they work. */
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/server.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/renewal.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/selftest/trials.h"
#include "stress/sim/world/world.h"

#define OWNER "dl1-0123456789abcdef0123456789abcdef"

static struct socket *dial(struct world *world, struct address address, enum role role)
{
    return &world->sockets[names_connect(&world->clients[0], address, false, role)];
}

static void say(struct world *world, struct socket *socket, const char *command)
{
    (void)net_send(world, socket, command, strlen(command));
    world->now += 20 * MS;
    server_run(world, &world->servers[0]);
}

static void give_up(struct world *world, struct socket *socket)
{
    socket->given_up_at = world->now;
    net_close(world, socket);
}

/* -------------------------------------------------------------------------------------- holders */

/* The first hand holds a renewed lock. Returns the connection on which it was granted. */
static struct socket *hold(struct world *world)
{
    struct hand *hand = &world->clients[0].hands[0];
    hand->doing = HOLDING;
    hand->renews = true;
    hand->options.expiry_ms = 5000;
    hand->known_at = world->now;

    struct socket *socket = dial(world, (struct address){0}, ROLE_COMMANDS);
    judge_harm_reply(world, socket, &(struct order){.command = COMMAND_SET}, "+OK\r\n");
    return socket;
}

static bool is_blamed_for_a_loss(struct world *world)
{
    world->now += 5 * SECOND;
    judge_harm_loss(world, &world->clients[0].hands[0]);
    return world->broken;
}

static bool follows_a_wrong_answer(struct world *world, bool excuse)
{
    struct socket *socket = hold(world);
    if (excuse) {
        net_hang_up(world, socket, true);
    }

    give_up(world, socket);
    give_up(world, dial(world, (struct address){.variant = VARIANT_REFUSING}, ROLE_COMMANDS));
    return is_blamed_for_a_loss(world);
}

static bool is_hindered_as_a_holder(struct world *world, bool excuse)
{
    (void)hold(world);
    (excuse ? hinder : hinder_dial)(world, 0, 0, world->now + 4 * SECOND);
    return is_blamed_for_a_loss(world);
}

static bool has_a_dead_connection(struct world *world, bool excuse)
{
    struct socket *commands = hold(world);
    struct socket *scout = dial(world, (struct address){0}, ROLE_SCOUT);
    struct socket *dead = excuse ? commands : scout;
    dead->down.dead = true;
    give_up(world, scout);
    return is_blamed_for_a_loss(world);
}

static bool gets_an_error(struct world *world, bool excuse)
{
    struct order order = {.command = COMMAND_EXTEND};
    judge_harm_reply(world, hold(world), &order, excuse ? "-READONLY\r\n" : "-NOSCRIPT\r\n");
    return is_blamed_for_a_loss(world);
}

static bool fails_to_extend(struct world *world, bool excuse)
{
    struct hand *hand = &world->clients[0].hands[0];
    (void)hold(world);
    hand->began_at = world->now;
    hand->valid_before = world->now + (excuse ? MS : SECOND);
    judge_harm_failure(world, hand, DLOCK_UNREACHABLE);
    return world->broken;
}

static bool releases_at_a_replica(struct world *world, bool excuse)
{
    struct hand *hand = &world->clients[0].hands[0];
    lock_pretend(hand, OWNER);
    hand->doing = LEAVING;
    hand->valid_before = excuse ? world->now : world->now + SECOND;

    judge_replica_command(world, &(struct order){.command = COMMAND_GIVE_BACK, .owner = OWNER});
    judge_harm_failure(world, hand, DLOCK_LOST);
    return world->broken;
}

/* The lock is valid for another second, and an empty replica gets the command of a call. */
static struct hand *asks_a_replica(struct world *world, int64_t delayed_until)
{
    struct hand *hand = &world->clients[0].hands[0];
    lock_pretend(hand, OWNER);
    hand->doing = LEAVING;
    hand->valid_before = world->now + SECOND;
    hand->release = (struct release){.called_at = world->now, .delayed_until = delayed_until};

    judge_replica_command(world, &(struct order){.command = COMMAND_EXTEND, .owner = OWNER});
    return hand;
}

static bool delays_at_a_replica(struct world *world, bool excuse)
{
    const struct hand *hand = asks_a_replica(world, world->now + 100 * MS);
    world->now += (excuse ? 97 : 90) * MS;
    judge_harm_loss(world, hand);
    return world->broken;
}

static bool delays_after_a_replica(struct world *world, bool excuse)
{
    struct hand *hand = asks_a_replica(world, world->now + SECOND);
    hand->release.delayed_until = world->now + (excuse ? 10 : 100) * MS;
    judge_harm_delay(hand);

    world->now += 20 * MS;
    judge_harm_loss(world, hand);
    return world->broken;
}

static bool reports_a_loss_after_a_delay(struct world *world, bool excuse)
{
    struct hand *hand = asks_a_replica(world, world->now + 10 * MS);
    world->now += 20 * MS;
    hand->lock->_result.code = excuse ? DLOCK_UNREACHABLE : DLOCK_LOST;
    judge_lease_after_call(world, hand, LEAVING, false);
    return world->broken;
}

/* ------------------------------------------------------------------------------------ sentinels */

static void read_a_vote(struct world *world, int sentinel, int host)
{
    struct socket *socket = dial(world, (struct address){.pod = HOSTS + sentinel}, ROLE_COMMANDS);
    socket->vote = (struct news){.host = host, .replaced = -1, .read_at = world->now};
}

/* The first sentinel names another host, and this many of the others cannot be reached. */
static bool follows_one_sentinel(struct world *world, bool no_epoch, int unreachable)
{
    world->clients[0].no_epoch = no_epoch;
    read_a_vote(world, 0, 1);
    for (int i = 1; i <= unreachable; i++) {
        hinder_dial(world, 0, SENTINEL + i, world->now + 2 * SECOND);
    }

    world->now += SECOND;   /* writes no longer wait for a vote */
    give_up(world, hold(world));
    return is_blamed_for_a_loss(world);
}

static bool follows_a_lower_epoch(struct world *world, bool excuse)
{
    return follows_one_sentinel(world, excuse, 2);
}

static bool skips_a_sentinel(struct world *world, bool excuse)
{
    return follows_one_sentinel(world, true, excuse ? 2 : 1);
}

static bool overrules_a_sentinel(struct world *world, bool excuse)
{
    read_a_vote(world, 1, excuse ? 1 : world->fleet.master);
    return follows_one_sentinel(world, true, 2);
}

/* ------------------------------------------------------------------------------------- acquires */

static bool acquires_at_a_missing_address(struct world *world, bool excuse)
{
    struct client *client = &world->clients[0];
    struct socket *socket = hold(world);
    for (int i = 0; i < 12; i++) {
        int64_t until = excuse && i == 6 ? 0 : NEVER;
        struct answer answer = names_answer(world, 0);
        client->wrong_answers = (struct wrong_answers){until, 1, VARIANT_REFUSING, false};
        wrong_answers_apply(client, 0, &answer);
        world->now += 5 * SECOND;
    }

    judge_harm_reply(world, socket, &(struct order){.command = COMMAND_SET}, "+OK\r\n");
    return world->broken;
}

static bool is_refused(struct world *world, bool excuse)
{
    struct address locked = {.variant = VARIANT_LOCKED};
    say(world, dial(world, locked, excuse ? ROLE_COMMANDS : ROLE_SCOUT), PING);
    return !is_true_refusal(&world->clients[0], "The server requires a password.");
}

static bool gives_up_a_login(struct world *world, int64_t after_us)
{
    world->names.pods[0] = (struct pod){.slow_until = NEVER, .login_us = 600 * MS};
    struct socket *socket = dial(world, (struct address){0}, ROLE_COMMANDS);
    world->now = socket->connects_at + after_us;
    give_up(world, socket);
    return world->broken;
}

static bool skips_a_login(struct world *world, bool excuse)
{
    return gives_up_a_login(world, excuse ? SECOND : 333 * MS);
}

static bool drops_an_attempt(struct world *world, bool excuse)
{
    return gives_up_a_login(world, excuse ? -1 : 0);
}

static bool skips_a_later_login(struct world *world, bool excuse)
{
    give_up(world, dial(world, (struct address){.variant = VARIANT_FROZEN}, ROLE_COMMANDS));
    world->now += (excuse ? 1 : 60) * SECOND;
    return gives_up_a_login(world, 333 * MS);
}

/* A login of 600 ms delays an acquire with this lease. The client then closes the connection. */
static bool skips_a_login_after(struct world *world, int64_t expiry_ms, int64_t closes_after_us)
{
    struct client *client = &world->clients[0];
    struct hand *hand = &client->hands[0];
    client->hand_count = 1;
    *hand = (struct hand){.client = client, .lock = &client->locks[0], .doing = ASKING};
    hand->options.expiry_ms = expiry_ms;
    lock_pretend(hand, OWNER);

    world->names.pods[0] = (struct pod){.slow_until = NEVER, .login_us = 600 * MS};
    struct socket *socket = dial(world, (struct address){0}, ROLE_COMMANDS);
    world->now = socket->up.held_until;
    socket->route.has_lock_commands = true;
    judge_harm_reply(world, socket, &(struct order){.command = COMMAND_ASK, .owner = OWNER}, ":1");

    world->now += closes_after_us;
    give_up(world, socket);
    return gives_up_a_login(world, 333 * MS);
}

static bool skips_a_login_after_a_short_lease(struct world *world, bool excuse)
{
    return skips_a_login_after(world, excuse ? 590 : 610, 0);
}

static bool skips_a_login_after_a_close(struct world *world, bool excuse)
{
    return skips_a_login_after(world, 590, excuse ? 0 : 100 * MS);
}

/* --------------------------------------------------------------------------------------- scouts */

/* The name moves. Before each acquire at the old address, a scout sends this to the new one. */
static bool stays_after(struct world *world, const char *command, int apart_from)
{
    struct socket *socket = dial(world, (struct address){0}, ROLE_COMMANDS);
    say(world, dial(world, (struct address){0}, ROLE_MESSAGES),
        "*2\r\n$9\r\nSUBSCRIBE\r\n$1\r\nc\r\n");
    world->names.pods[0] =
        (struct pod){.generation = 1, .remains = REMAINS_SERVER, .apart_from = apart_from};

    for (int i = 0; i < 4; i++) {
        struct socket *scout = dial(world, (struct address){.generation = 1}, ROLE_SCOUT);
        say(world, scout, command);
        give_up(world, scout);

        world->now += 7 * SECOND;
        judge_named_command(world, socket, &(struct order){.command = COMMAND_ASK});
    }
    return world->broken;
}

static bool stays_at_the_same_server(struct world *world, bool excuse)
{
    return stays_after(world, "*3\r\n$6\r\nPUBSUB\r\n$6\r\nNUMSUB\r\n$1\r\nc\r\n", excuse ? 0 : 1);
}

static bool stays_away_from_a_replica(struct world *world, bool excuse)
{
    world->servers[0].replica_until = excuse ? NEVER : 0;
    return stays_after(world, "*2\r\n$5\r\nHELLO\r\n$1\r\n2\r\n", 1);
}

static bool locks_on_a_connection(struct world *world, bool excuse)
{
    struct socket *socket = dial(world, (struct address){0}, excuse ? ROLE_COMMANDS : ROLE_SCOUT);
    (void)scout_executes(world, socket, &(struct order){.command = COMMAND_SET},
                         model_switches(world->servers[0].model));
    return world->broken;
}

const struct trial harm_trials[] = {
    {follows_a_wrong_answer, "its connection had ended before a wrong answer cost it a lock"},
    {is_hindered_as_a_holder, "the fault that costs it a lock hits open connections too"},
    {has_a_dead_connection, "the dead connection that costs it a lock is not a scout"},
    {gets_an_error, "the error before it loses a lock asks for more than the script"},
    {fails_to_extend, "the lease that it cannot extend on a working connection is about to end"},
    {releases_at_a_replica, "the lock that a replica does not know has expired"},
    {delays_at_a_replica, "the delay of its release at a replica is over when it loses the lock"},
    {delays_after_a_replica, "the delay of a later release is over when it loses that lock"},
    {reports_a_loss_after_a_delay, "the result of that delayed release is not LOST"},
    {acquires_at_a_missing_address, "an answer within 30 s had the address at which it acquires"},
    {is_refused, "the login that it reports as refused was not its scout's"},
    {skips_a_login, "the slow login that it gives up has had the whole timeout"},
    {drops_an_attempt, "the connection that it gives up has not begun its slow login"},
    {skips_a_later_login, "the slow login that it gives up early follows a frozen address"},
    {skips_a_login_after_a_short_lease, "the login before has outlasted the lease of an acquire"},
    {skips_a_login_after_a_close,
     "the reply to that acquire was overdue when it closed the socket"},
    {stays_at_the_same_server, "the new address that it does not move to sees its subscription"},
    {stays_away_from_a_replica, "the new address that it does not move to is a replica"},
    {locks_on_a_connection, "the connection on which it acquires is not a scout"},
    {NULL, NULL},
};

const struct trial sentinel_harm_trials[] = {
    {follows_a_lower_epoch, "it may not read the epoch of the sentinel that costs it a lock"},
    {skips_a_sentinel, "it can reach only the outdated sentinel that costs it a lock"},
    {overrules_a_sentinel, "no connected sentinel names the master that it leaves with a lock"},
    {NULL, NULL},
};
