/* What reaches the server: the rights that it takes, an extend's write, and a user's own
 * commands. */
#ifndef LIVE_TOOLS_COMMANDS_H
#define LIVE_TOOLS_COMMANDS_H

#include "tests/live/tools/common.h"

#include <string.h>

/* A user gets the rights that docs/operations.md names. */
static void obey_the_page(struct server *server)
{
    char line[1024] = "";
    char words[8192] = "";
    FILE *page = fopen("docs/operations.md", "r");
    assert_non_null(page);
    while (fgets(line, sizeof line, page) != NULL) {
        bool wanted = words[0] != 0 || strstr(line, "ACL SETUSER locker") != NULL;
        if (wanted && line[0] == '\n') {
            break;
        }
        if (wanted) {
            line[strcspn(line, "\n")] = ' ';
            strncat(words, line + strspn(line, " "), sizeof words - strlen(words) - 1);
        }
    }
    (void)fclose(page);
    server_do(server, words);
}

TEST(the_documented_rights_are_enough, LIVE)
{
    static const dlock_options waits = {.wait_ms = 20000, .label = "me"};
    static const dlock_config user = {.username = "locker", .password = "password"};
    struct live *live = live_of(state);
    obey_the_page(&live->server);
    dlock_factory *first = open_factory(live->server.url, &user);
    dlock_factory *second = open_factory(live->server.url, &user);
    dlock_lock held = DLOCK_INIT;
    dlock_lock next = DLOCK_INIT;
    struct told told = {0};
    for (int j = 0; j < 5; j++) {
        assert_yes(dlock_acquire(first, &held, "orders:1", &once), &held);
        assert_yes(dlock_release(&held), &held);
    }
    assert_yes(dlock_acquire(first, &held, "orders:1", &waits), &held);
    assert_yes(dlock_extend(&held, 0), &held);
    assert_true(dlock_acquire_start(second, &next, "orders:1", &waits, tell, &told));
    loop_soon(second, &live->server, "ZCARD {orders:1}:queue", 1);
    assert_yes(dlock_release(&held), &held);
    (void)loop_until(second, &told.count, 1);
    assert_yes(told.answer, &next);
    assert_true(dlock_inspect(first, "orders:1", 0, NULL, NULL));
    assert_true(dlock_break(first, "orders:1", 0, NULL));
    dlock_close(second);
    dlock_close(first);
    live_end(live);
}

/* WAIT confirms only what its connection has written. */
TEST(an_extend_writes_even_if_the_lease_is_long_enough, LIVE)
{
    static const dlock_options hour = {.expiry_ms = 3600000};
    struct live *live = live_of(state);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(live->factory, &lock, "k", &hour), &lock);
    /* An extend asks for at least the rest of its lease, so a slow one would lengthen the hour. */
    server_do(&live->server, "PEXPIRE k %d", 2 * 3600000);
    for (int persistent = 0; persistent < 2; persistent++) {
        int64_t writes = server_info(&live->server, "persistence", "rdb_changes_since_last_save");
        int64_t lease;
        assert_yes(dlock_extend(&lock, 60000), &lock);
        assert_true(server_info(&live->server, "persistence", "rdb_changes_since_last_save") >
                    writes);
        lease = server_integer(&live->server, "PTTL k");
        assert_true(persistent ? lease == -1 : lease >= dlock_remaining_ms(&lock));
        server_do(&live->server, "PERSIST k");
    }
    assert_yes(dlock_release(&lock), &lock);
    live_end(live);
}

TEST(a_server_command_travels_on_the_factorys_connection, LIVE)
{
    struct live *live = live_of(state);
    char text[16384];
    assert_true(dlock_server_command(live->factory, "INFO", NULL, text, sizeof text, NULL));
    assert_non_null(strstr(text, "# Keyspace"));
    assert_true(dlock_server_command(live->factory, "CONFIG GET", "*", text, sizeof text, NULL));
    assert_non_null(strstr(text, "databases\n16"));
    for (size_t size = 1; size <= sizeof "databases\n16"; size++) {
        assert_true(
            dlock_server_command(live->factory, "CONFIG GET", "databases", text, size, NULL));
        assert_int_equal(strlen(text), size - 1);
        assert_true(begins_with("databases\n16", text));
    }
    assert_true(dlock_server_command(live->factory, "CONFIG GET", "none", text, sizeof text, NULL));
    assert_string_equal(text, "");
    assert_true(dlock_server_command(live->factory, "DEL", "two words", text, sizeof text, NULL));
    assert_string_equal(text, "0");
    assert_true(dlock_server_command(live->factory, "TIME", NULL, NULL, 0, NULL));
    assert_int_equal(stats_of(live->factory).connects, 1);
    live_end(live);
}

TEST(a_server_command_that_is_not_allowed_leaves_no_text, LIVE)
{
    static const dlock_config user = {.username = "locker", .password = "password"};
    struct live *live = live_of(state);
    char text[256];
    dlock_error error;
    obey_the_page(&live->server);
    live_reopen(live, live->server.url, &user);
    assert_false(
        dlock_server_command(live->factory, "CONFIG GET", "port", text, sizeof text, &error));
    assert_int_equal(error.code, DLOCK_REFUSED);
    assert_string_equal(text, "");
    assert_false(dlock_server_command(live->factory, "SELECT", "1", text, sizeof text, &error));
    assert_int_equal(error.code, DLOCK_ARGUMENT);
    assert_false(dlock_server_command(live->factory, NULL, NULL, NULL, 0, NULL));
    assert_false(dlock_server_command(NULL, "TIME", NULL, NULL, 0, NULL));
    live_end(live);
}

#endif /* LIVE_TOOLS_COMMANDS_H */
