/* Which events a factory reports, and in which order. */
#ifndef LIVE_TOOLS_EVENTS_H
#define LIVE_TOOLS_EVENTS_H

#include "tests/live/tools/common.h"
#include "tests/live/tools/journal.h"
#include "tests/live/ways.h"

#include <pthread.h>
#include <string.h>

TEST(what_happens_to_a_lock_is_an_event_each_time_once, LIVE)
{
    struct live *live = live_of(state);
    for (BOTH(way)) {
        dlock_options waits = {.wait_ms = SHORT_MS};
        dlock_options tries = {.retry_count = 2, .retry_delay_ms = 10};
        dlock_lock lock = DLOCK_INIT;
        dlock_lock other = DLOCK_INIT;
        live_reopen(live, live->server.url, &noted);
        journal_clear();
        assert_yes(way->acquire(live->factory, &lock, "k", &once), &lock);
        assert_events("CONNECTED ACQUIRED");
        assert_no(way->acquire(live->factory, &other, "k", NULL), &other, DLOCK_BUSY);
        assert_events("NOT_ACQUIRED:BUSY");
        noted_factory(live, live->server.url);
        assert_yes(way->acquire(live->factory, &lock, "k", &once), &lock);
        journal_clear();
        assert_no(way->acquire(live->factory, &other, "k", &waits), &other, DLOCK_TIMEOUT);
        assert_events("WAITING NOT_ACQUIRED:TIMEOUT");
        assert_no(way->acquire(live->factory, &other, "k", &tries), &other, DLOCK_BUSY);
        assert_events("WAITING NOT_ACQUIRED:BUSY");
        waits.no_queue = true;
        assert_no(way->acquire(live->factory, &other, "k", &waits), &other, DLOCK_TIMEOUT);
        assert_events("WAITING NOT_ACQUIRED:TIMEOUT");
        assert_yes(way->extend(live->factory, &lock, 60000), &lock);
        assert_events("RENEWED");
        assert_yes(way->release(live->factory, &lock), &lock);
        assert_events("RELEASED");
        assert_no(way->release(live->factory, &lock), &lock, DLOCK_LOST);
        server_do(&live->server, "RPUSH list x");
        journal_clear();
        assert_no(way->acquire(live->factory, &lock, "list", NULL), &lock, DLOCK_REFUSED);
        assert_events("NOT_ACQUIRED:REFUSED");
        assert_yes(way->acquire(live->factory, &lock, "k", &once), &lock);
        server_do(&live->server, "DEL k");
        journal_clear();
        assert_no(way->extend(live->factory, &lock, 60000), &lock, DLOCK_LOST);
        assert_events("LOST:LOST");
        assert_no(way->extend(live->factory, &lock, 60000), &lock, DLOCK_LOST);
        assert_int_equal(journal_count(DLOCK_EVENT_LOST), 0);
        assert_no(way->release(live->factory, &lock), &lock, DLOCK_LOST);
        assert_int_equal(journal_count(DLOCK_EVENT_LOST), 0);
        server_do(&live->server, "DEL list");
    }
    live_end(live);
}

struct later {
    pthread_t thread;
    dlock_lock *lock;
    bool cancel;
    bool answer;
};

static void *later_body(void *argument)
{
    struct later *later = (struct later *)argument;
    while (journal_count(DLOCK_EVENT_WAITING) == 0) {
        pause_ms(1);
    }
    pause_ms(200);
    later->answer = true;
    if (later->cancel) {
        dlock_cancel(later->lock);
    } else {
        later->answer = dlock_release(later->lock);
    }
    return NULL;
}

