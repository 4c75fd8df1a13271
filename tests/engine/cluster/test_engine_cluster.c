/* How a factory finds the master of a key in a cluster: URLs, the map, redirects, bad replies. */
#define WORLD_SERVERS 140
#include "tests/engine/cluster/cluster.h"

/* ----------------------------------------------------------------------------------------- URLs */

TEST(every_form_of_url_reaches_all_masters)
{
    static const char *const urls[] = {"redis+cluster://s0",
                                       "redis-cluster://s1:6379",
                                       "valkey+cluster://s2/0",
                                       "REDIS+CLUSTER://s3/",
                                       "redis+cluster://s0,s0",
                                       " redis+cluster://s0:6379,s1?db=0\n",
                                       "redis://s0",
                                       "s4:6379",
                                       "redis+cluster://n1,n2,n3,n4,n5,n6,[::1]:7,s5"};
    for (size_t i = 0; i < COUNT(urls); i++) {
        cluster_begin(0);
        dlock_factory *factory = join(urls[i], NULL);
        assert_int_equal(the_world.resolves + the_world.connects, 0);
        works_again(factory, "a");
        works_again(factory, "b");
        holder_in(0, ONCE);
        servers_end();
    }
}

TEST(one_attempt_reaches_the_last_of_64_hosts)
{
    char url[512] = "redis+cluster://";
    for (int i = 1; i < 64; i++) {
        (void)snprintf(url + strlen(url), sizeof url - strlen(url), "n%d,", i);
    }
    (void)snprintf(url + strlen(url), sizeof url - strlen(url), "s0");
    cluster_begin(0);
    join(url, NULL);
    holder_in(0, ONCE);
    servers_end();
}

TEST(a_cluster_without_the_database_gets_no_lock_command)
{
    cluster_begin(0);
    join("redis+cluster://s0,s1/1", NULL);
    struct call *call = ask_for(0, PATIENT);
    assert_fails(PAUSE, call, DLOCK_REFUSED);
    assert_mentions(dlock_why(&call->lock)->text, "database");
    for (int i = 0; i < MASTERS; i++) {
        assert_int_equal(several_seen(i, DLOCKI_COMMAND_ASK), 0);
    }
    servers_end();
}

TEST(an_invalid_url_is_rejected_with_its_reason)
{
    static const char *const cases[][2] = {
        {"redis+cluster://", "host"},
        {"redis+cluster://s0,,s1", "host"},
        {"redis+cluster://s0,s1:65536", "port"},
        {"redis+cluster://:secret@s0/x", "database"},
        {"redis+cluster://s0/1?db=2", "database"},
        {"rediss+cluster://s0", "DLOCK_TLS"},
        {"redis+cluster://s0 redis://s1", "luster"},
        {"redis://s0,s1", "redis+cluster://"},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        dlock_error error;
        assert_null(dlocki_open_in(&fake_kernel, world_begin(), cases[i][0], NULL, &error));
        assert_int_equal(error.code, DLOCK_ARGUMENT);
        assert_mentions(error.text, cases[i][1]);
        assert_null(strstr(error.text, "secret"));
    }
}

TEST(a_cluster_url_works_with_an_ordinary_server)
{
    cluster_build(1, 0, 1);
    world_switches(on(SEED))->cluster = NULL;
    works_again(join(NULL, NULL), "k");
    servers_end();
}

TEST(a_unix_socket_is_not_left_for_another_node)
{
    cluster_begin(0);
    join("unix:///s0.sock", NULL);
    struct call *call = ask_for(0, PATIENT);
    assert_fails(SETTLE, call, DLOCK_REFUSED);
    assert_mentions(dlock_why(&call->lock)->text, "luster");
    assert_int_equal(server_at(HOME)->connects, 0);
    servers_end();
}

