/* Connections that are costly to replace: a timeout parks them, and the next dial resumes them. */
#include "tests/engine/calls.h"
#include "tests/harness/scripted/fake_tls.h"

enum { TIMEOUT = DLOCK_DEFAULT_COMMAND_TIMEOUT_MS, STALL = 3000, LONG_LEASE = 30000 };
enum { LONG_VALID = 26998 };   /* if it is renewed */

static dlock_factory *tls_begin(const char *url)
{
    crowd_begin(0, LATENCY);
    return with_fake_tls(join(url, NULL));
}

/* A new scene with a connection that has just worked. Handshakes count from now on. */
static dlock_factory *connected(void)
{
    dlock_factory *factory = tls_begin(NULL);
    works_again(factory, "other");
    the_tls.handshakes = 0;
    return factory;
}

static struct call *renewing(int64_t lease_ms)
{
    struct call *holder =
        long_holder_in(0, &(dlock_options){.expiry_ms = lease_ms, .auto_renew = true});
    the_tls.handshakes = 0;
    return holder;
}

/* A blocking attempt, after which nothing drives the factory. */
static void attempt_fails(dlock_factory *factory)
{
    dlock_lock lock = DLOCK_INIT;
    int64_t began = the_world.now;
    assert_no(dlock_acquire(factory, &lock, "k", ONCE), &lock, DLOCK_UNREACHABLE);
    assert_in_range(the_world.now - began, 1, BOUND);
}

/* --- a slow server */

TEST(a_holder_comes_through_a_stall_without_a_handshake)
{
    connected();
    struct call *holder = renewing(LONG_LEASE);
    world_fault(&the_world, FAULT_STOP, EXTEND)->delay_ms = STALL;
    run(2 * LONG_LEASE);

    assert_true(dlock_is_acquired(&holder->lock));
    assert_int_equal(the_tls.handshakes, 0);
    break_lock();
    the_crowd.meddled = true;
    run(SETTLE);
    assert_int_equal(holder->lost, 1);   /* so the inbox works too */
    scene_end();
}

TEST(after_a_restart_a_holder_waits_for_one_handshake_at_a_time)
{
    connected();
    struct call *holder = renewing(LONG_LEASE);
    server_restarts(&the_world);
    server_stalls(19000);
    run(18000);
    assert_int_equal(the_tls.handshakes, 1);

    run(LONG_LEASE);
    assert_true(dlock_is_acquired(&holder->lock));
    assert_int_equal(the_tls.handshakes, 3);   /* with the redial after so long a silence */
    scene_end();
}

TEST(a_waiter_resumes_both_connections_and_skips_old_messages)
{
    dlock_factory *factory = connected();
    ghost_hold(&the_world, "k", AGES);
    struct call *waiter = start(PATIENT);
    world_fault(&the_world, FAULT_STOP, ASK)->delay_ms = STALL;
    run(CHECK + TIMEOUT);
    world_forge(&the_world, factory, "h k");
    run(STALL);

    ghost_release(&the_world);
    assert_succeeds(SETTLE, waiter);
    assert_int_equal(the_tls.handshakes, 1);
    scene_end();
}

TEST(the_inbox_of_a_waiter_does_not_wait_for_the_other_handshake)
{
    connected();
    ghost_hold(&the_world, "k", AGES);
    start(PATIENT);
    server_restarts(&the_world);
    server_stalls(STALL);
    run(STALL - 1);

    assert_int_equal(the_tls.handshakes, 3);
    scene_end();
}

TEST(the_next_call_finishes_a_handshake)
{
    for (int wait_ms = 0; wait_ms <= 100; wait_ms += 100) {
        dlock_factory *factory = tls_begin(NULL);
        dlock_lock lock = DLOCK_INIT;
        server_stalls(STALL);
        assert_false(dlock_acquire(factory, &lock, "k", &(dlock_options){.wait_ms = wait_ms}));
        world_sleep(&the_world, 2 * STALL);

        works_again(factory, "k");
        assert_int_equal(the_tls.handshakes, 1);
        scene_end();
    }
}