TEST(a_wait_that_ends_by_grant_or_cancel_is_two_events, LIVE)
{
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    for (BOTH(way)) {
        for (int cancel = 0; cancel < 2; cancel++) {
            dlock_lock held = DLOCK_INIT;
            dlock_lock lock = DLOCK_INIT;
            struct later later = {.lock = cancel ? &lock : &held, .cancel = cancel == 1};
            noted_factory(live, live->server.url);
            assert_yes(dlock_acquire(other, &held, "k", &once), &held);
            assert_int_equal(pthread_create(&later.thread, NULL, later_body, &later), 0);
            int64_t start = now_ms();
            bool answer = way->acquire(live->factory, &lock, "k", &for_ever);
            assert_int_equal(pthread_join(later.thread, NULL), 0);
            assert_true(later.answer);
            assert_int_equal(answer, cancel == 0);
            if (cancel) {
                assert_events("WAITING NOT_ACQUIRED:CANCELLED");
                assert_yes(dlock_release(&held), &held);
                continue;
            }
            struct record waiting = journal.list[0];
            struct record acquired = journal.list[1];
            assert_events("WAITING ACQUIRED");
            assert_string_equal(waiting.key, "k");
            assert_string_equal(acquired.key, "k");
            assert_int_equal(acquired.key_length, 1);
            assert_true(acquired.fence == dlock_fence(&lock) && acquired.fence > 0);
            assert_in_range(acquired.elapsed_ms, 100, now_ms() - start + 1);
            assert_int_equal(acquired.node, 0);
            pause_ms(100);
            assert_yes(way->release(live->factory, &lock), &lock);
            struct record released = journal.list[0];
            assert_events("RELEASED");
            assert_in_range(released.elapsed_ms, 95, 2000);
            assert_true(released.fence == acquired.fence);
        }
    }
    dlock_close(other);
    live_end(live);
}

TEST(keys_in_events_may_hold_any_bytes, LIVE)
{
    struct live *live = live_of(state);
    dlock_options options = {.key_length = 3};
    dlock_lock lock = DLOCK_INIT;
    noted_factory(live, live->server.url);
    assert_yes(dlock_acquire(live->factory, &lock, "a\0b", &options), &lock);
    assert_yes(dlock_release(&lock), &lock);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(journal.list[i].key_length, 3);
        assert_memory_equal(journal.list[i].key, "a\0b", 3);
    }
    assert_events("ACQUIRED RELEASED");
    live_end(live);
}

/* Renewed again and again, and then lost: by the thread, and by a loop. */
TEST(renewals_and_losses_are_events, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    for (int by_loop = 0; by_loop < 2; by_loop++) {
        FRESH(struct losses, losses);
        dlock_options options = {
            .expiry_ms = 3 * SHORT_MS, .auto_renew = true, .on_lost = count_loss, .user = &losses};
        FRESH(dlock_lock, lock);
        noted_factory(live, live->server.url);
        if (by_loop) {
            assert_yes(loop_acquire(live->factory, &lock, "k", &options), &lock);
        } else {
            assert_yes(dlock_acquire(live->factory, &lock, "k", &options), &lock);
        }
        int64_t end = now_ms() + 5000;
        while (journal_count(DLOCK_EVENT_RENEWED) < 2 && now_ms() < end) {
            by_loop ? (void)loop_for(live->factory, 1) : pause_ms(1);
        }
        server_do(&live->server, "DEL k");
        if (by_loop) {
            (void)loop_until(live->factory, &losses.count, 1);
            (void)loop_for(live->factory, SHORT_MS + 100);
        } else {
            await(&losses.count, 1);
            pause_ms(SHORT_MS + 100);
        }
        struct record loss = journal_nth(3);
        assert_true(loss.elapsed_ms >= 2 * SHORT_MS - 100);
        assert_string_equal(loss.key, "k");
        assert_events("ACQUIRED RENEWED RENEWED LOST:LOST");
        (void)dlock_release(&lock);
        assert_int_equal(journal_count(DLOCK_EVENT_LOST), 0);
        assert_int_equal(atomic_load(&losses.count), 1);
    }
    live_end(live);
}

