/* dlock_list and dlock_watch, names, and the break of data, on real servers of each set-up. */
#include "tests/harness/library.h"
#include "tests/harness/servers/nodes.h"

#include <sys/wait.h>
#include <unistd.h>

enum { ONE_SERVER, CLUSTER, QUORUM, SET_UPS, SEEN_MAX = 40, CLIENTS_MAX = 4 };

static const dlock_config config = {
    .connect_timeout_ms = 30000, .command_timeout_ms = 30000, .abstain_ms = DLOCK_NO_ABSTAIN};
static const dlock_options lease = {.expiry_ms = AMPLE_MS};

/* Each test runs in a process of its own. */
static struct nodes nodes;
static dlock_factory *factory;
static dlock_factory *operator_;
static dlock_error error;
static const char *program;
static int seen_count;
static struct {
    dlock_listing lock;
    char key[DLOCK_KEY_MAX + 1];
    dlock_client holders[CLIENTS_MAX];
    dlock_client waiters[CLIENTS_MAX];
} seen[SEEN_MAX];

#define assert_done(step) assert_string_equal((step) ? "" : nodes.why, "")

static void begin(int set_up)
{
    const struct nodes_plan plans[SET_UPS] = {
        {.servers = 1}, {.masters = 3, .replicas = 1}, {.servers = 3}};
    watchdog(120);
    assert_done(nodes_open(&nodes, &plans[set_up]));
    factory = open_factory(nodes.url, &config);
    operator_ = open_factory(nodes.url, &config);
}

static void end(void)
{
    dlock_close(factory);
    dlock_close(operator_);
    nodes_close(&nodes);
}

static const char *ask(int node, const char *command)
{
    static char text[4096];
    assert_done(nodes_ask(&nodes, node, text, sizeof text, command));
    return text;
}

static bool keep(const dlock_listing *lock, void *user)
{
    assert_true(seen_count < SEEN_MAX && lock->key[lock->key_length] == '\0');
    assert_true(lock->holder_count <= CLIENTS_MAX && lock->waiter_count <= CLIENTS_MAX);
    seen[seen_count].lock = *lock;
    memcpy(seen[seen_count].key, lock->key, lock->key_length + 1);
    memcpy(seen[seen_count].holders, lock->holders, lock->holder_count * sizeof *lock->holders);
    memcpy(seen[seen_count].waiters, lock->waiters, lock->waiter_count * sizeof *lock->waiters);
    seen_count++;
    return user == NULL;
}

static int list(const char *pattern)
{
    seen_count = 0;
    (void)dlock_list(operator_, pattern, keep, NULL, &error);
    assert_string_equal(error.text, "");
    return seen_count;
}

static void assert_is_us(const dlock_client *client)
{
    char expected[64];
    (void)snprintf(expected, sizeof expected, ":%d %.24s", (int)getpid(), program);
    assert_non_null(strstr(client->name, expected));
}

static void hold(int count)
{
    for (int i = count - 1; i >= 0; i--) {
        char key[32];
        dlock_lock lock = DLOCK_INIT;
        (void)snprintf(key, sizeof key, "orders:%02d", i);
        assert_yes(dlock_acquire(factory, &lock, key, &lease), &lock);
    }
}

TEST(every_lock_is_listed_once_and_in_order)
{
    for (int set_up = 0; set_up < SET_UPS; set_up++) {
        dlock_lock odd = DLOCK_INIT;
        const dlock_options bare = {.expiry_ms = AMPLE_MS, .no_fence = true, .key_length = 6};
        begin(set_up);
        assert_int_equal(list(NULL), 0);
        hold(30);
        assert_yes(dlock_acquire(factory, &odd, "\0%41\n\xff", &bare), &odd);
        assert_int_equal(list(NULL), 31);
        assert_memory_equal(seen[0].key, "\0%41\n\xff", 7);
        assert_int_equal(seen[0].lock.held_ms, -1);
        assert_int_equal(list("orders:1*"), 10);
        for (int i = 0; i < 10; i++) {
            assert_int_equal(seen[i].key[8], '0' + i);
            assert_in_range(seen[i].lock.held_ms, 0, 120000);
            assert_int_equal(seen[i].lock.holder_count, 1);
            assert_is_us(seen[i].holders);
        }
        seen_count = 0;
        assert_true(dlock_list(operator_, NULL, keep, &seen, NULL));   /* `keep` ends it */
        assert_int_equal(seen_count, 1);
        end();
    }
}