TEST(a_caller_keeps_its_connection_after_a_usual_pause)
{
    dlock_factory *factory = connected();
    world_sleep(&the_world, STALL);
    works_again(factory, "k");
    world_sleep(&the_world, STALL);
    server_stalls(STALL);
    struct call *call = ask_for(0, ONCE);
    assert_fails(BOUND, call, DLOCK_UNREACHABLE);
    assert_mentions(dlock_why(&call->lock)->text, "did not reply in time");

    run(STALL);
    works_again(factory, "k");
    assert_int_equal(the_tls.handshakes, 0);
    scene_end();
}

TEST(only_a_caller_that_pauses_waits_for_the_first_reply_after_a_handshake)
{
    for (int pauses = 0; pauses < 2; pauses++) {
        dlock_factory *factory = tls_begin(NULL);
        world_fault(&the_world, FAULT_STOP, ASK)->delay_ms = 3 * STALL;
        attempt_fails(factory);
        run(pauses ? STALL : TIMEOUT);
        attempt_fails(factory);

        assert_int_equal(the_tls.handshakes, pauses ? 1 : 2);
        run(3 * STALL);
        scene_end();
    }
}

TEST(a_server_that_has_replied_late_gets_more_time)
{
    dlock_factory *factory = connected();
    reply_late(ASK, TIMEOUT + SETTLE);
    attempt_fails(factory);
    run(PAUSE);

    server_stalls(2 * TIMEOUT);
    attempt_fails(factory);
    works_again(factory, "k");
    assert_int_equal(the_tls.handshakes, 0);

    world_sleep(&the_world, DLOCKI_PARKED_MS);
    proxy_swallows(0);
    works_again(factory, "k");
    scene_end();
}

static void attempts_fail_for(dlock_factory *factory, int64_t span)
{
    for (int64_t end = the_world.now + span; the_world.now < end - BOUND;) {
        attempt_fails(factory);
    }
}

TEST(a_late_handshake_earns_ten_seconds_for_the_first_reply)
{
    dlock_factory *factory = tls_begin(NULL);
    server_stalls(2 * TIMEOUT);
    attempt_fails(factory);
    run(TIMEOUT);

    reply_late(DLOCKI_COMMAND_ROLE, 10000);
    attempts_fail_for(factory, 10000);
    assert_int_equal(the_tls.handshakes, 1);
    scene_end();
}

/* The server hangs for a moment, and is then busy with the handshakes of other clients. */
TEST(an_old_socket_that_answers_shows_that_the_server_is_only_busy)
{
    dlock_factory *factory = connected();
    reply_late(ASK, STALL);
    attempt_fails(factory);
    struct fault *late = world_fault(&the_world, FAULT_DELAY, DLOCKI_COMMAND_PING);
    late->skip = 1;   /* the handshake */
    late->delay_ms = 9500;
    attempts_fail_for(factory, 9500);
    assert_int_equal(the_tls.handshakes, 1);

    run(STALL);
    works_again(factory, "k");
    assert_int_equal(the_tls.handshakes, 2);   /* the redial after a silence of over 10 s */
    scene_end();
}

TEST(fail_open_does_not_wait_for_a_parked_socket)
{
    connected();
    server_stalls(STALL);
    struct call *call = ask_for(0, &(dlock_options){.fail_open = true});
    assert_succeeds(TIMEOUT, call);
    assert_true(dlock_is_degraded(&call->lock));
    run(STALL);
    scene_end();
}

TEST(an_attempt_whose_steps_are_slow_only_in_sum_counts_as_late)
{
    dlock_factory *factory = tls_begin(NULL);
    the_world.latency_ms = TIMEOUT / 2 - SETTLE;
    server_restarts(&the_world);   /* a missing script costs one more round trip */
    attempt_fails(factory);

    assert_int_equal(factory->parked_count, 0);
    assert_true(factory->saw_delay);
    world_close(&the_world, factory);
}

/* --- the inbox */

#define BUSY_CALLER (&(dlock_options){.expiry_ms = LEASE, .wait_ms = 5000, .auto_renew = true})