TEST(connections_that_come_and_go_are_events, LIVE)
{
    struct live *live = live_of(state);
    dlock_lock lock = DLOCK_INIT;
    noted_factory(live, live->server.url);
    server_do(&live->server, "CLIENT KILL TYPE normal SKIPME yes");
    pause_ms(50);
    assert_yes(loop_acquire(live->factory, &lock, "k", &once), &lock);
    assert_events("DISCONNECTED:UNREACHABLE CONNECTED ACQUIRED");
    assert_yes(loop_release(live->factory, &lock), &lock);
    journal_clear();
    server_kill(&live->server);
    (void)loop_for(live->factory, 50);
    assert_no(dlock_acquire(live->factory, &lock, "k", NULL), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(journal_count(DLOCK_EVENT_NOT_ACQUIRED), 1);
    assert_int_equal(journal_count(DLOCK_EVENT_CONNECTED), 0);
    assert_true(journal_count(DLOCK_EVENT_DISCONNECTED) >= 2);
    assert_int_equal(journal.bad_texts, 0);
    server_revive(&live->server);
    journal_clear();
    assert_yes(dlock_acquire(live->factory, &lock, "k", &for_ever), &lock);
    assert_int_equal(journal_count(DLOCK_EVENT_ACQUIRED), 1);
    assert_true(journal_count(DLOCK_EVENT_CONNECTED) >= 1);
    live_end(live);
}

/* As many came up as went, whatever happens in between; the counters agree. */
TEST(every_connection_that_came_up_goes_down_once, LIVE)
{
    struct live *live = live_of(state);
    dlock_lock lock = DLOCK_INIT;
    noted_factory(live, live->server.url);
    dlock_stats before = stats_of(live->factory);
    for (int i = 0; i < 10; i++) {
        dlock_options waits = {.wait_ms = SHORT_MS};
        server_do(&live->server,
                  i % 2 == 0 ? "CLIENT KILL TYPE normal SKIPME yes" : "CLIENT KILL TYPE pubsub");
        pause_ms(20);
        (void)loop_for(live->factory, 20);
        assert_false(dlock_acquire(live->factory, &lock, "warm", &waits));
        (void)loop_for(live->factory, 20);
    }
    dlock_stats after = stats_of(live->factory);
    int ups = journal_count(DLOCK_EVENT_CONNECTED);
    int downs = journal_count(DLOCK_EVENT_DISCONNECTED);
    assert_int_equal(ups, after.connects - before.connects);
    assert_int_equal(downs, after.disconnects - before.disconnects);
    assert_in_range(downs - ups, 0, 2);     /* two were up before, and may be down at the end */
    assert_in_range(ups, 5, 20);
    assert_int_equal(journal.bad_texts, 0);
    live_end(live);
}

/* A user who may not publish: who waits is not told, and the release that could not says so. */
TEST(a_release_that_may_not_tell_is_mute, LIVE)
{
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    char url[SERVER_URL_MAX + 32];
    server_do(&live->server, "ACL SETUSER quiet on >sekret ~* &* +@all -publish");
    (void)snprintf(url, sizeof url, "unix://quiet:sekret@%s", live->server.socket);
    for (BOTH(way)) {
        dlock_lock lock = DLOCK_INIT;
        dlock_lock next = DLOCK_INIT;
        struct told told = {0};
        noted_factory(live, url);
        journal.secret = "sekret";
        assert_yes(way->acquire(live->factory, &lock, "k", &once), &lock);
        assert_true(dlock_acquire_start(other, &next, "k", &for_ever, tell, &told));
        loop_soon(other, &live->server, "ZCARD {k}:queue", 1);
        journal_clear();
        assert_yes(way->release(live->factory, &lock), &lock);
        assert_int_equal(journal_count(DLOCK_EVENT_MUTE), 1);
        assert_int_equal(journal_count(DLOCK_EVENT_RELEASED), 1);
        assert_int_equal(journal.count, 2);
        assert_int_equal(journal.bad_texts, 0);
        assert_gone(&live->server, "k");
        assert_yes(way->acquire(live->factory, &lock, "x", &once), &lock);
        assert_yes(way->release(live->factory, &lock), &lock);
        assert_int_equal(journal_count(DLOCK_EVENT_MUTE), 1);   /* nobody waited there */
        dlock_cancel(&next);
        (void)loop_until(other, &told.count, 1);
        if (dlock_is_acquired(&next)) {
            assert_yes(loop_release(other, &next), &next);
        }
    }
    dlock_close(other);
    live_end(live);
}

/* What a server that refuses says, and what it was sent, is in no event. */
TEST(no_event_tells_a_secret, LIVE)
{
    struct live *live = live_of(state);
    char url[SERVER_URL_MAX + 32];
    dlock_config config = {
        .on_event = note_event, .password = "sekret", .command_timeout_ms = SHORT_MS};
    dlock_lock lock = DLOCK_INIT;
    dlock_info info;
    dlock_error error;
    journal.secret = "sekret";
    journal_clear();
    (void)snprintf(url, sizeof url, "unix://somebody@%s", live->server.socket);
    live_reopen(live, url, &config);
    assert_no(dlock_acquire(live->factory, &lock, "k", NULL), &lock, DLOCK_REFUSED);
    assert_error(dlock_inspect(live->factory, "k", 0, &info, &error), &error, DLOCK_REFUSED);
    assert_null(strstr(error.text, "sekret"));
    proxy_start(&live->proxy, &live->server);
    static const char *const answers[] = {
        "-ERR unknown command 'AUTH', with args beginning with: 'sekret' \r\n",
        "-WRONGPASS sekret dl1-0123456789abcdef0123456789abcdef \x1b[31m\r\n", "+OK sekret\r\n",
        "sekret\r\n"};
    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++) {
        live_reopen(live, live->proxy.url, &config);
        proxy_set(&live->proxy, &(struct proxy_plan){.fault = PROXY_ANSWER, .answer = answers[i]});
        assert_false(dlock_acquire(live->factory, &lock, "k", NULL));
        assert_false(dlock_inspect(live->factory, "k", 0, &info, &error));
        assert_null(strstr(error.text, "sekret"));
        assert_false(dlock_break(live->factory, "k", 0, &error));
        assert_null(strstr(error.text, "sekret"));
    }
    assert_true(journal_count(DLOCK_EVENT_DISCONNECTED) > 0);
    assert_int_equal(journal.bad_texts, 0);
    journal.secret = NULL;
    live_end(live);
}