/* In a quorum, only the last URL gets the prefix. */
static void operate_under(const char *prefix)
{
    char url[NODES_URL_MAX + 64];
    (void)snprintf(url, sizeof url, "%s?prefix=%s", nodes.url, prefix);
    dlock_close(operator_);
    operator_ = open_factory(url, &config);
}

/* The second prefix begins with the first. As a pattern, each of the next four would match "ab".
 * The last three have a hash tag, begin one, and leave it to the key. */
TEST(each_prefix_has_its_own_locks)
{
    static const char *const rows[][3] = {
        {"ab", "-k", "ab-k"},   {"ab-k:", "k", "ab-k:k"}, {"a*", "-k", "a*-k"},
        {"a%3f", "-k", "a?-k"}, {"[a]b", "-k", "[a]b-k"}, {"\\ab", "-k", "\\ab-k"},
        {"{t}", "k", "{t}k"},   {"x{t", "}k", "x{t}k"},   {"%ff%25", "{t}", "\xff%{t}"}};
    for (int set_up = 0; set_up < SET_UPS; set_up++) {
        dlock_lock lock = DLOCK_INIT;
        begin(set_up);
        for (size_t i = 0; i < COUNT(rows); i++) {
            operate_under(rows[i][0]);
            assert_yes(dlock_acquire(operator_, &lock, rows[i][1], &lease), &lock);
            assert_string_equal(dlock_key(&lock), rows[i][2]);
            assert_int_equal(list(NULL), 1);
            assert_string_equal(seen[0].key, rows[i][1]);
            assert_is_us(seen[0].holders);
            dlock_forget(&lock);
            assert_no(dlock_acquire(factory, &lock, rows[i][2], &lease), &lock, DLOCK_BUSY);
        }
        operate_under("ab");
        assert_int_equal(list(NULL), 2);
        assert_int_equal(list("?k"), 1);
        operate_under("ab-k");
        assert_int_equal(list(NULL), 1);   /* the prefix alone is no key */
        assert_string_equal(seen[0].key, ":k");
        assert_true(dlock_server_command(operator_, "TIME", NULL, NULL, 0, NULL));
        assert_true(dlock_server_command(operator_, "CONFIG GET", "port", seen[0].key, 5, NULL));
        assert_string_equal(seen[0].key, "port");
        assert_true(dlock_server_command(operator_, "DEL", ":k", seen[0].key, 5, NULL));
        assert_string_equal(seen[0].key, "1");
        end();
    }
}

TEST(a_listing_follows_a_failover_and_needs_no_cluster_url)
{
    char url[NODES_URL_MAX];
    begin(CLUSTER);
    hold(30);
    dlock_close(operator_);
    operator_ = open_factory(nodes_url_of(&nodes, 1, url), &config);
    assert_int_equal(list(NULL), 30);
    assert_done(nodes_failover(&nodes, 3, "") && nodes_await(&nodes, 0, 0, AMPLE_MS) == 3);
    assert_int_equal(list(NULL), 30);
    member_kill(&nodes.members[2]);
    assert_false(dlock_list(operator_, NULL, keep, NULL, &error));   /* not silently fewer */
    assert_int_equal(error.code, DLOCK_UNREACHABLE);
    end();
}

TEST(a_quorum_lists_what_a_majority_holds)
{
    begin(QUORUM);
    hold(3);
    while (strcmp(ask(2, "EXISTS orders:00 orders:01 orders:02"), "3") != 0 ||
           strcmp(ask(1, "EXISTS orders:00 orders:01 orders:02"), "3") != 0) {
        (void)loop_for(factory, 10);
    }
    (void)ask(0, "DEL orders:00 orders:01");
    (void)ask(1, "DEL orders:00");
    assert_int_equal(list(NULL), 2);
    member_kill(&nodes.members[0]);
    assert_int_equal(list("orders:02"), 1);
    member_kill(&nodes.members[1]);
    assert_false(dlock_list(operator_, NULL, keep, NULL, &error));
    assert_int_equal(error.code, DLOCK_UNREACHABLE);
    assert_false(dlock_list(operator_, "none:*", keep, NULL, &error));   /* with no inspect */
    end();
}