TEST(every_node_gets_the_password_and_the_client_name)
{
    cluster_begin(0);
    the_world.needs_password = true;
    the_world.user = "me";
    the_world.password = "p,w";
    join("redis+cluster://me:p,w@s0,s2", &(dlock_config){.client_name = "mine"});
    struct call *holder = holder_in(0, ONCE);
    struct call *waiter = waiter_in(0, PATIENT);
    assert_hands_over(SETTLE, holder, waiter);
    assert_int_equal(several_seen(HOME, DLOCKI_COMMAND_AUTH), 2);
    assert_int_equal(several_seen(HOME, DLOCKI_COMMAND_SETNAME), 2);
    servers_end();
}

TEST(a_node_that_refuses_the_login_is_named_and_the_rest_work)
{
    dlock_factory *factory = cluster_begin(1);
    server_at(HOME)->password = "other";
    struct call *call = ask_for(0, PATIENT);
    assert_fails(PAUSE, call, DLOCK_REFUSED);
    assert_mentions(dlock_why(&call->lock)->text, "s1, port 6379");
    works_again(factory, "a");
    servers_end();
}

/* -------------------------------------------------------------------------------------- routing */

static void use_keys(dlock_factory *factory, int count)
{
    char key[16];
    for (int i = 0; i < count; i++) {
        (void)snprintf(key, sizeof key, "key%d", i);
        works_again(factory, key);
    }
}

TEST(the_map_is_read_once_for_each_connection_and_saves_the_redirects)
{
    dlock_factory *factory = cluster_begin(1);
    works_again(factory, "b");
    use_keys(factory, 200);
    assert_int_equal(seen_count(ASK), 201);
    assert_int_equal(seen_count(RELEASE), 201);
    assert_int_equal(seen_count(REQUEST_SLOTS), MASTERS);
    assert_int_equal(the_world.connects, MASTERS);
    servers_end();
}

TEST(a_map_of_many_ranges_is_read_whole)
{
    dlock_factory *factory = cluster_begin(1);
    for (int i = 0; i < 256; i++) {
        assign(64 * i, 64 * i + 63, i % MASTERS);
    }
    works_again(factory, "b");
    the_world.log_count = 0;
    use_keys(factory, 100);
    assert_int_equal(seen_count(ASK), 100);
    servers_end();
}

TEST(redirects_complete_a_map_that_is_too_long_to_keep)
{
    dlock_factory *factory = cluster_begin(1);
    for (int i = 0; i < 512; i++) {
        assign(32 * i, 32 * i + 31, i < 500 ? i % 2 : TARGET);
    }
    use_keys(factory, 200);
    use_keys(factory, 200);
    the_world.log_count = 0;
    use_keys(factory, 200);
    assert_int_equal(seen_count(ASK), 200);
    assert_int_equal(the_world.connects, MASTERS);
    servers_end();
}

TEST(a_connection_in_use_does_not_read_the_map_again)
{
    dlock_factory *factory = cluster_begin(1);
    for (int i = 0; i < 20; i++) {
        works_again(factory, "b");
        run(4000);
    }
    assert_int_equal(seen_count(REQUEST_SLOTS), 1);
    servers_end();
}

TEST(moved_repeats_the_command_with_its_owner_and_uses_no_attempt)
{
    dlock_factory *factory = cluster_begin(1);
    hide_the_map();
    struct call *call = holder_in(0, ONCE);
    assert_int_equal(seen_count(ASK), 2);
    assert_string_equal(world_nth(&the_world, ASK, 0)->owner, dlock_owner(&call->lock));
    assert_int_equal(seen_count(RELEASE), 0);
    assert_int_equal(pair_ms(factory, "{k}2"), 2 * TRIP);
    assert_int_equal(stats_of(factory).acquired, 2);
    assert_int_equal(stats_of(factory).not_acquired, 0);
    servers_end();
}

