/* Tests of the rules in sleeper.c, split.c and quorum_order.c. trials.c explains how they work. */
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/retries.h"
#include "stress/sim/checks/sleeper.h"
#include "stress/sim/checks/split.h"
#include "stress/sim/selftest/trials.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

#define WAITER "dl1-0123456789abcdef0123456789abcdef"
#define RIVAL "dl1-0123456789abcdef1111111111111111"   /* it has the same inbox */
#define HOLDER "dl1-22222222222222222222222222222222"
#define OBEY(world, server, ...) \
    server_obey(world, &(world)->servers[server], \
                (int)(sizeof((const char *[]){__VA_ARGS__}) / sizeof(const char *)), \
                (const char *const[]){__VA_ARGS__})

enum { LONG_MS = 30000 };

/* ----------------------------------------------------------------------------------- situations */

static void lease_set(struct world *world, int server, const char *owner, int lease_ms)
{
    char number[16];
    (void)snprintf(number, sizeof number, "%d", lease_ms);
    OBEY(world, server, "SET", "lock0", owner, "PX", number);
}

static void ticket_add(struct world *world, int server, const char *owner, int score)
{
    char number[16];
    char ticket[64];
    (void)snprintf(number, sizeof number, "%d", score);
    (void)snprintf(ticket, sizeof ticket, "%s 1 g", owner);
    OBEY(world, server, "ZADD", "{lock0}:queue", number, ticket);
}

/* The servers are near and work, and client 0 has an inbox on each. */
static void inboxes_open(struct world *world)
{
    static const char words[] = "*2\r\n$9\r\nSUBSCRIBE\r\n$22\r\ndlock:0123456789abcdef\r\n";
    world->strict_at = 0;
    world->pace_us[FAULT_DRIFT] = 0;
    for (int i = 0; i < world->server_count; i++) {
        struct server *server = &world->servers[i];
        server->gone = THERE;
        server->latency_us = 100;
        server->drift_ppm = 0;

        struct socket *inbox = &world->sockets[net_connect(&world->clients[0], i, false)];
        (void)net_send(world, inbox, words, sizeof words - 1);
        world->now += 10 * MS;
        server_run(world, server);
    }
}

static struct hand *hand_wait(struct world *world, int number, const char *owner, int lease_ms)
{
    struct client *client = &world->clients[0];
    struct hand *hand = &client->hands[number];
    client->hand_count = number + 1;
    *hand = (struct hand){.client = client,
                          .lock = &client->locks[number],
                          .number = number,
                          .doing = ASKING,
                          .state = STATE_REST,
                          .limit = 1,
                          .began_at = world->now,
                          .options = {.expiry_ms = lease_ms, .wait_ms = DLOCK_FOREVER}};
    judge_wait_begins(hand);
    hand->lined_up = true;
    lock_pretend(hand, owner);
    return hand;
}

/* A waiter that wants this lease has just been refused by all servers, which have a long lease. */
static struct hand *waiter_begin(struct world *world, int lease_ms, int place)
{
    inboxes_open(world);

    struct hand *hand = hand_wait(world, 0, WAITER, lease_ms);
    for (int i = 0; i < world->server_count; i++) {
        lease_set(world, i, HOLDER, LONG_MS);
        ticket_add(world, i, WAITER, 1000);
        if (place > 1) {
            ticket_add(world, i, RIVAL, 1);
        }
        sleep_begin(hand, &world->servers[i], place);
    }
    world->now += MS;
    return hand;
}

/* After this script the waiter is the first live one, and the lock has this lease. */
static void script_run(struct world *world, int server, int lease_ms)
{
    OBEY(world, server, "ZREM", "{lock0}:queue", RIVAL " 1 g");
    lease_set(world, server, HOLDER, lease_ms);
    sleep_note_script(world, &world->servers[server], 0);
}

static bool sleeps_for(struct world *world, int span_ms)
{
    world->now += span_ms * MS;
    judge_sleepers(world);
    judge_splits(world);
    return world->broken;
}

/* ----------------------------------------------------------------------------------- one server */

static bool misses_a_delayed_release(struct world *world, bool excuse)
{
    waiter_begin(world, LONG_MS, 1);
    script_run(world, 0, 200);
    return sleeps_for(world, excuse ? 203 : 210);
}

static bool waits_for_its_check(struct world *world, bool excuse)
{
    waiter_begin(world, 1000, 1);
    script_run(world, 0, excuse ? 910 : 880);
    return sleeps_for(world, 990);
}