/* Both connections work, and the link is used to a pause. */
static dlock_factory *subscribed(void)
{
    dlock_factory *factory = connected();
    for (int i = 0; i < 2; i++) {
        crowd_release(long_holder_in(0, BUSY_CALLER));
        run(STALL);
    }
    the_tls.handshakes = 0;
    return factory;
}

TEST(a_timeout_keeps_the_inbox)
{
    for (int gives_up = 0; gives_up < 2; gives_up++) {
        subscribed();
        server_stalls(2 * TIMEOUT);
        struct call *call = ask_for(0, BUSY_CALLER);
        run(TIMEOUT + SETTLE);
        if (gives_up) {
            dlock_cancel(&call->lock);
        }
        run(STALL);

        assert_true(dlock_is_acquired(gives_up ? &holder_in(0, BUSY_CALLER)->lock : &call->lock));
        run(SETTLE);
        assert_int_equal(world_inbox_count(&the_world), 1);
        assert_int_equal(the_tls.handshakes, 0);
        scene_end();
    }
}

/* The inbox awaits a late reply, or it is silent only after the other link has a new socket. */
TEST(a_dead_inbox_is_replaced_with_its_command_link)
{
    for (int pings_at_once = 0; pings_at_once < 2; pings_at_once++) {
        dlock_factory *factory = connected();
        crowd_take(&the_crowd, 0, "leader",
                   &(dlock_options){.expiry_ms = AGES, .auto_renew = true});
        the_crowd.meddled = true;
        ghost_hold(&the_world, "k", AGES);
        run(pings_at_once ? 4 * STALL : SETTLE);
        proxy_swallows(0);
        if (!pings_at_once) {
            attempt_fails(factory);
            works_again(factory, "other");
        }

        struct call *waiter = ask_for(0, PATIENT);
        run(STALL);
        ghost_release(&the_world);
        assert_succeeds(SETTLE, waiter);
        assert_int_not_equal(factory->node.subscription, 0);
        scene_end();
    }
}

TEST(an_ask_on_a_new_socket_does_not_wait_for_an_old_inbox)
{
    crowd_begin(0, LATENCY);
    several_begin(3);
    the_crowd.meddled = true;   /* its judge knows only one server */
    works_again(with_fake_tls(join("redis://s0 redis://s1 redis://s2", NULL)), "other");
    crowd_take(&the_crowd, 0, "leader", &(dlock_options){.auto_renew = true});
    run(STALL);
    proxy_swallows(0);

    struct call *call = ask_for(0, &(dlock_options){.wait_ms = 2 * TIMEOUT});
    for (int ms = 0; !dlock_is_acquired(&call->lock); ms++) {
        assert_true(ms < TIMEOUT + 2 * SETTLE);
        run(1);
    }

    /* The reply to the undo replaces the inbox too, but the ask has not waited for that. */
    assert_false(dlocki_is_up(&the_crowd.factories[0]->nodes[1]->inbox));
    run(SETTLE);
    servers_end();
}

TEST(a_message_under_the_old_subscription_is_no_protocol_error)
{
    dlock_factory *factory = connected();
    ghost_hold(&the_world, "k", AGES);
    struct call *waiter = start(PATIENT);
    struct fault *late = world_fault(&the_world, FAULT_DELAY, DLOCKI_COMMAND_PING);
    late->side = ON_INBOX;
    late->delay_ms = TIMEOUT + PAUSE;

    const dlocki_link *inbox = &factory->node.inbox;
    for (int ms = 0; !inbox->session.is_resumed || inbox->state != DLOCKI_LINK_OPEN; ms++) {
        assert_true(ms < 2 * STALL);
        run(1);
    }
    ghost_release(&the_world);

    assert_succeeds(SETTLE, waiter);
    run(STALL);
    assert_int_equal(world_inbox_count(&the_world), 1);
    assert_int_equal(the_tls.handshakes, 1);
    scene_end();
}

/* --- late replies */