TEST(keys_with_braces_and_any_bytes_go_straight_to_their_master)
{
    static const char *const keys[] = {"{k}x", "x{a}y{b}", "{{k}}", "a{b", "}{k}", "\xff\x80 \r\n"};
    dlock_factory *factory = cluster_begin(1);
    dlock_lock lock = DLOCK_INIT;
    works_again(factory, "b");
    for (size_t i = 0; i < COUNT(keys); i++) {
        works_again(factory, keys[i]);
    }
    assert_yes(dlock_acquire(factory, &lock, "b\0{k}", &(dlock_options){.key_length = 5}), &lock);
    assert_int_equal(seen_count(ASK), COUNT(keys) + 2);
    servers_end();
}

/* A plain SET would pass, but the release could not. */
TEST(a_key_that_cannot_share_a_slot_with_its_helper_keys_is_refused)
{
    static const char *const keys[] = {"a}b", "{}b", "a{}{b}"};
    for (size_t i = 0; i < 4 * COUNT(keys); i++) {
        const char *key = keys[i / 4];
        cluster_begin(0);
        dlock_factory *factory = join(i & 1 ? "redis://s0" : NULL, NULL);
        use_keys(factory, i & 2 ? 10 : 0);
        struct call *call = crowd_acquire(&the_crowd, 0, key, &(dlock_options){.no_fence = true});
        assert_fails(SETTLE, call, DLOCK_REFUSED);
        assert_mentions(dlock_why(&call->lock)->text, "hash tag");
        assert_null(world_find(at_key(key), key));
        assert_int_equal(stats_of(factory).debts, 0);
        servers_end();
    }
}

/* All servers are on one host, with different ports. */
static void announce(const char *host, const char *announced)
{
    cluster_begin(0);
    for (int i = 0; i < the_world.server_count; i++) {
        server_at(i)->name = host;
        server_at(i)->port = 7000 + i;
        cluster.nodes[i].host = announced;
        cluster.nodes[i].port = 7000 + i;
    }
}

TEST(an_endpoint_may_be_missing_or_an_ipv6_address)
{
    static const char *const cases[][3] = {
        {"redis+cluster://box:7000", "box", NULL},
        {"redis+cluster://box:7000", "box", ""},
        {"redis+cluster://[fd00::1]:7000", "fd00::1", "fd00::1"},
    };
    for (size_t i = 0; i < 2 * COUNT(cases); i++) {
        announce(cases[i / 2][1], cases[i / 2][2]);
        if (i % 2 == 1) {
            hide_the_map();
        }
        use_keys(join(cases[i / 2][0], NULL), 10);
        assert_int_equal(the_world.connects, MASTERS);
        servers_end();
    }
}

TEST(a_master_with_an_unknown_endpoint_is_unreachable_until_it_has_one)
{
    dlock_factory *factory = cluster_begin(1);
    cluster.nodes[HOME].host = "?";
    server_at(HOME)->name = "?";
    struct call *call = ask_for(0, ONCE);
    assert_fails(BOUND, call, DLOCK_UNREACHABLE);
    assert_int_equal(server_at(HOME)->connects, 0);
    cluster.nodes[HOME].host = "s1";
    server_at(HOME)->name = "s1";
    works_again(factory, "k");
    servers_end();
}

TEST(the_operators_tools_go_to_the_master_of_the_key)
{
    dlock_factory **factories = the_crowd.factories;
    dlock_info info;
    char reply[64];
    cluster_begin(4);
    struct call *call = long_holder_in(0, &(dlock_options){.auto_renew = true, .label = "mine"});
    assert_true(dlock_inspect(factories[1], "k", 0, &info, NULL));
    assert_string_equal(info.label, "mine");
    assert_int_equal(info.fence, call->fence);
    assert_true(dlock_break(factories[2], "k", 0, NULL));
    run(SETTLE);
    assert_int_equal(call->lost, 1);
    ghost_hold(on(HOME), "k", AGES);
    assert_true(dlock_server_command(factories[3], "DEL", "k", reply, sizeof reply, NULL));
    assert_string_equal(reply, "1");
    assert_true(dlock_server_command(factories[3], "TIME", NULL, NULL, 0, NULL));
    servers_end();
}

