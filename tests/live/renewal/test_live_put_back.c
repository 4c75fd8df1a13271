/* What a real server shows after a restart, and what the scripts and a factory make of it. The
 * scripts get a generous age here, so that a slow machine does not make the server too old. */
#include "tests/harness/library.h"

#include "tests/harness/live/versions.h"
#include "tests/harness/scripts.h"

#define OWNER "dl1-0123456789abcdef00000000000000aa"
#define FENCE "1700000000000000"
#define KEYS "3 k {k}:queue {k}:fence"

enum { YOUNG_MS = AMPLE_MS };

/* The caller frees this reply, and that of an ask. */
static redisReply *extend_reply(struct live *live, int age_ms)
{
    return server_command(&live->server,
                          "EVAL %s " KEYS " " OWNER " 600000 %s %s %s 700000 %s %s %d " FENCE,
                          SCRIPT_TEXT(EXTEND), "", "", "", "", "", age_ms);
}

static int64_t extend(struct live *live, int age_ms)
{
    redisReply *reply = extend_reply(live, age_ms);
    assert_int_equal(reply->type, REDIS_REPLY_INTEGER);
    int64_t held = reply->integer;
    freeReplyObject(reply);
    return held;
}

static redisReply *ask(struct live *live, const char *youth)
{
    return server_command(&live->server, "EVAL %s " KEYS " " OWNER " 600000 %s 0 %s 700000 %s %s",
                          SCRIPT_TEXT(ACQUIRE), "", "", "", youth);
}

static void assert_reply_begins(redisReply *reply, int type, const char *error)
{
    assert_int_equal(reply->type, type);
    if (type == REDIS_REPLY_ERROR) {
        assert_non_null(strstr(reply->str, error));
    } else if (type == REDIS_REPLY_ARRAY) {
        assert_int_equal(reply->element[0]->integer, DLOCKI_LUA_RESTARTED);
    }
    freeReplyObject(reply);
}

static void store_lock(struct live *live, int lease_ms)
{
    server_do(&live->server, "SET k " OWNER " PX %d", lease_ms);
    server_do(&live->server, "ZADD {k}:fence " FENCE " f");
}

/* Redis 6.2 does not say how many keys have expired in its snapshot. */
static bool tells_expired_keys(struct live *live)
{
    redisReply *reply = server_command(&live->server, "INFO persistence");
    bool tells = strstr(reply->str, "rdb_last_load_keys_expired") != NULL;
    freeReplyObject(reply);
    return tells;
}

TEST(an_empty_server_gets_the_lock_and_its_fence, LIVE)
{
    struct live *live = live_of(state);
    char text[64];
    assert_int_equal(extend(live, YOUNG_MS), 1);
    server_text(&live->server, text, sizeof text, "GET k");
    assert_string_equal(text, OWNER);
    server_text(&live->server, text, sizeof text, "ZSCORE {k}:fence f");
    assert_true(strtod(text, NULL) == strtod(FENCE, NULL));
    assert_true(server_integer(&live->server, "PTTL k") > 0);
    assert_true(server_integer(&live->server, "PTTL {k}:fence") > 0);
    live_end(live);
}

TEST(an_older_server_has_not_restarted, LIVE)
{
    struct live *live = live_of(state);
    pause_ms(2000);
    assert_int_equal(extend(live, 1), 0);
    assert_reply_begins(ask(live, "check"), REDIS_REPLY_ARRAY, NULL);
    assert_int_equal(server_integer(&live->server, "DBSIZE"), 0);
    assert_reply_begins(ask(live, "trace"), REDIS_REPLY_INTEGER, NULL);
    live_end(live);
}

TEST(a_lock_that_has_expired_in_the_snapshot_is_put_back, LIVE)
{
    struct live *live = live_of(state);
    store_lock(live, SHORT_MS);
    server_do(&live->server, "SAVE");
    server_kill(&live->server);
    pause_ms(SHORT_MS + 10);

    server_revive(&live->server);
    assert_int_equal(server_integer(&live->server, "EXISTS k {k}:fence"), 1);
    assert_int_equal(extend(live, YOUNG_MS), 1);
    live_end(live);
}

TEST(a_lock_that_was_deleted_after_the_restart_stays_deleted, LIVE)
{
    struct live *live = live_of(state);
    store_lock(live, AMPLE_MS);
    server_restart(&live->server, true, NULL);
    server_do(&live->server, "DEL k");
    assert_int_equal(extend(live, YOUNG_MS), !tells_expired_keys(live));
    live_end(live);
}

/* Such a server has the last renewal, so a lock that is still valid has not expired there. */
TEST(with_appendonly_a_deleted_lock_stays_deleted_although_other_keys_expire, LIVE)
{
    struct live *live = live_of(state);
    server_restart(&live->server, false, (const char *[]){"--appendonly", "yes", NULL});
    store_lock(live, AMPLE_MS);
    server_do(&live->server, "DEL k");
    server_do(&live->server, "SET other 1 PX 1");
    server_soon(&live->server, "EXISTS other", 0);
    assert_int_equal(extend(live, YOUNG_MS), 0);
    live_end(live);
}

TEST(a_fence_key_of_another_type_hides_any_rival, LIVE)
{
    struct live *live = live_of(state);
    server_do(&live->server, "SET {k}:fence data");
    assert_int_equal(extend(live, YOUNG_MS), 0);
    live_end(live);
}