TEST(a_late_grant_is_undone_and_answers_no_later_call)
{
    dlock_factory *factory = connected();
    server_stalls(STALL);
    attempt_fails(factory);
    world_sleep(&the_world, STALL);
    assert_int_equal(seen_last(ASK)->result, 1);
    assert_string_equal(world_holder(&the_world, "k"), "");

    dlock_lock lock = DLOCK_INIT;
    ghost_hold(&the_world, "k", AGES);
    assert_no(dlock_acquire(factory, &lock, "k", ONCE), &lock, DLOCK_BUSY);
    assert_int_equal(the_tls.handshakes, 0);
    scene_end();
}

TEST(a_late_grant_is_undone_although_a_break_has_barred_the_link)
{
    dlock_factory *factory = connected();
    world_sleep(&the_world, STALL);
    server_stalls(STALL);
    ask_for(0, ONCE);
    assert_false(dlock_break(factory, "other", 0, NULL));

    world_sleep(&the_world, STALL);
    assert_int_equal(seen_count(ASK), 2);
    assert_string_equal(world_holder(&the_world, "k"), "");
    scene_end();
}

TEST(a_socket_that_is_given_up_stays_open_for_its_undo)
{
    dlock_factory *factory = connected();
    server_stalls(STALL);
    attempt_fails(factory);
    attempt_fails(factory);
    assert_int_equal(the_world.open_sockets, 2);

    world_sleep(&the_world, STALL);
    works_again(factory, "k");
    assert_int_equal(the_world.open_sockets, 1);
    assert_int_equal(the_world.aborts, 1);
    scene_end();
}

TEST(a_waiter_that_leaves_in_a_stall_leaves_no_ticket_and_no_subscription)
{
    dlock_factory *factory = connected();
    dlock_lock lock = DLOCK_INIT;
    ghost_hold(&the_world, "k", AGES);
    world_at(&the_world, PAUSE, server_stops);
    assert_false(dlock_acquire(factory, &lock, "k", &(dlock_options){.wait_ms = 4500}));

    server_goes_on(&the_world);
    world_sleep(&the_world, SETTLE);
    assert_int_equal(world_ticket_count(&the_world), 0);
    assert_int_equal(world_inbox_count(&the_world), 0);
    scene_end();
}

TEST(a_parked_socket_of_no_use_costs_no_call)
{
    static const char *const replies[] = {"?\r\n", ":1\r\n:2\r\n", NULL};
    for (int i = 0; i < 6; i++) {
        dlock_factory *factory = connected();
        struct fault *late = world_fault(&the_world, FAULT_ANSWER, ASK);
        late->text = replies[i % 3] != NULL ? replies[i % 3] : ":1\r\n";
        late->delay_ms = TIMEOUT + SETTLE;
        attempt_fails(factory);
        if (replies[i % 3] == NULL) {
            world_cut_commands(&the_world);
        }

        if (i < 3) {
            world_sleep(&the_world, STALL);
        } else {
            run(2 * SETTLE);
        }
        assert_in_range(pair_ms(factory, "k"), 1, SETTLE);
        assert_int_equal(the_tls.handshakes, 1);
        scene_end();
    }
}

TEST(half_a_reply_or_half_a_command_is_not_parked)
{
    for (int is_reply = 0; is_reply < 2; is_reply++) {
        dlock_factory *factory = connected();
        struct fault *pieces = world_fault(&the_world, FAULT_PIECES, ASK);
        pieces->bytes = 3;
        pieces->delay_ms = STALL;
        the_world.send_room = is_reply ? -1 : 10;
        attempt_fails(factory);

        assert_int_equal(the_world.connects, 2);
        the_world.send_room = -1;
        scene_end();
    }
}

TEST(a_greeting_that_was_sent_in_part_is_not_parked)
{
    dlock_factory *factory = connected();
    struct call *holder = crowd_take(&the_crowd, 0, "renewed", RENEWED);
    run(SHORT_HOLD);
    the_world.send_room = 10;
    run(TIMEOUT + SETTLE);
    assert_int_equal(the_world.connects, 3);

    the_world.send_room = -1;
    assert_true(dlock_is_acquired(&holder->lock));
    world_close_clean(&the_world, factory);
}