/* The argument is no key, so its slot does not matter. */
TEST(a_server_command_without_a_key_stays_at_a_node_that_works)
{
    dlock_factory *factory = cluster_begin(1);
    works_again(factory, "b");
    const int master = master_of("memory");
    assert_int_not_equal(master, SEED);

    assert_true(dlock_server_command(factory, "INFO", "memory", NULL, 0, NULL));
    assert_int_equal(server_at(master)->connects, 0);
    servers_end();
}

TEST(config_host_reaches_one_node)
{
    cluster_begin(0);
    dlock_factory *factory = join(NULL, &(dlock_config){.host = "s4"});
    assert_true(dlock_server_command(factory, "TIME", NULL, NULL, 0, NULL));
    assert_true(dlock_server_command(factory, "INFO", "server", NULL, 0, NULL));
    several_kill(HEIR);
    assert_false(dlock_server_command(factory, "TIME", NULL, NULL, 0, NULL));
    assert_int_equal(several_seen(HEIR, ANY_COMMAND), the_world.served);
    servers_end();
}

TEST(an_empty_reply_replaces_the_error_of_an_earlier_attempt)
{
    static const char *const empty[] = {"*0\r\n", "$-1\r\n"};
    cluster_begin(1);
    dlock_factory *factory = the_crowd.factories[0];
    assert_true(dlock_server_command(factory, "DEL", "k", NULL, 0, NULL));

    for (size_t i = 0; i < sizeof empty / sizeof *empty; i++) {
        char reply[64];
        world_fault(&the_world, FAULT_ANSWER, DLOCKI_COMMAND_QUERY)->text = "-TRYAGAIN later\r\n";
        world_fault(&the_world, FAULT_ANSWER, DLOCKI_COMMAND_QUERY)->text = empty[i];
        assert_true(dlock_server_command(factory, "DEL", "k", reply, sizeof reply, NULL));
        assert_string_equal(reply, "");
    }
    servers_end();
}

TEST(acquire_all_spans_masters_and_keeps_nothing_after_a_failure)
{
    static const char *const keys[] = {"k", "a", "b"};
    dlock_lock locks[3] = {DLOCK_INIT};
    dlock_factory *factory = cluster_begin(1);
    ghost_hold(on(HOME), "k", 1000);
    assert_no(dlock_acquire_all(factory, locks, keys, 3, ONCE), &locks[0], DLOCK_BUSY);
    run(SETTLE);
    assert_int_equal(world_key_count(on(SEED)), 0);
    assert_int_equal(world_key_count(on(TARGET)), 0);
    assert_yes(dlock_acquire_all(factory, locks, keys, 3, PATIENT), &locks[0]);
    for (int i = 0; i < 3; i++) {
        assert_string_equal(world_holder(at_key(keys[i]), keys[i]), dlock_owner(&locks[i]));
    }
    servers_end();
}

TEST(the_replicas_of_the_keys_own_master_confirm_a_lock)
{
    cluster_begin(0);
    join(NULL, &(dlock_config){.replicas = 1});
    world_switches(on(HOME))->replicas = 1;
    struct call *call = holder_in(0, ONCE);
    move_begin(TARGET);
    move_key("k");
    assert_no(dlock_extend(&call->lock, 0), &call->lock, DLOCK_UNREACHABLE);
    world_switches(on(TARGET))->replicas = 1;
    assert_yes(dlock_extend(&call->lock, 0), &call->lock);
    move_end();
    servers_end();
}

/* --------------------------------------------------------------------------------- many masters */

static const char *key_of(int master)
{
    static char key[16];
    int number = 0;
    do {
        (void)snprintf(key, sizeof key, "key%d", number++);
    } while (master_of(key) != master);
    return key;
}

/* Calls of the kernel, and descriptors that were polled. */
static long work_of_a_pair(dlock_factory *factory)
{
    works_again(factory, "k");
    long before = the_world.polled + the_world.calls;
    works_again(factory, "k");
    return the_world.polled + the_world.calls - before;
}

