/* Each way in which a script says "not held": a master says it, and a replica must not. The user
 * has the rights of docs/operations.md, and only for the keys of one lock. */
#include "tests/harness/library.h"

#include "tests/harness/servers/closed.h"
#include "tests/harness/scripts.h"

#define OWNER "dl1-0123456789abcdef00000000000000aa"
#define OTHER "dl1-fedcba987654321000000000000000bb"
#define KEYS "k {k}:queue {k}:fence "
#define JOB_KEYS KEYS "{k}:once {k}:once:v1 "

/* What a replica that lags may have instead of our lock. */
static const char *const contents[] = {
    "DEL k",
    ("SET k " OTHER),
    "SET k dl1-00000000000000001795398000123456", /* shared by others */
    "ZADD k 1 %s",                                 /* the member is empty */
};

static const struct denial {
    const char *script;
    const char *words;
} denials[] = {
    {SCRIPT_TEXT(EXTEND), "1 k " OWNER " 1000"},
    {SCRIPT_TEXT(PROLONG), "3 " KEYS OWNER " 1000"},
    {SCRIPT_TEXT(RELEASE), "3 " KEYS OWNER},
    {SCRIPT_TEXT(RELEASE), "3 " KEYS OWNER " ticket"},
    {SCRIPT_TEXT(ADOPT), "3 " KEYS OWNER " 1000 label g"},
    {SCRIPT_TEXT(ADOPT), "3 " KEYS OWNER " 1000 label s"},
    {SCRIPT_TEXT(ONCE), "5 " JOB_KEYS OWNER " 1000 label begin%s1000"},
    {SCRIPT_TEXT(ONCE), "5 " JOB_KEYS OWNER " 1000 label settle%s1000"},
};

/* A release with a ticket, or of a shared lock, must write. It fails if the server cannot. */
static bool must_write(const struct denial *denial, const char *content)
{
    return denial->script == SCRIPT_TEXT(RELEASE) &&
           (strstr(denial->words, "ticket") != NULL || strstr(content, "dl1-0000") != NULL);
}

static redisContext *log_in(struct server *server, const char *more_rights)
{
    char command[1024] = "";
    char line[256];
    bool is_command = false;
    FILE *page = fopen("docs/operations.md", "r");
    assert_non_null(page);
    while (fgets(line, sizeof line, page) != NULL && !(is_command && line[0] == '\n')) {
        is_command = is_command || strstr(line, "ACL SETUSER locker") != NULL;
        line[strcspn(line, "\n")] = 0;
        strncat(command, is_command ? line : "", sizeof command - strlen(command) - 1);
    }
    assert_int_equal(fclose(page), 0);

    server_do(server, command);
    server_do(server, "ACL SETUSER locker resetkeys ~k ~{k}:* %s", more_rights);
    redisContext *user = server_connect(server);
    redisReply *reply = (redisReply *)redisCommand(user, "AUTH locker password");
    assert_int_equal(reply->type, REDIS_REPLY_STATUS);
    freeReplyObject(reply);
    return user;
}

static void assert_reply(redisContext *user, const struct denial *denial, bool is_replica)
{
    char format[256];
    (void)snprintf(format, sizeof format, "EVAL %%s %s", denial->words);
    redisReply *reply = (redisReply *)redisCommand(user, format, denial->script, " ");
    assert_non_null(reply);

    bool says_replica = reply->type == REDIS_REPLY_ERROR && strstr(reply->str, "READONLY") != NULL;
    bool says_not_held = reply->type == REDIS_REPLY_INTEGER && reply->integer == 0;
    if (is_replica ? !says_replica : !says_not_held) {
        fail_msg("%s: %s", denial->words, reply->str != NULL ? reply->str : "a number");
    }
    freeReplyObject(reply);
}

static void assert_nothing_denied(struct server *server)
{
    redisReply *log = server_command(server, "ACL LOG");
    assert_int_equal(log->elements, 0);
    freeReplyObject(log);
}

static void store(struct server *server, const char *content)
{
    server_do(server, "REPLICAOF NO ONE");
    server_do(server, "DEL k");
    server_do(server, content, "");
}

static void check_replica(struct server *server, const char *more_rights)
{
    redisContext *user = log_in(server, more_rights);
    for (size_t i = 0; i < COUNT(contents); i++) {
        store(server, contents[i]);
        server_do(server, "REPLICAOF 127.0.0.1 %d", closed_port());
        for (size_t j = 0; j < COUNT(denials); j++) {
            assert_reply(user, &denials[j], true);
        }
        assert_reply(user, &(struct denial){SCRIPT_TEXT(ONCE), "5 " JOB_KEYS}, true);   /* a read */
    }

    assert_nothing_denied(server);
    redisFree(user);
}

TEST(a_replica_never_says_not_held, LIVE)
{
    struct live *live = live_of(state);
    check_replica(&live->server, "-info");
    check_replica(&live->server, "+info");
    live_end(live);
}