TEST(data_is_not_listed)
{
    for (int set_up = 0; set_up < SET_UPS; set_up += QUORUM) {
        begin(set_up);
        hold(2);
        for (int i = 0; i < nodes.count; i++) {
            while (strcmp(ask(i, "EXISTS orders:00 orders:01"), "2") != 0) {
                (void)loop_for(factory, 10);
            }
            (void)ask(i, "SET session secret EX 1000");
            (void)ask(i, "SET forever secret");
            (void)ask(i, "RPUSH list secret");
            (void)ask(i, "SET theirs secret EX 1000");
            (void)ask(i, "ZADD {theirs}:queue 1 ticket");
            (void)ask(i, "PERSIST orders:01");
        }
        for (int way = 0; way < 3; way++) {   /* each finds the helper keys differently */
            assert_int_equal(list(way == 1 ? "*r*" : NULL), 3);
            assert_int_equal(seen[1].lock.info.remaining_ms, -1);
            assert_string_equal(seen[2].key, "theirs");
            assert_true(seen[2].lock.info.foreign);
            assert_string_equal(seen[2].lock.info.owner, "");
            assert_string_equal(seen[2].holders[0].owner, "");
            for (int i = 0; i < nodes.count; i++) {
                (void)ask(i, "ACL SETUSER default -object");
            }
        }
        assert_null(strstr(ask(0, "INFO commandstats"), "cmdstat_keys"));
        end();
    }
}

static bool count_lock(const dlock_listing *lock, void *user)
{
    (void)user;
    seen_count++;
    seen[0].lock = *lock;
    return true;
}

static int count_locks(const char *pattern)
{
    seen_count = 0;
    (void)dlock_list(operator_, pattern, count_lock, NULL, &error);
    assert_string_equal(error.text, "");
    return seen_count;
}

/* Runs after the search, and before the last lock is described in a later round. */
static bool count_and_replace_the_last(const dlock_listing *lock, void *user)
{
    for (int i = 0; seen_count == 0 && i < nodes.count; i++) {
        (void)ask(i, "DEL orders:99");
        (void)ask(i, "RPUSH orders:99 data");
    }
    return count_lock(lock, user);
}

TEST(a_key_that_has_become_data_since_the_search_is_skipped)
{
    for (int set_up = 0; set_up < SET_UPS; set_up += QUORUM) {
        begin(set_up);
        hold(150);
        seen_count = 0;
        assert_true(dlock_list(operator_, NULL, count_and_replace_the_last, NULL, &error));
        assert_int_equal(seen_count, 149);
        end();
    }
}

static void run_script(int node, const char *script)
{
    assert_done(nodes_ask(&nodes, node, NULL, 0, "EVAL %s 0", script));
}

/* A number in INFO, such as "total_error_replies:"; 0 if it is not there. */
static long statistic(int node, const char *name)
{
    static char text[32768];
    assert_done(nodes_ask(&nodes, node, text, sizeof text, "INFO everything"));
    const char *found = strstr(text, name);
    return found != NULL ? strtol(found + strlen(name), NULL, 10) : 0;
}

static int master_count(void)
{
    return nodes.plan.masters > 0 ? nodes.plan.masters : nodes.count;
}

static void ask_all(const char *command)
{
    for (int i = 0; i < nodes.count; i++) {
        (void)ask(i, command);
    }
}

/* Otherwise a listing avoids its optional commands, and must try each key: see docs/servers.md. */
#define ASKS_FOR_RIGHTS "whose scripts can ask for their rights"

