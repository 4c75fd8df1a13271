/* Many keys on one server, a cluster and a quorum: batches, and what released locks leave.
 * And the time limits of all calls, also on connections that a gateway has forgotten. */
#include "tests/engine/cluster/cluster.h"
#include "tests/engine/quorum/quorum.h"

enum { ONE_SERVER, A_CLUSTER, A_QUORUM, SET_UPS };

static const char *keys[DLOCK_KEYS_MAX];
static dlock_lock locks[DLOCK_KEYS_MAX];

static int tear_down(void **state)
{
    (void)state;
    while (the_crowd.factory_count > 0) {
        dlock_close(the_crowd.factories[--the_crowd.factory_count]);
    }
    return 0;
}

/* Ends the previous scene. The keys are m0000, m0001 and so on. */
static dlock_factory *set_up(int kind, int64_t trip_ms)
{
    static char names[DLOCK_KEYS_MAX][8];
    (void)tear_down(NULL);
    dlock_factory *factory = kind == A_CLUSTER ? cluster_begin_without_replicas(2)
                                               : quorum_begin(kind == A_QUORUM ? "..." : ".", 2);
    for (int i = 0; i < DLOCK_KEYS_MAX; i++) {
        (void)snprintf(names[i], sizeof names[i], "m%04d", i);
        keys[i] = names[i];
    }
    memset(locks, 0, sizeof locks);
    the_world.latency_ms = trip_ms / 2;
    return factory;
}

/* On all servers, once the commands under way have arrived. The program makes no call. */
static int keys_locked(void)
{
    int count = 0;
    world_sleep(&the_world, 500);
    for (int i = 0; i < the_world.server_count; i++) {
        count += world_key_count(on(i));
    }
    return count;
}

static void cancel_the_call(struct world *world)
{
    world_cancel(world, locks);
}

TEST(a_hundred_keys_take_three_round_trips)
{
    for (int kind = 0; kind < SET_UPS; kind++) {
        dlock_factory *factory = set_up(kind, 100);
        assert_true(dlock_acquire_all(factory, locks, keys, 9, NULL));
        assert_true(dlock_release_all(locks, 9));
        int64_t began = the_world.now;
        assert_yes(dlock_acquire_all(factory, locks, keys, 100, NULL), locks);
        assert_in_range(the_world.now - began, 0, 300);
        assert_true(dlock_release_all(locks, 100));
        assert_in_range(the_world.now - began, 0, 500);
    }
}

TEST(a_cancel_during_the_probes_leaves_no_key_locked)
{
    for (int kind = 0; kind < SET_UPS; kind++) {
        dlock_factory *factory = set_up(kind, 100);
        world_at(&the_world, 450, cancel_the_call);
        assert_no(dlock_acquire_all(factory, locks, keys, 400, NULL), locks, DLOCK_CANCELLED);
        assert_int_equal(keys_locked(), 0);
    }
}

TEST(a_reply_that_is_under_way_at_the_timeout_is_no_outage)
{
    for (int kind = 0; kind < SET_UPS; kind++) {
        const dlock_options options = {.wait_ms = 590, .fail_open = true};
        assert_no(dlock_acquire_all(set_up(kind, 100), locks, keys, 600, &options), locks,
                  DLOCK_TIMEOUT);
        assert_int_equal(keys_locked(), 0);
        const dlock_options far = {.wait_ms = 1790, .fail_open = true};
        assert_no(dlock_acquire_all(set_up(kind, 300), locks, keys, 600, &far), locks,
                  DLOCK_TIMEOUT);
    }

    /* The time ends during the first probes. */
    const dlock_options brief = {.wait_ms = 599, .fail_open = true};
    assert_no(dlock_acquire_all(set_up(ONE_SERVER, 300), locks, keys, 600, &brief), locks,
              DLOCK_TIMEOUT);
}

TEST(probes_do_not_time_out_while_they_wait_for_their_turn)
{
    const dlock_options options = {.label = "far", .fail_open = true};
    assert_yes(dlock_acquire_all(set_up(ONE_SERVER, 700), locks, keys, 130, &options), locks);
    for (int i = 0; i < 130; i++) {
        assert_false(dlock_is_degraded(&locks[i]));
    }
}

