/* Tests of the rules in releases.c and passwords.c. trials.c explains how they work. */
#include "stress/sim/checks/recovery.h"
#include "stress/sim/checks/releases.h"
#include "stress/sim/faults/passwords.h"
#include "stress/sim/selftest/trials.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

#define OWNER "dl1-0123456789abcdef0123456789abcdef"

/* The client's idle connection, which is the first socket. */
static struct socket *connection_open(struct world *world)
{
    struct socket *socket = &world->sockets[net_connect(&world->clients[0], 0, false)];
    socket->route.role = ROLE_COMMANDS;
    return socket;
}

/* The lock was acquired 5 s ago. */
static struct hand *release_call(struct world *world)
{
    struct hand *hand = &world->clients[0].hands[0];
    hand->limit = 1;
    hand->held_at = world->now - 5 * SECOND;
    lock_pretend(hand, OWNER);

    release_note_call(hand);
    hand->release.fence = (uint64_t)server_clock(&world->servers[0], hand->held_at);
    return hand;
}

static void release_run(struct world *world, bool is_held)
{
    struct server *server = &world->servers[0];
    if (is_held) {
        server_obey(world, server, 3, (const char *const[]){"SET", "lock0", OWNER});
    }
    server_obey(world, server, 2, (const char *const[]){"DEL", "lock0"});

    const struct order order = {.command = COMMAND_GIVE_BACK, .owner = OWNER};
    const struct holders before = {.count = is_held, .all = {{.owner = OWNER}}};
    release_note_command(world, server, &order, &before);
}

static void reply_lose(struct world *world, struct socket *socket)
{
    socket->used_at = world->now;
    release_note_disconnect(world, socket);
}

static void rival_grant(struct world *world, int64_t ago_us)
{
    struct server *server = &world->servers[0];
    char fence[24];
    (void)snprintf(fence, sizeof fence, "%lld",
                   (long long)server_clock(server, world->now - ago_us));
    server_obey(world, server, 4, (const char *const[]){"ZADD", "{lock0}:fence", fence, "f"});
}

static bool ends_with(const struct hand *hand, int code)
{
    judge_release(hand->client->world, hand, code);
    return hand->client->world->broken;
}

/* The first try has no reply, and the second finds no lock. */
static bool repeat_ends_with(struct world *world, const struct hand *hand, int code)
{
    reply_lose(world, connection_open(world));
    release_run(world, false);
    return ends_with(hand, code);
}

static bool succeeds_at_once(struct world *world, bool excuse)
{
    const struct hand *hand = release_call(world);
    release_run(world, excuse);
    return ends_with(hand, DLOCK_OK);
}

static bool uses_a_closed_connection(struct world *world, bool excuse)
{
    struct socket *socket = connection_open(world);
    socket->ends_at = world->now + excuse;

    const struct hand *hand = release_call(world);
    reply_lose(world, socket);
    release_run(world, false);
    return ends_with(hand, DLOCK_OK);
}

static bool overlooks_a_rival(struct world *world, bool excuse)
{
    const struct hand *hand = release_call(world);
    rival_grant(world, excuse ? 10 * MS : 100 * MS);
    world->now += SECOND;
    return repeat_ends_with(world, hand, DLOCK_OK);
}

static bool cannot_date_a_rival(struct world *world, bool excuse)
{
    struct hand *hand = release_call(world);
    hand->release.fence = excuse ? 0 : hand->release.fence;
    rival_grant(world, SECOND);
    return repeat_ends_with(world, hand, DLOCK_OK);
}

static bool distrusts_the_clock(struct world *world, bool excuse)
{
    const struct hand *hand = release_call(world);
    world->servers[0].clock_us += excuse ? 2 * SECOND : 0;
    rival_grant(world, SECOND);
    return repeat_ends_with(world, hand, DLOCK_OK);
}

static bool releases_in_a_moving_slot(struct world *world, bool excuse)
{
    const struct hand *hand = release_call(world);
    rival_grant(world, SECOND);

    const struct order order = {.command = COMMAND_GIVE_BACK, .owner = OWNER, .expires = excuse};
    release_note_command(world, &world->servers[0], &order, &(struct holders){0});
    return repeat_ends_with(world, hand, DLOCK_OK);
}

static bool reports_a_loss(struct world *world, bool excuse)
{
    const struct hand *hand = release_call(world);
    release_run(world, !excuse);
    return repeat_ends_with(world, hand, DLOCK_LOST);
}

