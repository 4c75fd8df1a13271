/* Callbacks that call the library, or take long. */
#ifndef LIVE_TOOLS_CALLBACKS_H
#define LIVE_TOOLS_CALLBACKS_H

#include "tests/live/tools/common.h"
#include "tests/live/tools/journal.h"

#include <string.h>

struct meddler {
    dlock_factory *factory;
    atomic_int calls;
    atomic_int wrong;           /* the line of the last thing that went wrong */
    atomic_int done;
    atomic_int inside_process;
    atomic_int cut;             /* connections end from now on                */
    dlock_lock started[64];
};

static _Thread_local int meddling;
static struct meddler meddler;

/* Callbacks run in any thread, where nothing may be asserted. */
#define EXPECT(condition) \
    do { \
        if (!(condition)) { \
            atomic_store(&meddler.wrong, __LINE__); \
        } \
    } while (0)

static void meddle_done(dlock_lock *lock, bool answer, void *user)
{
    (void)user;
    /* dlock_process in a callback calls no `done`: none is told in the middle of another's turn. */
    atomic_fetch_add(&meddler.inside_process, meddling > 0 ? 1 : 0);
    if (answer) {       /* the grant was faster than the cancel */
        EXPECT(dlock_release_start(lock, NULL, NULL));
    } else {
        EXPECT(dlock_why(lock)->code == DLOCK_CANCELLED);
    }
    atomic_fetch_add(&meddler.done, 1);
}

/* Every function but dlock_close. */
static void meddle(void)
{
    dlock_factory *factory = meddler.factory;
    dlock_options waits = {.wait_ms = 20000};
    dlock_lock lock = DLOCK_INIT;
    dlock_stats stats;
    dlock_info info;
    dlock_error error;
    char key[32];
    if (meddling > 0 || factory == NULL) {
        return;
    }
    int number = atomic_fetch_add(&meddler.calls, 1);
    dlock_lock *started = &meddler.started[number % 64];
    EXPECT(number < 64);
    (void)snprintf(key, sizeof key, "m%d", number);
    meddling++;
    dlock_stats_get(factory, &stats);
    EXPECT(dlock_fd(factory) >= 0 && !dlock_is_pending(&lock) && !dlock_is_acquired(&lock));
    EXPECT(dlock_acquire(factory, &lock, key, &waits));
    EXPECT(dlock_inspect(factory, key, 0, &info, &error) && info.held);
    EXPECT(dlock_is_acquired(&lock) && dlock_fence(&lock) > 0);
    EXPECT(strcmp(dlock_owner(&lock), info.owner) == 0);
    EXPECT(dlock_extend(&lock, 60000) && dlock_remaining_ms(&lock) > 0);
    EXPECT(dlock_release(&lock) && dlock_why(&lock)->code == DLOCK_OK);
    EXPECT(dlock_acquire(factory, &lock, key, &waits));
    if (dlock_break(factory, key, 0, &error)) {
        dlock_forget(&lock);
    } else {   /* the one verb that is not sent again on a new connection */
        EXPECT(atomic_load(&meddler.cut) && error.code == DLOCK_UNREACHABLE);
        (void)dlock_release(&lock);
    }
    dlock_cancel(&lock);
    dlock_process(factory);
    EXPECT(dlock_acquire_start(factory, started, key, &waits, meddle_done, NULL));
    dlock_cancel(started);
    dlock_process(factory);
    meddling--;
}

/* What meddling causes is told too, and not meddled with: that would never end. */
static void meddle_event(const dlock_event *event, void *user)
{
    note_event(event, user);
    if (event->key == NULL ? event->kind == DLOCK_EVENT_DISCONNECTED : event->key[0] != 'm') {
        meddle();
    }
}

static void meddle_lost(dlock_lock *lock, void *user)
{
    count_loss(lock, user);
    meddle();
}

static void meddle_told(dlock_lock *lock, bool answer, void *user)
{
    tell(lock, answer, user);
    meddle();
}