/* Two round trips then take longer than both timeouts together. */
TEST(probes_do_not_time_out_with_a_short_connect_timeout_either)
{
    const dlock_options options = {.label = "far", .fail_open = true};
    (void)set_up(ONE_SERVER, 2);
    dlock_factory *factory = join(NULL, &(dlock_config){.connect_timeout_ms = 100});
    works_again(factory, "k");
    the_world.latency_ms = 350;
    assert_yes(dlock_acquire_all(factory, locks, keys, 130, &options), locks);
    for (int i = 0; i < 130; i++) {
        assert_false(dlock_is_degraded(&locks[i]));
    }
}

TEST(releases_do_not_time_out_while_they_wait_for_their_turn)
{
    for (int kind = 0; kind < SET_UPS; kind++) {
        assert_yes(dlock_acquire_all(set_up(kind, 200), locks, keys, DLOCK_KEYS_MAX, NULL), locks);
        assert_true(dlock_release_all(locks, DLOCK_KEYS_MAX));
        assert_int_equal(keys_locked(), 0);
    }
}

TEST(releases_do_not_wait_for_a_silent_server_in_turn)
{
    assert_yes(dlock_acquire_all(set_up(ONE_SERVER, 10), locks, keys, 600, NULL), locks);
    int64_t began = the_world.now;
    several_stop(0);
    assert_no(dlock_release_all(locks, 600), locks, DLOCK_UNREACHABLE);
    assert_in_range(the_world.now - began, 0, 2 * BOUND);
}

TEST(a_silent_master_does_not_delay_the_failure)
{
    dlock_factory *factory = set_up(A_CLUSTER, 10);
    assert_true(dlock_acquire_all(factory, locks, keys, 9, NULL));
    assert_true(dlock_release_all(locks, 9));
    several_stop((master_of(keys[0]) + 1) % MASTERS);
    int64_t began = the_world.now;
    assert_no(dlock_acquire_all(factory, locks, keys, 300, WITH(.wait_ms = 500)), locks,
              DLOCK_UNREACHABLE);
    assert_in_range(the_world.now - began, 500, 550);
}

TEST(fail_open_does_not_cover_a_key_that_is_busy_on_a_minority)
{
    for (int i = 0; i < 4; i++) {
        const dlock_options options = {.wait_ms = i < 2 ? 500 : 0, .fail_open = true};
        dlock_factory *factory = set_up(A_QUORUM, 10);
        int64_t began = the_world.now;
        ghost_hold(on(2), keys[150], AGES);
        strike(i % 2 == 0 ? "kk." : "ss.");
        assert_false(dlock_acquire_all(factory, locks, keys, 160, &options));
        assert_in_range(the_world.now - began, 0, 3 * BOUND);
        assert_yes(dlock_acquire_all(factory, locks, keys, 10, &options), locks);
    }
}

TEST(a_release_removes_the_label)
{
    for (int kind = 0; kind < SET_UPS; kind++) {
        assert_yes(dlock_acquire_all(set_up(kind, 10), locks, keys, 2, WITH(.label = "x")), locks);
        assert_true(dlock_release(&locks[0]));
        assert_true(dlock_release_start(&locks[1], NULL, NULL));
        assert_int_equal(keys_locked(), 0);
    }
}

TEST(a_label_cannot_say_that_its_job_has_finished)
{
    static const char label[] = "web1:42 backup (finished)";
    for (int kind = 0; kind < SET_UPS; kind++) {
        dlock_factory *factory = set_up(kind, 10);
        dlock_info info;
        assert_true(dlock_acquire(factory, &locks[0], "k", WITH(.label = label)));
        assert_true(dlock_inspect(factory, "k", 0, &info, NULL));
        assert_string_equal(info.label, label);
        assert_false(info.finished);
        assert_true(dlock_release(&locks[0]));
    }
}

/* As released versions store them: the command's mark, and labels of programs. */
TEST(only_the_commands_label_marks_a_finished_job)
{
    static const char *const stored[] = {"web1:42 backup (finished)",
                                         "web1:42 (finished)",
                                         "orders (finished)",
                                         "step: orders (finished)",
                                         "step:2b orders (finished)",
                                         "step 1:2 orders (finished)",
                                         "web1:42 backup (finished) now",
                                         "(finished)",
                                         "step 1 orders (finished)"};
    for (size_t i = 0; i < sizeof stored / sizeof stored[0]; i++) {
        char label[65] = "";
        assert_int_equal(dlocki_label_read(label, dlocki_part_of(stored[i])), i < 2);
        assert_string_equal(label, stored[i]);
    }
}