static bool has_an_old_place(struct world *world, int holder_ms, int span_ms)
{
    waiter_begin(world, 300, 40);
    script_run(world, 0, holder_ms);
    return sleeps_for(world, span_ms);
}

static bool keeps_its_stagger(struct world *world, bool excuse)
{
    return has_an_old_place(world, excuse ? 300 : 150, 1000);
}

static bool outsleeps_its_stagger(struct world *world, bool excuse)
{
    return has_an_old_place(world, 300, excuse ? 1070 : 1100);
}

static bool keeps_its_pace(struct world *world, bool excuse)
{
    waiter_begin(world, 300, 1)->options.retry_count = excuse ? 2 : DLOCK_FOREVER;
    script_run(world, 0, 300);
    return sleeps_for(world, 2000);
}

static bool keeps_its_pace_after_a_hint(struct world *world, bool excuse)
{
    waiter_begin(world, excuse ? 300 : 1000, 1)->options.retry_count = 2;
    script_run(world, 0, 300);
    return sleeps_for(world, 2000);
}

static bool puts_off_its_ask(struct world *world, bool excuse)
{
    waiter_begin(world, LONG_MS, excuse ? 9 : 8)->options.wait_ms = 100;
    script_run(world, 0, 10);
    return sleeps_for(world, 95);
}

static bool misses_a_deletion(struct world *world, bool excuse)
{
    waiter_begin(world, LONG_MS, 1);
    OBEY(world, 0, "DEL", "lock0");
    sleep_note_change(world, world->servers, 0);
    return sleeps_for(world, excuse ? 2490 : 2520);
}

static bool follows_a_waiter_that_left(struct world *world, bool excuse)
{
    waiter_begin(world, LONG_MS, 2);
    lease_set(world, 0, HOLDER, 200);
    sleep_note_script(world, world->servers, 0);

    OBEY(world, 0, "ZREM", "{lock0}:queue", RIVAL " 1 g");
    (excuse ? sleep_note_change : sleep_note_script)(world, world->servers, 0);
    return sleeps_for(world, 1000);
}

static bool follows_a_hand_off(struct world *world, bool excuse)
{
    waiter_begin(world, LONG_MS, 1);
    hand_wait(world, 1, HOLDER, excuse ? LONG_MS : BRIEF_MS);
    script_run(world, 0, BRIEF_MS);
    return sleeps_for(world, 2400);
}

/* The script leaves this lease to a hand that holds the lock since an earlier grant. */
static bool follows_a_holder(struct world *world, bool is_new_grant, int lease_ms)
{
    struct holders *known = &world->servers[0].places[0].holders;
    waiter_begin(world, LONG_MS, 1);
    hand_wait(world, 1, HOLDER, LONG_MS)->doing = HOLDING;
    holders_read(world, world->servers, 0, known);
    known->all[0].granted_at = is_new_grant ? world->now : world->now - SECOND;

    script_run(world, 0, lease_ms);
    return sleeps_for(world, 2400);
}

static bool follows_a_used_ticket(struct world *world, bool excuse)
{
    return follows_a_holder(world, excuse, BRIEF_MS);
}

static bool follows_a_used_ticket_with_its_lease(struct world *world, bool excuse)
{
    return follows_a_holder(world, true, excuse ? BRIEF_MS : BRIEF_MS / 2);
}

static bool follows_a_poller(struct world *world, bool excuse)
{
    waiter_begin(world, LONG_MS, 1);
    ticket_add(world, 0, HOLDER, 1);
    if (excuse) {
        hand_wait(world, 1, HOLDER, LONG_MS);
    }
    script_run(world, 0, 200);
    return sleeps_for(world, 1000);
}

static bool follows_dead_tickets(struct world *world, bool excuse)
{
    waiter_begin(world, LONG_MS, 1);
    for (int i = 0; i < (excuse ? 200 : 100); i++) {
        char owner[OWNER_LENGTH + 1];
        (void)snprintf(owner, sizeof owner, "dl1-%032d", i);
        ticket_add(world, 0, owner, i);
    }
    script_run(world, 0, 200);
    return sleeps_for(world, 1000);
}

static void share_add(struct world *world, const char *owner, int lease_ms)
{
    char score[32];
    long long ends_us = server_clock(world->servers, world->now + lease_ms * MS);
    (void)snprintf(score, sizeof score, "-%lld", ends_us);
    OBEY(world, 0, "ZADD", "{lock0}:fence", score, owner);
}

