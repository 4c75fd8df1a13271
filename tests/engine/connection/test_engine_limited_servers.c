/* Servers that offer less than a plain Redis: no notifications, or a proxy in front of them. */
#include "tests/engine/quorum/quorum.h"

#define OPEN (&(dlock_options){.expiry_ms = LEASE, .fail_open = true})

static struct {
    int count;
    dlock_error last;
} mute;

static void note_mute(const dlock_event *event, void *user)
{
    (void)user;
    if (event->kind == DLOCK_EVENT_MUTE && event->code != DLOCK_OK) {
        mute.count++;
        mute.last.code = event->code;
        (void)snprintf(mute.last.text, sizeof mute.last.text, "%s", event->text);
    }
}

static struct world *begin_with(const dlock_config *config)
{
    memset(&mute, 0, sizeof mute);
    crowd_begin(0, LATENCY);
    join(NULL, config);
    return &the_world;
}

static struct world *begin(void)
{
    static const dlock_config config = {.on_event = note_mute, .client_name = "me"};
    return begin_with(&config);
}

static void always(int command, const char *reply)
{
    world_answer(&the_world, command, reply)->times = 0;
}

/* Waits for a lock that is released after `span`. */
static void assert_served_by_polling(int64_t span)
{
    ghost_hold(&the_world, "k", AGES);
    struct call *call = ask_for(0, PATIENT);
    run(span);
    assert_int_equal(call->told, 0);
    ghost_release(&the_world);
    assert_succeeds(PAUSE, call);
    crowd_release(call);
    run(SETTLE);
}

static void assert_polls_and_says(const char *text)
{
    for (int i = 0; i < 20; i++) {
        assert_served_by_polling(i == 0 ? 8000 : 3000 + 97 * i);
    }
    assert_int_equal(mute.count, 1);
    assert_int_equal(mute.last.code, DLOCK_REFUSED);
    assert_mentions(mute.last.text, text);
    assert_in_range(seen_count(DLOCKI_COMMAND_SUBSCRIBE), 3, 12);
    scene_end();
}

/* ------------------------------------------------------------------------------- notifications */

/* A new inbox subscribes while the first ask is under way, so that ask's reply leads straight to a
 * second one. The wait ends before the second reply. */
TEST(fail_open_does_not_apply_just_after_a_refusal)
{
    begin();
    crowd_take(&the_crowd, 0, "other", RENEWED);
    ghost_hold(&the_world, "k", AGES);
    run(2000);
    works_again(the_crowd.factories[0], "free");   /* an idle connection would get less time */

    reply_late(ASK, 15);
    struct call *call = ask_for(0, &(dlock_options){.wait_ms = 30, .fail_open = true});
    (void)seen_next(ASK);
    world_cut_inbox(&the_world);
    reply_late(ASK, 100);

    assert_fails(100, call, DLOCK_TIMEOUT);
    run(200);
    scene_end();
}

TEST(a_user_without_channels_polls)
{
    world_switches(begin())->no_channels = true;
    assert_polls_and_says("allow +subscribe &dlock:*");
}

TEST(a_proxy_that_refuses_subscribe_is_polled)
{
    static const char *const replies[] = {"-unsupported command 'subscribe'\r\n", SAYS_UNKNOWN,
                                          "-ERR unknown command 'SUBSCRIBE'\r\n", "+OK\r\n"};
    for (size_t i = 0; i < COUNT(replies); i++) {
        begin();
        always(DLOCKI_COMMAND_SUBSCRIBE, replies[i]);
        assert_polls_and_says("does not accept SUBSCRIBE");
    }
}

TEST(a_proxy_that_hangs_up_on_subscribe_or_ignores_it_is_polled)
{
    for (int deaf = 0; deaf < 2; deaf++) {
        world_fault(begin(), deaf ? FAULT_DEAF : FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SUBSCRIBE)
            ->times = 0;
        assert_polls_and_says("does not accept SUBSCRIBE");
    }
}

