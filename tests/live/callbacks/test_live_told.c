/* A program that takes its time in its own callbacks, beside threads, real sockets and a kernel:
 * the factory's other users do not wait for that code, and an event loop that is woken once for
 * what came meanwhile is woken for all of it. test_engine_told.c has what one thread does, to the
 * millisecond. */
#define _GNU_SOURCE
#include "tests/harness/library.h"

#include <pthread.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { EXPIRY = SANITIZED ? 3000 : 1200, LEASES = 3 };

static const dlock_options once = {.expiry_ms = 30000};

/* ------------------------------------------------------------------------------- slow callbacks */

/* A callback that takes until the test lets it go. */
struct gate {
    atomic_int entered;
    atomic_int open;
    atomic_int left;
};

static void pass(struct gate *gate)
{
    atomic_fetch_add(&gate->entered, 1);
    for (int i = 0; i < 50000 && atomic_load(&gate->open) == 0; i++) {
        pause_ms(1);
    }
    atomic_fetch_add(&gate->left, 1);
}

static void lost_at_a_gate(dlock_lock *lock, void *user)
{
    (void)lock;
    pass((struct gate *)user);
}

static void told_at_a_gate(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)answer;
    pass((struct gate *)user);
}

/* Of all events only what becomes of "slow" takes long. */
static void event_at_a_gate(const dlock_event *event, void *user)
{
    if (event->key_length == 4 && memcmp(event->key, "slow", 4) == 0) {
        pass((struct gate *)user);
    }
}

static void name_key(char key[16], char letter, int number)
{
    (void)snprintf(key, 16, "%c%d", letter, number);
}

/* For several leases nobody calls; then everybody does what he likes. */
static void others_go_on(struct live *live, const dlock_lock *kept, int count)
{
    int64_t end;
    dlock_options renewed = {.expiry_ms = EXPIRY, .auto_renew = true};
    dlock_lock lock = DLOCK_INIT;
    pause_ms(LEASES * EXPIRY);
    end = now_ms() + EXPIRY;
    while (now_ms() < end) {
        int64_t start = now_ms();
        assert_yes(dlock_acquire(live->factory, &lock, "other", &renewed), &lock);
        assert_yes(dlock_extend(&lock, 0), &lock);
        assert_yes(dlock_release(&lock), &lock);
        assert_took(start, 0, 1000);
        pause_ms(20);
    }
    for (int i = 0; i < count; i++) {
        char key[16];
        name_key(key, 'k', i);
        assert_held(&live->server, &kept[i], key);
    }
}

static void keep(struct live *live, dlock_lock *kept, int count, struct losses *losses)
{
    dlock_options options = {
        .expiry_ms = EXPIRY, .auto_renew = true, .on_lost = count_loss, .user = losses};
    for (int i = 0; i < count; i++) {
        char key[16];
        name_key(key, 'k', i);
        assert_yes(dlock_acquire(live->factory, &kept[i], key, &options), &kept[i]);
    }
}

static void give_all_back(dlock_lock *kept, int count)
{
    for (int i = 0; i < count; i++) {
        assert_yes(dlock_release(&kept[i]), &kept[i]);
    }
}

/* One lock is taken away, and the program stops what it did with it, which takes long. */
TEST(a_slow_on_lost_costs_no_other_lease, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    FRESH(struct gate, gate);
    FRESH(struct losses, losses);
    FRESH(dlock_lock, lost);
    static dlock_lock kept[3];
    dlock_options options = {
        .expiry_ms = EXPIRY, .auto_renew = true, .on_lost = lost_at_a_gate, .user = &gate};
    keep(live, kept, 3, &losses);
    assert_yes(dlock_acquire(live->factory, &lost, "lost", &options), &lost);
    server_do(&live->server, "DEL lost");
    await(&gate.entered, 1);
    others_go_on(live, kept, 3);
    /* Another one is lost meanwhile: that is told behind the first, and not beside it. */
    server_do(&live->server, "DEL k2");
    pause_ms(EXPIRY);
    assert_false(dlock_is_acquired(&kept[2]));
    assert_int_equal(atomic_load(&losses.count), 0);
    atomic_store(&gate.open, 1);
    await(&losses.count, 1);
    assert_int_equal(atomic_load(&gate.left), 1);
    assert_no(dlock_release(&kept[2]), &kept[2], DLOCK_LOST);
    assert_no(dlock_release(&lost), &lost, DLOCK_LOST);
    give_all_back(kept, 2);
    live_end(live);
}

