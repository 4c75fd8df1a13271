/* A gateway that restarts refuses TLS for a while. After a first reply, that ends no wait. */
#define _GNU_SOURCE
#define DLOCK_TLS
#include "tests/engine/cluster/cluster.h"
#include "tests/engine/quorum/quorum.h"
#include "tests/harness/scripted/secured.h"

enum { ALL = ~0, RESTART = 3000, SLOW = 600, WAIT = 20000 };
enum setup { ONE_SERVER, SENTINELS, CLUSTER, QUORUM, SETUPS };

static struct {
    dlocki_kernel kernel;
    dlock_config config;
    int alert;             /* the reply to a ClientHello                     */
    int addresses;         /* a bit for each address that sends it           */
    bool has_alerted[WORLD_SOCKETS];
    size_t read[WORLD_SOCKETS];
} the_gateway;

static int gateway_connect(void *world, const dlocki_address *address)
{
    int fd = secured_connect(world, address);
    if (fd >= 0) {
        long number = socket_at(world, fd)->address - the_world.addresses;
        the_gateway.has_alerted[fd - WORLD_FD] = (the_gateway.addresses >> number & 1) != 0;
        the_gateway.read[fd - WORLD_FD] = 0;
    }
    return fd;
}

/* The server's half of thousands of handshakes would take most of this suite's time. */
static long gateway_send(void *world, int fd, const void *bytes, size_t count)
{
    bool is_ignored = the_gateway.has_alerted[fd - WORLD_FD];
    return is_ignored ? (long)count : secured_send(world, fd, bytes, count);
}

static bool gateway_readable(struct world *world, int fd)
{
    return the_gateway.has_alerted[fd - WORLD_FD] || secured_readable(world, fd);
}

static long gateway_receive(void *world, int fd, void *bytes, size_t count)
{
    const unsigned char fatal[] = {21, 3, 3, 0, 2, 2, (unsigned char)the_gateway.alert};
    size_t *read = &the_gateway.read[fd - WORLD_FD];
    if (!the_gateway.has_alerted[fd - WORLD_FD]) {
        return secured_receive(world, fd, bytes, count);
    }

    count = count < sizeof fatal - *read ? count : sizeof fatal - *read;
    memcpy(bytes, fatal + *read, count);
    *read += count;
    return (long)count;
}

/* The connections to these addresses end, and new ones get the alert. */
static void gateway_alerts(int addresses, int alert)
{
    the_gateway.addresses = addresses;
    the_gateway.alert = alert;
    for (int i = 0; i < the_world.socket_count; i++) {
        struct fake_socket *socket = &the_world.sockets[i];
        bool is_open = socket->alive && !socket->hung_up;
        if (is_open && (addresses >> (socket->address - the_world.addresses) & 1) != 0) {
            socket_hang_up(&the_world, socket, false);
        }
    }
}

static void gateway_restarts(void)
{
    gateway_alerts(ALL, SSL_AD_UNRECOGNIZED_NAME);
}

static void gateway_is_back(struct world *world)
{
    (void)world;
    the_gateway.addresses = 0;
}

/* The master is the first address, and its only sentinel the second. */
static void sentinel_add(struct world *world)
{
    static struct model_master master = {"led", "host", 6379, 0};
    world_switches(world)->watched = true;
    world->address_count = 2;
    world->addresses[0].name = "host";
    world->addresses[1].name = "s0";
    world->addresses[1].sentinel = true;
    world->addresses[1].model = model_open(world->lua, server_deliver, world);
    model_switches(world->addresses[1].model)->master = &master;
}

