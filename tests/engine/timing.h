/* What calls promise about time, on every set-up: they end neither before wait_ms nor after it, and
 * survive connections that a gateway has forgotten. Part of test_engine_many.c. */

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

static void an_acquire_survives_a_forgotten_connection(void **state)
{
    static const dlock_options options[] = {{.fail_open = true},
                                            {.fail_open = true, .no_fence = true},
                                            {.fail_open = true, .wait_ms = 200},
                                            {.fail_open = true, .wait_ms = 200, .no_queue = true},
                                            {.fail_open = true, .expiry_ms = 300}};
    (void)state;
    for (size_t i = 0; i < ALL_SET_UPS * COUNT(options); i++) {
        const dlock_options *how = &options[i / ALL_SET_UPS];
        dlock_factory *factory = warm_up(i % ALL_SET_UPS);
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
static void all_other_calls_survive_a_forgotten_connection(void **state)
{
    (void)state;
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

static void a_renewal_and_a_close_survive_a_forgotten_connection(void **state)
{
    (void)state;
    for (int i = 0; i < 2 * REPLICAS; i++) {
        (void)warm_up(i / 2);
        struct call *call = holder_in(0, RENEWED);
        freeze(LEASE - 500, ANY_SIDE);
        run(LEASE);
        assert_yes(dlock_is_acquired(&call->lock), &call->lock);
        if (i % 2 == 1) {
            assert_true(dlock_release_start(&call->lock, NULL, NULL));
            call = holder_in(0, ONCE);
        }
        freeze(LEASE / 4, ANY_SIDE);
        close_factory(0);
        for_k(check_k_is_free);
    }
}

static void a_waiter_survives_a_forgotten_inbox(void **state)
{
    (void)state;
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
static void a_request_on_the_old_connection_is_undone(void **state)
{
    dlock_factory *factory = warm_up(ONE_SERVER);
    (void)state;
    world_sleep(&the_world, FROZEN);
    stop_all(&the_world);
    world_at(&the_world, REPLY + 100, continue_all);
    the_world.log_count = 0;
    assert_yes(dlock_acquire(factory, locks, "k", ONCE), locks);
    assert_string_not_equal(world_nth(&the_world, ASK, 0)->owner, dlock_owner(locks));
    run(BOUND);
    assert_string_equal(world_holder(on(0), "k"), dlock_owner(locks));
}

static void only_a_new_connection_shows_an_outage(void **state)
{
    (void)state;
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
static void a_break_survives_the_reset_of_an_idle_connection(void **state)
{
    dlock_factory *factory = warm_up(ONE_SERVER);
    (void)state;
    for_k(hold_k_here);
    world_sleep(&the_world, FROZEN);
    world_fault(&the_world, FAULT_CLOSE_BEFORE, ANY_COMMAND);
    assert_true(dlock_break(factory, "k", 0, NULL));
}

static void a_distant_server_keeps_its_idle_connection(void **state)
{
    dlock_factory *factory = set_up(ONE_SERVER, 300);
    (void)state;
    works_again(factory, "k");
    world_sleep(&the_world, FROZEN);
    assert_yes(dlock_acquire(factory, locks, "k", WITH(.wait_ms = 400)), locks);
    assert_int_equal(the_world.connects, 1);
}

/* ------------------------------------------------------------------------------------- wait_ms */

/* The servers fall silent before the call, during it, or never. */
static void a_watch_ends_at_wait_ms(void **state)
{
    static const int64_t silent_at[] = {0, 100, 450, AGES};
    (void)state;
    for (size_t i = 0; i < ALL_SET_UPS * COUNT(silent_at); i++) {
        dlock_factory *factory = warm_up(i % ALL_SET_UPS);
        dlock_info info = DLOCK_INIT;
        int64_t began = the_world.now;
        int64_t at = silent_at[i / ALL_SET_UPS];
        world_at(&the_world, at, stop_all);
        assert_no(dlock_watch(factory, locks, "k", &info, WITH(.wait_ms = 700)), locks,
                  at < 400 ? DLOCK_UNREACHABLE : DLOCK_TIMEOUT);
        assert_int_equal(the_world.now - began, 700);
    }
}

static void a_watch_looks_again_just_before_its_end(void **state)
{
    dlock_factory *factory = warm_up(ONE_SERVER);
    dlock_info info = DLOCK_INIT;
    (void)state;
    world_at(&the_world, 250, hold_k_here);
    assert_yes(dlock_watch(factory, locks, "k", &info, WITH(.wait_ms = 300)), locks);
}

/* The servers fall silent at any moment of a call that waits for its last key. */
static void acquire_all_ends_at_wait_ms_whenever_the_servers_stop(void **state)
{
    static const int64_t silent_at[] = {1, 5, 9, 13, 17, 21, 100, 499};
    (void)state;
    for (size_t i = 0; i < ALL_SET_UPS * COUNT(silent_at); i++) {
        dlock_factory *factory = warm_up(i % ALL_SET_UPS);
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
static void acquire_all_outlasts_an_outage_at_its_last_step(void **state)
{
    static const char *const two[] = {"b", "k"};
    static const int64_t waits[] = {DLOCK_FOREVER, AGES, LEASE * 6 / 10 + 100};
    (void)state;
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

static void acquire_all_does_not_wait_again_after_fail_open(void **state)
{
    static const char *const two[] = {"a", "k"};
    dlock_factory *factory = warm_up(A_CLUSTER);
    int64_t began = the_world.now;
    (void)state;
    for_k(hold_k_here);
    several_kill(TARGET);
    assert_no(dlock_acquire_all(factory, locks, two, 2, WITH(.wait_ms = 5000, .fail_open = true)),
              locks, DLOCK_TIMEOUT);
    assert_in_range(the_world.now - began, 5000, 5000 + SOON);
}