/* The rights of docs/operations.md, for the keys "orders:*". */
static void become_documented_user(void)
{
    char url[NODES_URL_MAX];
    ask_all("ACL SETUSER locker resetchannels on >secret ~orders:* ~{orders:* &dlock:* "
            "+eval +evalsha +get "
            "+getrange +set +del +exists +pexpire +pttl +time +zadd +zincrby +zrem +zcard +zrange "
            "+zrank +zscore +zpopmin +publish +subscribe +pubsub|numsub +ping +select "
            "+client|setname +scan +cluster|slots +asking");
    (void)snprintf(url, sizeof url, "redis://locker:secret@127.0.0.1:%d", nodes.members[0].port);
    dlock_close(operator_);
    operator_ = open_factory(url, &config);
}

/* Under LFU, the first use of a key always raises its counter. */
TEST(a_listing_does_not_count_as_a_use_of_data)
{
    NEEDS_REDIS("7.0", ASKS_FOR_RIGHTS);
    static const char *const writes[] = {"SET {d}long %0100d EX 999",
                                         "SET {d}number 100000%d EX 999", "SET {d}forever a%d",
                                         "HSET {d}hash a %d", "SET {d}short %036d EX 999"};
    const dlock_options bare = {.expiry_ms = AMPLE_MS, .no_fence = true};
    for (int set_up = 0; set_up < SET_UPS; set_up++) {
        dlock_lock lock = DLOCK_INIT;
        begin(set_up);
        int node = set_up == CLUSTER ? nodes_master(&nodes, nodes_slot(&nodes, "d")) : 0;
        bool can_spare_all = nodes_ask(&nodes, node, NULL, 0, "CLIENT NO-TOUCH OFF");
        ask_all("CONFIG SET maxmemory-policy allkeys-lfu");
        ask_all("CONFIG SET lfu-decay-time 0");
        for (size_t i = 0; i < COUNT(writes); i++) {
            assert_done(nodes_ask(&nodes, node, NULL, 0, writes[i], 0));
        }
        (void)ask(node, "EXPIRE {d}hash 999");
        assert_yes(dlock_acquire(factory, &lock, "{d}lock", &bare), &lock);
        assert_int_equal(list(NULL), 1);
        assert_int_equal(list("{d}*"), 1);
        assert_string_equal(ask(node, "OBJECT FREQ {d}long"), "5");
        assert_string_equal(ask(node, "OBJECT FREQ {d}number"), "5");
        assert_string_equal(ask(node, "OBJECT FREQ {d}forever"), "5");
        assert_string_equal(ask(node, "OBJECT FREQ {d}hash"), "6");
        assert_true(!can_spare_all || strcmp(ask(node, "OBJECT FREQ {d}short"), "5") == 0);
        assert_null(strstr(ask(node, "CLIENT LIST"), "flags=T"));
        end();
    }
}

TEST(a_listing_provokes_no_error)
{
    const bool can_limit = has_redis_for("no error for a limited user", "7.0", ASKS_FOR_RIGHTS);
    const dlock_options modes[] = {{.expiry_ms = AMPLE_MS, .no_fence = true},
                                   {.expiry_ms = AMPLE_MS, .holders = 2, .label = "seat"}};
    for (int set_up = 0; set_up < SET_UPS; set_up++) {
        dlock_lock locks[2] = {DLOCK_INIT, DLOCK_INIT};
        begin(set_up);
        hold(10);
        assert_yes(dlock_acquire(factory, &locks[0], "orders:bare", &modes[0]), &locks[0]);
        assert_yes(dlock_acquire(factory, &locks[1], "orders:seat", &modes[set_up != QUORUM]),
                   &locks[1]);
        int node = set_up == CLUSTER ? nodes_master(&nodes, nodes_slot(&nodes, "data}")) : 0;
        (void)ask(node, "SET data} value EX 999");
        dlock_forget(&locks[0]);
        assert_int_equal(list(NULL), 12);   /* the other factory's last replies arrive */
        ask_all("CONFIG RESETSTAT");
        assert_int_equal(list(NULL), 12);
        assert_int_equal(list("*a*"), 2);
        if (set_up != QUORUM && can_limit) {
            become_documented_user();
            assert_int_equal(list(NULL), 12);
        }
        for (int i = 0; i < nodes.count; i++) {
            assert_int_equal(statistic(i, "total_error_replies:"), 0);
        }
        end();
    }
}