static bool reports_a_loss_in_a_delay(struct world *world, bool excuse)
{
    struct hand *hand = release_call(world);
    hand->release.delayed_until = world->now + excuse;
    release_run(world, true);

    hand->struck = true;
    return repeat_ends_with(world, hand, DLOCK_LOST);
}

static bool reports_a_lost_share(struct world *world, bool excuse)
{
    struct hand *hand = release_call(world);
    hand->limit = 2;
    hand->release.safe_until = world->now + !excuse;
    release_run(world, true);
    return ends_with(hand, DLOCK_LOST);
}

static bool reports_a_lost_majority(struct world *world, bool excuse)
{
    struct hand *hand = release_call(world);
    hand->release.safe_until = world->now + !excuse;
    for (int i = 0; i < world->quorum.need; i++) {
        hand->release.parts[i].has_lasted = true;
    }
    return ends_with(hand, DLOCK_LOST);
}

static bool reports_a_broken_majority(struct world *world, bool excuse)
{
    world->clients[0].hands[0].ousted = excuse;
    return reports_a_lost_majority(world, false);
}

/* A stalled server runs an old ask and its undo after the call. */
static bool reports_a_late_majority(struct world *world, bool excuse)
{
    struct hand *hand = release_call(world);
    hand->release.safe_until = world->now + 1;
    for (int i = 1; i < world->quorum.need; i++) {
        hand->release.parts[i].has_lasted = true;
    }
    hand->release.parts[0].is_missing = excuse;
    release_run(world, true);
    return ends_with(hand, DLOCK_LOST);
}

static bool releases_a_minority(struct world *world, bool excuse)
{
    struct hand *hand = release_call(world);
    for (int i = 0; i < world->quorum.need - !excuse; i++) {
        hand->release.parts[i].has_lasted = true;
    }
    return ends_with(hand, DLOCK_OK);
}

/* Each server's fence shows a rival that came a second before the first call. */
static bool repeats_after_a_rival(struct world *world, bool is_called_again)
{
    struct hand *hand = release_call(world);
    hand->release.is_repeated = true;
    hand->release.is_called_again = is_called_again;
    for (int i = 0; i < world->server_count; i++) {
        hand->release.parts[i].rival_age_us = SECOND;
        hand->release.parts[i].rival_fence = hand->release.fence + 4 * SECOND;
    }
    return ends_with(hand, DLOCK_OK);
}

static bool calls_again_on_one_server(struct world *world, bool excuse)
{
    world->quorum.need = excuse ? world->quorum.need : 0;
    return repeats_after_a_rival(world, true);
}

static bool fails_open_without_a_login(struct world *world, bool excuse)
{
    struct hand *hand = &world->clients[0].hands[0];
    world->has_passwords = true;
    hand->options.wait_ms = fair_wait_ms(world) - excuse;
    judge_password_degraded(world, hand);
    return world->broken;
}

const struct trial result_trials[] = {
    {succeeds_at_once, "the first release that returns true has found its lock"},
    {uses_a_closed_connection, "the end of the connection that hides a loss was not yet visible"},
    {overlooks_a_rival, "the rival that a repeated release ignores did not clearly come first"},
    {cannot_date_a_rival, "the release that ignores an earlier rival has no fence"},
    {distrusts_the_clock, "a jump of the clock has put that rival's fence after its hold"},
    {releases_in_a_moving_slot, "a moving slot keeps it from reading that rival's fence"},
    {reports_a_loss, "no try of the release that gives LOST has found the lock"},
    {reports_a_loss_in_a_delay, "the lock of a delayed release was gone before the delay ended"},
    {reports_a_lost_share, "the stored share that it reports as lost was no longer valid"},
    {fails_open_without_a_login, "the wait that fails open is too short to hear a refusal"},
    {NULL, NULL},
};

const struct trial quorum_result_trials[] = {
    {reports_a_lost_majority, "the stored majority that it reports as lost was no longer valid"},
    {reports_a_broken_majority, "a break has hit the stored majority that it reports as lost"},
    {reports_a_late_majority, "a part of the majority that it reports as lost came after the call"},
    {releases_a_minority, "the release that returns true has found a majority"},
    {repeats_after_a_rival, "the release that ignores a rival on a quorum is a second call"},
    {calls_again_on_one_server, "the second call that ignores a rival is on a quorum"},
    {NULL, NULL},
};