struct taker {
    pthread_t thread;
    dlock_factory *factory;
    dlock_lock lock;
    dlock_options options;
    bool answer;
    bool acquired;              /* when it was answered */
};

static void *take_slow(void *argument)
{
    struct taker *taker = (struct taker *)argument;
    taker->answer = dlock_acquire(taker->factory, &taker->lock, "slow", &taker->options);
    taker->acquired = dlock_is_acquired(&taker->lock);
    return NULL;
}

/* One thread's call tells an event, and that takes longer than its lease and everybody else's. What
 * is renewed is ours when the call returns at last; what is not, is not. */
TEST(a_slow_on_event_costs_nobody_else_a_lease, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    static struct gate gates[2]; /* what is left to be told of one round is told in the next */
    for (int renews = 0; renews < 2; renews++) {
        struct gate *gate = &gates[renews];
        FRESH(struct losses, losses);
        FRESH(struct taker, taker);
        static dlock_lock kept[3];
        dlock_config config = {.on_event = event_at_a_gate, .user = gate};
        live_reopen(live, live->server.url, &config);
        keep(live, kept, 3, &losses);
        taker.factory = live->factory;
        taker.options = (dlock_options){.expiry_ms = EXPIRY, .auto_renew = renews != 0};
        assert_int_equal(pthread_create(&taker.thread, NULL, take_slow, &taker), 0);
        await(&gate->entered, 1);
        others_go_on(live, kept, 3);
        atomic_store(&gate->open, 1);
        assert_int_equal(pthread_join(taker.thread, NULL), 0);
        assert_int_equal(taker.answer, taker.acquired);
        assert_true(taker.answer || !renews);
        assert_int_equal(atomic_load(&losses.count), 0);
        give_all_back(kept, 3);
        (void)dlock_release(&taker.lock);
    }
    live_end(live);
}

/* An event loop in a thread of its own, for as long as `stop` is 0. */
struct looper {
    pthread_t thread;
    dlock_factory *factory;
    atomic_int begun;
    atomic_int stop;
};

static void *loop(void *argument)
{
    struct looper *looper = (struct looper *)argument;
    atomic_store(&looper->begun, 1);
    while (atomic_load(&looper->stop) == 0) {
        (void)loop_turn(looper->factory, 20);
    }
    return NULL;
}

/* A factory with a thread that renews, and with an event loop in whose `done` the program works. An
 * answer that has to wait for that is still true, since that lock is renewed, too. */
TEST(a_slow_done_costs_nobody_a_lease, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    FRESH(struct gate, gate);
    FRESH(struct losses, losses);
    FRESH(struct told, told);
    FRESH(struct looper, looper);
    FRESH(dlock_lock, slow);
    FRESH(dlock_lock, late);
    static dlock_lock kept[3];
    static const dlock_options renewed = {.expiry_ms = EXPIRY, .auto_renew = true};
    keep(live, kept, 3, &losses);
    assert_true(dlock_acquire_start(live->factory, &slow, "slow", &renewed, told_at_a_gate, &gate));
    assert_true(dlock_acquire_start(live->factory, &late, "late", &renewed, tell, &told));
    looper.factory = live->factory;
    assert_int_equal(pthread_create(&looper.thread, NULL, loop, &looper), 0);
    await(&gate.entered, 1);
    others_go_on(live, kept, 3);
    assert_int_equal(atomic_load(&told.count), 0);
    atomic_store(&gate.open, 1);
    await(&told.count, 1);
    atomic_store(&looper.stop, 1);
    assert_int_equal(pthread_join(looper.thread, NULL), 0);
    assert_yes(told.answer, &late);
    assert_held(&live->server, &late, "late");
    assert_held(&live->server, &slow, "slow");
    assert_int_equal(atomic_load(&losses.count), 0);
    give_all_back(kept, 3);
    live_end(live);
}