TEST(two_broken_connections_prove_nothing)
{
    ghost_hold(begin(), "k", AGES);
    world_fault(&the_world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SUBSCRIBE)->times = 2;
    struct call *call = ask_for(0, PATIENT);
    run(3000);
    assert_int_equal(world_ticket_count(&the_world), 1);
    world_cut_inbox(&the_world);
    world_fault(&the_world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SUBSCRIBE)->times = 2;
    run(3000);
    assert_int_equal(mute.count, 0);
    ghost_release(&the_world);
    assert_succeeds(SETTLE, call);
    scene_end();
}

/* Such a server turns every command away, and the waiter must queue again soon after that ends. */
TEST(a_server_that_is_not_ready_is_not_taken_for_one_without_notifications)
{
    static const char *const replies[] = {"-LOADING data\r\n", "-BUSY script\r\n",
                                          "-MASTERDOWN link\r\n"};
    for (size_t i = 0; i < COUNT(replies); i++) {
        ghost_hold(begin(), "k", AGES);
        world_answer(&the_world, DLOCKI_COMMAND_SUBSCRIBE, replies[i])->times = 7;
        ask_for(0, PATIENT);

        run(7 * DLOCKI_PAUSE_MAX_MS);
        assert_int_equal(world_ticket_count(&the_world), 1);
        assert_int_equal(mute.count, 0);
        ghost_release(&the_world);
        run(SETTLE);
        scene_end();
    }
}

/* A proxy without a server accepts every connection, and closes it. */
TEST(an_outage_is_not_taken_for_missing_notifications)
{
    ghost_hold(begin(), "k", AGES);
    struct call *call = ask_for(0, PATIENT);
    run(SETTLE);
    world_fault(&the_world, FAULT_CLOSE_BEFORE, ANY_COMMAND)->times = 0;
    world_cut(&the_world, ANY_SIDE, NULL);
    run(60000);
    the_world.fault_count = 0;
    run(CHECK);
    assert_int_equal(mute.count, 0);
    ghost_release(&the_world);
    assert_succeeds(SETTLE, call);
    scene_end();
}

/* The inbox fails several times before the first ask has timed out. */
TEST(nor_is_a_server_that_leaves_every_ask_without_a_reply)
{
    ghost_hold(begin(), "k", AGES);
    struct call *call = ask_for(0, PATIENT);
    run(SETTLE);
    world_fault(&the_world, FAULT_DEAF, ASK)->times = 0;
    world_fault(&the_world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SUBSCRIBE)->times = 0;
    world_cut(&the_world, ANY_SIDE, NULL);
    run(60000);
    assert_int_equal(mute.count, 0);
    the_world.fault_count = 0;
    ghost_release(&the_world);
    assert_succeeds(3 * CHECK, call);
    scene_end();
}

/* The command connection stays up, so the inbox has time to fail often, whatever its pauses are. */
TEST(nor_is_a_server_that_fell_silent_before_the_inbox_broke)
{
    static const dlock_config patient = {.on_event = note_mute, .command_timeout_ms = 60000};
    ghost_hold(begin_with(&patient), "k", AGES);
    ask_for(0, PATIENT);
    run(SETTLE);
    world_fault(&the_world, FAULT_DEAF, ASK)->times = 0;
    run(2 * CHECK);

    int subscriptions = seen_count(DLOCKI_COMMAND_SUBSCRIBE);
    world_fault(&the_world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SUBSCRIBE)->times = 0;
    world_cut_inbox(&the_world);
    run(5000);   /* the ask times out later, with its lease */
    assert_true(seen_count(DLOCKI_COMMAND_SUBSCRIBE) > subscriptions + DLOCKI_REBUFFS);
    assert_int_equal(mute.count, 0);
    the_world.fault_count = 0;
    scene_end();
}