TEST(a_login_is_repeated_only_if_its_late_reply_is_an_error)
{
    for (int fails = 0; fails < 2; fails++) {
        dlock_factory *factory = tls_begin("redis://model/3");
        struct fault *late =
            world_fault(&the_world, fails ? FAULT_ANSWER : FAULT_DELAY, DLOCKI_COMMAND_SELECT);
        late->text = SAYS_LATER;
        late->delay_ms = STALL;
        attempt_fails(factory);
        world_sleep(&the_world, STALL);

        works_again(factory, "k");
        assert_int_equal(seen_last(ASK)->database, 3);
        assert_int_equal(seen_count(DLOCKI_COMMAND_SELECT), 1 + fails);
        scene_end();
    }
}

/* --- when a new connection helps */

TEST(a_dead_path_is_replaced_at_the_first_timeout)
{
    connected();
    struct call *holder = renewing(LONG_LEASE);
    proxy_swallows(0);
    the_tls.is_dead = true;
    seen_next(EXTEND);
    run(TIMEOUT + SETTLE);

    assert_true(dlock_remaining_ms(&holder->lock) > LONG_VALID - SETTLE);
    scene_end();
}

/* Without TLS, the undo is written to the socket just before it is closed. Here that would put the
 * owner on the wire in the clear. */
TEST(a_tls_socket_that_is_not_parked_gets_no_last_undo)
{
    dlock_factory *factory = connected();
    proxy_swallows(0);
    the_tls.is_dead = true;
    struct call *call = start(ONCE);
    int sends = the_world.sends;
    the_world.down = true;   /* so no other socket is written to */

    assert_fails(TIMEOUT, call, DLOCK_UNREACHABLE);
    assert_int_equal(factory->parked_count, 0);
    assert_int_equal(the_world.sends, sends);
    the_world.down = false;
    run(BOUND);
    scene_end();
}

TEST(a_socket_that_had_worked_is_replaced_after_five_seconds)
{
    connected();
    struct call *holder = renewing(LONG_LEASE);
    proxy_swallows(0);
    seen_next(EXTEND);
    run(5000);
    assert_int_equal(the_tls.handshakes, 0);

    run(BOUND / 2);
    assert_true(dlock_remaining_ms(&holder->lock) > LONG_VALID - BOUND / 2);
    assert_int_equal(the_tls.handshakes, 2);
    scene_end();
}

static bool survives_proxy(bool has_tls, int64_t lease_ms, int64_t outage_ms)
{
    tls_begin(NULL);
    the_tls.kernel.shake = has_tls ? tls_shake : NULL;
    struct call *holder = renewing(lease_ms);
    proxy_swallows(outage_ms);
    the_world.addresses[0].delay_ms = has_tls ? 0 : DLOCKI_NEVER;   /* the same timeouts */
    run(outage_ms);
    the_world.addresses[0].delay_ms = 0;
    run(lease_ms);

    bool survives = holder->lost == 0;
    world_close(&the_world, holder->factory);
    return survives;
}

TEST(patience_costs_no_lease_that_new_connections_would_keep)
{
    static const int64_t leases[] = {4000, 6000, LONG_LEASE};
    for (int i = 0; i < 3; i++) {
        assert_true(survives_proxy(true, leases[i], leases[i] * 91 / 100 - 2000));
        for (int64_t outage_ms = 0; outage_ms < leases[i]; outage_ms += leases[i] / 40) {
            assert_true(survives_proxy(true, leases[i], outage_ms) ||
                        !survives_proxy(false, leases[i], outage_ms));
        }
    }
}

TEST(an_extend_in_the_second_half_of_a_lease_gets_a_new_socket)
{
    dlock_factory *factory = connected();
    dlock_lock lock = DLOCK_INIT;
    assert_true(dlock_acquire(factory, &lock, "k", &(dlock_options){.expiry_ms = LONG_LEASE}));
    proxy_swallows(LONG_LEASE / 2);
    while (dlock_remaining_ms(&lock) > LONG_LEASE / 2 - PAUSE - SETTLE) {
        assert_false(dlock_extend(&lock, 0));
    }

    assert_yes(dlock_extend(&lock, 0), &lock);
    scene_end();
}

