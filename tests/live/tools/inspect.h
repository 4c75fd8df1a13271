/* dlock_inspect, and the arguments and time limits that it shares with dlock_break. */
#ifndef LIVE_TOOLS_INSPECT_H
#define LIVE_TOOLS_INSPECT_H

#include "tests/live/tools/common.h"

#include <poll.h>
#include <string.h>

TEST(inspect_tells_who_holds_a_key_for_how_long_and_who_waits, LIVE)
{
    enum { WAITERS = 3 };
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    dlock_lock held = DLOCK_INIT;
    dlock_lock waiting[WAITERS];
    struct told told[WAITERS];
    dlock_info info;
    dlock_error error;
    memset(waiting, 0, sizeof waiting);
    memset(told, 0, sizeof told);
    memset(&info, 0xAA, sizeof info);
    assert_error(dlock_inspect(other, "k", 0, &info, &error), &error, DLOCK_OK);
    assert_false(info.held || info.foreign);
    assert_int_equal(info.fence, 0);
    assert_int_equal(info.waiters, 0);
    assert_string_equal(info.owner, "");
    assert_int_equal(server_integer(&live->server, "DBSIZE"), 0);
    assert_yes(dlock_acquire(live->factory, &held, "k", &once), &held);
    uint64_t fence = dlock_fence(&held);
    for (int i = 0; i < WAITERS; i++) {
        assert_true(
            dlock_acquire_start(live->factory, &waiting[i], "k", &for_ever, tell, &told[i]));
        loop_soon(live->factory, &live->server, "ZCARD {k}:queue", i + 1);
        memset(&info, 0xAA, sizeof info);
        memset(&error, 0xAA, sizeof error);
        assert_true(dlock_inspect(other, "k", 0, &info, &error));
        assert_int_equal(error.code, DLOCK_OK);
        assert_true(info.held);
        assert_false(info.foreign);
        assert_in_range(info.remaining_ms, 15000, 30000);
        assert_true(info.fence == fence);
        assert_int_equal(info.waiters, i + 1);
        assert_string_equal(info.owner, dlock_owner(&held));
    }
    assert_true(dlock_inspect(other, "k", 0, &info, NULL));
    assert_true(dlock_inspect(other, "k", 0, NULL, &error));    /* the answer may be enough */
    assert_true(dlock_inspect(live->factory, "kxyz", 1, &info, NULL));
    assert_string_equal(info.owner, dlock_owner(&held));
    for (int i = 0; i < WAITERS; i++) {
        dlock_cancel(&waiting[i]);
        (void)loop_until(live->factory, &told[i].count, 1);
    }
    assert_yes(dlock_release(&held), &held);
    assert_error(dlock_inspect(other, "k", 0, &info, &error), &error, DLOCK_OK);
    assert_false(info.held);
    assert_true(info.fence == fence);       /* the last one given out */
    assert_int_equal(info.waiters, 0);
    dlock_close(other);
    live_end(live);
}

