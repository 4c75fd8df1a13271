/* One address leads new TLS connections to the master, which hangs, is replaced, and wakes. */
#include "tests/harness/scripted/several.h"
#include "tests/engine/calls.h"
#include "tests/harness/scripted/fake_tls.h"

enum { OLD, NEW };
enum { STALL = 3000, LONG_STALL = 12000, LONG_LEASE = 30000 };

/* What the old master says about its replicas when it wakes. */
enum report { NEVER_HAD_ONE, LOST_ALL, HAS_ONE, DENIES_INFO, HANGS_UP, REPORTS };

static int master;

static int connect_to_master(void *world, const dlocki_address *address)
{
    dlocki_address routed = *address;
    ((struct sockaddr_in *)&routed.at)->sin_port = htons((uint16_t)(master + 1));
    return fake_connect(world, &routed);
}

static dlock_factory *service_begin_at(const char *url, enum report report)
{
    crowd_begin(0, LATENCY);
    several_begin(2);
    the_crowd.meddled = true;   /* its judge knows only one server */
    dlock_factory *factory = with_fake_tls(join(url, NULL));
    the_tls.kernel.connect = connect_to_master;
    master = OLD;

    struct model_switches *old = world_switches(on(OLD));
    old->had_replicas = report != NEVER_HAD_ONE;
    old->replicas = report == HAS_ONE;
    old->no_info = report == DENIES_INFO;
    factory->node.link.info_unsafe = report == HANGS_UP;
    return factory;
}

static dlock_factory *service_begin(enum report report)
{
    return service_begin_at("redis://s0", report);
}

static void service_end(void)
{
    world_close(&the_world, the_crowd.factories[0]);
}

/* Another client holds the lock on the new master. */
static void fail_over(void)
{
    master = NEW;
    ghost_hold(on(NEW), "k", AGES);
}

static void hang(int64_t span)
{
    several_stop(OLD);
    run(span);
}

/* The old master answers, and hangs again as soon as it gets a new connection. False: none came. */
static bool wakes_until_redial(void)
{
    int before = the_world.connects;
    several_continue(OLD);
    for (int ms = 0; ms < STALL && the_world.connects == before; ms++) {
        run(1);
    }
    several_stop(OLD);
    return the_world.connects > before;
}

static void assert_waits_at_new_master(const struct call *call)
{
    int asks = several_seen(NEW, ASK);
    several_continue(OLD);
    assert_false(within(STALL, call));
    assert_true(several_seen(NEW, ASK) > asks);
}

#define POLLS (&(dlock_options){.expiry_ms = LEASE, .wait_ms = DLOCK_FOREVER, .no_queue = true})

TEST(no_lock_is_acquired_on_a_replaced_master)
{
    for (enum report report = 0; report < REPORTS; report++) {
        for (int was_connected = 0; was_connected < 2; was_connected++) {
            dlock_factory *factory = service_begin(report);
            if (was_connected) {
                works_again(factory, "other");
            }

            several_stop(OLD);
            struct call *call = ask_for(0, POLLS);
            run(report == NEVER_HAD_ONE ? LONG_STALL : STALL);
            fail_over();
            assert_waits_at_new_master(call);
            service_end();
        }
    }
}

TEST(no_lock_is_renewed_on_a_replaced_master)
{
    for (enum report report = LOST_ALL; report < REPORTS; report++) {
        service_begin(report);
        const dlock_options renewed = {.expiry_ms = LONG_LEASE, .auto_renew = true};
        struct call *holder = holder_in(0, &renewed);
        run(SETTLE);
        hang(LONG_LEASE / 4 + STALL);
        fail_over();

        several_continue(OLD);
        run(STALL);
        assert_int_equal(holder->lost, 1);
        service_end();
    }
}

TEST(a_restart_does_not_excuse_a_long_hang)
{
    works_again(service_begin(NEVER_HAD_ONE), "other");
    several_cut(OLD, ON_COMMANDS);
    struct call *call = ask_for(0, POLLS);
    hang(LONG_STALL);

    fail_over();
    assert_waits_at_new_master(call);
    service_end();
}

