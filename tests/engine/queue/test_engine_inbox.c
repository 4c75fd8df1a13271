/* Whole calls on a scripted server that wait in line while the inbox is refused, or says what it
 * was not asked for. */
#include "tests/engine/crowd.h"
#include "tests/harness/scripted/scripted.h"

enum { LATENCY = 3 };

static const dlock_options waits = {.expiry_ms = 60000, .wait_ms = 60000};

/* How often the inbox ended with a code, as the program is told. */
static int ended[32];

static void count_ends(const dlock_event *event, void *user)
{
    (void)user;
    if (event->kind == DLOCK_EVENT_DISCONNECTED && event->inbox) {
        assert_in_range(event->code, 0, 31);
        ended[event->code]++;
    }
}

static struct crowd *begin(void)
{
    static const dlock_config config = {.on_event = count_ends};
    struct crowd *crowd = crowd_begin(0, LATENCY);
    memset(ended, 0, sizeof ended);
    crowd_join(crowd, &fake_kernel, &config);
    ghost_hold(crowd->world, "k", 1000000);
    ghost_hold(crowd->world, "j", 1000000);
    return crowd;
}

/* Whatever the inbox was, the one who waits for "k" is served as soon as it is given back. */
static void is_served_and_closed(struct crowd *crowd, struct call *call)
{
    crowd_run(crowd, 5000);
    assert_int_equal(call->told, 0);
    assert_int_equal(world_inbox_count(crowd->world), 1);
    ghost_release(crowd->world);
    crowd_run(crowd, 3 * LATENCY);   /* it has waited for long, and asks whether that is so */
    assert_int_equal(call->told, 1);
    assert_yes(call->answer, &call->lock);
    crowd_release(call);
    ghost_release_key(crowd->world, "j");
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

TEST(what_is_no_answer_to_subscribe_replaces_the_inbox)
{
    static const char *const answers[] = {
        ":1\r\n",
        "+OK\r\n",
        "$-1\r\n",
        "*1\r\n$4\r\npong\r\n",
        "*2\r\n$4\r\npong\r\n$0\r\n\r\n",
        "*3\r\n$9\r\nsubscribe\r\n$22\r\ndlock:0000000000000000\r\n:1\r\n",
        "*3\r\n:1\r\n:2\r\n:3\r\n",
    };
    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++) {
        struct crowd *crowd = begin();
        struct call *call;
        world_answer(crowd->world, DLOCKI_COMMAND_SUBSCRIBE, answers[i]);
        call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, 500);
        assert_int_equal(ended[DLOCK_PROTOCOL], 1);
        assert_int_equal(world_seen(crowd->world, DLOCKI_COMMAND_SUBSCRIBE), 2);
        is_served_and_closed(crowd, call);
    }
}

TEST(what_is_no_answer_to_the_inboxs_password_replaces_it)
{
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    struct call *call;
    struct fault *fault;
    world->password = "right";
    world->url = "redis://:right@model";
    crowd_join(crowd, &fake_kernel, NULL);
    fault = world_answer(world, DLOCKI_COMMAND_AUTH, ":1\r\n");
    fault->skip = 1; /* of the commands */
    call = crowd_acquire(crowd, 1, "k", &waits);
    crowd_run(crowd, 500);
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_AUTH), 3);
    is_served_and_closed(crowd, call);
}

/* It cannot be for us: a message follows a subscription, and there is none yet. */
TEST(a_grant_before_the_subscription_is_none)
{
    struct crowd *crowd = begin();
    struct call *call = crowd_acquire(crowd, 0, "k", &waits);
    char payload[128];
    char text[512];
    (void)snprintf(payload, sizeof payload, "g %s 7 1700000000000000",
                   record_of(&call->lock)->_owner);
    (void)snprintf(text, sizeof text, "*3\r\n$7\r\nmessage\r\n$22\r\ndlock:%s\r\n$%d\r\n%s\r\n",
                   crowd->factories[0]->id, (int)strlen(payload), payload);
    world_answer(crowd->world, DLOCKI_COMMAND_SUBSCRIBE, text);
    crowd_run(crowd, 500);
    assert_int_equal(ended[DLOCK_PROTOCOL], 1);
    is_served_and_closed(crowd, call);
}

TEST(what_an_inbox_was_not_asked_for_replaces_it)
{
    static const char *const texts[] = {
        "+PONG\r\n", ":1\r\n", "-ERR what\r\n", "*2\r\n$4\r\npong\r\n$0\r\n\r\n", "*1\r\n:1\r\n",
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct crowd *crowd = begin();
        struct call *call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, 500);
        assert_int_equal(world_inbox_count(crowd->world), 1);
        world_push_to(crowd->world, ON_INBOX, NULL, texts[i]);
        crowd_run(crowd, 500);
        assert_int_equal(ended[DLOCK_PROTOCOL], 1);
        assert_int_equal(world_seen(crowd->world, DLOCKI_COMMAND_SUBSCRIBE), 2);
        is_served_and_closed(crowd, call);
    }
}

/* Its PING goes out with a ticket, when nothing has been heard for a while. */
TEST(what_is_no_pong_replaces_the_inbox)
{
    static const char *const answers[] = {
        "+OK\r\n",
        "*2\r\n$4\r\nping\r\n$0\r\n\r\n",
        "*3\r\n$9\r\nsubscribe\r\n$22\r\ndlock:0000000000000000\r\n:1\r\n",
    };
    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++) {
        struct crowd *crowd = begin();
        struct call *call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, 1500);
        world_answer(crowd->world, DLOCKI_COMMAND_PING, answers[i])->side = ON_INBOX;
        crowd_acquire(crowd, 0, "j", &waits);
        crowd_run(crowd, 500);
        assert_int_equal(ended[DLOCK_PROTOCOL], 1);
        assert_int_equal(world_seen(crowd->world, DLOCKI_COMMAND_SUBSCRIBE), 2);
        is_served_and_closed(crowd, call);
    }
}