/* Only while that very owner holds the key: not of one that went before, nor of another library. */
TEST(a_label_names_the_holder_and_nobody_else, LIVE)
{
    static const dlock_options named = {.expiry_ms = 600, .label = "host 7, pid 4711: \"backup\""};
    static const dlock_options renewed = {
        .expiry_ms = 900, .wait_ms = 10000, .auto_renew = true, .label = "another"};
    struct live *live = live_of(state);
    dlock_lock first = DLOCK_INIT;
    dlock_lock second = DLOCK_INIT;
    struct told told = {0};
    dlock_info info;
    for (int i = 0; i < 2; i++) {
        const char *key = i == 0 ? "k" : "{k}:tagged";
        assert_yes(dlock_acquire(live->factory, &first, key, &named), &first);
        assert_true(dlock_inspect(live->factory, key, 0, &info, NULL));
        assert_string_equal(info.label, named.label);
        assert_true(dlock_acquire_start(live->factory, &second, key, &renewed, tell, &told));
        loop_soon(live->factory, &live->server,
                  i == 0 ? "ZCARD {k}:queue" : "ZCARD {k}:tagged:dlock:queue", 1);
        assert_yes(dlock_release(&first), &first);
        (void)loop_until(live->factory, &told.count, i + 1);
        assert_yes(told.answer, &second);
        int64_t end = now_ms() + 1500;   /* longer than its lease */
        while (now_ms() < end) {
            struct pollfd look = {.fd = dlock_fd(live->factory), .events = POLLIN};
            (void)poll(&look, 1, 20);
            dlock_process(live->factory);
        }
        assert_true(dlock_inspect(live->factory, key, 0, &info, NULL));
        assert_string_equal(info.label, "another");
        assert_yes(loop_release(live->factory, &second), &second);
        assert_yes(dlock_acquire(live->factory, &first, key, &once), &first);
        assert_true(dlock_inspect(live->factory, key, 0, &info, NULL));
        assert_string_equal(info.label, "");
        assert_yes(dlock_release(&first), &first);
    }
    dlock_options wrong = {.label = "two\nlines"};
    assert_no(dlock_acquire(live->factory, &first, "k", &wrong), &first, DLOCK_ARGUMENT);
    live_end(live);
}

static int64_t changes_on(struct server *server)
{
    return server_info(server, "persistence", "rdb_changes_since_last_save");
}

TEST(inspect_is_one_command_and_changes_nothing, LIVE)
{
    struct live *live = live_of(state);
    dlock_lock held = DLOCK_INIT;
    dlock_info info;
    dlock_error error;
    assert_yes(dlock_acquire(live->factory, &held, "k", &once), &held);
    assert_true(dlock_inspect(live->factory, "k", 0, &info, &error));
    (void)dlock_inspect(live->factory, "free", 0, &info, &error);
    int64_t dirty = changes_on(&live->server);
    for (int i = 0; i < 10; i++) {
        int64_t scripts = server_scripts(&live->server);
        int64_t pings = server_calls(&live->server, "ping");
        assert_true(dlock_inspect(live->factory, "k", 0, &info, &error));
        assert_error(dlock_inspect(live->factory, "free", 0, &info, &error), &error, DLOCK_OK);
        assert_int_equal(server_scripts(&live->server), scripts + 2);
        assert_int_equal(server_calls(&live->server, "ping"), pings);
    }
    assert_int_equal(changes_on(&live->server), dirty);

    server_do(&live->server, "SCRIPT FLUSH");   /* Redis 6.2 counts this as a change */
    dirty = changes_on(&live->server);
    assert_true(dlock_inspect(live->factory, "k", 0, &info, &error));
    assert_int_equal(changes_on(&live->server), dirty);
    assert_held(&live->server, &held, "k");
    live_end(live);
}

TEST(inspect_shows_foreign_values_safely, LIVE)
{
    static char large[1024 * 1024];
    static const struct {
        const char *value;
        size_t length;
        const char *owner;
    } cases[] = {
        {"theirs", 6, "theirs"},
        {"", 0, ""},
        {"a\0b", 3, "a?b"},
        {"\0", 1, "?"},
        {"\x1b[31m\r\n\x7f\x80\xff", 10, "?[31m?????"},
        {"%s%n", 4, "%s%n"},
        {"dl1-short", 9, "dl1-short"},
        {"DL1-00000000000000000000000000000000", 36, "DL1-00000000000000000000000000000000"},
        {large, sizeof large, NULL},
    };
    struct live *live = live_of(state);
    memset(large, 'x', sizeof large);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        dlock_info info;
        dlock_error error;
        memset(&info, 0xAA, sizeof info);
        freeReplyObject(server_command(&live->server, "SET k %b", cases[i].value, cases[i].length));
        assert_true(dlock_inspect(live->factory, "k", 0, &info, &error));
        assert_true(info.held);
        assert_true(info.foreign);
        assert_int_equal(info.remaining_ms, -1);
        assert_int_equal(info.fence, 0);
        assert_int_equal(info.waiters, 0);
        if (cases[i].owner != NULL) {
            assert_string_equal(info.owner, cases[i].owner);
        } else {
            assert_int_equal(strlen(info.owner), 64);
        }
        server_do(&live->server, "PEXPIRE k 60000");
        assert_true(dlock_inspect(live->factory, "k", 0, &info, &error));
        assert_in_range(info.remaining_ms, 30000, 60000);
    }
    live_end(live);
}