TEST(a_shortened_host_name_keeps_its_end)
{
    static const char *const hosts[][2] = {
        {"web1.example.com", "dlock:id:web1.example.com:7:job"},
        {"web1.a-very-long-name-of-a-service.default.svc.cluster.local", "dlock:id:web1:7:job"},
        {"nightly-invoice-export-to-warehouse-central-29123456-x7k2p.default",
         "dlock:id:nightly-invoice-expor...ntral-29123456-x7k2p:7:job"}};
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
        char name[DLOCKI_OWN_NAME_MAX + 1];
        char host[80];
        (void)snprintf(host, sizeof host, "%s", hosts[i][0]);
        dlocki_name_write(name, "id", host, 7, "job");
        assert_string_equal(name, hosts[i][1]);
    }
}

TEST(a_seat_keeps_its_label_when_another_is_released)
{
    dlock_factory *factory = set_up(ONE_SERVER, 10);
    dlock_info info;
    assert_true(dlock_acquire(factory, &locks[0], "k", WITH(.holders = 2, .label = "stays")));
    assert_true(dlock_acquire(factory, &locks[1], "k", WITH(.holders = 2, .label = "goes")));
    assert_true(dlock_release(&locks[1]));
    assert_true(dlock_inspect_seat(factory, "k", 0, 0, &info, NULL));
    assert_string_equal(info.label, "stays");
    assert_true(dlock_release(&locks[0]));
    assert_null(world_find(on(0), "{k}:label"));
}

TEST(inspect_does_not_show_the_label_of_an_earlier_holder)
{
    dlock_factory *factory = set_up(ONE_SERVER, 10);
    dlock_info info;
    assert_true(dlock_acquire(factory, &locks[0], "k", WITH(.label = "earlier")));
    world_delete(on(0), "k");
    assert_true(dlock_acquire(the_crowd.factories[1], &locks[1], "k", NULL));
    assert_non_null(world_find(on(0), "{k}:label"));
    assert_true(dlock_inspect(factory, "k", 0, &info, NULL));
    assert_string_equal(info.owner, dlock_owner(&locks[1]));
    assert_string_equal(info.label, "");
}

TEST(an_acquire_draws_once_on_the_budget_of_fences)
{
    for (int kind = 0; kind < SET_UPS; kind++) {
        dlock_factory *factory = set_up(kind, 2);
        for (int i = 0; i < 110; i++) {
            char name[32];
            (void)snprintf(name, sizeof name, "{%s}:fence", keys[i]);
            assert_true(dlock_acquire(factory, locks, keys[i], NULL));
            assert_true(dlock_extend(locks, 0) && dlock_release(locks));
            int64_t stays = world_lease(kind == A_CLUSTER ? at_key(name) : on(0), name);
            assert_in_range(stays, i < 100 ? 23 * HOUR : 60000, i < 105 ? 24 * HOUR : 105001);
        }
    }
}

/* ---------------------------------------------------------- time limits, on two further set-ups */

enum { SENTINELS = SET_UPS, REPLICAS, ALL_SET_UPS, FROZEN = 20000, NEAR_TRIP = 4, SOON = 40 };
enum { LAST_REPLY = 100 + 4 * NEAR_TRIP };   /* the wait for one reply after wait_ms */

static dlock_factory *join_sentinels(void)
{
    static const char *const hosts[] = {"host", "s0", "s1", "s2"};
    static struct model_master master = {"led", "host", 6379, 0};
    (void)tear_down(NULL);
    crowd_begin(0, NEAR_TRIP / 2);
    world_switches(&the_world)->watched = true;
    the_world.address_count = (int)COUNT(hosts);
    for (int i = 0; i < the_world.address_count; i++) {
        struct fake_address *address = &the_world.addresses[i];
        address->name = hosts[i];
        address->sentinel = i > 0;
        if (i > 0) {
            address->model = model_open(the_world.lua, server_deliver, &the_world);
            model_switches(address->model)->master = &master;
        }
    }
    return join("redis+sentinel://s0,s1,s2/led", NULL);
}