/* ---------------------------------------------------------------- a dialog inside of a callback */

/* The program runs its loop there, for several leases. */
struct talk {
    dlock_factory *factory;
    atomic_int begun;
    atomic_int ended;
    int turns;
    int64_t busy;
};

static void talk(struct talk *talk)
{
    if (atomic_fetch_add(&talk->begun, 1) == 0) {
        int64_t busy = cpu_ms();
        talk->turns = loop_for(talk->factory, LEASES * EXPIRY);
        talk->busy = cpu_ms() - busy;
        atomic_store(&talk->ended, 1);
    }
}

static void talk_in_done(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)answer;
    talk((struct talk *)user);
}

static void talk_in_lost(dlock_lock *lock, void *user)
{
    (void)lock;
    talk((struct talk *)user);
}

static void talk_in_event(const dlock_event *event, void *user)
{
    if (event->key_length == 4 && memcmp(event->key, "talk", 4) == 0) {
        talk((struct talk *)user);
    }
}

/* In whichever thread: it does not spin, and everybody keeps what he has. */
TEST(a_loop_inside_a_callback_is_as_good_as_any, LIVE_CLOSED)
{
    static const dlock_options renewed = {.expiry_ms = EXPIRY, .auto_renew = true};
    struct live *live = live_of(state);
    for (int where = 0; where < 3; where++) {
        FRESH(struct talk, talk);
        FRESH(struct losses, losses);
        FRESH(dlock_lock, lock);
        static dlock_lock kept[2];
        dlock_config config = {.on_event = talk_in_event, .user = &talk};
        dlock_options options = {
            .expiry_ms = EXPIRY, .auto_renew = true, .on_lost = talk_in_lost, .user = &talk};
        live_reopen(live, live->server.url, where == 1 ? &config : NULL);
        talk.factory = live->factory;
        /* One is renewed by the factory's thread, and one was acquired by a loop. */
        keep(live, kept, 1, &losses);
        assert_yes(loop_acquire(live->factory, &kept[1], "k1", &renewed), &kept[1]);
        if (where == 0) {
            assert_true(
                dlock_acquire_start(live->factory, &lock, "talk", &renewed, talk_in_done, &talk));
            (void)loop_until(live->factory, &talk.ended, 1);
        } else {
            assert_yes(dlock_acquire(live->factory, &lock, "talk", &options), &lock);
        }
        if (where == 2) {
            server_do(&live->server, "DEL talk");
        }
        await(&talk.ended, 1);
        assert_in_range(talk.turns, 0, 200);
        assert_true(talk.busy < LEASES * EXPIRY / 4);
        assert_held(&live->server, &kept[0], "k0");
        assert_held(&live->server, &kept[1], "k1");
        assert_int_equal(atomic_load(&losses.count), 0);
        give_all_back(kept, 2);
        (void)dlock_release(&lock);
        live_reopen(live, live->server.url, NULL);   /* runs the events that still use `talk` */
    }
    live_end(live);
}

/* A dialog that stays open until the test closes it. */
static void talk_until_told(const dlock_event *event, void *user)
{
    struct looper *looper = (struct looper *)user;
    if (event->key_length == 4 && memcmp(event->key, "slow", 4) == 0 &&
        event->kind == DLOCK_EVENT_ACQUIRED) {
        (void)loop(looper);
    }
}

/* Two loops look at one descriptor, of which one is a dialog inside of on_event, and may read what
 * the other one waits for. That one is told all the same. */