/* The server reads once for each round trip. Its own INFO is one more. A quorum's commands are
 * sent to one server as the replies of the others make room, so it reads more often. */
TEST(many_locks_share_their_round_trips)
{
    for (int set_up = 0; set_up < SET_UPS; set_up++) {
        begin(set_up);
        hold(400);
        dlock_stop(factory);
        ask_all("CONFIG RESETSTAT");
        assert_int_equal(count_locks(NULL), 400);
        assert_in_range(statistic(0, "total_reads_processed:"), 1, set_up == QUORUM ? 40 : 22);
        end();
    }
}

static void assert_is_replica(bool answer, const dlock_error *why)
{
    assert_false(answer);
    assert_int_equal(why->code, DLOCK_UNREACHABLE);
    assert_non_null(strstr(why->text, "replica"));
}

/* The replica never reaches its master, so it has no keys. */
TEST(a_replica_cannot_say_that_a_lock_is_free)
{
    const dlock_options briefly = {.wait_ms = SHORT_MS};
    assert_done(nodes_open(&nodes, &(struct nodes_plan){.servers = 2}));
    (void)ask(1, "ACL SETUSER default -psync -sync");
    assert_done(nodes_ask(&nodes, 0, NULL, 0, "REPLICAOF 127.0.0.1 %d", nodes.members[1].port));
    operator_ = open_factory(nodes_url_of(&nodes, 0, (char[NODES_URL_MAX]){""}), &config);
    for (int is_limited = 0; is_limited < 2; is_limited++) {
        dlock_lock watch = DLOCK_INIT;
        dlock_info info = DLOCK_INIT;
        /* First, or the factory would know the replica from an earlier call. */
        assert_is_replica(dlock_break(operator_, "orders:1", 0, &error), &error);
        assert_is_replica(dlock_list(operator_, NULL, keep, NULL, &error), &error);
        assert_is_replica(dlock_inspect(operator_, "orders:1", 0, NULL, &error), &error);
        bool changed = dlock_watch(operator_, &watch, "orders:1", &info, &briefly);
        assert_is_replica(changed, dlock_why(&watch));
        become_documented_user();
    }
    (void)ask(0, "REPLICAOF NO ONE");
    assert_int_equal(list(NULL), 0);
    end();
}

TEST(a_quorum_does_not_count_a_server_that_has_become_a_replica)
{
    begin(QUORUM);
    assert_int_equal(list(NULL), 0);
    (void)ask(2, "ACL SETUSER default -psync -sync");
    for (int i = 0; i < 2; i++) {
        assert_done(nodes_ask(&nodes, i, NULL, 0, "REPLICAOF 127.0.0.1 %d", nodes.members[2].port));
    }
    assert_is_replica(dlock_list(operator_, NULL, keep, NULL, &error), &error);
    end();
}

static void assert_is_moving(bool answer)
{
    assert_false(answer);
    assert_int_equal(error.code, DLOCK_UNREACHABLE);
    assert_non_null(strstr(error.text, "moving"));
}

static bool move_the_slot(size_t found, void *user)
{
    struct nodes_move *move = user;
    (void)found;
    if (move->from != move->to) {
        assert_done(nodes_move_begin(&nodes, move) && nodes_move_end(&nodes, move) &&
                    nodes_settle(&nodes, AMPLE_MS));
        move->from = move->to;
    }
    return true;
}