/* The factory is connected to all servers. */
static dlock_factory *warm_up(int kind)
{
    dlock_factory *factory = set_up(kind < SET_UPS ? kind : ONE_SERVER, NEAR_TRIP);
    if (kind == SENTINELS) {
        factory = join_sentinels();
    } else if (kind == REPLICAS) {
        world_switches(on(0))->replicas = 1;
        factory = join(NULL, &(dlock_config){.replicas = 1});
    }
    works_again(factory, "a");
    works_again(factory, "b");
    works_again(factory, "k");
    return factory;
}

/* The program is frozen, and a gateway silently drops the present connections of one side. */
static void freeze(int64_t span, enum side side)
{
    world_sleep(&the_world, span);
    for (int i = 0; i < the_world.socket_count; i++) {
        struct fake_socket *socket = &the_world.sockets[i];
        if (socket->open && (side == ANY_SIDE || side == socket_side(socket))) {
            socket->deaf = socket->mute = true;
        }
    }
}

static void stop_all(struct world *world)
{
    for (int i = 0; i < world->address_count; i++) {
        world->addresses[i].stopped = true;
    }
}

static void continue_all(struct world *world)
{
    for (int i = 0; i < world->address_count; i++) {
        world->addresses[i].stopped = false;
    }
    server_serve(world);
}

/* Runs `action` on each server that may store "k". */
static void for_k(void (*action)(struct world *))
{
    for (int i = 0; i < the_world.server_count || i == 0; i++) {
        if (the_world.judge != cluster_judge || i == HOME) {
            action(the_world.server_count > 0 ? on(i) : &the_world);
        }
    }
}

static void hold_k_here(struct world *world)
{
    ghost_hold(world, "k", AGES);
}

static void free_k(struct world *world)
{
    (void)world;
    for_k(ghost_release);
}

static void check_k_is_free(struct world *world)
{
    assert_string_equal(world_holder(world, "k"), "");
}

/* ----------------------------------------------------------------------- forgotten connections */

TEST(an_acquire_survives_a_forgotten_connection)
{
    static const dlock_options options[] = {{.fail_open = true},
                                            {.fail_open = true, .no_fence = true},
                                            {.fail_open = true, .wait_ms = 200},
                                            {.fail_open = true, .wait_ms = 200, .no_queue = true},
                                            {.fail_open = true, .expiry_ms = 300}};
    for (size_t i = 0; i < ALL_SET_UPS * COUNT(options); i++) {
        const dlock_options *how = &options[i / ALL_SET_UPS];
        dlock_factory *factory = warm_up((int)(i % ALL_SET_UPS));
        freeze(FROZEN, ANY_SIDE);
        int64_t began = the_world.now;
        assert_yes(dlock_acquire(factory, locks, "k", how), locks);
        assert_false(dlock_is_degraded(locks));
        assert_in_range(the_world.now - began, 0, how->wait_ms > 0 ? how->wait_ms : BOUND);
        assert_in_range(pair_ms(factory, "a") + pair_ms(factory, "b"), 0, 2 * SOON);
    }
}

static bool call_on_k(dlock_factory *factory, int call)
{
    dlock_info info = DLOCK_INIT;
    switch (call) {
    case 0:
        return dlock_extend(locks, 0);
    case 1:
        return dlock_release(locks);
    case 2:
        return dlock_release_after(locks, 1000);
    case 3:
        return dlock_inspect(factory, "k", 0, NULL, NULL);
    case 4:
        return dlock_watch(factory, &locks[1], "k", &info, WITH(.wait_ms = 200));
    default:
        return dlock_break(factory, "k", 0, NULL);
    }
}

/* The lease ends before a command would time out. Some replies lie unread during the pause. */
TEST(all_other_calls_survive_a_forgotten_connection)
{
    for (int i = 0; i < ALL_SET_UPS * 6; i++) {
        dlock_factory *factory = warm_up(i % ALL_SET_UPS);
        int call = i / ALL_SET_UPS;
        assert_yes(dlock_acquire(factory, locks, "k", WITH(.label = "x")), locks);
        assert_true(dlock_acquire(factory, &locks[1], "{k}2", ONCE));
        assert_true(dlock_release_start(&locks[1], NULL, NULL));
        freeze(call == 3 || call == 5 ? LEASE / 2 : LEASE - 500, ANY_SIDE);
        int64_t began = the_world.now;
        assert_yes(call_on_k(factory, call), locks);
        assert_in_range(the_world.now - began, 0, BOUND);
    }
}