/* Before Redis 7 a script cannot ask whether it may call INFO, so it takes this for a master. */
TEST(info_shows_a_replica_that_accepts_writes, LIVE)
{
    struct live *live = live_of(state);
    struct server *server = &live->server;
    server_do(server, "CONFIG SET replica-read-only no");
    if (server_integer(server, "EVAL %s 0", "return redis.acl_check_cmd and 1 or 0") == 1) {
        check_replica(server, "+info");
    } else {
        redisContext *user = log_in(server, "+info");
        server_do(server, "REPLICAOF 127.0.0.1 %d", closed_port());
        assert_reply(user, &denials[0], false);
        redisFree(user);
    }
    live_end(live);
}

TEST(an_undo_after_a_step_out_runs_no_info_and_still_fails_on_a_replica, LIVE)
{
    static const struct denial undo = {SCRIPT_TEXT(RELEASE), "3 " KEYS OWNER " ticket 1 0 1"};
    struct live *live = live_of(state);
    struct server *server = &live->server;
    redisContext *user = log_in(server, "+info");
    for (size_t i = 0; i < COUNT(contents); i++) {
        store(server, contents[i]);
        server_do(server, "CONFIG RESETSTAT");
        assert_reply(user, &undo, false);

        redisReply *calls = server_command(server, "INFO commandstats");
        assert_null(strstr(calls->str, "cmdstat_info"));
        freeReplyObject(calls);

        server_do(server, "REPLICAOF 127.0.0.1 %d", closed_port());
        assert_reply(user, &undo, true);
    }
    redisFree(user);
    live_end(live);
}

/* The append-only file gets all that a replica would get. */
TEST(a_master_says_not_held_and_writes_nothing, LIVE)
{
    static const char *const logged[] = {"--appendonly", "yes", "--appendfsync", "always", NULL};
    struct live *live = live_of(state);
    struct server *server = &live->server;
    server_restart(server, false, logged);
    redisContext *user = log_in(server, "-info");

    for (size_t i = 0; i < COUNT(contents); i++) {
        store(server, contents[i]);
        int64_t size = server_info(server, "persistence", "aof_current_size");
        int64_t exists = server_integer(server, "EXISTS k");
        for (size_t j = 0; j < COUNT(denials); j++) {
            if (!must_write(&denials[j], contents[i])) {
                assert_reply(user, &denials[j], false);
            }
        }
        assert_int_equal(server_info(server, "persistence", "aof_current_size"), size);
        assert_int_equal(server_integer(server, "EXISTS k"), exists);

        for (size_t j = 0; j < COUNT(denials); j++) {
            assert_reply(user, &denials[j], false);
        }
    }

    assert_nothing_denied(server);
    redisFree(user);
    live_end(live);
}

static void check_master(redisContext *user)
{
    for (size_t i = 0; i < COUNT(denials); i++) {
        if (!must_write(&denials[i], "")) {
            assert_reply(user, &denials[i], false);
        }
    }
}

TEST(a_master_that_rejects_writes_still_says_not_held, LIVE)
{
    struct live *live = live_of(state);
    struct server *server = &live->server;
    redisContext *user = log_in(server, "-info");

    server_do(server, "CONFIG SET maxmemory 1");
    check_master(user);
    server_do(server, "CONFIG SET maxmemory 0");

    server_do(server, "CONFIG SET min-replicas-to-write 1");
    check_master(user);
    server_do(server, "CONFIG SET min-replicas-to-write 0");

    /* No snapshot can replace a folder, so writes get MISCONF. */
    char snapshot[SERVER_PATH_MAX + 32];
    (void)snprintf(snapshot, sizeof snapshot, "%s/data/dump.rdb", server->directory);
    assert_int_equal(mkdir(snapshot, 0700), 0);
    server_do(server, "CONFIG SET save %s", "3600 1");
    server_do(server, "BGSAVE");
    const char *fails = "return type(redis.pcall('DEL', 'k')) == 'table' and 1 or 0";
    while (server_integer(server, "EVAL %s 0", fails) == 0) {   /* the watchdog ends this wait */
        pause_ms(1);
    }
    check_master(user);

    assert_int_equal(rmdir(snapshot), 0);
    redisFree(user);
    live_end(live);
}

TEST(a_waiter_that_gives_up_costs_no_info, LIVE)
{
    struct live *live = live_of(state);
    server_do(&live->server, "SET k " OTHER " PX 600000");
    server_do(&live->server, "ZADD {k}:queue 1 ticket");
    server_do(&live->server, "CONFIG RESETSTAT");

    int64_t flags =
        server_integer(&live->server, "EVAL %s 3 " KEYS OWNER " ticket", SCRIPT_TEXT(RELEASE));
    assert_int_equal(flags, DLOCKI_LUA_TICKET_REMOVED);
    assert_int_equal(server_calls(&live->server, "info"), 0);
    live_end(live);
}

int main(void)
{
    return run_side_by_side(2);
}