TEST(close_releases_what_is_held_and_tells, LIVE)
{
    struct live *live = live_of(state);
    dlock_lock lock = DLOCK_INIT;
    dlock_lock waiting = DLOCK_INIT;
    struct told told = {0};
    noted_factory(live, live->server.url);
    assert_yes(loop_acquire(live->factory, &lock, "k", &once), &lock);
    assert_true(dlock_acquire_start(live->factory, &waiting, "warm", &for_ever, tell, &told));
    loop_soon(live->factory, &live->server, "ZCARD {warm}:queue", 1);
    journal_clear();
    loop_close(live->factory);
    live->factory = NULL;
    assert_int_equal(atomic_load(&told.count), 1);
    assert_int_equal(journal_count(DLOCK_EVENT_NOT_ACQUIRED), 1);
    assert_int_equal(journal_count(DLOCK_EVENT_RELEASED), 1);
    assert_int_equal(journal_count(DLOCK_EVENT_LOST), 0);
    assert_int_equal(journal.bad_texts, 0);
    live_end(live);
}

struct sharer {
    pthread_t thread;
    dlock_factory *factory;
    int number;
    bool well;
};

enum { SHARERS = 8, SHARES = 100 };

static void *sharer_body(void *argument)
{
    struct sharer *sharer = (struct sharer *)argument;
    dlock_lock lock = DLOCK_INIT;
    char key[16];
    (void)snprintf(key, sizeof key, "s%d", sharer->number);
    sharer->well = true;
    for (int i = 0; i < SHARES && sharer->well; i++) {
        sharer->well = dlock_acquire(sharer->factory, &lock, key, &once) &&
                       (i % 2 == 0 || dlock_extend(&lock, 60000)) && dlock_release(&lock);
    }
    return NULL;
}

/* Whoever leads tells, but nothing is told twice, or left out, or before what came before it. */
TEST(events_of_many_threads_are_complete_and_in_order_for_each_lock, LIVE)
{
    struct live *live = live_of(state);
    struct sharer sharers[SHARERS];
    noted_factory(live, live->server.url);
    for (int i = 0; i < SHARERS; i++) {
        sharers[i] = (struct sharer){.factory = live->factory, .number = i};
        assert_int_equal(pthread_create(&sharers[i].thread, NULL, sharer_body, &sharers[i]), 0);
    }
    for (int i = 0; i < SHARERS; i++) {
        assert_int_equal(pthread_join(sharers[i].thread, NULL), 0);
        assert_true(sharers[i].well);
    }
    (void)loop_for(live->factory, 20);
    assert_int_equal(journal.count, SHARERS * (2 * SHARES + SHARES / 2));
    assert_int_equal(journal.bad_texts, 0);
    for (int i = 0; i < SHARERS; i++) {
        char key[16];
        int step = 0;
        (void)snprintf(key, sizeof key, "s%d", i);
        for (int j = 0; j < journal.count; j++) {
            static const int steps[] = {DLOCK_EVENT_ACQUIRED, DLOCK_EVENT_RELEASED,
                                        DLOCK_EVENT_ACQUIRED, DLOCK_EVENT_RENEWED,
                                        DLOCK_EVENT_RELEASED};
            if (strcmp(journal.list[j].key, key) == 0) {
                assert_int_equal(journal.list[j].kind, steps[step % 5]);
                step++;
            }
        }
        assert_int_equal(step, 2 * SHARES + SHARES / 2);
    }
    live_end(live);
}

#endif /* LIVE_TOOLS_EVENTS_H */