TEST(a_pair_costs_the_same_beside_100_connected_masters)
{
    cluster_build(100, 0, 100);
    dlock_factory *factory = world_open(&the_world, NULL);
    int before = threads();
    long alone = work_of_a_pair(factory);
    for (int i = 0; i < 100; i++) {
        works_again(factory, key_of(i));
    }
    assert_int_equal(the_world.open_sockets, 100);
    assert_in_range(work_of_a_pair(factory), 1, alone);
    assert_int_equal(threads(), before);
    world_close(&the_world, factory);
}

TEST(one_descriptor_serves_waiters_and_renewals_on_100_masters)
{
    cluster_build(100, 0, 100);
    dlock_factory *factory = join(NULL, NULL);
    for (int i = 0; i < 100; i++) {
        ghost_hold(on(i), key_of(i), AGES);
        crowd_acquire(&the_crowd, 0, key_of(i),
                      &(dlock_options){.expiry_ms = LEASE, .wait_ms = AGES, .auto_renew = true});
    }
    run(PAUSE);
    for (int i = 0; i < 100; i++) {
        ghost_release_key(on(i), key_of(i));
    }
    run(SETTLE);
    assert_int_equal(stats_of(factory).handed_over, 100);
    run(LEASE);
    assert_int_equal(stats_of(factory).held, 100);
    servers_end();
    for (int i = 0; i < 100; i++) {
        assert_int_equal(world_key_count(on(i)), 0);
    }
}

/* Each message reaches all inboxes of a factory. A server drops a subscriber that does not read. */
TEST(messages_do_not_pile_up_in_the_inbox_of_an_idle_node)
{
    dlock_factory *factory = cluster_begin(1);
    crowd_open_inbox(0, "a");
    struct call *holder = holder_in(0, ONCE);
    struct call *waiter = waiter_in(0, PATIENT);
    assert_hands_over(SETTLE, holder, waiter);
    run(1000);
    works_again(factory, "c");
    assert_int_equal(the_world.message_count, 2);
    for (int i = 0; i < the_world.socket_count; i++) {
        assert_false(socket_readable(&the_world, &the_world.sockets[i]));
    }
    servers_end();
}

TEST(a_master_beyond_the_128_in_use_is_reached_once_another_is_idle)
{
    cluster_build(WORLD_SERVERS, 0, WORLD_SERVERS);
    dlock_factory *factory = join(NULL, NULL);
    for (int i = 0; i < 128; i++) {
        crowd_take(&the_crowd, 0, key_of(i), RENEWED);
    }
    struct call *call = crowd_acquire(&the_crowd, 0, key_of(128), ONCE);
    assert_false(within(BOUND, call));
    assert_mentions(dlock_why(&call->lock)->text, "128");
    for (int i = 0; i < 128; i++) {
        assert_yes(dlock_release(&the_crowd.calls[i].lock), &the_crowd.calls[i].lock);
    }
    for (int i = WORLD_SERVERS - 1; i >= 0; i--) {
        works_again(factory, key_of(i));
    }
    servers_end();
}

/* ---------------------------------------------------------------------------------- bad replies */

TEST(an_invalid_redirect_fails_the_call_and_is_not_followed)
{
    char overlong[1024];
    const char *replies[] = {"-MOVED\r\n",
                             "-MOVED 7629\r\n",
                             "-MOVED 7629 s2\r\n",
                             "-MOVED 7629 s2:\r\n",
                             "-MOVED 7629 s2:0\r\n",
                             "-MOVED 7629 s2:71915\r\n",
                             "-MOVED 7629 s2:6379x\r\n",
                             "-MOVED 16384 s2:6379\r\n",
                             "-MOVED -1 s2:6379\r\n",
                             "-ASK x s2:6379\r\n",
                             "-ASK 7629 \x1b[2J:6379\r\n",
                             "-MOVED 99999999999999999999 s2:6379\r\n",
                             overlong};
    (void)snprintf(overlong, sizeof overlong, "-MOVED 7629 %0900d:6379\r\n", 0);
    for (size_t i = 0; i < COUNT(replies); i++) {
        dlock_factory *factory = cluster_begin(1);
        several_answer(HOME, ASK, replies[i])->times = 0;
        struct call *call = ask_for(0, ONCE);
        assert_fails(BOUND, call, DLOCK_UNREACHABLE);
        assert_int_equal(server_at(TARGET)->connects, 0);
        the_world.fault_count = 0;
        run(PAUSE);
        works_again(factory, "k");
        servers_end();
    }
}

