/* dlock_break, as the holder and the waiters see it. */
#ifndef LIVE_TOOLS_BREAK_H
#define LIVE_TOOLS_BREAK_H

#include "tests/live/tools/common.h"

#include <string.h>

struct shared {
    char url[SERVER_URL_MAX];
    int what;
    atomic_int ready;
    atomic_int lost;
    _Atomic int64_t lost_at;
    atomic_int wrong;
    atomic_int go;
};

static void share_loss(dlock_lock *lock, void *user)
{
    struct shared *shared = (struct shared *)user;
    if (dlock_is_acquired(lock) || dlock_why(lock)->code != DLOCK_LOST) {
        atomic_store(&shared->wrong, 1);
    }
    atomic_store(&shared->lost_at, now_ms());
    atomic_fetch_add(&shared->lost, 1);
}

enum { RENEWED_BY_THREAD, RENEWED_BY_LOOP, WAITED_ONCE, HOLDERS, NEVER_WAITED = HOLDERS };

/* Holds "k" for half a minute, in one of several ways. */
static int holder_body(void *argument)
{
    struct shared *shared = (struct shared *)argument;
    dlock_options options = {.expiry_ms = 30000,
                             .auto_renew = shared->what <= RENEWED_BY_LOOP,
                             .on_lost = share_loss,
                             .user = shared};
    dlock_lock lock = DLOCK_INIT;
    dlock_lock before = DLOCK_INIT;
    dlock_factory *factory = dlock_open(shared->url, NULL, NULL);
    child_check(factory != NULL);
    if (shared->what == WAITED_ONCE) {
        dlock_options waits = {.wait_ms = SHORT_MS};
        child_check(!dlock_acquire(factory, &before, "busy", &waits));
    }
    if (shared->what == RENEWED_BY_THREAD || shared->what == NEVER_WAITED) {
        child_check(dlock_acquire(factory, &lock, "k", &options));
    } else {
        child_check(loop_acquire(factory, &lock, "k", &options));
    }
    atomic_store(&shared->ready, 1);
    int64_t end = now_ms() + 20000;
    while (atomic_load(&shared->go) == 0 && now_ms() < end) {
        if (shared->what == RENEWED_BY_LOOP || shared->what == WAITED_ONCE) {
            (void)loop_for(factory, 5);
        } else {
            pause_ms(1);
        }
    }
    if (shared->what == NEVER_WAITED) {
        child_check(dlock_is_acquired(&lock));      /* nobody could tell it so far */
        child_check(!dlock_extend(&lock, 60000));
        child_check(dlock_why(&lock)->code == DLOCK_LOST);
    }
    child_check(!dlock_is_acquired(&lock));
    child_check(!dlock_release(&lock) && dlock_why(&lock)->code == DLOCK_LOST);
    /* Who asks is answered; on_lost is for who does not ask. */
    child_check(atomic_load(&shared->lost) == (shared->what == NEVER_WAITED ? 0 : 1));
    dlock_close(factory);
    return 0;
}

TEST(break_takes_the_lock_tells_the_holder_and_serves_the_first_in_line, LIVE)
{
    struct live *live = live_of(state);
    server_do(&live->server, "SET busy theirs");
    for (int what = 0; what <= NEVER_WAITED; what++) {
        struct shared *shared = (struct shared *)shared_memory(sizeof *shared);
        dlock_lock first = DLOCK_INIT;
        dlock_lock second = DLOCK_INIT;
        struct told told[2] = {{0}, {0}};
        dlock_error error;
        (void)snprintf(shared->url, sizeof shared->url, "%s", live->server.url);
        shared->what = what;
        print_message("             holder %d\n", what);
        int64_t listening = inboxes(&live->server);
        pid_t pid = child_start(holder_body, shared);
        await(&shared->ready, 1);
        inboxes_wait(&live->server, listening + (what < HOLDERS ? 1 : 0));
        assert_true(dlock_acquire_start(live->factory, &first, "k", &for_ever, tell, &told[0]));
        loop_soon(live->factory, &live->server, "ZCARD {k}:queue", 1);
        assert_true(dlock_acquire_start(live->factory, &second, "k", &for_ever, tell, &told[1]));
        loop_soon(live->factory, &live->server, "ZCARD {k}:queue", 2);
        pause_ms(50);
        assert_int_equal(atomic_load(&shared->lost), 0);
        dlock_factory *operator_ = open_factory(live->server.url, NULL);
        int64_t start = now_ms();
        memset(&error, 0xAA, sizeof error);
        assert_true(dlock_break(operator_, "k", 0, &error));
        assert_int_equal(error.code, DLOCK_OK);
        (void)loop_until(live->factory, &told[0].count, 1);
        assert_took(start, 0, 500);
        assert_yes(told[0].answer, &first);
        assert_held(&live->server, &first, "k");
        assert_int_equal(atomic_load(&told[1].count), 0);
        if (what < HOLDERS) {
            await(&shared->lost, 1);
            assert_in_range(atomic_load(&shared->lost_at) - start + 5, 0, 1500);
        }
        pause_ms(50);
        atomic_store(&shared->go, 1);
        assert_int_equal(child_wait(pid), 0);
        assert_int_equal(atomic_load(&shared->wrong), 0);
        /* The one that was served is not taken for the one that was broken. */
        assert_held(&live->server, &first, "k");
        assert_yes(loop_release(live->factory, &first), &first);
        (void)loop_until(live->factory, &told[1].count, 1);
        assert_yes(told[1].answer, &second);
        assert_yes(loop_release(live->factory, &second), &second);
        dlock_close(operator_);
    }
    live_end(live);
}