TEST(a_renewal_and_a_close_survive_a_forgotten_connection)
{
    for (int i = 0; i < 2 * REPLICAS; i++) {
        (void)warm_up(i / 2);
        struct call *call = holder_in(0, RENEWED);
        freeze(RENEWED_VALID - 398, ANY_SIDE);
        run(LEASE);
        assert_yes(dlock_is_acquired(&call->lock), &call->lock);
        if (i % 2 == 1) {
            assert_true(dlock_release_start(&call->lock, NULL, NULL));
            (void)holder_in(0, ONCE);
        }
        freeze(LEASE / 4, ANY_SIDE);
        close_factory(0);
        for_k(check_k_is_free);
    }
}

TEST(a_waiter_survives_a_forgotten_inbox)
{
    for (int i = 0; i < 2 * ALL_SET_UPS; i++) {
        dlock_factory *factory = warm_up(i / 2);
        for_k(hold_k_here);
        assert_no(dlock_acquire(factory, locks, "k", WITH(.wait_ms = 100)), locks, DLOCK_TIMEOUT);
        run(SOON);
        freeze(FROZEN, i % 2 == 0 ? ANY_SIDE : ON_INBOX);
        world_at(&the_world, 100, free_k);
        assert_yes(dlock_acquire(factory, locks, "k", WITH(.wait_ms = 600)), locks);
    }
}

/* The old connection was only slow: its request was granted, to an owner that is retired. */
TEST(a_request_on_the_old_connection_is_undone)
{
    dlock_factory *factory = warm_up(ONE_SERVER);
    world_sleep(&the_world, FROZEN);
    stop_all(&the_world);
    world_at(&the_world, REPLY + 100, continue_all);
    the_world.log_count = 0;
    assert_yes(dlock_acquire(factory, locks, "k", ONCE), locks);
    assert_string_not_equal(world_nth(&the_world, ASK, 0)->owner, dlock_owner(locks));
    run(BOUND);
    assert_string_equal(world_holder(on(0), "k"), dlock_owner(locks));
}

TEST(only_a_new_connection_shows_an_outage)
{
    for (int kind = 0; kind < REPLICAS; kind++) {
        dlock_factory *factory = warm_up(kind);
        freeze(FROZEN, ANY_SIDE);
        struct call *first = ask_for(0, ONCE);
        run(REPLY + 1);
        assert_yes(dlock_acquire(factory, locks, "{k}2", WITH(.fail_open = true)), locks);
        assert_false(dlock_is_degraded(locks));
        assert_succeeds(SOON, first);
        world_sleep(&the_world, FROZEN);
        stop_all(&the_world);
        int64_t began = the_world.now;
        assert_true(dlock_acquire(factory, &locks[1], "{k}3", WITH(.fail_open = true)));
        assert_true(dlock_is_degraded(&locks[1]));
        assert_in_range(the_world.now - began, 2 * REPLY, BOUND);
    }
}

/* Some gateways reset a forgotten connection when it is used. */
TEST(a_break_survives_the_reset_of_an_idle_connection)
{
    dlock_factory *factory = warm_up(ONE_SERVER);
    for_k(hold_k_here);
    world_sleep(&the_world, FROZEN);
    world_fault(&the_world, FAULT_CLOSE_BEFORE, ANY_COMMAND);
    assert_true(dlock_break(factory, "k", 0, NULL));
}

TEST(a_distant_server_keeps_its_idle_connection)
{
    dlock_factory *factory = set_up(ONE_SERVER, 300);
    works_again(factory, "k");
    world_sleep(&the_world, FROZEN);
    assert_yes(dlock_acquire(factory, locks, "k", WITH(.wait_ms = 400)), locks);
    assert_int_equal(the_world.connects, 1);
}

/* The last two replies lie unread, so neither says how far away the server is. */
TEST(replies_that_lay_unread_do_not_make_a_distant_server_seem_near)
{
    dlock_factory *factory = set_up(ONE_SERVER, 300);
    works_again(factory, "k");
    assert_true(dlock_acquire(factory, &locks[1], "{k}2", ONCE));
    assert_true(dlock_acquire(factory, &locks[2], "{k}3", ONCE));
    assert_true(dlock_release_start(&locks[1], NULL, NULL));
    assert_true(dlock_release_start(&locks[2], NULL, NULL));

    world_sleep(&the_world, FROZEN);
    assert_yes(dlock_acquire(factory, locks, "k", WITH(.wait_ms = 400)), locks);
    assert_int_equal(the_world.connects, 1);
}

