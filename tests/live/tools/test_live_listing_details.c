/* A listing names the right process, says what the ACL hides, and spares a cache's hit rate. */
#include "tests/harness/library.h"

#include <poll.h>

enum { PAGES = 3000, HOUR_MS = 3600000 };

static const dlock_options modes[] = {{.expiry_ms = AMPLE_MS, .no_fence = true},
                                      {.expiry_ms = AMPLE_MS},
                                      {.expiry_ms = AMPLE_MS, .holders = 3},
                                      {.expiry_ms = AMPLE_MS, .holders = DLOCK_SHARED}};
static dlock_error error;
static dlock_client holder;

static bool count_lock(const dlock_listing *lock, void *count)
{
    holder = lock->holders[0];
    ++*(int *)count;
    return true;
}

/* The commands of docs/operations.md, and these rules. */
static void set_user(struct live *live, const char *rules)
{
    char command[600];
    (void)snprintf(command, sizeof command,
                   "ACL SETUSER locker reset resetchannels on >secret &dlock:* +eval +evalsha +get "
                   "+getrange +set +del +exists +pexpire +pttl +time +zadd +zincrby +zrem +zcard "
                   "+zrange +zrank +zscore +zpopmin +publish +subscribe +pubsub|numsub +ping "
                   "+select +client|setname +scan %s",
                   rules);
    server_do(&live->server, command);
}

static dlock_factory *open_as_user(const struct live *live, const char *prefix)
{
    char url[SERVER_URL_MAX + 64];
    (void)snprintf(url, sizeof url, "unix://locker:secret@%s%s%s", live->server.socket,
                   prefix[0] != '\0' ? "?prefix=" : "", prefix);

    dlock_config config = *patient_config();
    config.fence_keep_ms = HOUR_MS / 10;
    return open_factory(url, &config);
}

/* Returns the number of locks, or -1. */
static int list(const struct live *live, const char *prefix, const char *pattern)
{
    dlock_factory *factory = open_as_user(live, prefix);
    int count = 0;
    const bool answer = dlock_list(factory, pattern, count_lock, &count, &error);
    dlock_close(factory);
    return answer ? count : -1;
}

static void assert_lists(const struct live *live, const char *pattern, int expected)
{
    const int count = list(live, "", pattern);
    assert_string_equal(error.text, "");
    assert_int_equal(count, expected);
}

static void hold(struct live *live, const char *key)
{
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(live->factory, &lock, key, &modes[0]), &lock);
    dlock_forget(&lock);
}

/* Redis 6.2 has no selectors, and its scripts learn of a right only by using it. */
static bool can_ask_for_rights(struct live *live)
{
    return server_integer(&live->server, "EVAL %s 0", "return redis.acl_check_cmd and 1 or 0") == 1;
}

static void assert_logged_no_denial(struct live *live)
{
    redisReply *log = server_command(&live->server, "ACL LOG");
    assert_true(log->elements == 0 || !can_ask_for_rights(live));
    freeReplyObject(log);
}

/* ------------------------------------------------------------------------------------ adoption */

static dlock_factory *open_program(const struct live *live, const char *program)
{
    char host[] = "host";
    dlock_factory *factory = open_as_user(live, "");
    dlocki_name_write(factory->own_name, factory->id, host, 7, program);
    return factory;
}

/* The extend waits until the connection has its name. */
static void pass_on(dlock_lock *lock, dlock_factory *to, const dlock_options *options)
{
    char owner[64];
    (void)snprintf(owner, sizeof owner, "%s", dlock_owner(lock));
    dlock_forget(lock);

    assert_yes(dlock_adopt(to, lock, "orders:1", owner, options), lock);
    assert_yes(dlock_extend(lock, 0), lock);
}