TEST(redirects_in_a_circle_end_in_time_without_a_flood)
{
    enum { MOST = 13 * 12 };   /* a dozen hops after each pause */
    static const char *const replies[] = {"-MOVED 7629 s1:6379\r\n", "-MOVED 7629 s2:6379\r\n",
                                          "-ASK 7629 s1:6379\r\n", "-ASK 7629 s2:6379\r\n",
                                          "-MOVED 1 s2:6379\r\n"};
    for (size_t i = 0; i < COUNT(replies); i++) {
        dlock_factory *factory = cluster_begin(1);
        struct call *holder = holder_in(0, ONCE);
        several_answer(HOME, ASK, replies[i])->times = 0;
        several_answer(HOME, RELEASE, replies[i])->times = 0;
        struct call *call = ask_for(0, ONCE);
        assert_fails(BOUND, call, DLOCK_UNREACHABLE);
        assert_in_range(seen_count(ASK), 2, MOST);
        assert_true(dlock_release_start(&holder->lock, NULL, NULL));
        run(BOUND);
        assert_in_range(seen_count(RELEASE), 2, MOST);
        the_world.fault_count = 0;
        run(BOUND);
        works_again(factory, "k");
        servers_end();
    }
}

#define RANGE(first, last, node) "*1\r\n*3\r\n:" first "\r\n:" last "\r\n" node
#define NODE(port) "*2\r\n$2\r\ns2\r\n:" port "\r\n"

TEST(a_useless_map_is_ignored)
{
    static const char *const maps[] = {"-ERR unknown command\r\n",
                                       "+OK\r\n",
                                       ":1\r\n",
                                       "$-1\r\n",
                                       "*0\r\n",
                                       "*1\r\n*0\r\n",
                                       "*2\r\n:0\r\n:16383\r\n",
                                       RANGE("0", "16383", ":1\r\n"),
                                       RANGE("0", "16383", "*0\r\n"),
                                       RANGE("0", "16383", "*2\r\n:1\r\n$1\r\nx\r\n"),
                                       RANGE("0", "16383", NODE("0")),
                                       RANGE("0", "16383", NODE("71915")),
                                       RANGE("0", "16384", NODE("6379")),
                                       RANGE("-1", "16383", NODE("6379")),
                                       RANGE("9000", "0", NODE("6379")),
                                       RANGE("0", "4294983679", NODE("6379"))};
    for (size_t i = 0; i < COUNT(maps); i++) {
        dlock_factory *factory = cluster_begin(1);
        world_answer(&the_world, REQUEST_SLOTS, maps[i])->times = 0;
        works_again(factory, "b");
        works_again(factory, "k");
        assert_int_equal(the_world.resolves, 2);
        servers_end();
    }
}

TEST(a_map_may_pause_or_end_after_any_byte)
{
    for (size_t i = 2; i < 2 * 170; i++) {   /* into the second range */
        dlock_factory *factory = cluster_begin(1);
        struct fault *fault =
            several_fault(SEED, i % 2 ? FAULT_CUT_REPLY : FAULT_PIECES, REQUEST_SLOTS);
        fault->bytes = i / 2;
        fault->delay_ms = 5;
        struct call *call = ask_for(0, PATIENT);
        assert_succeeds(BOUND, call);
        int asks = seen_count(ASK);
        works_again(factory, "a");
        assert_int_equal(seen_count(ASK), asks + 1);
        servers_end();
    }
}