TEST(a_loop_is_told_beside_a_dialog_in_another_thread, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    FRESH(struct looper, looper);
    FRESH(struct taker, taker);
    FRESH(struct told, told);
    FRESH(dlock_lock, lock);
    int64_t end = now_ms() + 15000;
    int count = 0;
    dlock_config config = {.on_event = talk_until_told, .user = &looper};
    live_reopen(live, live->server.url, &config);
    assert_true(dlock_fd(live->factory) >= 0);
    looper.factory = live->factory;
    taker.factory = live->factory;
    taker.options = once;
    assert_int_equal(pthread_create(&taker.thread, NULL, take_slow, &taker), 0);
    await(&looper.begun, 1);
    for (; count < 300 && now_ms() < end; count++) {
        assert_true(dlock_acquire_start(live->factory, &lock, "k", &once, tell, &told));
        pause_ms(count < 5 ? 50 : 0); /* the dialog reads these, before we have ever turned */
        while (atomic_load(&told.count) <= count && now_ms() < end) {
            (void)loop_turn(live->factory, end - now_ms());
        }
        (void)dlock_release_start(&lock, NULL, NULL);
    }
    atomic_store(&looper.stop, 1);
    assert_int_equal(pthread_join(taker.thread, NULL), 0);
    assert_int_equal(count, 300);
    assert_yes(dlock_release(&taker.lock), &taker.lock);
    live_end(live);
}

/* ------------------------------------------------------------------------------ everybody's log */

struct worker {
    pthread_t thread;
    dlock_factory *factory;
    char key[2];
    dlock_options options;
    int expected;               /* code of an acquire */
    int64_t slowest;            /* beyond what it may wait */
    int failed;
};

/* Every event costs two milliseconds. */
static void event_to_a_log(const dlock_event *event, void *user)
{
    (void)event;
    (void)user;
    pause_ms(2);
}

static void *work(void *argument)
{
    struct worker *worker = (struct worker *)argument;
    int64_t end = now_ms() + 3000;
    while (now_ms() < end) {
        dlock_lock lock = DLOCK_INIT;
        int64_t start = now_ms();
        bool answer = dlock_acquire(worker->factory, &lock, worker->key, &worker->options);
        int64_t span = now_ms() - start - worker->options.wait_ms;
        worker->slowest = span > worker->slowest ? span : worker->slowest;
        worker->failed += dlock_why(&lock)->code != worker->expected ? 1 : 0;
        pause_ms(5);
        if (answer) {
            start = now_ms();
            (void)dlock_release(&lock);
            span = now_ms() - start;
            worker->slowest = span > worker->slowest ? span : worker->slowest;
        }
    }
    return NULL;
}

/* Eight threads have locks of their own, and two wait in vain for that of another program. None of
 * them writes everybody's log. */
TEST(nobody_writes_everybodys_log, LIVE_CLOSED)
{
    enum { WORKERS = 10, WAITERS = 2 };
    struct live *live = live_of(state);
    static struct worker workers[WORKERS];
    dlock_config config = {.on_event = event_to_a_log};
    live_reopen(live, live->server.url, &config);
    server_do(&live->server, "SET a theirs");
    for (int i = 0; i < WORKERS; i++) {
        struct worker *worker = &workers[i];
        worker->factory = live->factory;
        worker->key[0] = (char)(i < WAITERS ? 'a' : 'a' + i);
        worker->options.wait_ms = i < WAITERS ? 300 : 0;
        worker->expected = i < WAITERS ? DLOCK_TIMEOUT : DLOCK_OK;
        assert_int_equal(pthread_create(&worker->thread, NULL, work, worker), 0);
    }
    for (int i = 0; i < WORKERS; i++) {
        assert_int_equal(pthread_join(workers[i].thread, NULL), 0);
    }
    for (int i = 0; i < WORKERS; i++) {
        assert_int_equal(workers[i].failed, 0);
        /* What a call may take when nothing goes well. */
        assert_in_range(workers[i].slowest, 0, 2000);
    }
    live_end(live);
}

/* ---------------------------------------------------------------------------------------- close */

struct closer {
    pthread_t thread;
    dlock_factory *factory;
    atomic_int closed;
};

static void *close_it(void *argument)
{
    struct closer *closer = (struct closer *)argument;
    dlock_close(closer->factory);
    atomic_store(&closer->closed, 1);
    return NULL;
}