/* Its pauses have grown. They are no business of who asks without it. */
TEST(a_broken_inbox_does_not_slow_down_who_needs_none)
{
    static const dlock_options impatient = {.expiry_ms = 60000, .wait_ms = 3000};
    static const dlock_options polls = {.expiry_ms = 60000, .wait_ms = 3000, .no_queue = true};
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    int asks;
    crowd_finish(crowd, crowd_acquire(crowd, 0, "k", &(dlock_options){.expiry_ms = 60000}));
    world->addresses[0].now_errno = ECONNREFUSED;
    crowd_finish(crowd, crowd_acquire(crowd, 0, "k", &impatient));
    assert_in_range(crowd->factories[0]->node.inbox.failures, 5, 100);
    asks = world_seen(world, DLOCKI_COMMAND_ASK);
    crowd_finish(crowd, crowd_acquire(crowd, 0, "k", &polls));
    assert_in_range(world_seen(world, DLOCKI_COMMAND_ASK) - asks, 3000 / (250 + 2 * LATENCY),
                    3000 / 50);
    ghost_release(world);
    ghost_release_key(world, "j");
    crowd_close(crowd);
}

/* So that timers, and the other connection, have their turn. */
TEST(endless_messages_are_read_in_portions)
{
    static char hearsay[129];
    char payload[76];
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    struct call *call = crowd_acquire(crowd, 0, "k", &waits);
    struct fake_socket *inbox = world->sockets;
    int receives;
    crowd_run(crowd, 500);
    assert_int_equal(world_inbox_count(world), 1);
    while (!inbox->inbox) {
        inbox++;
    }
    memset(payload, 'x', sizeof payload - 1);
    payload[sizeof payload - 1] = 0;
    (void)snprintf(hearsay, sizeof hearsay,
                   "*3\r\n$7\r\nmessage\r\n$22\r\ndlock:%s\r\n$75\r\n%s\r\n",
                   crowd->factories[0]->id, payload);
    assert_int_equal(strlen(hearsay), 128);   /* which divides what is read at once */
    inbox->flood = hearsay;
    receives = world->receives;
    dlock_process(crowd->factories[0]);
    assert_int_equal(world->receives - receives, DLOCKI_READS_MAX);
    assert_true(crowd->factories[0]->node.inbox.reader->len <= DLOCKI_REPLY_MAX);
    inbox->flood = NULL;
    assert_int_equal(world_inbox_count(world), 1);
    is_served_and_closed(crowd, call);
}

/* A lock that is renewed needs an inbox, but not any more when it is about to be given back. */
TEST(closing_makes_no_inbox)
{
    static const dlock_options renewed = {.expiry_ms = 60000, .auto_renew = true};
    struct crowd *crowd = crowd_begin(1, LATENCY);
    struct world *world = crowd->world;
    int64_t began;
    int connects;
    world_fault(world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SUBSCRIBE)->times = 0;
    crowd_take(crowd, 0, "k", &renewed);
    crowd_run(crowd, 400);
    assert_true(world_seen(world, DLOCKI_COMMAND_SUBSCRIBE) >= 2);
    while (crowd->factories[0]->node.inbox.state != DLOCKI_LINK_DOWN) {
        crowd_run(crowd, 1);
    }
    connects = world->connects;
    began = world->now;
    world->latency_ms = 300;
    dlock_close(crowd->factories[0]);
    assert_true(world->now - began >= 600);
    assert_int_equal(world->connects, connects);
    assert_string_equal(world_holder(world, "k"), "");
    assert_int_equal(world->open_sockets, 0);
}

/* Everybody may publish, and a later version may have more to say. */
TEST(hearsay_neither_gives_nor_takes)
{
    static const char *const forms[] = {
        "%s",
        "x %s",
        "b %s ",
        "b %s 1",
        "g %s",
        "g %s rubbish",
        "g %s 1",
        "bb%s",
        "b\t%s",
        "%s %s",
        "",
        "g",
        "b ",
        "\xff %s",
        "b dl1-zzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzz",
        "b dl1-0123456789",
        "g %s 1 1 1",
        "B %s",
    };
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    struct call *held = crowd_take(crowd, 0, "held", &waits);
    struct call *call = crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, 500);
    for (size_t i = 0; i < 2 * (sizeof forms / sizeof *forms); i++) {
        const struct call *whom = i % 2 == 0 ? held : call;
        char owner[DLOCKI_OWNER_LENGTH + 1] = "";
        char payload[128];
        size_t at = 0;
        memcpy(owner, record_of(&whom->lock)->_owner, DLOCKI_OWNER_LENGTH);
        for (const char *c = forms[i / 2]; *c != 0; c++) {
            bool is_owner = c[0] == '%';
            at += (size_t)snprintf(payload + at, sizeof payload - at, is_owner ? "%s" : "%.1s",
                                   is_owner ? owner : c);
            c += is_owner;
        }
        payload[at] = 0;
        world_forge(world, crowd->factories[0], payload);
        crowd_run(crowd, 10);
        assert_true(dlock_is_acquired(&held->lock));
        assert_int_equal(call->told, 0);
    }
    assert_int_equal(world_inbox_count(world), 1);
    assert_int_equal(crowd->factories[0]->stats.lost, 0);
    crowd_release(held);
    crowd_run(crowd, 2 * LATENCY);
    assert_yes(held->answer, &held->lock);
    is_served_and_closed(crowd, call);
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