TEST(inspect_refuses_what_is_no_string_and_says_so, LIVE)
{
    static const char *const commands[] = {"RPUSH k a", "HSET k f v", "ZADD k 1 a", "SADD k a",
                                           "XADD k * f v"};
    struct live *live = live_of(state);
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        dlock_info info;
        dlock_error error;
        server_do(&live->server, commands[i]);
        assert_error(dlock_inspect(live->factory, "k", 0, &info, &error), &error, DLOCK_REFUSED);
        assert_error(dlock_break(live->factory, "k", 0, &error), &error, DLOCK_REFUSED);
        assert_int_equal(server_integer(&live->server, "EXISTS k"), 1);
        server_do(&live->server, "DEL k");
    }
    live_end(live);
}

/* Helper keys that are none: a queue, a counter of another type. */
TEST(inspect_survives_helper_keys_of_another_type, LIVE)
{
    struct live *live = live_of(state);
    dlock_lock held = DLOCK_INIT;
    dlock_info info;
    dlock_error error;
    assert_yes(dlock_acquire(live->factory, &held, "k", &once), &held);
    server_do(&live->server, "SET {k}:fence rubbish");
    server_do(&live->server, "SET {k}:queue rubbish");
    assert_true(dlock_inspect(live->factory, "k", 0, &info, &error));
    assert_true(info.held);
    assert_string_equal(info.owner, dlock_owner(&held));
    assert_int_equal(info.fence, 0);
    assert_int_equal(info.waiters, 0);
    assert_true(dlock_break(live->factory, "k", 0, &error));
    assert_gone(&live->server, "k");
    live_end(live);
}

/* And a connection that others share does not end for it. */
TEST(inspect_tells_no_fence_that_cannot_have_been_given, LIVE)
{
    static const char *const scores[] = {"-5", "0", "-inf", "inf", "1e300", "9007199254740992"};
    struct live *live = live_of(state);
    dlock_info info;
    dlock_error error;
    for (size_t i = 0; i < sizeof scores / sizeof *scores; i++) {
        server_do(&live->server, "ZADD {k}:fence %s f", scores[i]);
        assert_error(dlock_inspect(live->factory, "k", 0, &info, &error), &error, DLOCK_OK);
        assert_int_equal(info.fence, 0);
    }
    server_do(&live->server, "ZADD {k}:fence 9007199254740991 f");
    assert_error(dlock_inspect(live->factory, "k", 0, &info, &error), &error, DLOCK_OK);
    assert_int_equal(info.fence, INT64_C(9007199254740991));
    assert_int_equal(stats_of(live->factory).disconnects, 0);
    live_end(live);
}

TEST(tools_take_keys_with_any_bytes, LIVE)
{
    static const struct {
        const char *key;
        size_t length;
    } cases[] = {{"a\0b", 3}, {"{u}:x", 0}, {"a}b", 0}, {" %s\r\n", 5}, {"\xff", 1}};
    struct live *live = live_of(state);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        dlock_options options = {.key_length = cases[i].length};
        dlock_lock held = DLOCK_INIT;
        dlock_info info;
        dlock_error error;
        assert_yes(dlock_acquire(live->factory, &held, cases[i].key, &options), &held);
        assert_true(dlock_inspect(live->factory, cases[i].key, cases[i].length, &info, &error));
        assert_string_equal(info.owner, dlock_owner(&held));
        assert_true(info.fence == dlock_fence(&held));
        assert_true(dlock_break(live->factory, cases[i].key, cases[i].length, &error));
        assert_error(dlock_inspect(live->factory, cases[i].key, cases[i].length, &info, &error),
                     &error, DLOCK_OK);
        assert_no(dlock_release(&held), &held, DLOCK_LOST);
    }
    live_end(live);
}