/* ------------------------------------------------------------------------------------- wait_ms */

/* The servers fall silent before the call, during it, or never. */
TEST(a_watch_ends_at_wait_ms)
{
    static const int64_t silent_at[] = {0, 100, 450, AGES};
    for (size_t i = 0; i < ALL_SET_UPS * COUNT(silent_at); i++) {
        dlock_factory *factory = warm_up((int)(i % ALL_SET_UPS));
        dlock_info info = DLOCK_INIT;
        int64_t began = the_world.now;
        int64_t at = silent_at[i / ALL_SET_UPS];
        world_at(&the_world, at, stop_all);
        assert_no(dlock_watch(factory, locks, "k", &info, WITH(.wait_ms = 700)), locks,
                  at < 400 ? DLOCK_UNREACHABLE : DLOCK_TIMEOUT);
        assert_int_equal(the_world.now - began, 700);
    }
}

TEST(a_watch_looks_again_just_before_its_end)
{
    dlock_factory *factory = warm_up(ONE_SERVER);
    dlock_info info = DLOCK_INIT;
    world_at(&the_world, 250, hold_k_here);
    assert_yes(dlock_watch(factory, locks, "k", &info, WITH(.wait_ms = 300)), locks);
}

/* The servers fall silent at any moment of a call that waits for its last key. */
TEST(acquire_all_ends_at_wait_ms_whenever_the_servers_stop)
{
    static const int64_t silent_at[] = {1, 5, 9, 13, 17, 21, 100, 499};
    for (size_t i = 0; i < ALL_SET_UPS * COUNT(silent_at); i++) {
        dlock_factory *factory = warm_up((int)(i % ALL_SET_UPS));
        size_t count = i % 3 == 0 ? 150 : 4;
        int64_t began = the_world.now;
        keys[0] = "a";
        keys[1] = "k";
        for (size_t j = 2; j < count && silent_at[i / ALL_SET_UPS] == 499; j++) {
            static char earlier[150][8];
            (void)snprintf(earlier[j], sizeof earlier[j], "c%d", (int)j);
            keys[j] = earlier[j];
        }
        for_k(hold_k_here);
        world_at(&the_world, silent_at[i / ALL_SET_UPS], stop_all);
        assert_false(dlock_acquire_all(factory, locks, keys, count, WITH(.wait_ms = 500)));
        assert_in_range(the_world.now - began, 500, 500 + 3 * LAST_REPLY);
    }
}

static void stop_seed(struct world *world)
{
    (void)world;
    several_stop(SEED);
}

/* The master of "b" is silent when "k" comes free, and its lease then needs an extend. */
TEST(acquire_all_outlasts_an_outage_at_its_last_step)
{
    static const char *const two[] = {"b", "k"};
    static const int64_t waits[] = {DLOCK_FOREVER, AGES, LEASE * 6 / 10 + 100};
    for (size_t i = 0; i < COUNT(waits); i++) {
        dlock_factory *factory = warm_up(A_CLUSTER);
        int64_t began = the_world.now;
        for_k(hold_k_here);
        world_at(&the_world, 100, stop_seed);
        world_at(&the_world, LEASE * 6 / 10, free_k);
        world_at(&the_world, 2 * LEASE, continue_all);
        bool all = dlock_acquire_all(factory, locks, two, 2, WITH(.wait_ms = waits[i]));
        if (i < 2) {
            assert_yes(all, locks);
        } else {
            assert_no(all, locks, DLOCK_UNREACHABLE);
            assert_in_range(the_world.now - began, waits[i], waits[i] + LAST_REPLY);
        }
    }
}

TEST(acquire_all_does_not_wait_again_after_fail_open)
{
    static const char *const two[] = {"a", "k"};
    dlock_factory *factory = warm_up(A_CLUSTER);
    int64_t began = the_world.now;
    for_k(hold_k_here);
    several_kill(TARGET);
    assert_no(dlock_acquire_all(factory, locks, two, 2, WITH(.wait_ms = 5000, .fail_open = true)),
              locks, DLOCK_TIMEOUT);
    assert_in_range(the_world.now - began, 5000, 5000 + SOON);
}

int main(void)
{
    return run_suite_between(NULL, tear_down);
}
