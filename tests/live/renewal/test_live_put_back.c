/* What a real server shows after a restart, and what the scripts make of it. They get a generous
 * age here, so that a slow machine does not make the server too old. */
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

static redisReply *ask(struct live *live, int age_ms)
{
    return server_command(&live->server, "EVAL %s " KEYS " " OWNER " 600000 %s 0 %s 700000 %s %d",
                          SCRIPT_TEXT(ACQUIRE), "", "", "", age_ms);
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
    assert_reply_begins(ask(live, YOUNG_MS), REDIS_REPLY_ARRAY, NULL);
    assert_int_equal(server_integer(&live->server, "DBSIZE"), 0);
    assert_reply_begins(ask(live, 1), REDIS_REPLY_INTEGER, NULL);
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
    struct live *live = live_of(state);
    server_do(&live->server, "CONFIG SET min-replicas-to-write 1");
    assert_reply_begins(ask(live, YOUNG_MS), REDIS_REPLY_ERROR, "NOREPLICAS");
    live_end(live);
}

TEST(a_user_without_info_sees_no_restart, LIVE)
{
    struct live *live = live_of(state);
    server_do(&live->server, "ACL SETUSER default -info");
    assert_int_equal(extend(live, YOUNG_MS), 0);
    assert_reply_begins(ask(live, YOUNG_MS), REDIS_REPLY_INTEGER, NULL);
    live_end(live);
}

int main(void)
{
    return run_suite();
}
