/* Tests of the rules in releases.c and passwords.c. trials.c explains how they work. */
#include "stress/sim/checks/recovery.h"
#include "stress/sim/checks/releases.h"
#include "stress/sim/checks/witness.h"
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

static bool reports_a_second_grant(struct world *world, bool excuse)
{
    rival_grant(world, (excuse ? 1 : 5) * SECOND);
    struct hand *hand = release_call(world);
    hand->struck = true;
    release_run(world, true);
    return repeat_ends_with(world, hand, DLOCK_LOST);
}

static bool misdates_a_rival(struct world *world, bool excuse)
{
    const struct hand *hand = release_call(world);
    world->slew.ppm = 80000;
    world->servers[0].set_back_at = hand->held_at + (excuse ? 1 : -1);
    release_run(world, true);
    return repeat_ends_with(world, hand, DLOCK_LOST);
}

static bool meets_an_earlier_delay(struct world *world, bool excuse)
{
    struct server *server = &world->servers[0];
    struct hand *hand = release_call(world);
    hand->release.delayed_until = excuse ? 0 : world->now + SECOND;
    server_obey(world, server, 3, (const char *const[]){"SET", "lock0", OWNER});

    const struct order delay = {
        .command = COMMAND_EXTEND, .owner = OWNER, .is_delayed_release = true};
    const struct holders before = {.count = 1, .all = {{.owner = OWNER}}};
    release_note_command(world, server, &delay, &before);
    release_run(world, false);
    return ends_with(hand, DLOCK_LOST);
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

/* The lock is valid, and the release finds it on all but the first `lacking` servers. The client
 * has had those parts since its acquire. */
static struct hand *parts_release(struct world *world, int lacking)
{
    struct hand *hand = release_call(world);
    hand->known_at = hand->held_at;
    hand->release.safe_until = world->now + 1;
    for (int i = lacking; i < world->server_count; i++) {
        hand->release.parts[i].has_lasted = true;
        hand->release.parts[i].learned_at = hand->known_at;
    }
    return hand;
}

static void part_break(struct world *world, struct hand *hand)
{
    hand->doing = LEAVING;
    server_obey(world, world->servers, 3, (const char *const[]){"SET", "lock0", OWNER});
    judge_strike_holders(world, world->servers, 0, true);
}

static bool reports_a_broken_majority(struct world *world, bool excuse)
{
    struct hand *hand = parts_release(world, 2);
    part_break(world, hand);
    hand->release.parts[2].learned_at = hand->ousted_at + excuse;
    return ends_with(hand, DLOCK_LOST);
}

static bool reports_a_break_in_a_delay(struct world *world, bool excuse)
{
    struct hand *hand = parts_release(world, 0);
    hand->release.delayed_until = world->now + SECOND;
    hand->release.parts[1].has_lasted = false;
    hand->release.parts[2].has_lasted = !excuse;
    part_break(world, hand);
    return ends_with(hand, DLOCK_LOST);
}

/* The majority needs the first server, which runs an old ask after the call. */
static struct hand *late_part_begin(struct world *world, bool is_awaited)
{
    struct hand *hand = parts_release(world, world->quorum.need);
    hand->release.parts[0].is_missing = true;
    hand->release.parts[0].is_awaited = is_awaited;
    return hand;
}

static bool reports_a_late_majority(struct world *world, bool excuse)
{
    struct hand *hand = late_part_begin(world, false);
    hand->release.parts[0].is_missing = excuse;
    release_run(world, true);
    return ends_with(hand, DLOCK_LOST);
}

static bool ignores_a_late_part(struct world *world, bool excuse)
{
    const struct hand *hand = late_part_begin(world, !excuse);
    release_run(world, true);
    return ends_with(hand, DLOCK_LOST);
}

static bool counts_a_late_part(struct world *world, bool excuse)
{
    const struct hand *hand = late_part_begin(world, excuse);
    release_run(world, true);
    return ends_with(hand, DLOCK_OK);
}

static bool has_missed_a_late_part(struct world *world, bool excuse)
{
    const struct hand *hand = late_part_begin(world, true);
    release_run(world, !excuse);
    release_run(world, true);
    return ends_with(hand, DLOCK_LOST);
}

static bool gives_up_a_late_part(struct world *world, bool excuse)
{
    struct hand *hand = late_part_begin(world, true);
    hand->release.delayed_until = excuse ? world->now + SECOND : 0;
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

static bool calls_a_round_busy(struct world *world, bool excuse)
{
    struct server *server = &world->servers[0];
    struct client *client = &world->clients[0];
    struct hand *hand = &client->round_hands[0];
    *hand = (struct hand){.client = client, .lock = client->hands[0].lock, .doing = ASKING};
    lock_pretend(hand, OWNER);

    if (excuse) {
        server_obey(world, server, 3, (const char *const[]){"SET", "round1", "an earlier owner"});
    }
    server_obey(world, server, 4, (const char *const[]){"SET", "round1", OWNER, "NX"});

    const struct order order = {.command = COMMAND_SET, .key = -1, .owner = OWNER};
    struct scene scene = {0};
    judge_after(world, server, connection_open(world), &order, &scene);
    return hand->refusals == 0;
}

const struct trial result_trials[] = {
    {succeeds_at_once, "the first release that returns true has found its lock"},
    {uses_a_closed_connection, "the end of the connection that hides a loss was not yet visible"},
    {overlooks_a_rival, "the rival that a repeated release ignores did not clearly come first"},
    {cannot_date_a_rival, "the release that ignores an earlier rival has no fence"},
    {distrusts_the_clock, "a jump of the clock has put that rival's fence after its hold"},
    {releases_in_a_moving_slot, "a moving slot keeps it from reading that rival's fence"},
    {reports_a_loss, "no try of the release that gives LOST has found the lock"},
    {reports_a_second_grant, "the lock that it finds and reports as lost has a later fence"},
    {misdates_a_rival, "the slewed clock that makes it report a loss was set back in its hold"},
    {meets_an_earlier_delay, "only the late delay of an earlier call has found the lock held"},
    {reports_a_loss_in_a_delay, "the lock of a delayed release was gone before the delay ended"},
    {reports_a_lost_share, "the stored share that it reports as lost was no longer valid"},
    {fails_open_without_a_login, "the wait that fails open is too short to hear a refusal"},
    {calls_a_round_busy, "an earlier owner still holds the key of a round that is busy"},
    {NULL, NULL},
};

const struct trial quorum_result_trials[] = {
    {reports_a_lost_majority, "the stored majority that it reports as lost was no longer valid"},
    {reports_a_broken_majority, "the majority that it reports as lost needs a part after a break"},
    {reports_a_break_in_a_delay, "the break in its delay has left it less than a majority"},
    {reports_a_late_majority, "a part of the majority that it reports as lost came after the call"},
    {ignores_a_late_part, "it had given up the ask for the late part that it does not count"},
    {counts_a_late_part, "it still waited for the late part that it counts"},
    {has_missed_a_late_part, "its release has run before the late part was granted"},
    {gives_up_a_late_part, "the release that gives up an awaited part is delayed"},
    {releases_a_minority, "the release that returns true has found a majority"},
    {repeats_after_a_rival, "the release that ignores a rival on a quorum is a second call"},
    {calls_again_on_one_server, "the second call that ignores a rival is on a quorum"},
    {NULL, NULL},
};
