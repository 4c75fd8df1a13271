/* With TLS, a server runs the asks of an old socket one by one. No undo may overtake them. */
#include "tests/engine/calls.h"
#include "tests/harness/scripted/fake_tls.h"

enum { PING = DLOCKI_COMMAND_PING };

static int64_t reset_at;

static void abort_and_note(void *world, int fd)
{
    reset_at = the_world.now;
    fake_abort(world, fd);
}

static dlock_factory *socket_falls_silent(const char *url)
{
    crowd_begin(0, LATENCY);
    dlock_factory *factory = with_fake_tls(join(url, NULL));
    the_tls.kernel.abort = abort_and_note;
    works_again(factory, "other");
    run(SETTLE);
    proxy_swallows(0);
    return factory;
}

static dlock_factory *asks_time_out(const char *url, int count)
{
    dlock_factory *factory = socket_falls_silent(url);
    struct call *last = NULL;
    for (int i = 0; i < count; i++) {
        last = ask_for(0, ONCE);
    }
    assert_fails(BOUND, last, DLOCK_UNREACHABLE);
    the_tls.handshakes = 0;
    return factory;
}

/* The next call succeeds, and its undos wait for the reply to a PING that follows the reset. */
static void assert_ping_between_reset_and_undos(dlock_factory *factory)
{
    run(LATENCY);
    int releases = seen_count(RELEASE);
    works_again(factory, "k");

    assert_int_equal(the_world.aborts, 1);
    assert_true(seen_last(PING)->at >= reset_at + LATENCY);
    assert_true(world_nth(&the_world, RELEASE, releases)->at >= seen_last(PING)->at + 2 * LATENCY);
    assert_int_equal(the_tls.handshakes, 1);
}

TEST(a_backlog_is_reset_and_then_pinged_before_its_undos)
{
    assert_ping_between_reset_and_undos(asks_time_out(NULL, 3));
    scene_end();
}

/* Three attempts time out, and the link dials an address that gives this reply to INFO. */
static void other_address_answers(const char *info)
{
    socket_falls_silent(NULL);
    the_world.address_count = 3;
    the_world.addresses[0].name = "elsewhere";
    world_fault(&the_world, FAULT_ANSWER, DLOCKI_COMMAND_ROLE)->text = info;
    for (int i = 0; i < 3; i++) {
        ask_for(0, ONCE);
    }
    run(2 * BOUND);
    assert_int_equal(the_world.aborts, 1);
}

TEST(a_master_at_another_address_may_be_the_same_server)
{
    other_address_answers("$11\r\nrole:master\r\n");
    assert_true(seen_last(PING)->at > reset_at);
    scene_end();
}

TEST(a_replica_leaves_a_backlog_to_the_next_connection)
{
    other_address_answers("$10\r\nrole:slave\r\n");
    assert_int_equal(the_tls.handshakes, 3);
    assert_true(seen_last(PING)->at > reset_at);
    scene_end();
}

TEST(a_server_of_unknown_role_must_first_reply_to_an_undo)
{
    other_address_answers(SAYS_UNKNOWN);
    assert_true(seen_last(PING)->at < reset_at);
    scene_end();
}

TEST(a_lone_ask_costs_no_further_round_trip)
{
    dlock_factory *factory = asks_time_out(NULL, 1);
    int pings = seen_count(PING);
    works_again(factory, "k");

    assert_int_equal(seen_count(PING) - pings, 2);   /* one of them is the handshake */
    scene_end();
}

/* A proxy that ends TLS completes a handshake while its server still stalls. */
TEST(a_backlog_keeps_its_undos_until_the_new_socket_answers)
{
    asks_time_out(NULL, 3);
    struct fault *stall = world_fault(&the_world, FAULT_STOP, PING);
    stall->skip = 1;
    stall->delay_ms = 3 * BOUND;
    struct call *call = ask_for(0, ONCE);
    assert_fails(BOUND, call, DLOCK_UNREACHABLE);

    assert_int_equal(the_tls.handshakes, 1);
    assert_int_equal(the_world.aborts, 0);
    run(4 * BOUND);
    scene_end();
}

TEST(a_refused_login_is_reported_and_resets_no_backlog)
{
    dlock_factory *factory = asks_time_out("redis://model/3", 3);
    struct fault *refusal = world_fault(&the_world, FAULT_ANSWER, ANY_COMMAND);
    refusal->text = "-NOAUTH Authentication required.\r\n";
    refusal->times = 0;
    dlock_lock lock = DLOCK_INIT;
    assert_no(dlock_acquire(factory, &lock, "k", ONCE), &lock, DLOCK_REFUSED);
    assert_int_equal(the_world.aborts, 0);

    the_world.fault_count = 0;
    scene_end();
}

/* Such a set-up accepts its server while the first PING is still under way. */
TEST(a_checked_server_gets_its_undos_after_the_second_ping_too)
{
    assert_ping_between_reset_and_undos(asks_time_out("redis+cluster://model", 3));
    scene_end();
}

int main(void)
{
    watchdog(60);
    return run_suite();
}