/* It returns behind a callback that is under way, and nothing is called any more after that. */
static void close_and_look(struct live *live, struct gate *gate)
{
    FRESH(struct closer, closer);
    await(&gate->entered, 1);
    closer.factory = live->factory;
    live->factory = NULL;
    assert_int_equal(pthread_create(&closer.thread, NULL, close_it, &closer), 0);
    pause_ms(300);
    assert_int_equal(atomic_load(&closer.closed), 0);
    atomic_store(&gate->open, 1);
    await(&closer.closed, 1);
    assert_int_equal(pthread_join(closer.thread, NULL), 0);
    assert_int_equal(atomic_load(&gate->entered), atomic_load(&gate->left));
}

TEST(close_waits_for_an_on_lost, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    FRESH(struct gate, gate);
    FRESH(struct losses, losses);
    FRESH(dlock_lock, lost);
    static dlock_lock kept[3];
    dlock_options options = {
        .expiry_ms = EXPIRY, .auto_renew = true, .on_lost = lost_at_a_gate, .user = &gate};
    keep(live, kept, 3, &losses);
    assert_yes(dlock_acquire(live->factory, &lost, "lost", &options), &lost);
    server_do(&live->server, "DEL lost");
    close_and_look(live, &gate);
    for (int i = 0; i < 3; i++) {
        assert_false(dlock_is_acquired(&kept[i]));
    }
    assert_int_equal(atomic_load(&losses.count), 0);
    assert_int_equal(server_integer(&live->server, "EXISTS k0 k1 k2"), 0);
}

TEST(close_waits_for_an_on_event, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    FRESH(struct gate, gate);
    FRESH(struct losses, losses);
    FRESH(struct taker, taker);
    static dlock_lock kept[3];
    dlock_config config = {.on_event = event_at_a_gate, .user = &gate};
    live_reopen(live, live->server.url, &config);
    keep(live, kept, 3, &losses);
    taker.factory = live->factory;
    taker.options = once;
    assert_int_equal(pthread_create(&taker.thread, NULL, take_slow, &taker), 0);
    close_and_look(live, &gate);
    assert_int_equal(pthread_join(taker.thread, NULL), 0);
    assert_int_equal(server_integer(&live->server, "EXISTS k0 k1 k2 slow"), 0);
}

/* A `done` that dlock_close calls, behind a callback that took longer than the lease. */
struct hearing {
    atomic_int count;
    bool answer;
    bool acquired;
};

static void hear(dlock_lock *lock, bool answer, void *user)
{
    struct hearing *hearing = (struct hearing *)user;
    hearing->answer = answer;
    hearing->acquired = dlock_is_acquired(lock);
    atomic_fetch_add(&hearing->count, 1);
}

TEST(close_says_what_is_so_behind_a_slow_callback, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    FRESH(struct gate, gate);
    FRESH(struct closer, closer);
    FRESH(struct hearing, hearing);
    FRESH(dlock_lock, lost);
    FRESH(dlock_lock, brief);
    dlock_options options = {
        .expiry_ms = EXPIRY, .auto_renew = true, .on_lost = lost_at_a_gate, .user = &gate};
    dlock_options plain = {.expiry_ms = EXPIRY};
    assert_yes(dlock_acquire(live->factory, &lost, "lost", &options), &lost);
    server_do(&live->server, "DEL lost");
    await(&gate.entered, 1);
    assert_true(dlock_acquire_start(live->factory, &brief, "brief", &plain, hear, &hearing));
    while (!dlock_is_acquired(&brief)) { /* which reads the answer */
        (void)dlock_inspect(live->factory, "brief", 0, NULL, NULL);
    }
    closer.factory = live->factory;
    live->factory = NULL;
    assert_int_equal(pthread_create(&closer.thread, NULL, close_it, &closer), 0);
    pause_ms(EXPIRY + 100);
    atomic_store(&gate.open, 1);
    await(&closer.closed, 1);
    assert_int_equal(pthread_join(closer.thread, NULL), 0);
    assert_int_equal(atomic_load(&hearing.count), 1);
    assert_false(hearing.acquired);
    assert_false(hearing.answer);
}

