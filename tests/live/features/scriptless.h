/* Real servers that forbid scripts. With DELEX or DELIFEQ a plain lock must work; without them it
 * must be refused. `make matrix` runs this suite on servers of both kinds. */
#include "tests/harness/library.h"

#include "tests/live/ways.h"

static const dlock_options plain = {.expiry_ms = AMPLE_MS, .no_fence = true};
static dlock_lock lock;
static struct guest waiter;

static bool knows(struct live *live, const char *command)
{
    redisReply *reply = server_command(&live->server, "COMMAND INFO %s", command);
    bool known = reply->element[0]->type != REDIS_REPLY_NIL;
    print_message("             %s: %s\n", command, known ? "known" : "unknown");
    freeReplyObject(reply);
    return known;
}

static void check_refused(struct live *live, const dlock_options *options)
{
    assert_no(dlock_acquire(live->factory, &lock, "k", options), &lock, DLOCK_REFUSED);
    assert_non_null(strstr(dlock_why(&lock)->text, "no_fence"));
    assert_int_equal(server_integer(&live->server, "DBSIZE"), 0);
}

static void check_verbs(struct live *live, const struct way *way)
{
    assert_yes(way->acquire(live->factory, &lock, "k", &plain), &lock);
    assert_no(way->acquire(live->factory, &waiter.lock, "k", &plain), &waiter.lock, DLOCK_BUSY);
    assert_yes(way->extend(live->factory, &lock, 2 * AMPLE_MS), &lock);
    assert_true(dlock_remaining_ms(&lock) > AMPLE_MS && is_within_lease(&live->server, &lock, "k"));
    assert_yes(way->extend(live->factory, &lock, AMPLE_MS / 2), &lock);
    assert_true(is_within_lease(&live->server, &lock, "k"));
    assert_held(&live->server, &lock, "k");
    assert_yes(way->release(live->factory, &lock), &lock);
    assert_int_equal(server_integer(&live->server, "DBSIZE"), 0);
}

static void check_losses(struct live *live)
{
    static const char *const successors[] = {"PING", "SET k other", "RPUSH k data"};
    for (size_t i = 0; i < 2 * COUNT(successors); i++) {
        assert_yes(dlock_acquire(live->factory, &lock, "k", &plain), &lock);
        server_do(&live->server, "DEL k");
        server_do(&live->server, successors[i / 2]);
        assert_no(i % 2 == 0 ? dlock_extend(&lock, 0) : dlock_release(&lock), &lock, DLOCK_LOST);
        assert_int_equal(server_integer(&live->server, "PTTL k"), i < 2 ? -2 : -1);
        server_do(&live->server, "DEL k");
    }
}

static void check_polling_and_closing(struct live *live)
{
    const dlock_options polling = {
        .wait_ms = AMPLE_MS, .no_queue = true, .no_fence = true, .auto_renew = true};
    assert_yes(dlock_acquire(live->factory, &lock, "k", &plain), &lock);
    assert_true(guest_start(&waiter, live->factory, "k", &polling));
    assert_yes(dlock_release_after(&lock, 100), &lock);
    assert_true(guests_until(&waiter, 1, 1, AMPLE_MS));
    assert_held(&live->server, &waiter.lock, "k");
    live_end(live);
    assert_gone(&live->server, "k");
}

static void check_server(struct live *live)
{
    check_refused(live, NULL);
    if (!knows(live, "delex") && !knows(live, "delifeq")) {
        check_refused(live, &plain);
        return;
    }
    for (BOTH(way)) {
        check_verbs(live, way);
    }
    check_losses(live);
    check_refused(live, NULL);
    check_polling_and_closing(live);
}

TEST(a_user_who_may_not_run_scripts, LIVE_PATIENT)
{
    struct live *live = live_of(state);
    server_do(&live->server, "ACL SETUSER default -@scripting");
    check_server(live);
}

TEST(a_server_without_the_commands_for_scripts, LIVE_PATIENT)
{
    struct live *live = live_of(state);
    static const char *const options[] = {"--rename-command", "EVAL", "",  "--rename-command",
                                          "EVALSHA",          "",     NULL};
    server_restart(&live->server, false, options);
    check_server(live);
}

TEST(a_user_who_could_not_release_a_lock_does_not_get_it, LIVE_PATIENT)
{
    struct live *live = live_of(state);
    server_do(&live->server, "ACL SETUSER default -@all +set +dbsize +ping");
    check_refused(live, &plain);
}