TEST(a_listing_fails_while_a_slot_moves)
{
    begin(CLUSTER);
    hold(1);
    struct nodes_move move = {.slot = nodes_slot(&nodes, "orders:00")};
    move.from = nodes_master(&nodes, move.slot);
    move.to = (move.from + 1) % master_count();
    const dlocki_audience audience = {keep, move_the_slot, &move, NULL, 0};
    assert_is_moving(dlocki_list_locks(operator_, "*", true, &audience, &error));
    assert_int_equal(list(NULL), 1);
    move.to = (move.from + 1) % master_count();
    assert_done(nodes_move_begin(&nodes, &move));
    if (has_redis_for("a moving slot without listed keys", "7.0", ASKS_FOR_RIGHTS)) {
        assert_is_moving(dlock_list(operator_, "none:*", keep, NULL, &error));
    }
    assert_int_equal(nodes_move_key(&nodes, &move, "orders:00"), 1);
    become_documented_user();   /* who may not run CLUSTER NODES */
    assert_is_moving(dlock_list(operator_, NULL, keep, NULL, &error));
    end();
}

TEST(a_lock_that_cannot_be_read_fails_the_listing)
{
    begin(ONE_SERVER);
    hold(1);
    run_script(0, "redis.call('SET', string.rep('k', 257), redis.call('GET', 'orders:00'), "
                  "'EX', 999)");
    assert_false(dlock_list(operator_, NULL, keep, NULL, &error));
    assert_non_null(strstr(error.text, "DLOCK_KEY_MAX"));
    assert_int_equal(list("orders:*"), 1);
    (void)ask(0, "ACL SETUSER default -getrange");
    assert_false(dlock_list(operator_, "orders:*", keep, NULL, &error));
    assert_int_equal(error.code, DLOCK_REFUSED);
    end();
}

/* A reply that is longer than its share of the buffer is asked for again. */
TEST(the_longest_keys_and_queues_are_listed)
{
    watchdog(120);
    assert_done(nodes_open(&nodes, &(struct nodes_plan){.servers = 5}));
    operator_ = open_factory(nodes.url, &config);
    for (int i = 0; i < nodes.count; i++) {
        run_script(i, "for i = 1, 1200 do redis.call('SET', string.rep('\\0', 252) .. (1000 + i), "
                      "'dl1-' .. string.rep('a', 32), 'EX', 999) end "
                      "for i = 1, 500 do redis.call('ZADD', '{' .. string.rep('\\0', 252) .. "
                      "'2200}:queue', i, string.format('dl1-%032d 9 g', i)) end");
    }
    assert_int_equal(count_locks(NULL), 1200);
    assert_int_equal(seen[0].lock.waiter_count, 500);
    end();
}

TEST(sharers_and_waiters_are_described)
{
    const dlock_options modes[] = {{.holders = DLOCK_SHARED, .wait_ms = AMPLE_MS},
                                   {.holders = 5, .label = "first", .wait_ms = AMPLE_MS},
                                   {.wait_ms = AMPLE_MS}};
    static dlock_lock locks[4];
    static struct told told;
    begin(ONE_SERVER);
    for (int i = 0; i < 2; i++) {
        assert_yes(dlock_acquire(factory, &locks[i], "k", &modes[i]), &locks[i]);
    }
    for (int i = 0; i < 2; i++) {
        assert_true(
            dlock_acquire_start(factory, &locks[2 + i], "k", &modes[2 - 2 * i], tell, &told));
        while (ask(0, "ZCARD {k}:queue")[0] != '1' + i) {
            (void)loop_for(factory, 10);
        }
    }
    (void)ask(0, "EVAL return(redis.call('ZADD','{k}:queue',1,'dl1-'..string.rep('a',32).."
                 "'\\0329\\032s5')) 0");
    assert_int_equal(list("k"), 1);
    const dlock_client *holders = seen[0].holders;
    const dlock_client *waiters = seen[0].waiters;
    assert_true(seen[0].lock.holder_count == 2 && seen[0].lock.waiter_count == 3);
    assert_true(holders[0].mode == DLOCK_MODE_SEAT && holders[0].seat == 0);
    assert_string_equal(holders[0].label, "first");
    assert_true(holders[1].mode == DLOCK_MODE_READER && holders[1].seat == -1);
    assert_in_range(holders[1].remaining_ms, 1, DLOCK_DEFAULT_EXPIRY_MS);
    assert_is_us(&holders[1]);
    assert_true(waiters[0].dead && waiters[0].mode == DLOCK_MODE_SEAT && waiters[0].name[0] == 0);
    assert_true(!waiters[1].dead && waiters[1].mode == DLOCK_MODE_EXCLUSIVE);
    assert_true(!waiters[2].dead && waiters[2].mode == DLOCK_MODE_READER);
    assert_in_range(waiters[2].waited_ms, 0, waiters[1].waited_ms);
    assert_is_us(&waiters[1]);
    end();
}

