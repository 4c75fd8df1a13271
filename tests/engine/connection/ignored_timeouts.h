/* If the URL has a timeout that dlock ignores, the error about a late server says so. */
#ifndef CONNECTION_IGNORED_TIMEOUTS
#define CONNECTION_IGNORED_TIMEOUTS

#include "tests/engine/connection/troubles.h"

#define IGNORES(name, kind) \
    " The URL's " name " is ignored: only a number in " kind "_timeout_ms counts."

static dlock_factory *open_with_options(struct world *world, const char *options)
{
    static char url[200];
    (void)snprintf(url, sizeof url, "%s?%s", world->url, options);
    world->url = url;
    return world_open(world, NULL);
}

static void assert_acquire_ends_with(dlock_factory *factory, const char *end)
{
    dlock_lock lock = DLOCK_INIT;
    assert_false(dlock_acquire(factory, &lock, "k", NULL));

    const char *text = dlock_why(&lock)->text;
    assert_true(strlen(text) >= strlen(end));
    assert_string_equal(text + strlen(text) - strlen(end), end);
}

TEST(a_late_reply_names_the_ignored_timeout, PLAIN)
{
    static const char *const cases[][2] = {
        {"socket_timeout=30", "in time." IGNORES("socket_timeout", "command")},
        {"command_timeout_ms=", IGNORES("command_timeout_ms", "command")},
        {"dial_timeout=3&read_timeout=3&connectTimeout=3", IGNORES("read_timeout", "command")},
        {"dial_timeout=3", IGNORES("dial_timeout", "command")},
        {"retry_on_timeout=true&idle_timeout=9&max_retries=2", "did not reply in time."},
        {"s3cret_timeout=1", "did not reply in time."},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct world *world = world_begin();
        dlock_factory *factory = open_with_options(world, cases[i][0]);
        works_again(factory, "before");

        server_stops(world);
        assert_acquire_ends_with(factory, cases[i][1]);
        world_close(world, factory);
    }
}

TEST(a_late_connection_names_the_ignored_timeout, PLAIN)
{
    struct world *world = world_begin();
    dlock_factory *factory = open_with_options(world, "socket_timeout=3&socket_connect_timeout=3");
    world->addresses[0].delay_ms = DLOCKI_NEVER;
    assert_acquire_ends_with(factory, IGNORES("socket_connect_timeout", "connect"));
    world_close(world, factory);
}

TEST(steps_that_are_late_in_sum_name_the_ignored_timeout, PLAIN)
{
    struct world *world = world_begin();
    dlock_factory *factory = open_with_options(world, "timeout=30");
    server_restarts(world);   /* so that it lacks the script */
    world->latency_ms = 450;
    world->addresses[0].delay_ms = 1400;
    assert_acquire_ends_with(factory, "that the call may take." IGNORES("timeout", "command"));
    world_close(world, factory);
}

TEST(a_refused_connection_names_no_ignored_timeout, PLAIN)
{
    struct world *world = world_begin();
    dlock_factory *factory = open_with_options(world, "socket_timeout=30");
    server_dies(world);
    assert_acquire_ends_with(factory, "refuses connections.");
    world_close(world, factory);
}

#endif /* CONNECTION_IGNORED_TIMEOUTS */