TEST(an_adopted_lock_has_the_name_of_its_last_adopter, LIVE_PATIENT)
{
    static const char *const names[] = {"host:7 one", "host:7 two", "host:7 three"};
    struct live *live = live_of(state);
    set_user(live, "~orders:* ~{orders:* +client|list +zcount +zmscore +zrangebyscore "
                   "+zremrangebyscore +pexpireat +hset +hget");
    dlock_factory *programs[] = {open_program(live, "one"), open_program(live, "two"),
                                 open_program(live, "three")};

    for (size_t mode = 0; mode < COUNT(modes); mode++) {
        dlock_lock lock = DLOCK_INIT;
        dlock_options labelled = modes[mode];
        labelled.label = "the giver";
        assert_yes(dlock_acquire(programs[0], &lock, "orders:1", &labelled), &lock);

        for (size_t i = 1; i <= COUNT(programs) + 1; i++) {
            pass_on(&lock, programs[i % COUNT(programs)], &modes[mode]);
            assert_lists(live, NULL, 1);
            assert_string_equal(holder.name, names[i % COUNT(programs)]);
            assert_string_equal(holder.label, "");
        }
        assert_yes(dlock_release(&lock), &lock);
    }

    /* The fence and the last adoption. */
    assert_int_equal(server_integer(&live->server, "ZCARD {orders:1}:fence"), 2);
    assert_logged_no_denial(live);
    for (size_t i = 0; i < COUNT(programs); i++) {
        dlock_close(programs[i]);
    }
}

/* The first renewal is due long after the watchdog. */
TEST(an_adopter_learns_of_a_break_at_once, LIVE_PATIENT)
{
    struct live *live = live_of(state);
    set_user(live, "~* +@all");
    dlock_factory *worker = open_program(live, "worker");

    for (size_t mode = 0; mode < COUNT(modes); mode++) {
        dlock_lock lock = DLOCK_INIT;
        dlock_options renewed = modes[mode];
        renewed.expiry_ms = HOUR_MS;
        renewed.auto_renew = true;
        assert_yes(dlock_acquire(live->factory, &lock, "orders:1", &modes[mode]), &lock);
        pass_on(&lock, worker, &renewed);

        char inbox[100];
        (void)snprintf(inbox, sizeof inbox, "EVAL return(redis.call('PUBLISH','dlock:%s','')) 0",
                       worker->id);
        server_soon(&live->server, inbox, 1);

        assert_true(dlock_break(live->factory, "orders:1", 0, NULL));
        for (int i = 0; i < 2000 && dlock_is_acquired(&lock); i++) {
            (void)poll(NULL, 0, 10);
        }
        assert_no(dlock_is_acquired(&lock), &lock, DLOCK_LOST);
        dlock_forget(&lock);
    }
    dlock_close(worker);
}

static int64_t fence_key_ms(struct live *live)
{
    return server_integer(&live->server, "PTTL {orders:1}:fence");
}

TEST(an_adoption_is_stored_for_as_long_as_the_lock, LIVE_PATIENT)
{
    struct live *live = live_of(state);
    set_user(live, "~orders:* ~{orders:*");
    dlock_factory *worker = open_program(live, "worker");
    dlock_options hour = {.expiry_ms = HOUR_MS, .no_fence = true};
    dlock_lock lock = DLOCK_INIT;

    assert_yes(dlock_acquire(live->factory, &lock, "orders:1", &hour), &lock);
    pass_on(&lock, worker, &modes[0]);
    assert_true(fence_key_ms(live) > HOUR_MS / 2);
    assert_yes(dlock_extend(&lock, 3 * (int64_t)HOUR_MS), &lock);
    assert_true(fence_key_ms(live) / 2 > HOUR_MS);
    assert_yes(dlock_release(&lock), &lock);

    /* A release still shortens the expiry of the fence key. */
    server_do(&live->server, "FLUSHALL");
    hour.no_fence = false;
    dlock_factory *giver = open_program(live, "giver");
    assert_yes(dlock_acquire(giver, &lock, "orders:1", &hour), &lock);
    pass_on(&lock, worker, &hour);
    assert_yes(dlock_release(&lock), &lock);
    assert_true(fence_key_ms(live) < HOUR_MS / 2);

    assert_logged_no_denial(live);
    dlock_close(giver);
    dlock_close(worker);
}

/* -------------------------------------------------------------------------------------- rights */

static void assert_is_denied(int count)
{
    assert_int_equal(count, -1);
    assert_int_equal(error.code, DLOCK_REFUSED);
    assert_non_null(strstr(error.text, "denies this user"));
}

TEST(a_denial_of_all_requested_locks_is_a_failure, LIVE_PATIENT)
{
    struct live *live = live_of(state);
    hold(live, "orders:1");

    set_user(live, "~billing:* ~{billing:*");
    assert_is_denied(list(live, "orders:", NULL));
    assert_is_denied(list(live, "", "orders:*"));
    assert_is_denied(list(live, "", "orders:1"));

    set_user(live, "~orders:*");
    assert_is_denied(list(live, "orders:", NULL));
    assert_is_denied(list(live, "", NULL));

    set_user(live, "~orders:* ~{orders:* -getrange");
    assert_is_denied(list(live, "", NULL));
    assert_logged_no_denial(live);
}