TEST(a_right_that_is_granted_later_is_used_and_its_loss_reported_again)
{
    struct model_switches *server = world_switches(begin());
    server->no_channels = true;
    ghost_hold(&the_world, "k", AGES);
    struct call *call = ask_for(0, PATIENT);
    run(100000);
    assert_int_equal(world_ticket_count(&the_world), 0);
    server->no_channels = false;
    run(DLOCKI_REASK_MAX_MS + SETTLE);
    assert_int_equal(world_ticket_count(&the_world), 1);
    server->no_channels = true;
    world_cut_inbox(&the_world);
    run(1000);
    assert_int_equal(mute.count, 2);
    ghost_release(&the_world);
    assert_succeeds(PAUSE, call);
    scene_end();
}

/* After a failover the same address may lead to a server that allows more. */
TEST(a_new_command_connection_gives_the_inbox_a_new_chance)
{
    struct model_switches *server = world_switches(begin());
    server->no_channels = true;
    ghost_hold(&the_world, "k", AGES);
    struct call *call = ask_for(0, PATIENT);
    run(100000);
    (void)seen_next(DLOCKI_COMMAND_SUBSCRIBE);
    run(SETTLE);
    server->no_channels = false;
    world_cut_commands(&the_world);
    run(CHECK);
    assert_int_equal(world_ticket_count(&the_world), 1);
    ghost_release(&the_world);
    assert_succeeds(SETTLE, call);
    scene_end();
}

/* Only the reply to SUBSCRIBE is forged, so no script sees a subscriber. */
TEST(a_subscriber_that_scripts_do_not_see_polls)
{
    static char reply[96];
    begin();
    works_again(the_crowd.factories[0], "k");   /* the first call gives the factory its id */
    (void)snprintf(reply, sizeof reply, "*3\r\n$9\r\nsubscribe\r\n$22\r\ndlock:%s\r\n:1\r\n",
                   the_crowd.factories[0]->id);
    always(DLOCKI_COMMAND_SUBSCRIBE, reply);
    world_answer(&the_world, DLOCKI_COMMAND_PING, "*2\r\n$4\r\npong\r\n$0\r\n\r\n")->times = 0;
    the_world.faults[the_world.fault_count - 1].side = ON_INBOX;
    assert_polls_and_says("hides subscribers");
}

/* -------------------------------------------------------------------------------------- proxies */

TEST(a_proxy_without_its_server_is_an_outage)
{
    static const char *const replies[] = {"-ERR Connection refused\r\n", "-no upstream host\r\n"};
    for (size_t i = 0; i < COUNT(replies); i++) {
        begin();
        always(ASK, replies[i]);
        struct call *call = ask_for(0, ONCE);
        assert_fails(SETTLE, call, DLOCK_UNREACHABLE);
        assert_mentions(dlock_why(&call->lock)->text, "is a proxy that cannot reach its server");
        assert_true(dlock_is_degraded(&holder_in(0, OPEN)->lock));
        assert_int_equal(seen_count(RELEASE), 0);
        scene_end();
    }
}

TEST(an_ask_whose_reply_the_proxy_has_lost_is_undone)
{
    static const char *const replies[] = {"-ERR Connection timed out\r\n", "-upstream failure\r\n",
                                          "-ERR Connection reset by peer\r\n"};
    for (size_t i = 0; i < COUNT(replies); i++) {
        world_fault(begin(), FAULT_ANSWER_AFTER, ASK)->text = replies[i];
        assert_true(dlock_is_degraded(&holder_in(0, OPEN)->lock));
        assert_int_equal(seen_count(RELEASE), 1);
        assert_string_equal(world_holder(&the_world, "k"), "");
        scene_end();
    }
}

/* The server may run it after the extend, and so shorten the lease. */
TEST(a_delayed_release_that_the_proxy_has_lost_limits_later_extends)
{
    begin();
    struct call *call = holder_in(0, ONCE);
    world_answer(&the_world, EXTEND, "-ERR Connection timed out\r\n");
    assert_no(dlock_release_after(&call->lock, 2000), &call->lock, DLOCK_UNREACHABLE);
    assert_yes(dlock_extend(&call->lock, LEASE), &call->lock);
    assert_in_range(dlock_remaining_ms(&call->lock), 1, 2000);
    assert_yes(dlock_release(&call->lock), &call->lock);
    scene_end();
}