static bool misses_a_free_seat(struct world *world, bool excuse)
{
    waiter_begin(world, LONG_MS, 1)->limit = excuse ? 1 : 2;
    share_add(world, HOLDER, 200);
    share_add(world, RIVAL, LONG_MS);

    lease_set(world, 0, "dl1-00000000000000000000000000000007", LONG_MS);
    sleep_note_script(world, world->servers, 0);
    return sleeps_for(world, 1000);
}

static bool follows_a_writer_that_left(struct world *world, bool excuse)
{
    waiter_begin(world, LONG_MS, 2)->limit = UNLIMITED;
    share_add(world, HOLDER, LONG_MS);
    lease_set(world, 0, "dl1-00000000000000000000000000000007", LONG_MS);
    if (excuse) {
        OBEY(world, 0, "DEL", "{lock0}:fence");
    }

    OBEY(world, 0, "ZREM", "{lock0}:queue", RIVAL " 1 g");
    sleep_note_script(world, world->servers, 0);
    return sleeps_for(world, 1000);
}

static bool has_a_slow_inbox(struct world *world, bool is_slow, int span_ms)
{
    waiter_begin(world, LONG_MS, 1);
    pipe_hold(&world->sockets[0].down, is_slow ? NEVER : 0, world->now);
    script_run(world, 0, 200);
    return sleeps_for(world, span_ms);
}

static bool misses_a_hint(struct world *world, bool excuse)
{
    return has_a_slow_inbox(world, excuse, 1000);
}

static bool misses_a_hint_and_its_check(struct world *world, bool excuse)
{
    return has_a_slow_inbox(world, true, excuse ? 2490 : 2520);
}

static bool has_a_resumed_inbox(struct world *world, bool catches_up, int span_ms)
{
    waiter_begin(world, LONG_MS, 1);
    world->sockets[0].session.catches_up = catches_up;
    script_run(world, 0, 200);
    return sleeps_for(world, span_ms);
}

static bool skips_a_hint(struct world *world, bool excuse)
{
    return has_a_resumed_inbox(world, excuse, 1000);
}

static bool skips_a_hint_and_its_check(struct world *world, bool excuse)
{
    return has_a_resumed_inbox(world, true, excuse ? 2490 : 2520);
}

static bool sleeps_after_a_grant(struct world *world, bool excuse)
{
    struct hand *hand = waiter_begin(world, 16, 1);
    OBEY(world, 0, "ZREM", "{lock0}:queue", WAITER " 1 g");
    lease_set(world, 0, WAITER, 16);
    sleep_note_script(world, world->servers, 0);

    hand->state = excuse ? STATE_CONFIRM : STATE_REST;
    judge_sleepers(world);

    hand->state = STATE_REST;
    OBEY(world, 0, "DEL", "lock0");
    sleep_note_script(world, world->servers, 0);
    return sleeps_for(world, 100);
}

static bool sleeps_after_confirming(struct hand *hand, int span_ms)
{
    hand->state = STATE_CONFIRM;
    judge_sleepers(hand->client->world);

    hand->state = STATE_REST;
    return sleeps_for(hand->client->world, span_ms);
}

static bool pauses_after_a_grant(struct world *world, bool excuse)
{
    return sleeps_after_confirming(waiter_begin(world, LONG_MS, 1), excuse ? 250 : 260);
}

static bool keeps_its_pace_after_a_grant(struct world *world, bool excuse)
{
    struct hand *hand = waiter_begin(world, LONG_MS, 1);
    hand->options.retry_delay_ms = 2000;
    hand->options.retry_jitter_ms = excuse ? 100 : 0;
    return sleeps_after_confirming(hand, 2100);
}

static bool backs_off_after_a_grant(struct world *world, bool excuse)
{
    struct hand *hand = waiter_begin(world, LONG_MS, 1);
    world->strict_at = NEVER;
    hinder(world, 0, 0, NEVER);
    return sleeps_after_confirming(hand, excuse ? 1000 : 1030);
}

static bool is_absent_after_a_grant(struct world *world, bool excuse)
{
    struct hand *hand = waiter_begin(world, LONG_MS, 1);
    hand->client->stopped_until = world->now + (excuse ? 5000 : 4990) * MS;
    return sleeps_after_confirming(hand, 5000);
}