static dlock_factory *setup_begin(enum setup setup)
{
    static const char *const urls[SETUPS] = {
        "rediss://model", "rediss+sentinel://s0/led?tls_server_name=model",
        "rediss+cluster://s0?tls_server_name=model",
        ("rediss://s0?tls_server_name=model rediss://s1?tls_server_name=model "
         "rediss://s2?tls_server_name=model")};
    if (setup == QUORUM) {
        quorum_begin("...", 0);
    } else if (setup == CLUSTER) {
        cluster_begin(0);
    } else {
        crowd_begin(0, LATENCY)->meddled = true;
    }
    if (setup == SENTINELS) {
        sentinel_add(&the_world);
    }

    memset(&the_gateway, 0, sizeof the_gateway);
    the_gateway.config = secured_begin(&the_world, TLS1_3_VERSION);
    the_gateway.kernel = secured_kernel;
    the_gateway.kernel.connect = gateway_connect;
    the_gateway.kernel.send = gateway_send;
    the_gateway.kernel.receive = gateway_receive;
    the_world.readable = gateway_readable;
    the_world.kernel = &the_gateway.kernel;
    the_world.url = urls[setup];
    return crowd_join(&the_crowd, &the_gateway.kernel, &the_gateway.config);
}

static void setup_end(void)
{
    gateway_is_back(&the_world);
    the_world.judge = NULL;
    for (int i = the_crowd.factory_count - 1; i > 0; i--) {
        dlock_close(the_crowd.factories[i]);
    }
    world_close(&the_world, the_crowd.factories[0]);
}

static struct call *holder_begin(enum setup setup, const dlock_options *options)
{
    setup_begin(setup);
    struct call *holder = ask_for(0, options);
    assert_succeeds(PAUSE, holder);
    run(SETTLE);
    return holder;
}

/* The waiter is of another factory than the holder, which is the first call. */
static struct call *waiter_begin(enum setup setup, const dlock_options *options)
{
    holder_begin(setup, RENEWED);
    crowd_join(&the_crowd, &the_gateway.kernel, &the_gateway.config);
    struct call *waiter = ask_for(1, options);
    assert_false(within(PAUSE, waiter));
    assert_int_equal(waiter->told, 0);
    return waiter;
}

static void assert_names_tls(const dlock_lock *lock)
{
    assert_code(lock, DLOCK_REFUSED);
    assert_mentions(dlock_why(lock)->text, "tls_server_name");
    assert_int_equal(dlock_cause(lock), DLOCK_CAUSE_NONE);
}

TEST(waits_retries_and_renewals_outlast_a_gateways_restart)
{
    static const dlock_options ways[] = {{.wait_ms = WAIT},
                                         {.wait_ms = WAIT, .no_queue = true},
                                         {.retry_count = 30, .retry_delay_ms = 500}};
    for (size_t i = 0; i < SETUPS * COUNT(ways); i++) {
        struct call *waiter = waiter_begin(i % SETUPS, &ways[i / SETUPS]);
        struct call *holder = &the_crowd.calls[0];
        gateway_restarts();
        run(RESTART);
        gateway_is_back(&the_world);
        run(2 * RECONNECT);

        assert_true(dlock_is_acquired(&holder->lock));
        assert_hands_over(RECONNECT, holder, waiter);
        setup_end();
    }
}

TEST(a_wait_that_ends_during_a_gateways_restart_is_refused_and_does_not_fail_open)
{
    for (int i = 0; i < 6 * SETUPS; i++) {
        int64_t wait_ms = RESTART + 170 * (i / SETUPS);
        struct call *waiter = waiter_begin(i % SETUPS, WITH(.wait_ms = wait_ms, .fail_open = true));
        gateway_restarts();
        the_world.addresses[0].delay_ms = the_world.addresses[1].delay_ms = i / SETUPS % 2 * SLOW;
        assert_false(within(wait_ms - 2 * (int64_t)PAUSE, waiter));
        assert_int_equal(waiter->told, 0);

        assert_fails(2 * (int64_t)PAUSE, waiter, DLOCK_REFUSED);
        assert_names_tls(&waiter->lock);
        setup_end();
    }
}

TEST(a_call_that_begins_and_ends_in_the_pause_after_a_refusal_is_refused)
{
    works_again(setup_begin(ONE_SERVER), "k");
    gateway_restarts();
    run(SETTLE);
    struct call *first = ask_for(0, ONCE);
    assert_fails(RECONNECT, first, DLOCK_REFUSED);

    struct call *call = ask_for(0, WITH(.wait_ms = 5, .fail_open = true));
    assert_fails(5, call, DLOCK_REFUSED);
    assert_names_tls(&call->lock);
    setup_end();
}