TEST(an_extend_gets_new_sockets_while_the_server_may_have_the_lock)
{
    dlock_factory *factory = connected();
    dlock_lock lock = DLOCK_INIT;
    hold(factory, &lock);
    world_sleep(&the_world, LEASE / 2);
    world_fault(&the_world, FAULT_MUTE, EXTEND);
    the_tls.swallows_until = the_world.now + LEASE / 2;
    while (the_world.now < the_tls.swallows_until) {
        assert_false(dlock_extend(&lock, 0));
    }

    assert_yes(dlock_extend(&lock, 0), &lock);
    scene_end();
}

TEST(a_waiter_keeps_the_handshake_of_its_inbox)
{
    connected();
    ghost_hold(&the_world, "k", AGES);
    the_tls.swallows_until = DLOCKI_NEVER;
    start(PATIENT);
    server_stalls(15000);
    the_tls.swallows_until = 0;
    run(15000);

    assert_int_equal(the_tls.handshakes, 2);
    scene_end();
}

TEST(a_new_id_keeps_the_parked_handshake_of_an_inbox)
{
    connected();
    ghost_hold(&the_world, "k", AGES);
    the_tls.swallows_until = the_world.now + TIMEOUT;
    ask_for(0, &(dlock_options){.wait_ms = TIMEOUT});
    run(STALL);

    the_crowd.factories[0]->id_is_due = true;
    start(PATIENT);
    run(STALL);

    assert_int_equal(the_tls.handshakes, 1);
    scene_end();
}

TEST(a_proxy_that_forgets_idle_connections_costs_no_call)
{
    dlock_factory *factory = connected();
    for (int i = 0; i < 4; i++) {
        world_sleep(&the_world, STALL);
        proxy_swallows(0);
        struct call *call = ask_for(0, i % 2 == 0 ? ONCE : PATIENT);
        assert_succeeds(TIMEOUT + SETTLE, call);
        proxy_swallows(0);
        assert_yes(dlock_release(&call->lock), &call->lock);
    }

    world_sleep(&the_world, LONG_LEASE);
    works_again(factory, "k");
    world_sleep(&the_world, LONG_LEASE);
    proxy_swallows(0);
    works_again(factory, "k");
    scene_end();
}

TEST(the_call_after_a_timeout_gets_a_new_socket)
{
    const dlock_options kinds[] = {{.wait_ms = 0}, {.wait_ms = STALL}, {.retry_count = 1}};
    for (int i = 0; i < 3; i++) {
        dlock_factory *factory = connected();
        proxy_swallows(0);
        attempt_fails(factory);
        struct call *call = ask_for(0, &kinds[i]);
        assert_succeeds(SETTLE, call);
        scene_end();
    }
}

TEST(sockets_that_fail_after_they_were_resumed_count_against_the_rate_limit)
{
    connected();
    server_stops(&the_world);
    ask_for(0, ONCE);
    run(2 * TIMEOUT + PAUSE);

    the_world.connects = 0;
    for (int i = 0; i < 10; i++) {
        server_restarts(&the_world);
        run(SETTLE);
        crowd_acquire(&the_crowd, 0, "other", ONCE)->on_done = crowd_pass_on;
        run(SETTLE);
    }
    assert_int_equal(the_world.connects, DLOCKI_DIALS_MAX);
    run(STALL);
    scene_end();
}

TEST(a_close_gets_a_new_socket)
{
    for (int pause_ms = 0; pause_ms <= STALL; pause_ms += STALL) {
        dlock_factory *factory = connected();
        dlock_lock lock = DLOCK_INIT;
        hold(factory, &lock);
        proxy_swallows(TIMEOUT + SETTLE);
        assert_false(dlock_release(&lock));
        run(PAUSE);
        world_sleep(&the_world, pause_ms);
        crowd_close(&the_crowd);
    }
}