TEST(a_denial_of_some_requested_keys_is_a_warning, LIVE_PATIENT)
{
    struct live *live = live_of(state);
    set_user(live, "~orders:eu:* ~{orders:eu:*");
    assert_int_equal(list(live, "billing:", NULL), 0);
    assert_non_null(strstr(error.text, "ACL"));

    hold(live, "orders:eu:1");
    assert_lists(live, "orders:*", 1);

    hold(live, "orders:us:1");
    assert_int_equal(list(live, "orders:", NULL), 1);
    assert_int_equal(error.code, DLOCK_OK);
    assert_non_null(strstr(error.text, "ACL"));

    assert_lists(live, NULL, 1);
    assert_lists(live, "*:1", 1);
    assert_logged_no_denial(live);
}

TEST(a_further_right_changes_no_listing, LIVE_PATIENT)
{
    static const char *const rights[] = {"(~cache:* +@string)",
                                         "(~cache:* +@scripting)",
                                         "(~cache:* +@keyspace)",
                                         "(~* +@string)",
                                         "(~* +@scripting)",
                                         "(~* +@read)",
                                         "(~* +memory|usage)",
                                         "(~* +getrange +pttl)",
                                         "%R~*",
                                         "%W~*",
                                         "~cache:*"};
    struct live *live = live_of(state);
    const bool has_all = has_redis_for("a listing with partial rights", "7.0", "for its ACL rules");
    const size_t first = has_all ? 0 : COUNT(rights) - 1;
    hold(live, "orders:1");
    hold(live, "billing:1");
    server_do(&live->server, "SET cache:page text EX 999");
    server_do(&live->server, "ZADD {billing:1}:queue 1 ticket");

    for (size_t i = first; i < COUNT(rights); i++) {
        set_user(live, "~orders:* ~{orders:*");
        server_do(&live->server, "ACL SETUSER locker %s", rights[i]);
        assert_lists(live, NULL, 1);
        assert_lists(live, "*:*", 1);
    }
    assert_logged_no_denial(live);
}

/* ---------------------------------------------------------------------------------- statistics */

TEST(a_cache_counts_no_hit_and_no_miss_for_a_listing, LIVE_PATIENT)
{
    static const char *const users[] = {"~* +@all", "~* +memory|usage", "~orders:* ~{orders:*"};
    struct live *live = live_of(state);
    const int most = can_ask_for_rights(live) ? 30 : 10 * PAGES;   /* see docs/servers.md */
    hold(live, "orders:1");
    server_do(&live->server, "EVAL %s 0 %d",
              "for i = 1, ARGV[1] do redis.call('SET', 'page:' .. i, "
              "i % 2 == 0 and i or string.rep('x', 120), 'EX', 999) end",
              PAGES);

    for (size_t i = 0; i < COUNT(users); i++) {
        set_user(live, users[i]);
        server_do(&live->server, "CONFIG RESETSTAT");
        assert_lists(live, NULL, 1);
        assert_lists(live, "*:*", 1);
        assert_in_range(server_info(&live->server, "stats", "keyspace_hits"), 1, most);
        assert_in_range(server_info(&live->server, "stats", "keyspace_misses"), 0, most);
    }
}

TEST(a_lock_is_found_with_any_length_of_key_and_among_other_types, LIVE_PATIENT)
{
    static const char *const users[] = {"~* +@all", "~* +memory|usage", "~* +type", "~*"};
    struct live *live = live_of(state);
    char key[DLOCK_KEY_MAX + 1] = "";
    for (int i = 0; i < DLOCK_KEY_MAX; i++) {
        key[i] = i == 0 ? '[' : 'k';
        hold(live, key);
    }
    server_do(&live->server, "HSET [hash field %030d", 0);
    server_do(&live->server, "EXPIRE [hash 999");

    for (size_t i = 0; i < COUNT(users); i++) {
        set_user(live, users[i]);
        assert_lists(live, NULL, DLOCK_KEY_MAX);
    }

    char errors[1024];
    server_text(&live->server, errors, sizeof errors, "INFO errorstats");
    assert_null(strstr(errors, "WRONGTYPE"));
}

int main(void)
{
    return run_suite();
}