static void gateway_goes_down(void)
{
    for (int i = 0; i < dlocki_most(the_world.address_count, 1); i++) {
        the_world.addresses[i].now_errno = ECONNREFUSED;
    }
}

/* The holder may still have its connections. */
TEST(a_wait_that_has_met_a_refusal_fails_open_only_after_another_reply)
{
    for (int i = 0; i < 2 * SETUPS; i++) {
        bool comes_back = i >= SETUPS;
        struct call *waiter = waiter_begin(i % SETUPS, WITH(.wait_ms = WAIT, .fail_open = true));
        the_world.judge = NULL;
        gateway_restarts();
        run(RESTART);
        gateway_is_back(&the_world);
        run(comes_back ? CHECK : 0);

        gateway_restarts();
        gateway_goes_down();
        assert_int_equal(within(WAIT, waiter), comes_back);
        assert_int_equal(waiter->told, 1);
        setup_end();
    }
}

/* The first refusal and the outage are enough to fail an attempt. */
TEST(a_quorum_whose_majority_refuses_is_no_outage_if_the_other_server_is_down)
{
    for (int i = 0; i < 6; i++) {
        dlock_factory *factory = setup_begin(QUORUM);
        works_again(factory, "k");
        run(SETTLE);
        gateway_alerts(3, SSL_AD_UNRECOGNIZED_NAME);
        several_kill(2);
        server_at(1)->delay_ms = SLOW / 4;

        struct call *first = ask_for(0, WITH(.wait_ms = RESTART));
        run(RESTART / 2);
        struct call *call = ask_for(0, WITH(.wait_ms = 170 * i, .fail_open = true));
        assert_false(within(RESTART, call));
        assert_false(within(RESTART, first));
        assert_int_equal(call->told, 1);
        setup_end();
    }
}

/* No attempt sees both refusals, because the first refusal and the outage end it. */
TEST(a_quorums_refusals_count_together_even_if_one_is_always_late)
{
    works_again(setup_begin(QUORUM), "k");
    run(SETTLE);
    gateway_alerts(3, SSL_AD_UNRECOGNIZED_NAME);
    run(SETTLE);
    struct call *first = ask_for(0, ONCE);
    assert_fails(RECONNECT, first, DLOCK_REFUSED);
    several_kill(2);
    server_at(1)->delay_ms = SLOW;

    struct call *call = ask_for(0, WITH(.wait_ms = 2 * RESTART, .fail_open = true));
    run(SLOW / 2);
    several_kill(1);
    assert_false(within(2 * RESTART, call));
    assert_int_equal(call->told, 1);
    setup_end();
}

TEST(a_single_attempt_during_a_gateways_restart_is_refused)
{
    for (enum setup setup = ONE_SERVER; setup < SETUPS; setup++) {
        dlock_factory *factory = setup_begin(setup);
        works_again(factory, "k");
        gateway_restarts();
        run(SETTLE);

        for (int i = 0; i < 3; i++) {
            dlock_lock lock = DLOCK_INIT;
            assert_false(dlock_acquire(factory, &lock, "k", WITH(.fail_open = true)));
            assert_names_tls(&lock);
        }
        setup_end();
    }
}

TEST(a_waiter_asks_as_soon_as_the_gateway_is_back)
{
    struct call *waiter = waiter_begin(
        ONE_SERVER, WITH(.wait_ms = WAIT, .no_queue = true, .retry_delay_ms = 2 * RESTART));
    gateway_restarts();
    run(2 * RESTART + PAUSE);
    world_delete(&the_world, "k");
    gateway_is_back(&the_world);

    crowd_acquire(&the_crowd, 1, "other", ONCE);
    assert_succeeds(RECONNECT, waiter);
    setup_end();
}