TEST(a_late_reply_does_not_excuse_a_long_hang)
{
    works_again(service_begin(NEVER_HAD_ONE), "other");
    several_fault(OLD, FAULT_DELAY, DLOCKI_COMMAND_ROLE)->delay_ms = LONG_STALL;
    several_stop(OLD);
    struct call *call = ask_for(0, POLLS);
    run(STALL);
    several_continue(OLD);
    run(LONG_STALL - STALL / 2);

    fail_over();
    assert_waits_at_new_master(call);
    service_end();
}

/* The waiter finds the lock free on the new master, so no refusal checks its inbox. */
TEST(a_holder_hears_of_a_break_on_the_new_master)
{
    service_begin(HAS_ONE);
    ghost_hold(on(OLD), "k", AGES);
    const dlock_options standby = {
        .expiry_ms = LONG_LEASE, .wait_ms = DLOCK_FOREVER, .auto_renew = true};
    struct call *call = ask_for(0, &standby);
    run(2 * SETTLE);
    hang(2 * STALL);

    master = NEW;
    several_continue(OLD);
    assert_succeeds(STALL, call);
    run(STALL);

    assert_true(dlock_break(join("redis://s1", NULL), "k", 0, NULL));
    run(2 * SETTLE);
    assert_int_equal(call->lost, 1);
    dlock_close(the_crowd.factories[1]);
    service_end();
}

TEST(a_stall_costs_one_handshake_unless_there_was_no_replica)
{
    for (enum report report = 0; report < REPORTS; report++) {
        works_again(service_begin(report), "other");
        several_stop(OLD);
        struct call *call = ask_for(0, POLLS);
        run(STALL);

        several_continue(OLD);
        assert_succeeds(STALL, call);
        assert_int_equal(the_tls.handshakes, report == NEVER_HAD_ONE ? 1 : 2);
        service_end();
    }
}

TEST(a_redial_that_is_slow_is_not_repeated)
{
    service_begin(HAS_ONE);
    struct call *call = ask_for(0, POLLS);
    hang(STALL);
    assert_true(wakes_until_redial());
    hang(STALL);

    assert_false(wakes_until_redial());
    assert_true(dlock_is_acquired(&call->lock));
    service_end();
}

TEST(a_second_hang_causes_a_redial_if_it_is_long_or_a_replica_has_left)
{
    for (int has_left = 0; has_left < 2; has_left++) {
        service_begin(has_left ? HAS_ONE : DENIES_INFO);
        struct call *call = ask_for(0, POLLS);
        hang(STALL);
        assert_true(wakes_until_redial());

        hang(has_left ? STALL : 2 * STALL);
        fail_over();
        world_switches(on(OLD))->replicas = 0;
        assert_waits_at_new_master(call);
        service_end();
    }
}

TEST(a_redial_that_works_at_once_ends_the_outage)
{
    dlock_factory *factory = service_begin(DENIES_INFO);
    struct call *first = crowd_acquire(&the_crowd, 0, "first", POLLS);
    hang(STALL);
    several_continue(OLD);
    assert_succeeds(STALL, first);
    works_again(factory, "other");

    struct call *call = ask_for(0, POLLS);
    hang(STALL);
    fail_over();
    assert_waits_at_new_master(call);
    service_end();
}

TEST(a_slow_redial_that_then_works_for_three_seconds_ends_the_outage)
{
    dlock_factory *factory = service_begin(DENIES_INFO);
    crowd_acquire(&the_crowd, 0, "first", POLLS);
    hang(STALL);
    assert_true(wakes_until_redial());
    hang(STALL);
    several_continue(OLD);
    for (int i = 0; i < 10; i++) {
        run(500);
        works_again(factory, "other");
    }

    struct call *call = ask_for(0, POLLS);
    hang(STALL);
    fail_over();
    assert_waits_at_new_master(call);
    service_end();
}