TEST(a_busy_caller_abandons_less_as_an_outage_lasts)
{
    dlock_factory *factory = connected();
    int64_t began = the_world.now;
    proxy_swallows(AGES);
    while (the_world.now - began < 120000) {
        attempt_fails(factory);
        assert_in_range(the_world.open_sockets, 0, the_world.now - began < 35000 ? 2 : 1);
    }

    static const int waits_ms[] = {TIMEOUT, 5000, 10000, 20000, 30000, 30000};
    assert_int_equal(the_tls.handshakes, 6);
    for (int i = 0; i < 6; i++) {
        int64_t waited_ms = the_world.connected_at[i + 1] - the_world.connected_at[i];
        assert_in_range(waited_ms, waits_ms[i], waits_ms[i] + BOUND);
    }
    world_close(&the_world, factory);
}

TEST(a_parked_socket_does_not_hide_another_address)
{
    for (int has_moved = 0; has_moved < 2; has_moved++) {
        connected();
        struct call *holder = renewing(LONG_LEASE);
        the_world.address_count = 2;
        the_world.addresses[0].stopped = true;
        the_world.addresses[0].name = has_moved ? "elsewhere" : NULL;
        run(LONG_LEASE / 4 + BOUND);

        assert_true(dlock_remaining_ms(&holder->lock) > LONG_LEASE * 2 / 3);
        assert_int_equal(the_world.open_sockets, 2);
        the_world.addresses[0].stopped = false;
        scene_end();
    }
}

static uint32_t moves;

static int resolve_moved(void *world, const char *host, int port, dlocki_address *found, int room)
{
    int count = fake_resolve(world, host, port, found, room);
    for (int i = 0; i < count; i++) {
        ((struct sockaddr_in *)&found[i].at)->sin_addr.s_addr = moves;
    }
    return count;
}

TEST(the_sockets_of_old_addresses_make_room_for_a_new_handshake)
{
    dlock_factory *factory = tls_begin(NULL);
    the_tls.kernel.resolve = resolve_moved;
    the_world.address_count = 4;
    proxy_swallows(AGES);
    for (moves = 0; moves < 10; moves++) {
        attempt_fails(factory);
    }
    assert_true(the_world.open_sockets >= DLOCKI_PARKED_MAX);

    the_world.address_count = 1;
    the_tls.swallows_until = 0;
    the_tls.handshakes = 0;
    server_stalls(STALL);
    attempt_fails(factory);
    run(STALL);

    works_again(factory, "k");
    assert_int_equal(seen_count(DLOCKI_COMMAND_ROLE), 1);   /* so it was resumed */
    assert_int_equal(the_tls.handshakes, 2);               /* and the long silence costs one */
    scene_end();
}

/* --- the host */

/* The command that timed out leaves nothing to undo, so the factory does not dial again. */
TEST(a_parked_socket_expires_without_another_dial)
{
    dlock_factory *factory = connected();
    server_stalls(2 * DLOCKI_PARKED_MS);
    assert_false(dlock_server_command(factory, "TIME", NULL, NULL, 0, NULL));
    run(DLOCKI_PARKED_MS - STALL);
    dlock_process(factory);
    assert_int_equal(factory->parked_count, 1);
    const int handshakes = the_tls.handshakes;

    run(STALL);
    dlock_process(factory);
    assert_int_equal(factory->parked_count, 0);
    assert_int_equal(the_tls.handshakes, handshakes);
    scene_end();
}

TEST(a_forked_child_closes_parked_sockets_without_a_reset)
{
    dlock_factory *factory = connected();
    proxy_swallows(AGES);
    attempt_fails(factory);
    attempt_fails(factory);

    the_tls.is_dead = true;
    the_world.pid++;
    world_close(&the_world, factory);
    assert_int_equal(the_world.aborts, 0);
}

TEST(a_handshake_that_has_not_arrived_is_reset)
{
    dlock_factory *factory = tls_begin(NULL);
    proxy_swallows(TIMEOUT);
    the_tls.is_dead = true;
    attempt_fails(factory);

    assert_int_equal(the_world.aborts, 1);
    scene_end();
}

TEST(without_memory_a_socket_is_closed)
{
    dlock_factory *factory = tls_begin(NULL);
    factory->alloc = no_memory;
    server_stalls(BOUND);
    attempt_fails(factory);

    assert_int_equal(the_world.open_sockets, 0);
    works_again(factory, "k");
    scene_end();
}

int main(void)
{
    return run_suite();
}