TEST(an_unknown_error_or_a_used_up_quota_is_no_outage)
{
    begin();
    world_answer(&the_world, ASK, SAYS_UNKNOWN);
    struct call *call = ask_for(0, OPEN);
    assert_fails(SETTLE, call, DLOCK_UNREACHABLE);
    world_answer(&the_world, ASK, "-ERR max requests limit exceeded. Limit: 5, Usage: 5.\r\n");
    call = ask_for(0, OPEN);
    assert_fails(SETTLE, call, DLOCK_REFUSED);
    assert_mentions(dlock_why(&call->lock)->text, "quota");
    scene_end();
}

TEST(a_lock_needs_no_client_name)
{
    static const char *const replies[] = {"-unsupported command 'client'\r\n",
                                          "-NOPERM no permissions to run 'client|setname'\r\n"};
    for (size_t i = 0; i < COUNT(replies); i++) {
        begin();
        always(DLOCKI_COMMAND_SETNAME, replies[i]);
        assert_false(dlock_is_degraded(&holder_in(0, OPEN)->lock));
        scene_end();
    }
    world_fault(begin(), FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SETNAME)->times = 0;
    struct call *call = ask_for(0, OPEN);
    assert_succeeds(PAUSE, call);
    assert_false(dlock_is_degraded(&call->lock));
    scene_end();
}

TEST(a_web_server_is_called_that)
{
    static const char *const replies[] = {"HTTP/1.1 400 Bad Request\r\n\r\n", "<html>\r\n",
                                          "<!DOCTYPE HTML>\n"};
    for (size_t i = 0; i < COUNT(replies); i++) {
        begin();
        always(ANY_COMMAND, replies[i]);
        struct call *call = ask_for(0, OPEN);
        assert_fails(SETTLE, call, DLOCK_PROTOCOL);
        assert_mentions(dlock_why(&call->lock)->text, "is a web server");
        scene_end();
    }
}

static void begin_at(const char *url)
{
    crowd_begin(0, LATENCY);
    join(url, NULL);
}

static void assert_never_fails_open(const char *text)
{
    for (int i = 0; i < 12; i++) {
        struct call *call = ask_for(0, WITH(.fail_open = true, .wait_ms = i % 3 * 700));
        assert_false(within(BOUND, call));
        assert_int_equal(call->told, 1);
        assert_mentions(dlock_why(&call->lock)->text, text);
    }
    the_world.fault_count = 0;
    run(RECONNECT);
    scene_end();
}

TEST(what_answers_wrongly_is_no_outage_in_any_set_up)
{
    static const char *const urls[] = {"redis://model", "redis+cluster://model",
                                       "redis+sentinel://model:6379/m"};
    for (size_t i = 0; i < COUNT(urls); i++) {
        begin_at(urls[i]);
        always(ANY_COMMAND, "HTTP/1.1 400 Bad Request\r\n\r\n");
        assert_never_fails_open("is a web server");
        begin_at(urls[i]);
        struct fault *fault = world_fault(&the_world, FAULT_ANSWER_LAST, ANY_COMMAND);
        fault->text = "-ERR account suspended\r\n";
        fault->times = 0;
        assert_never_fails_open("unknown error");
    }
}

TEST(a_proxy_that_hangs_up_on_the_handshake_is_no_outage)
{
    static const struct {
        const char *url;
        int command;
    } cases[] = {{"redis://model/1", DLOCKI_COMMAND_SELECT},
                 {"redis://me:pw@model", DLOCKI_COMMAND_AUTH},
                 {"redis+cluster://model", REQUEST_SLOTS}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        begin_at(cases[i].url);
        world_fault(&the_world, FAULT_CLOSE_BEFORE, cases[i].command)->times = 0;
        assert_never_fails_open("answers PING, but hangs up");
    }
}