static bool awaits_a_login(struct world *world, enum role role, int login_ms, int span_ms)
{
    struct client *client = waiter_begin(world, LONG_MS, 1)->client;
    world->names.pods[0] = (struct pod){.slow_until = NEVER, .login_us = login_ms * MS};
    struct socket *socket = &world->sockets[net_connect(client, 0, false)];
    socket->route.role = role;
    slow_login_apply(world, socket);

    script_run(world, 0, 20);
    return sleeps_for(world, span_ms);
}

static bool awaits_an_inbox(struct world *world, bool excuse)
{
    return awaits_a_login(world, ROLE_MESSAGES, 600, excuse ? 600 : 620);
}

static bool awaits_a_scout(struct world *world, bool excuse)
{
    return awaits_a_login(world, ROLE_SCOUT, 600, excuse ? 260 : 280);
}

static bool moves_after_a_slow_lookup(struct world *world, bool excuse)
{
    struct client *client = waiter_begin(world, LONG_MS, 1)->client;
    world->strict_at = NEVER;
    struct socket *scout = &world->sockets[net_connect(client, 0, false)];
    scout->route.role = ROLE_SCOUT;
    scout->heard = 1;
    client->knowledge.slow_lookup_at = world->now - (excuse ? 900 : 1000) * MS;
    net_close(world, scout);

    script_run(world, 0, 20);
    return sleeps_for(world, 90);
}

static bool awaits_a_sentinel(struct world *world, bool excuse)
{
    waiter_begin(world, LONG_MS, 1);
    struct socket *socket = &world->sockets[net_connect(&world->clients[0], 0, false)];
    socket->server = SENTINEL;
    socket->session.is_silenced = excuse;
    script_run(world, 0, 20);
    return sleeps_for(world, 150);
}

static bool cannot_ask(struct world *world, bool excuse)
{
    waiter_begin(world, LONG_MS, 1);
    hinder(world, 0, 0, excuse ? world->now : world->now - SECOND);
    script_run(world, 0, 200);
    return sleeps_for(world, 5000);
}

const struct trial idle_trials[] = {
    {misses_a_delayed_release, "the delayed release that it misses ended a few round trips ago"},
    {waits_for_its_check, "the check that it waits for is at most 100 ms late"},
    {keeps_its_stagger, "the stagger of its old place follows a lease as long as its own"},
    {outsleeps_its_stagger, "it is late by no more than the stagger of its old place"},
    {keeps_its_pace, "a retry_count replaces the check after its own lease"},
    {keeps_its_pace_after_a_hint, "it counts its retries, and the holder's lease is no shorter"},
    {puts_off_its_ask, "it may be about to step out when it puts off an ask by 100 ms"},
    {misses_a_deletion, "its check has not been due since an operator deleted the lock"},
    {follows_a_waiter_that_left, "no script has removed the waiter that was warned"},
    {follows_a_hand_off, "the lease that it misses was about to be confirmed"},
    {follows_a_used_ticket, "the holder's lease that it misses is from a second hand-off"},
    {follows_a_used_ticket_with_its_lease, "that second hand-off has the lease of 2 s"},
    {follows_a_poller, "the ticket without an inbox that is ahead of it still has its waiter"},
    {follows_dead_tickets, "more dead tickets are ahead than a script skips"},
    {misses_a_free_seat, "it does not fit on the seat that has come free"},
    {follows_a_writer_that_left, "an operator has deleted the list of the readers"},
    {misses_a_hint, "a fault has delayed the hint that it misses"},
    {misses_a_hint_and_its_check, "its check has not been due since a hint was lost"},
    {skips_a_hint, "the resumed inbox that skips a hint still awaits its late replies"},
    {skips_a_hint_and_its_check, "its check has not been due since that inbox skipped a hint"},
    {sleeps_after_a_grant, "it pauses because it could not confirm a grant in time"},
    {pauses_after_a_grant, "its pause after a failed confirmation is that of any failure"},
    {keeps_its_pace_after_a_grant, "its options allow that long a pause after a confirmation"},
    {backs_off_after_a_grant, "it backs off for at most a second after a failed confirmation"},
    {is_absent_after_a_grant, "it has been stopped since its pause after a confirmation ended"},
    {awaits_an_inbox, "its new inbox is still logging in"},
    {awaits_a_scout, "a scout has only just stopped making progress"},
    {moves_after_a_slow_lookup, "it must move within a second of a slow lookup"},
    {awaits_a_sentinel, "it holds back its ask for a sentinel whose socket is silent"},
    {cannot_ask, "a fault since its last ask has kept it from the free lock"},
    {NULL, NULL},
};