TEST(a_writable_replica_gets_no_lock, LIVE)
{
    NEEDS_REDIS("7.0", "a script cannot tell a writable replica");
    struct live *live = live_of(state);
    server_do(&live->server, "CONFIG SET replica-read-only no");
    server_do(&live->server, "REPLICAOF 127.0.0.1 %d", closed_port());
    assert_reply_begins(extend_reply(live, YOUNG_MS), REDIS_REPLY_ERROR, "READONLY");
    assert_int_equal(server_integer(&live->server, "DBSIZE"), 0);
    live_end(live);
}

/* Otherwise the second would pass while no holder can write. */
TEST(an_ask_fails_while_the_server_rejects_writes, LIVE)
{
    NEEDS_REDIS("6.2.7", "whose scripts obey min-replicas-to-write");
    struct live *live = live_of(state);
    server_do(&live->server, "CONFIG SET min-replicas-to-write 1");
    assert_reply_begins(ask(live, "check"), REDIS_REPLY_ERROR, "NOREPLICAS");
    live_end(live);
}

TEST(a_user_without_info_sees_no_restart, LIVE)
{
    struct live *live = live_of(state);
    server_do(&live->server, "ACL SETUSER default -info");
    assert_int_equal(extend(live, YOUNG_MS), 0);
    assert_reply_begins(ask(live, "check"), REDIS_REPLY_INTEGER, NULL);
    live_end(live);
}

/* ------------------------------------------------------------------------------ whole factories */

/* No regular renewal falls into a test, and no machine is slow enough to lose this lease. */
static const dlock_options renewed = {.expiry_ms = AMPLE_MS, .auto_renew = true};

static void assert_put_back(struct live *live, dlock_lock *lock)
{
    assert_yes(dlock_extend(lock, AMPLE_MS), lock);
    assert_held(&live->server, lock, "k");
    assert_yes(dlock_release(lock), lock);
    assert_gone(&live->server, "k");
}

TEST(the_key_of_an_earlier_holder_in_a_snapshot_is_replaced, LIVE_YOUNG_CLOSED)
{
    struct live *live = live_of(state);
    FRESH(dlock_lock, lock);
    live_reopen(live, live->server.url, patient_config());
    assert_yes(dlock_acquire(live->factory, &lock, "k", &renewed), &lock);
    server_do(&live->server, "SAVE");
    assert_yes(dlock_release(&lock), &lock);
    assert_yes(dlock_acquire(live->factory, &lock, "k", &renewed), &lock);

    /* A fence from the second in which the new server starts could be a rival's. */
    pause_ms(2000);
    server_kill(&live->server);
    server_revive(&live->server);
    assert_int_equal(server_integer(&live->server, "EXISTS k"), 1);
    assert_put_back(live, &lock);
    live_end(live);
}

TEST(a_full_server_gets_the_lock_back, LIVE_YOUNG_CLOSED)
{
    static const char *const full[] = {"--maxmemory", "1", "--maxmemory-policy", "noeviction",
                                       NULL};
    struct live *live = live_of(state);
    FRESH(dlock_lock, lock);
    live_reopen(live, live->server.url, patient_config());
    assert_yes(dlock_acquire(live->factory, &lock, "k", &renewed), &lock);

    server_restart(&live->server, false, full);
    assert_reply_begins(server_command(&live->server, "SET other 1"), REDIS_REPLY_ERROR, "OOM");
    assert_put_back(live, &lock);
    live_end(live);
}

/* Does a new factory leave the mark, as it does after a wait? A short time would prove that there
 * was no wait, but a slow machine can make any time long. */
static bool new_factory_waits(struct live *live, const char *query)
{
    char url[SERVER_URL_MAX + 16];
    dlock_lock lock = DLOCK_INIT;
    (void)snprintf(url, sizeof url, "%s%s", live->server.url, query);
    dlock_config config = *patient_config();
    config.replicas = DLOCK_NO_REPLICAS;   /* their count would look like the mark in the log */
    live_reopen(live, url, &config);
    server_do(&live->server, "SLOWLOG RESET");

    const int64_t start = now_ms();
    assert_yes(dlock_acquire(live->factory, &lock, "k", NULL), &lock);
    const int64_t took_ms = now_ms() - start;
    assert_yes(dlock_release(&lock), &lock);

    bool has_marked = false;
    redisReply *log = server_command(&live->server, "SLOWLOG GET 128");
    for (size_t i = 0; i < log->elements; i++) {
        redisReply *const *words = log->element[i]->element[3]->element;
        has_marked |= strcmp(words[0]->str, "EVAL") == 0 && strcmp(words[2]->str, "1") == 0;
    }
    freeReplyObject(log);
    assert_true(!has_marked || took_ms >= DLOCKI_PUT_BACK_MS - 10);
    return has_marked;
}

TEST(only_the_first_new_factory_waits, LIVE_YOUNG)
{
    NEEDS_REDIS("7.0", "whose snapshots cannot contain the mark");
    struct live *live = live_of(state);
    server_do(&live->server, "CONFIG SET slowlog-log-slower-than 0");
    assert_true(new_factory_waits(live, ""));
    assert_false(new_factory_waits(live, ""));
    server_do(&live->server, "SCRIPT FLUSH");
    assert_true(new_factory_waits(live, ""));
    live_end(live);
}

TEST(no_factory_waits_with_abstain_ms_0, LIVE_YOUNG)
{
    struct live *live = live_of(state);
    server_do(&live->server, "CONFIG SET slowlog-log-slower-than 0");
    assert_false(new_factory_waits(live, "?abstain_ms=0"));
    assert_true(new_factory_waits(live, ""));
    live_end(live);
}

int main(void)
{
    return run_side_by_side(4);
}