TEST(a_proxy_that_hangs_up_on_everything_is_an_outage)
{
    begin_at("redis://model/1?client_name=me");
    the_world.database = 1;
    world_fault(&the_world, FAULT_CLOSE_BEFORE, ANY_COMMAND)->times = 0;
    struct call *call = ask_for(0, OPEN);
    assert_succeeds(PAUSE, call);
    assert_true(dlock_is_degraded(&call->lock));
    crowd_release(call);
    the_world.fault_count = 0;
    run(2 * RECONNECT);
    assert_false(dlock_is_degraded(&holder_in(0, OPEN)->lock));
    assert_int_equal(seen_last(ASK)->database, 1);
    assert_int_equal(seen_count(DLOCKI_COMMAND_SETNAME), 1);
    scene_end();
}

static const char *identify(char *host, size_t size)
{
    (void)snprintf(host, size, "web 1");
    return "job";
}

static dlock_factory *begin_with_own_name(const dlock_config *config)
{
    static dlocki_kernel named;
    named = fake_kernel;
    named.identify = identify;
    return crowd_join(crowd_begin(0, LATENCY), &named, config);
}

/* One name for each connection, and none after a proxy has hung up on it. No call fails for it. */
TEST(the_factorys_own_name_comes_after_its_first_lock)
{
    for (int proxy = 0; proxy <= 2; proxy++) {
        dlock_factory *factory = begin_with_own_name(NULL);
        assert_true(factory != NULL && strstr(factory->own_name, ":web_1:") != NULL);
        if (proxy == 1) {
            world_fault(&the_world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SETNAME)->times = 0;
        } else if (proxy == 2) {
            always(DLOCKI_COMMAND_SETNAME, "-ERR syntax error\r\n");
        }
        for (int i = 0; i < 3; i++) {
            assert_in_range(pair_ms(factory, "k"), 0, SETTLE);
        }
        assert_int_equal(the_world.log[0].kind, ASK);
        assert_int_equal(seen_count(DLOCKI_COMMAND_SETNAME), 1);
        scene_end();
    }
}

/* The first reply lies unread, so the name is sent on a connection that has ended long ago. */
TEST(the_end_of_an_idle_connection_is_not_blamed_on_the_name)
{
    dlock_factory *factory = begin_with_own_name(NULL);
    dlock_lock lock = DLOCK_INIT;
    reply_late(ASK, 500);
    assert_false(dlock_acquire(factory, &lock, "k", &(dlock_options){.wait_ms = 300}));
    world_sleep(&the_world, 5000);
    world_fault(&the_world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SETNAME);

    (void)pair_ms(factory, "k");
    assert_int_equal(seen_count(DLOCKI_COMMAND_SETNAME), 2);
    scene_end();
}

/* Its connections look idle, because each reply takes over a second. */
TEST(a_slow_proxy_hangs_up_on_the_name_only_twice)
{
    dlock_factory *factory = begin_with_own_name(&(dlock_config){.command_timeout_ms = 9000});
    the_world.latency_ms = 600;
    world_fault(&the_world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SETNAME)->times = 0;

    for (int i = 0; i < 4; i++) {
        (void)pair_ms(factory, "k");
    }
    assert_int_equal(seen_count(DLOCKI_COMMAND_SETNAME), 2);
    scene_end();
}

TEST(a_full_server_is_named_as_the_reason_for_polling)
{
    begin();
    always(DLOCKI_COMMAND_SUBSCRIBE, "-ERR max number of clients reached\r\n");
    assert_polls_and_says("has reached its client limit");
}

TEST(a_server_without_lua_gets_plain_commands)
{
    struct model_switches *server = world_switches(begin());
    server->has_set_ifeq = server->has_delifeq = true;
    always(ASK, "-ERR Could not find scripting engine 'lua'\r\n");
    (void)holder_in(0, WITH(.no_fence = true));
    assert_int_equal(seen_count(DLOCKI_COMMAND_SET), 1);
    scene_end();
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