static void *scarce_alloc(size_t size, void *left)
{
    return (*(int *)left)-- > 0 ? test_malloc(size) : NULL;
}

static void scarce_free(void *bytes, void *left)
{
    (void)left;
    test_free(bytes);
}

TEST(a_call_without_memory_for_a_node_fails_and_the_next_one_works)
{
    bool enough = false;
    for (int allowed = 0; !enough; allowed++) {
        int left = INT_MAX;
        cluster_begin(0);
        dlock_factory *factory =
            join("redis://s0",
                 &(dlock_config){.alloc = scarce_alloc, .free = scarce_free, .user = &left});
        left = allowed;
        struct call *call = ask_for(0, ONCE);
        enough = within(BOUND, call);
        assert_code(&call->lock, enough ? DLOCK_OK : DLOCK_MEMORY);
        left = INT_MAX;
        works_again(factory, "{k}2");
        left = 0;
        works_again(factory, "{k}3");
        assert_int_equal(left, 0);
        servers_end();
    }
}

/* The second extend is sent while the first one's WAIT is open, so it needs another WAIT. */
TEST(a_master_is_polled_until_its_replicas_have_confirmed_every_extend)
{
    cluster_begin(0);
    join(NULL, &(dlock_config){.replicas = 1});
    world_switches(on(HOME))->replicas = 1;
    world_switches(on(TARGET))->replicas = 1;
    assert_true(within(2 * SETTLE, crowd_acquire(&the_crowd, 0, "a", RENEWED)));
    struct call *first = holder_in(0, ONCE);
    struct call *second = crowd_take(&the_crowd, 0, "{k}2", ONCE);
    assert_yes(dlock_extend(&first->lock, 0), &first->lock);   /* loads the script */
    first->told = 0;
    assert_true(dlock_extend_start(&first->lock, 0, crowd_done, first));
    assert_yes(dlock_extend(&second->lock, 0), &second->lock);
    assert_succeeds(0, first);
    servers_end();
}

TEST(a_holder_that_waited_learns_of_a_break_while_another_master_is_in_use)
{
    cluster_begin_without_replicas(2);
    assert_true(within(2 * SETTLE, crowd_acquire(&the_crowd, 1, "a", RENEWED)));
    struct call *holder = holder_in(0, ONCE);
    struct call *waiter = waiter_in(1, PATIENT);
    assert_hands_over(SETTLE, holder, waiter);
    run(SETTLE);
    the_world.judge = NULL;
    assert_true(dlock_break(the_crowd.factories[0], "k", 0, NULL));
    run(SETTLE);
    assert_false(dlock_is_acquired(&waiter->lock));
    servers_end();
}

TEST(fail_open_covers_only_those_of_several_keys_whose_master_is_dead)
{
    static const char *const keys[] = {"a", "k", "{a}2"};
    static dlock_lock locks[COUNT(keys)];
    const dlock_options options = {.expiry_ms = LEASE, .wait_ms = 500, .fail_open = true};
    dlock_factory *factory = cluster_begin(2);
    struct call *holder = holder_in(1, ONCE);
    several_kill(TARGET);
    assert_no(dlock_acquire_all(factory, locks, keys, COUNT(keys), &options), locks, DLOCK_TIMEOUT);
    assert_yes(dlock_release(&holder->lock), &holder->lock);
    int64_t began = the_world.now;
    assert_yes(dlock_acquire_all(factory, locks, keys, COUNT(keys), &options), locks);
    assert_in_range(the_world.now - began, 0, options.wait_ms + SETTLE);
    for (size_t i = 0; i < COUNT(keys); i++) {
        assert_int_equal(dlock_is_degraded(&locks[i]), master_of(keys[i]) == TARGET);
    }
    servers_end();
}

int main(void)
{
    return run_suite();
}