TEST(tools_with_nonsense_are_an_argument_and_nothing_is_sent, LIVE)
{
    struct live *live = live_of(state);
    static char long_key[DLOCK_KEY_MAX + 2];
    dlock_factory *factory = live->factory;
    dlock_info info;
    dlock_error error;
    memset(long_key, 'k', DLOCK_KEY_MAX + 1);
    int64_t heard = server_heard(&live->server);
    assert_error(dlock_inspect(NULL, "k", 0, &info, &error), &error, DLOCK_ARGUMENT);
    assert_error(dlock_inspect(factory, NULL, 0, &info, &error), &error, DLOCK_ARGUMENT);
    assert_error(dlock_inspect(factory, NULL, 3, &info, &error), &error, DLOCK_ARGUMENT);
    assert_error(dlock_inspect(factory, "", 0, &info, &error), &error, DLOCK_ARGUMENT);
    assert_error(dlock_inspect(factory, long_key, 0, &info, &error), &error, DLOCK_ARGUMENT);
    assert_error(dlock_inspect(factory, "k", SIZE_MAX, &info, &error), &error, DLOCK_ARGUMENT);
    assert_false(dlock_inspect(factory, NULL, 0, NULL, NULL));
    assert_error(dlock_break(NULL, "k", 0, &error), &error, DLOCK_ARGUMENT);
    assert_error(dlock_break(factory, NULL, 0, &error), &error, DLOCK_ARGUMENT);
    assert_error(dlock_break(factory, "", 0, &error), &error, DLOCK_ARGUMENT);
    assert_error(dlock_break(factory, long_key, 0, &error), &error, DLOCK_ARGUMENT);
    assert_false(dlock_break(factory, NULL, 0, NULL));
    assert_int_equal(server_heard(&live->server), heard);
    live_end(live);
}

TEST(tools_are_bounded_when_no_server_answers, LIVE)
{
    struct live *live = live_of(state);
    dlock_config config = {.command_timeout_ms = SHORT_MS};
    dlock_lock held = DLOCK_INIT;
    dlock_info info;
    dlock_error error;
    for (int connected = 0; connected < 2; connected++) {
        live_reopen(live, live->server.url, &config);
        if (connected) {
            assert_yes(dlock_acquire(live->factory, &held, "k", &once), &held);
        }
        server_pause(&live->server);
        int64_t start = now_ms();
        assert_error(dlock_inspect(live->factory, "k", 0, &info, &error), &error,
                     DLOCK_UNREACHABLE);
        assert_took(start, SHORT_MS, SHORT_MS + 50);
        start = now_ms();
        assert_error(dlock_break(live->factory, "k", 0, &error), &error, DLOCK_UNREACHABLE);
        assert_took(start, 0, SHORT_MS + 500);
        server_continue(&live->server);
        bool found = dlock_inspect(live->factory, "k", 0, &info, &error);
        assert_int_equal(error.code, DLOCK_OK);
        assert_int_equal(found, connected);
    }
    server_kill(&live->server);
    int64_t start = now_ms();
    assert_error(dlock_inspect(live->factory, "k", 0, &info, &error), &error, DLOCK_UNREACHABLE);
    assert_error(dlock_break(live->factory, "k", 0, &error), &error, DLOCK_UNREACHABLE);
    assert_took(start, 0, 300);
    live_end(live);
}

#endif /* LIVE_TOOLS_INSPECT_H */