TEST(missing_rights_are_named_or_cost_only_the_names)
{
    begin(ONE_SERVER);
    (void)ask(0, "ACL SETUSER default -client");
    hold(12);
    assert_int_equal(list(NULL), 12);
    assert_string_equal(seen[0].holders[0].name, "");
    (void)ask(0, "ACL SETUSER default resetkeys ~orders:1* ~{orders:1*");
    assert_int_equal(list(NULL), 2);
    (void)ask(0, "ACL SETUSER default -scan");
    assert_false(dlock_list(operator_, NULL, keep, NULL, &error));
    assert_true(error.code == DLOCK_REFUSED && strstr(error.text, "+scan") != NULL);
    assert_false(dlock_list(operator_, "", keep, NULL, &error) || error.code != DLOCK_ARGUMENT);
    assert_false(dlock_list(operator_, NULL, NULL, NULL, &error) || error.code != DLOCK_ARGUMENT);
    dlock_stop(operator_);
    assert_false(dlock_list(operator_, NULL, keep, NULL, &error) || error.code != DLOCK_CANCELLED);
    end();
}

/* The reply to CLIENT LIST is then longer than any other that dlock accepts. */
TEST(names_are_found_among_many_connections)
{
    enum { MANY = 400 };
    redisContext *others[MANY];
    begin(ONE_SERVER);
    for (int i = 0; i < MANY; i++) {
        others[i] = redisConnect("127.0.0.1", nodes.members[0].port);
        freeReplyObject(redisCommand(others[i], "CLIENT SETNAME dlock:%064d", i));
    }
    hold(1);
    assert_int_equal(list(NULL), 1);
    assert_is_us(seen[0].holders);
    for (int i = 0; i < MANY; i++) {
        redisFree(others[i]);
    }
    end();
}

/* CLUSTER NODES is this long if a cluster's slots are scattered. */
TEST(a_server_command_may_have_a_long_reply)
{
    static char text[200000];
    begin(ONE_SERVER);
    memset(text, 'x', 150000);
    assert_done(nodes_ask(&nodes, 0, NULL, 0, "CONFIG SET masteruser %s", text));
    assert_true(
        dlock_server_command(operator_, "CONFIG GET", "masteruser", text, sizeof text, &error));
    assert_int_equal(strlen(text), strlen("masteruser\n") + 150000);
    end();
}

static void close_operator(const dlock_event *event, void *user)
{
    (void)event;
    (void)user;
    dlock_close(operator_);
}

TEST(a_callback_may_close_the_factory_during_a_listing)
{
    begin(ONE_SERVER);
    dlock_close(operator_);
    operator_ = open_factory(nodes.url, &(dlock_config){.on_event = close_operator});
    assert_false(dlock_list(operator_, NULL, keep, NULL, &error) || error.code != DLOCK_CANCELLED);
    operator_ = NULL;
    end();
}

static pid_t child = -1;

static void fork_once(void)
{
    if (child >= 0) {
        return;
    }

    child = fork();
    if (child == 0) {
        dlock_close(operator_);
    }
}

static bool fork_in_each(const dlock_listing *lock, void *user)
{
    fork_once();
    return count_lock(lock, user);
}

static void fork_in_on_event(const dlock_event *event, void *user)
{
    (void)event;
    (void)user;
    fork_once();
}

TEST(a_listing_ends_in_a_child_that_a_callback_has_forked)
{
    dlock_config forks = config;
    forks.on_event = fork_in_on_event;
    begin(ONE_SERVER);
    hold(3);
    for (int i = 0; i < 2; i++) {
        int status = -1;
        bool answer = dlock_list(operator_, NULL, fork_in_each, NULL, &error);
        if (child == 0) {
            _exit(answer || error.code != DLOCK_ARGUMENT);
        }
        assert_true(answer && waitpid(child, &status, 0) == child && status == 0);
        dlock_close(operator_);
        operator_ = i == 0 ? open_factory(nodes.url, &forks) : NULL;
        child = -1;
    }
    assert_int_equal(seen_count, 6);
    end();
}