/* --------------------------------------------------------------------- woken once for all of it */

/* A loop that is told only when something becomes readable, not while it is: as EPOLLET, Asio and
 * io_uring do. */
struct edges {
    dlock_factory *factory;
    int set;
    int turns;
};

static void edges_open(struct edges *edges, dlock_factory *factory)
{
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};
    edges->factory = factory;
    edges->set = epoll_create1(EPOLL_CLOEXEC);
    edges->turns = 0;
    assert_true(edges->set >= 0);
    assert_int_equal(epoll_ctl(edges->set, EPOLL_CTL_ADD, dlock_fd(factory), &event), 0);
}

/* One dlock_process, if the loop is woken within `span`. */
static bool edges_turn(struct edges *edges, int64_t span)
{
    struct epoll_event event;
    int ready = epoll_wait(edges->set, &event, 1, (int)span);
    if (ready == 1) {
        loop_process(edges->factory);
        edges->turns++;
    }
    return ready == 1;
}

/* Nothing may be left for which nobody will wake the loop. */
static void edges_check(struct edges *edges, int count)
{
    if (!edges_turn(edges, 0) && loop_readable(edges->factory, 0) && !edges_turn(edges, 0)) {
        fail_msg("%d are told after %d turns; there is work, and nobody wakes the loop", count,
                 edges->turns);
    }
}

static void edges_until(struct edges *edges, const atomic_int *count, int wanted)
{
    int64_t end = now_ms() + stretched(30000);
    while (atomic_load(count) < wanted) {
        edges_check(edges, atomic_load(count));
        (void)edges_turn(edges, 10);
        assert_true(now_ms() < end);
    }
}

enum { CROWD = 3000 };

static dlock_lock theirs[CROWD];
static dlock_lock ours[CROWD];

/* In line for every one of them. */
static int64_t crowd_length(struct live *live)
{
    return server_integer(&live->server, "EVAL %s 0 %d",
                          "local n = 0 for i = 0, ARGV[1] - 1 do "
                          "n = n + redis.call('ZCARD', '{w' .. i .. '}:queue') end return n",
                          CROWD);
}

/* Much fits into a connection that has carried much, and into each where the system says so. */
static void widen_connections(void)
{
    const int size = 4 << 20;
    for (int fd = 3; fd < 64; fd++) {
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size);
    }
}

/* All their locks are given back to a loop that is busy with something else. */
TEST(a_loop_that_was_busy_is_woken_for_all, LIVE_CLOSED)
{
    static const dlock_options waits = {.expiry_ms = 600000, .wait_ms = 600000};
    struct live *live = live_of(state);
    FRESH(struct told, told);
    struct edges edges;
    char url[64];
    dlock_factory *holder;
    server_stop(&live->server);
    server_start(&live->server, true, NULL);
    (void)snprintf(url, sizeof url, "redis://127.0.0.1:%d", live->server.port);
    live_reopen(live, url, &(dlock_config){.command_timeout_ms = 600000});
    holder = open_factory(live->server.url, NULL);
    edges_open(&edges, live->factory);
    for (int i = 0; i < CROWD; i++) {
        char key[16];
        name_key(key, 'w', i);
        assert_yes(dlock_acquire(holder, &theirs[i], key, &waits), &theirs[i]);
        assert_true(dlock_acquire_start(live->factory, &ours[i], key, &waits, tell, &told));
    }
    /* The loop may never fall quiet: on a slow machine the first waiters soon ask again. */
    for (bool all_wait = false; !all_wait;) {
        all_wait = crowd_length(live) == CROWD;
        for (int64_t end = now_ms() + 200; now_ms() < end;) {
            (void)edges_turn(&edges, 10);
        }
    }
    widen_connections();
    for (int i = 0; i < CROWD; i++) {
        assert_yes(dlock_release(&theirs[i]), &theirs[i]);
    }
    server_do(&live->server, "PING"); /* behind that, the last message has been sent, too */
    assert_int_equal(atomic_load(&told.count), 0);
    edges_until(&edges, &told.count, CROWD);
    assert_int_equal(atomic_load(&told.count), CROWD);
    for (int i = 0; i < CROWD; i++) {
        assert_yes(dlock_is_acquired(&ours[i]), &ours[i]);
    }
    (void)close(edges.set);
    dlock_close(holder);
    live->factory = (loop_close(live->factory), NULL);
}