/* --------------------------------------------------------------------------------- five servers */

static bool misses_free_servers(struct world *world, bool excuse)
{
    waiter_begin(world, LONG_MS, 1);
    for (int i = 0; i < (excuse ? 2 : 3); i++) {
        script_run(world, i, 200);
    }
    return sleeps_for(world, 300);
}

static bool cannot_ask_some_servers(struct world *world, bool excuse)
{
    waiter_begin(world, LONG_MS, 1);
    for (int i = 0; i < SERVERS; i++) {
        script_run(world, i, 200);
    }
    for (int i = 0; i < (excuse ? 3 : 2); i++) {
        hinder(world, 0, i, world->now);
    }
    return sleeps_for(world, 300);
}

/* Two waiters have two servers each, or one has two and a holder the rest. */
static struct hand *split_begin(struct world *world, bool has_holder)
{
    inboxes_open(world);

    struct hand *hand = hand_wait(world, 0, WAITER, LONG_MS);
    hand_wait(world, 1, RIVAL, LONG_MS);
    for (int i = 0; i < (has_holder ? SERVERS : 4); i++) {
        lease_set(world, i, i < 2 ? WAITER : has_holder ? HOLDER : RIVAL, LONG_MS);
    }

    split_note(world, 0);
    return hand;
}

static bool keeps_a_minority(struct world *world, bool excuse)
{
    split_begin(world, excuse);
    return sleeps_for(world, 5000);
}

static bool splits_without_a_line(struct world *world, bool excuse)
{
    split_begin(world, false);
    for (int i = 0; i < (excuse ? 3 : 2); i++) {
        OBEY(world, i, "SET", "{lock0}:queue", "other data");
    }
    return sleeps_for(world, 5000);
}

static bool splits_after_a_fault(struct world *world, bool excuse)
{
    hinder(world, 0, SERVERS - 1, world->now);
    world->now += (excuse ? 900 : 1100) * MS;
    split_begin(world, false);
    return sleeps_for(world, 300);
}

static bool gives_way_late(struct world *world, bool excuse)
{
    split_begin(world, false);
    return sleeps_for(world, excuse ? 200 : 300);
}

static bool gives_way_later_still(struct world *world, bool excuse)
{
    struct hand *hand = split_begin(world, false);
    hand->parts_given_up = excuse ? 5 : 0;
    return sleeps_for(world, 2000);
}

/* The rival begins this long after the waiter has queued, and gets a majority. */
static bool overtakes(struct world *world, int after_ms, int skew_ms, double score)
{
    struct hand *hand = waiter_begin(world, LONG_MS, 1);
    hand->queued_at = world->now;
    hand->score = 1000;
    world->now += after_ms * MS;

    struct scene scene = {0};
    struct hand *rival = hand_wait(world, 1, RIVAL, LONG_MS);
    rival->score = score;
    for (int i = 0; i < SERVERS; i++) {
        world->servers[i].clock_us = world->servers[0].clock_us + (i == 4 ? skew_ms * MS : 0);
        lease_set(world, i, i < 3 ? RIVAL : HOLDER, LONG_MS);
        holders_read(world, &world->servers[i], 0, &world->servers[i].places[0].holders);
    }

    scene.after = world->servers[0].places[0].holders;
    scene.after.all[0].hand = rival;
    judge_quorum_turn(world, &(struct order){.command = COMMAND_GIVE_BACK}, &scene);
    return world->broken;
}

static bool overtakes_by_a_clock(struct world *world, bool excuse)
{
    return overtakes(world, 50, excuse ? 60 : 40, 999);
}

static bool overtakes_an_earlier_score(struct world *world, bool excuse)
{
    return overtakes(world, 50, 60, excuse ? 999 : 1001);
}

const struct trial quorum_idle_trials[] = {
    {misses_free_servers, "the servers that have come free are a minority"},
    {cannot_ask_some_servers, "the free servers that it can ask are a minority"},
    {keeps_a_minority, "a holder has the majority while it keeps a minority"},
    {splits_without_a_line, "other data has replaced the queues that a majority needs"},
    {splits_after_a_fault, "its retries still back off from a server that it needs"},
    {gives_way_late, "a split among waiters has lasted only a few rounds"},
    {gives_way_later_still, "it has often given way before, and so pauses for longer"},
    {overtakes_by_a_clock, "it overtakes by less than the servers' clocks differ"},
    {overtakes_an_earlier_score, "a slower clock has given it the earlier score"},
    {NULL, NULL},
};