/* Acquires again until it takes one command for each server, and keeps the lock. In a quorum one
 * slow server can cause more, with or without a label. */
static uint64_t fewest_commands(dlock_lock *lock, const dlock_options *options)
{
    for (int tries = 1;; tries++) {
        uint64_t before = stats_of(factory).commands;
        assert_yes(dlock_acquire(factory, lock, "k", options), lock);
        uint64_t commands = stats_of(factory).commands - before;
        if (commands <= (uint64_t)nodes.count || tries == 50) {
            return commands;
        }
        assert_yes(dlock_release(lock), lock);
        (void)loop_for(factory, 50);
    }
}

TEST(a_label_costs_no_command)
{
    const dlock_options labelled[] = {{.label = "me"},
                                      {.label = "me", .no_fence = true},
                                      {.label = "me", .wait_ms = AMPLE_MS},
                                      {.label = "me", .holders = 2}};
    for (int set_up = 0; set_up < SET_UPS; set_up += QUORUM) {
        begin(set_up);
        for (size_t i = 0; i < COUNT(labelled) - (set_up == QUORUM); i++) {
            dlock_lock lock = DLOCK_INIT;
            assert_in_range(fewest_commands(&lock, &labelled[i]), 1, nodes.count);
            assert_int_equal(list("k"), 1);
            assert_string_equal(seen[0].holders[0].label, "me");
            assert_yes(dlock_release(&lock), &lock);
        }
        end();
    }
}

TEST(a_break_refuses_other_values_unless_it_is_forced)
{
    static const char *const values[] = {"{\"user\":1}", "1742", "web1:4242",
                                         "0b5c6f3e-6a52-4c1e-9d0c-2f1b7f5e8a11"};
    for (int set_up = 0; set_up < SET_UPS; set_up += QUORUM) {
        begin(set_up);
        for (size_t i = 0; i < COUNT(values); i++) {
            for (int node = 0; node < nodes.count; node++) {
                assert_done(nodes_ask(&nodes, node, NULL, 0, "SET k %s EX 1000", values[i]));
            }
            assert_false(dlock_break(factory, "k", 0, &error));
            assert_int_equal(error.code, DLOCK_REFUSED);
            assert_non_null(strstr(error.text, "--force"));
            assert_non_null(strstr(error.text, "dlock_break_force"));

            assert_true(dlock_break_force(factory, "k", 0, &error));
            assert_false(dlock_inspect(factory, "k", 0, NULL, NULL));
        }
        end();
    }
}

TEST(a_watch_follows_the_holder_on_each_set_up)
{
    const dlock_options briefly = {.expiry_ms = 3 * SHORT_MS, .label = "host:1"};
    for (int set_up = 0; set_up < SET_UPS; set_up++) {
        static struct told told;
        dlock_lock lock = DLOCK_INIT;
        dlock_lock watch = DLOCK_INIT;
        dlock_info info = DLOCK_INIT;
        begin(set_up);
        assert_true(dlock_watch_start(operator_, &watch, "k", &info, NULL, tell, &told));
        (void)loop_for(operator_, SHORT_MS);
        assert_int_equal(told.count, set_up);
        assert_yes(dlock_acquire(factory, &lock, "k", &briefly), &lock);
        (void)loop_until(operator_, &told.count, set_up + 1);
        assert_true(told.answer && info.held && info.fence >= dlock_fence(&lock));
        assert_string_equal(info.label, "host:1");
        while (info.held) {   /* a quorum's last server may change the fence that it shows */
            assert_yes(dlock_watch(operator_, &watch, "k", &info, NULL), &watch);
        }
        end();
    }
}

int main(int argc, char **argv)
{
    (void)argc;
    program = strrchr(argv[0], '/') != NULL ? strrchr(argv[0], '/') + 1 : argv[0];
    return run_side_by_side(3);
}