TEST(a_watch_outlasts_a_gateways_restart)
{
    for (enum setup setup = ONE_SERVER; setup < SETUPS; setup++) {
        holder_begin(setup, ONCE);
        dlock_factory *factory = the_crowd.factories[0];
        dlock_lock watch = DLOCK_INIT;
        dlock_info info;
        assert_true(dlock_inspect(factory, "k", 0, &info, NULL));

        gateway_restarts();
        assert_false(dlock_watch(factory, &watch, "k", &info, WITH(.wait_ms = RESTART)));
        assert_names_tls(&watch);

        world_at(&the_world, RESTART, gateway_is_back);
        assert_yes(dlock_watch(factory, &watch, "k", &info, WITH(.wait_ms = WAIT)), &watch);
        assert_false(info.held);
        setup_end();
    }
}

static void seed_restarts(struct world *world)
{
    (void)world;
    gateway_alerts(1 << SEED, SSL_AD_UNRECOGNIZED_NAME);
}

/* The lease of "b" needs an extend when "k" comes free. */
TEST(acquire_all_outlasts_a_gateways_restart_at_its_last_step)
{
    static const char *const keys[] = {"b", "k"};
    dlock_lock locks[2] = {DLOCK_INIT, DLOCK_INIT};
    dlock_factory *factory = setup_begin(CLUSTER);
    ghost_hold(on(master_of("k")), "k", LEASE * 6 / 10);
    world_at(&the_world, PAUSE, seed_restarts);
    world_at(&the_world, 2 * LEASE, gateway_is_back);

    assert_yes(dlock_acquire_all(factory, locks, keys, 2, PATIENT), locks);
    setup_end();
}

TEST(a_release_during_a_gateways_restart_is_owed)
{
    for (enum setup setup = ONE_SERVER; setup < SETUPS; setup++) {
        struct call *holder = holder_begin(setup, ONCE);
        gateway_restarts();
        run(SETTLE);
        crowd_release(holder);
        assert_fails(RECONNECT, holder, DLOCK_REFUSED);
        assert_true(stats_of(holder->factory).debts > 0);

        gateway_is_back(&the_world);
        run(2 * RECONNECT);
        assert_int_equal(stats_of(holder->factory).debts, 0);
        works_again(holder->factory, "k");
        setup_end();
    }
}

TEST(an_alert_that_blames_the_clients_certificate_ends_a_wait)
{
    static const int alerts[SETUPS] = {SSL_AD_BAD_CERTIFICATE, SSL_AD_CERTIFICATE_EXPIRED,
                                       SSL_AD_UNKNOWN_CA, SSL_AD_CERTIFICATE_REQUIRED};
    for (enum setup setup = ONE_SERVER; setup < SETUPS; setup++) {
        struct call *waiter = waiter_begin(setup, PATIENT);
        gateway_alerts(ALL, alerts[setup]);
        assert_fails(RECONNECT, waiter, DLOCK_REFUSED);
        setup_end();
    }
}

/* The first address is the only server, the master, the URL's node, or one of the quorum's. The
 * replies of a sentinel, of a node without the key, or of a minority vouch for no other. */
TEST(a_refusal_at_the_first_contact_ends_a_wait)
{
    static const int strangers[SETUPS] = {ALL, 1, ~1, ~1};
    for (enum setup setup = ONE_SERVER; setup < SETUPS; setup++) {
        setup_begin(setup);
        assert_true(setup != CLUSTER || master_of("k") != 0);
        gateway_alerts(strangers[setup], SSL_AD_UNRECOGNIZED_NAME);

        for (int i = 0; i < 2; i++) {
            struct call *call = ask_for(0, PATIENT);
            assert_fails(RECONNECT, call, DLOCK_REFUSED);
        }
        setup_end();
    }
}

TEST(a_gateway_may_restart_while_its_server_loads)
{
    setup_begin(ONE_SERVER);
    world_answer(&the_world, ASK, SAYS_LATER)->times = 100;
    struct call *call = ask_for(0, PATIENT);
    run(PAUSE);

    gateway_restarts();
    the_world.fault_count = 0;
    world_at(&the_world, RESTART, gateway_is_back);
    assert_succeeds(RESTART + RECONNECT, call);
    setup_end();
}

int main(void)
{
    return run_suite();
}