TEST(break_of_a_free_key_is_false_and_ok, LIVE)
{
    struct live *live = live_of(state);
    dlock_error error;
    dlock_lock lock = DLOCK_INIT;
    assert_error(dlock_break(live->factory, "k", 0, &error), &error, DLOCK_OK);
    assert_false(dlock_break(live->factory, "k", 0, NULL));

    /* Only a young server gets a fence key, and that expires. */
    int64_t fence_ms = server_integer(&live->server, "PTTL {k}:fence");
    assert_int_equal(server_integer(&live->server, "DBSIZE"), fence_ms > 0);
    assert_true(fence_ms <= DLOCKI_FENCE_BRIEF_MS + 1);

    assert_yes(dlock_acquire(live->factory, &lock, "k", &once), &lock);
    assert_yes(dlock_release(&lock), &lock);
    assert_error(dlock_break(live->factory, "k", 0, &error), &error, DLOCK_OK);
    assert_int_equal(server_integer(&live->server, "DBSIZE"), 1);
    live_end(live);
}

TEST(a_forced_break_takes_a_foreign_lock_and_serves_who_waits, LIVE)
{
    static const struct {
        const char *value;
        size_t length;
    } cases[] = {{"theirs", 6},
                 {"", 0},
                 {"a\0b", 3},
                 {"\xff\x01 x", 4},
                 {"0123456789012345678901234567890123456789012345678901234567890123", 64}};
    struct live *live = live_of(state);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        dlock_lock lock = DLOCK_INIT;
        dlock_error error;
        struct told told = {0};
        dlock_options waits = {.wait_ms = DLOCK_FOREVER, .retry_delay_ms = 100000};
        freeReplyObject(
            server_command(&live->server, "SET k %b PX 100000", cases[i].value, cases[i].length));
        assert_true(dlock_break_force(live->factory, "k", 0, &error));
        assert_int_equal(error.code, DLOCK_OK);
        assert_gone(&live->server, "k");
        freeReplyObject(
            server_command(&live->server, "SET k %b PX 100000", cases[i].value, cases[i].length));
        assert_true(dlock_acquire_start(live->factory, &lock, "k", &waits, tell, &told));
        loop_soon(live->factory, &live->server, "ZCARD {k}:queue", 1);
        assert_true(dlock_break_force(live->factory, "k", 0, &error));
        int64_t start = now_ms();
        (void)loop_until(live->factory, &told.count, 1);
        assert_took(start, 0, 500);
        assert_yes(told.answer, &lock);
        assert_held(&live->server, &lock, "k");
        assert_yes(loop_release(live->factory, &lock), &lock);
    }
    live_end(live);
}

/* Longer than what anybody looks at: either it is broken, or it stays and the answer says why. */
TEST(break_of_a_very_long_foreign_value_is_never_half_done, LIVE)
{
    static char large[1024 * 1024];
    struct live *live = live_of(state);
    dlock_error error;
    for (size_t length = 65; length <= sizeof large; length *= 128) {
        memset(large, 'x', sizeof large);
        freeReplyObject(server_command(&live->server, "SET k %b", large, length));
        memset(&error, 0xAA, sizeof error);
        bool answer = dlock_break(live->factory, "k", 0, &error);
        assert_int_equal(server_integer(&live->server, "EXISTS k"), answer ? 0 : 1);
        if (!answer) {
            assert_error(answer, &error, DLOCK_REFUSED);
            assert_int_equal(server_integer(&live->server, "STRLEN k"), length);
        }
    }
    live_end(live);
}

/* The operator may be the holder's own process, and its own factory. */
TEST(break_of_ones_own_lock_is_told_like_any_other, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    FRESH(struct losses, losses);
    dlock_options options = {.auto_renew = true, .on_lost = count_loss, .user = &losses};
    FRESH(dlock_lock, lock);
    dlock_error error;
    for (int by_loop = 0; by_loop < 2; by_loop++) {
        memset(&losses, 0, sizeof losses);
        if (by_loop) {
            live_reopen(live, live->server.url, NULL);
            assert_yes(loop_acquire(live->factory, &lock, "k", &options), &lock);
            loop_until_subscribed(live);
        } else {
            assert_yes(dlock_acquire(live->factory, &lock, "k", &options), &lock);
        }
        inboxes_wait(&live->server, 1);
        pause_ms(20);
        int64_t start = now_ms();
        assert_true(dlock_break(live->factory, "k", 0, &error));
        if (by_loop) {
            (void)loop_until(live->factory, &losses.count, 1);
        } else {
            await(&losses.count, 1);
        }
        assert_took(start, 0, 500);
        assert_int_equal(atomic_load(&losses.wrong), 0);
        assert_gone(&live->server, "k");
        assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
        assert_int_equal(atomic_load(&losses.count), 1);
    }
    live_end(live);
}

#endif /* LIVE_TOOLS_BREAK_H */