/* It wakes as a replica, and is a master again before the pause between two dials is over. */
TEST(no_lock_is_acquired_on_a_master_that_wakes_as_a_replica)
{
    for (int stall_ms = STALL; stall_ms < 2 * STALL; stall_ms += 100) {
        service_begin(HAS_ONE);
        struct call *call = ask_for(0, POLLS);
        hang(stall_ms);
        fail_over();

        several_answer(OLD, DLOCKI_COMMAND_ROLE, "$10\r\nrole:slave\r\n");
        assert_waits_at_new_master(call);
        service_end();
    }
}

TEST(a_proxy_that_hangs_up_on_info_is_asked_once_in_an_outage)
{
    service_begin(NEVER_HAD_ONE);
    several_fault(OLD, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_ROLE)->times = 0;
    struct call *call = ask_for(0, POLLS);
    for (int i = 0; i <= 2; i++) {
        hang(STALL);
        assert_int_equal(wakes_until_redial(), i < 2);
    }

    assert_true(dlock_is_acquired(&call->lock));
    service_end();
}

TEST(an_outage_has_at_most_five_redials)
{
    service_begin(HAS_ONE);
    struct call *call = ask_for(0, POLLS);
    for (int i = 0; i <= 5; i++) {
        world_switches(on(OLD))->replicas = 10 - i;
        hang(STALL);
        assert_int_equal(wakes_until_redial(), i < 5);
    }

    assert_true(dlock_is_acquired(&call->lock));
    service_end();
}

TEST(a_redial_resumes_no_socket_at_another_address_of_the_balancer)
{
    service_begin(HAS_ONE);
    server_at(NEW)->name = "s0";
    struct call *call = ask_for(0, POLLS);
    hang(STALL);
    assert_int_equal(the_tls.handshakes, 2);

    fail_over();
    several_stop(NEW);   /* so the redial goes on to the second address */
    several_continue(OLD);
    assert_false(within(STALL, call));
    several_continue(NEW);
    assert_waits_at_new_master(call);
    service_end();
}

static void ticket_replicate(void)
{
    const struct model_member *ticket = world_ticket(on(OLD), "k", 1);
    char score[32];
    (void)snprintf(score, sizeof score, "%.0f", ticket->score);

    static struct model_client replication;
    struct model_reply reply = {NULL, 0, 0};
    const char *words[] = {"ZADD", "{k}:queue", score, ticket->bytes};
    size_t lengths[] = {4, strlen(words[1]), strlen(score), ticket->length};
    model_execute(on(NEW)->model, &replication, 4, words, lengths, server_now_us(&the_world),
                  &reply);
    free(reply.bytes);
}

/* The inbox has not timed out, and gets the message while the ask is on its way. By default, a new
 * connection would confirm the hand-off anyway, because it has not counted the replicas yet. */
TEST(a_hand_off_of_the_old_master_is_confirmed_at_the_new_one)
{
    service_begin_at("redis://s0?replicas=0", HAS_ONE);
    ghost_hold(on(OLD), "k", AGES);
    struct call *call = ask_for(0, PATIENT);
    run(2 * SETTLE);

    fail_over();
    ticket_replicate();
    several_cut(OLD, ON_COMMANDS);
    several_fault(NEW, FAULT_DELAY, ASK)->delay_ms = 2 * SETTLE;
    while (several_seen(NEW, ASK) == 0) {
        run(1);
    }
    run(SETTLE);
    ghost_release(on(OLD));

    assert_false(within(STALL, call));
    service_end();
}

TEST(the_servers_of_a_quorum_are_dialled_again_if_they_have_replicas)
{
    crowd_begin(0, LATENCY);
    several_begin(3);
    the_crowd.meddled = true;
    works_again(with_fake_tls(join("redis://s0 redis://s1 redis://s2", NULL)), "other");
    world_switches(on(0))->replicas = 1;

    server_stalls(STALL);
    struct call *call = ask_for(0, POLLS);
    assert_succeeds(2 * STALL, call);
    run(STALL);

    assert_int_equal(server_at(0)->connects, 2);
    assert_int_equal(server_at(1)->connects, 1);
    service_end();
}

int main(void)
{
    return run_suite();
}