/* What a turn leaves untold wakes the loop as well; so do the timers that renew. */
static void count_releases(const dlock_event *event, void *user)
{
    atomic_fetch_add((atomic_int *)user, event->kind == DLOCK_EVENT_RELEASED ? 1 : 0);
}

TEST(a_loop_is_woken_for_what_is_untold, LIVE_CLOSED)
{
    enum { BACKLOG = 60, ROUNDS = 5 };
    struct live *live = live_of(state);
    FRESH(struct losses, losses);
    FRESH(struct told, told);
    FRESH(dlock_lock, kept);
    static atomic_int releases;
    dlock_config config = {.on_event = count_releases, .user = &releases};
    dlock_options options = {
        .expiry_ms = EXPIRY, .auto_renew = true, .on_lost = count_loss, .user = &losses};
    struct edges edges;
    live_reopen(live, live->server.url, &config);
    edges_open(&edges, live->factory);
    assert_true(dlock_acquire_start(live->factory, &kept, "kept", &options, tell, &told));
    edges_until(&edges, &told.count, 1);
    for (int round = 1; round <= ROUNDS; round++) {
        int64_t end = now_ms() + EXPIRY;
        for (int i = 0; i < BACKLOG; i++) {
            char key[16];
            name_key(key, 'r', i);
            assert_yes(dlock_acquire(live->factory, &ours[i], key, &once), &ours[i]);
        }
        for (int i = 0; i < BACKLOG; i++) {
            assert_true(dlock_release_start(&ours[i], NULL, NULL));
        }
        edges_until(&edges, &releases, round * BACKLOG);
        while (now_ms() < end) {
            edges_check(&edges, round);
            (void)edges_turn(&edges, end - now_ms() > 0 ? end - now_ms() : 0);
        }
    }
    assert_int_equal(atomic_load(&releases), ROUNDS * BACKLOG);
    assert_held(&live->server, &kept, "kept");
    assert_int_equal(atomic_load(&losses.count), 0);
    assert_true(edges.turns < 3000);
    (void)close(edges.set);
    live_end(live);
}

/* Each `done` takes longer than a turn may, and the first one turns the loop itself for a while. */
struct row {
    struct told told;
    struct edges *edges;
    dlock_lock locks[40];
};

static void take_a_while(dlock_lock *lock, bool answer, void *user)
{
    struct row *row = (struct row *)user;
    if (lock == &row->locks[0]) {
        int64_t end = now_ms() + 300;
        for (int i = 20; i < 40; i++) {
            char key[16];
            name_key(key, 'd', i);
            assert_true(dlock_acquire_start(row->edges->factory, &row->locks[i], key, &once,
                                            take_a_while, row));
        }
        while (now_ms() < end) {
            (void)edges_turn(row->edges, 10);
            assert_int_equal(atomic_load(&row->told.count), 0);
        }
    }
    pause_ms(15);
    tell(lock, answer, &row->told);
}

TEST(a_loop_is_woken_for_each_of_many_slow_answers, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    struct edges edges;
    FRESH(struct row, row);
    row.edges = &edges;
    edges_open(&edges, live->factory);
    for (int i = 0; i < 20; i++) {
        char key[16];
        name_key(key, 'd', i);
        assert_true(
            dlock_acquire_start(live->factory, &row.locks[i], key, &once, take_a_while, &row));
    }
    edges_until(&edges, &row.told.count, 40);
    for (int i = 0; i < 40; i++) {
        assert_yes(dlock_release(&row.locks[i]), &row.locks[i]);
    }
    (void)close(edges.set);
    live_end(live);
}

int main(void)
{
    return run_side_by_side(4);
}