TEST(callbacks_may_call_everything_but_close, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    dlock_config config = {.on_event = meddle_event};
    for (int by_loop = 0; by_loop < 2; by_loop++) {
        FRESH(struct losses, losses);
        FRESH(struct told, told);
        dlock_options options = {
            .expiry_ms = 3 * SHORT_MS, .auto_renew = true, .on_lost = meddle_lost, .user = &losses};
        dlock_options waits = {.wait_ms = SHORT_MS};
        FRESH(dlock_lock, lock);
        FRESH(dlock_lock, other);
        memset(&meddler, 0, sizeof meddler);
        journal_clear();
        live_reopen(live, live->server.url, &config);
        meddler.factory = live->factory;
        server_do(&live->server, "SET busy theirs");
        if (by_loop) {
            assert_true(
                dlock_acquire_start(live->factory, &lock, "k", &options, meddle_told, &told));
            (void)loop_until(live->factory, &told.count, 1);
            memset(&told, 0, sizeof told);
            assert_true(
                dlock_acquire_start(live->factory, &other, "busy", &waits, meddle_told, &told));
            (void)loop_until(live->factory, &told.count, 1);
            assert_false(told.answer);
            server_do(&live->server, "DEL k");
            (void)loop_until(live->factory, &losses.count, 1);
            (void)loop_release(live->factory, &lock);
        } else {
            assert_yes(dlock_acquire(live->factory, &lock, "k", &options), &lock);
            assert_no(dlock_acquire(live->factory, &other, "busy", &waits), &other, DLOCK_TIMEOUT);
            server_do(&live->server, "DEL k");
            await(&losses.count, 1);
            (void)dlock_release(&lock);
        }
        atomic_store(&meddler.cut, 1);
        server_do(&live->server, "CLIENT KILL TYPE normal SKIPME yes");
        (void)loop_for(live->factory, 300);
        int64_t end = now_ms() + 10000;
        while (atomic_load(&meddler.done) < atomic_load(&meddler.calls) && now_ms() < end) {
            (void)loop_for(live->factory, 10);
        }
        assert_true(atomic_load(&meddler.calls) >= 4);
        assert_int_equal(atomic_load(&meddler.wrong), 0);
        assert_int_equal(atomic_load(&meddler.inside_process), 0);
        assert_int_equal(atomic_load(&losses.count), 1);
        assert_int_equal(journal.bad_texts, 0);
        meddler.factory = NULL;
        loop_close(live->factory);
        live->factory = NULL;
        assert_int_equal(server_integer(&live->server, "EXISTS m0 m1 m2 m3 m4 m5 k"), 0);
        live_reopen(live, live->server.url, NULL);
    }
    live_end(live);
}

static struct {
    struct live *live;
    bool closes;            /* the callback itself calls dlock_close */
    int threads;            /* of the process, with the factory's two */
    atomic_int begun;
    atomic_int expired;
} slow;

/* Returns when "kept" has expired, or should have long ago. */
static void outlast_the_lease(dlock_lock *lock, void *user)
{
    int64_t last = now_ms() + 20000;
    (void)lock;
    if (slow.closes) {
        dlock_close((dlock_factory *)user);
    }
    slow.threads = threads();
    atomic_store(&slow.begun, 1);
    while (now_ms() < last && server_integer(&slow.live->server, "EXISTS kept") == 1) {
        pause_ms(10);
    }
    atomic_store(&slow.expired, now_ms() < last);
}

TEST(renewals_stop_when_close_begins, LIVE)
{
    static const dlock_options renewed = {.expiry_ms = 900, .wait_ms = 60000, .auto_renew = true};
    static dlock_lock locks[2][2];
    slow.live = live_of(state);
    for (int closes = 0; closes < 2; closes++) {
        dlock_factory *factory = open_factory(slow.live->server.url, NULL);
        dlock_options watched = {
            .expiry_ms = 500, .wait_ms = 60000, .on_lost = outlast_the_lease, .user = factory};
        slow.closes = closes;
        atomic_store(&slow.begun, 0);
        atomic_store(&slow.expired, 0);
        assert_true(dlock_acquire(factory, &locks[closes][0], "kept", &renewed));
        assert_true(dlock_acquire(factory, &locks[closes][1], "watched", &watched));
        await(&slow.begun, 1);
        if (!closes) {
            dlock_close(factory);
        }
        while (threads() > slow.threads - 2) {
            pause_ms(10);
        }
        assert_true(atomic_load(&slow.expired));
    }
    live_end(slow.live);
}

#endif /* LIVE_TOOLS_CALLBACKS_H */
