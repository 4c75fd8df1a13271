/* How things end: all waits of a program at once, a factory inside one of its callbacks; and what
 * the common slips are told. */
#define _GNU_SOURCE
#include "tests/harness/library.h"

#include <errno.h>
#include <pthread.h>
#include <unistd.h>

static const dlock_options once = {.expiry_ms = 30000};
static const dlock_options for_ever = {.wait_ms = DLOCK_FOREVER};

/* ----------------------------------------------------------------------------------- dlock_stop */

struct waiter {
    pthread_t thread;
    dlock_factory *factory;
    dlock_lock lock;
    bool answer;
};

static void *waiter_body(void *argument)
{
    struct waiter *waiter = (struct waiter *)argument;
    waiter->answer = dlock_acquire(waiter->factory, &waiter->lock, "k", &for_ever);
    return NULL;
}

static dlock_factory *stopped_by_signal;

static void on_signal(int number)
{
    (void)number;
    dlock_stop(stopped_by_signal);
}

TEST(stop_ends_every_wait_and_what_is_held_goes_on, LIVE)
{
    enum { THREADS = 5 };
    static const dlock_options renewed = {.expiry_ms = 1500, .auto_renew = true};
    struct live *live = live_of(state);
    struct sigaction action;
    struct waiter waiters[THREADS];
    struct told told = {0};
    dlock_lock held = DLOCK_INIT;
    dlock_lock started = DLOCK_INIT;
    dlock_lock later = DLOCK_INIT;
    memset(&action, 0, sizeof action);
    memset(waiters, 0, sizeof waiters);
    action.sa_handler = on_signal;
    assert_int_equal(sigaction(SIGUSR1, &action, NULL), 0);
    assert_yes(dlock_acquire(live->factory, &held, "k", &renewed), &held);
    assert_true(dlock_acquire_start(live->factory, &started, "k", &for_ever, tell, &told));
    for (int i = 0; i < THREADS; i++) {
        waiters[i].factory = live->factory;
        assert_int_equal(pthread_create(&waiters[i].thread, NULL, waiter_body, &waiters[i]), 0);
    }
    loop_soon(live->factory, &live->server, "ZCARD {k}:queue", THREADS + 1);
    stopped_by_signal = live->factory;
    errno = ENOTTY;
    assert_int_equal(raise(SIGUSR1), 0);
    assert_int_equal(errno, ENOTTY);
    for (int i = 0; i < THREADS; i++) {
        assert_int_equal(pthread_join(waiters[i].thread, NULL), 0);
        assert_no(waiters[i].answer, &waiters[i].lock, DLOCK_CANCELLED);
    }
    (void)loop_until(live->factory, &told.count, 1);
    assert_no(told.answer, &started, DLOCK_CANCELLED);
    assert_no(dlock_acquire(live->factory, &later, "free", &once), &later, DLOCK_CANCELLED);
    assert_no(dlock_acquire(live->factory, &later, "k", &for_ever), &later, DLOCK_CANCELLED);
    assert_gone(&live->server, "free");
    pause_ms(3000);   /* longer than its lease */
    assert_held(&live->server, &held, "k");
    assert_yes(dlock_extend(&held, 0), &held);
    assert_yes(dlock_release(&held), &held);
    assert_int_equal(server_integer(&live->server, "EXISTS k {k}:queue"), 0);
    dlock_stop(NULL);
    live_end(live);
}

/* ---------------------------------------------------------------------------- released later */

/* Shorter than the lease and longer, and whatever was renewed. */
TEST(a_late_release_ends_the_lease_when_it_says, LIVE)
{
    static const dlock_options ways[] = {
        {.expiry_ms = 30000}, {.expiry_ms = 1000}, {.expiry_ms = 1500, .auto_renew = true}};
    struct live *live = live_of(state);
    dlock_lock lock = DLOCK_INIT;
    dlock_lock other = DLOCK_INIT;
    for (size_t i = 0; i < COUNT(ways); i++) {
        assert_yes(dlock_acquire(live->factory, &lock, "k", &ways[i]), &lock);
        if (ways[i].auto_renew) {
            pause_ms(1600);
        }
        int64_t start = now_ms();
        assert_yes(dlock_release_after(&lock, 2000), &lock);
        assert_false(dlock_is_acquired(&lock));
        assert_int_equal(dlock_fence(&lock), 0);
        assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
        assert_no(dlock_acquire(live->factory, &other, "k", &once), &other, DLOCK_BUSY);
        assert_yes(dlock_acquire(live->factory, &other, "k", &for_ever), &other);
        assert_took(start, 1999, 10000);   /* and not as long as a lease */
        assert_yes(dlock_release(&other), &other);
    }
    assert_no(dlock_release_after(&lock, 1000), &lock, DLOCK_LOST);
    assert_false(dlock_release_after(NULL, 1000));
    assert_yes(dlock_acquire(live->factory, &lock, "k", &once), &lock);
    assert_no(dlock_release_after(&lock, 0), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_release_after(&lock, DLOCK_EXPIRY_MAX_MS + 1), &lock, DLOCK_ARGUMENT);
    assert_held(&live->server, &lock, "k");
    server_do(&live->server, "DEL k");
    assert_no(dlock_release_after(&lock, 1000), &lock, DLOCK_LOST);
    assert_gone(&live->server, "k");
    live_end(live);
}

/* The server may have cut the lease short, and nobody knows. */
TEST(a_late_release_without_an_answer_is_believed_for_no_longer, LIVE)
{
    struct live *live = live_of(state);
    dlock_lock lock = DLOCK_INIT;
    dlock_config config = {.connect_timeout_ms = 1000, .command_timeout_ms = SHORT_MS};
    live_reopen(live, live->server.url, &config);
    assert_yes(dlock_acquire(live->factory, &lock, "k", &once), &lock);
    server_pause(&live->server);
    assert_no(dlock_release_after(&lock, 10000), &lock, DLOCK_UNREACHABLE);
    assert_in_range(dlock_remaining_ms(&lock), 0, 10000);
    server_continue(&live->server);
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_yes(dlock_release(&lock), &lock);
    live_end(live);
}

/* ------------------------------------------------------------------- dlock_close in a callback */

static struct {
    dlock_factory *factory;
    int closed;
} closing;

static void close_once(void)
{
    if (closing.factory != NULL) {
        dlock_factory *factory = closing.factory;
        closing.factory = NULL;
        dlock_close(factory);
        __atomic_add_fetch(&closing.closed, 1, __ATOMIC_SEQ_CST);
    }
}

static void close_in_done(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)answer;
    (void)user;
    close_once();
}

static void close_in_event(const dlock_event *event, void *user)
{
    if (event->kind == *(const int *)user) {
        close_once();
    }
}

TEST(a_factory_may_be_closed_in_its_own_done, LIVE)
{
    struct live *live = live_of(state);
    dlock_lock locks[2];
    struct told told = {0};
    closing.factory = open_factory(live->server.url, NULL);
    dlock_factory *factory = closing.factory;
    memset(locks, 0, sizeof locks);
    assert_true(dlock_acquire_start(factory, &locks[0], "k", &once, close_in_done, NULL));
    assert_true(dlock_acquire_start(factory, &locks[1], "k", &for_ever, tell, &told));
    while (closing.factory != NULL) {
        struct pollfd look = {.fd = dlock_fd(factory), .events = POLLIN};
        (void)poll(&look, 1, 5000);
        dlock_process(factory);
    }
    assert_int_equal(told.count, 1);   /* nobody's answer is forgotten */
    assert_no(told.answer, &locks[1], DLOCK_CANCELLED);
    assert_false(dlock_is_acquired(&locks[0]));
    assert_gone(&live->server, "k");
    clients_wait(&live->server, 0);
    live_end(live);
}

/* In the thread that acquires, or in one of the factory's own. */
TEST(a_factory_may_be_closed_in_its_own_event, LIVE)
{
    static const dlock_options ways[] = {{.expiry_ms = 30000},
                                         {.expiry_ms = 1500, .auto_renew = true}};
    static int kinds[] = {DLOCK_EVENT_ACQUIRED, DLOCK_EVENT_RENEWED};
    struct live *live = live_of(state);
    for (int i = 0; i < 2; i++) {
        dlock_config config = {.on_event = close_in_event, .user = &kinds[i]};
        dlock_lock lock = DLOCK_INIT;
        memset(&closing, 0, sizeof closing);
        closing.factory = open_factory(live->server.url, &config);
        bool answer = dlock_acquire(closing.factory, &lock, "k", &ways[i]);
        if (i == 0) {
            assert_no(answer, &lock, DLOCK_CANCELLED);
        }
        while (__atomic_load_n(&closing.closed, __ATOMIC_SEQ_CST) == 0) {
            pause_ms(5);
        }
        clients_wait(&live->server, 0);
        assert_false(dlock_is_acquired(&lock));
        assert_gone(&live->server, "k");
    }
    live_end(live);
}

/* ---------------------------------------------------------------------------- a key with data */

/* Values, and whether dlock has stored them. Another library's token may as well be data. */
static const struct {
    const char *value;
    bool is_owner;
} values[] = {
    {"{\"state\":\"paid\"}", false},
    {"42", false},
    {"paid", false},
    {"2026-12-18T10:00:00Z", false},
    {"a sentence that is longer than any owner, and has blanks", false},
    {"", false},
    {"ORDER-2026-000000042", false},
    {"dl1-0123456789abcdef0123456789ABCDEF", true},
    {"dl1-00000000000000001797617462456000", true},    /* shared */
    {"dl1-0123456789abcdef0123456789abcde", false},
    {"dl1-0123456789abcdef0123456789abcdef0", false},
    {"dl1-0123456789abcdef0123456789abcdeg", false},
    {"dl2-0123456789abcdef0123456789abcdef", false},
    {"alice@example.org", false},
    {"0123456789abcdef0123456789abcdef", false},       /* redis-py */
    {"6ba7b810-9dad-11d1-80b4-00c04fd430c8", false},
    {"q83vEjRWeJCrze8SNFZ4kA==", false},               /* redsync */
};

TEST(data_at_the_key_is_named_and_never_broken, LIVE)
{
    static const dlock_options briefly = {.wait_ms = SHORT_MS, .retry_delay_ms = 100};
    struct live *live = live_of(state);
    for (size_t i = 0; i < COUNT(values); i++) {
        dlock_lock lock = DLOCK_INIT;
        dlock_error error;
        redisReply *reply =
            (redisReply *)redisCommand(live->server.raw, "SET k %s", values[i].value);
        freeReplyObject(reply);
        assert_no(dlock_acquire(live->factory, &lock, "k", &briefly), &lock, DLOCK_TIMEOUT);
        if (strncmp(values[i].value, "dl1-", 4) != 0) {
            assert_non_null(strstr(dlock_why(&lock)->text, "never expires"));
        }
        bool broken = dlock_break(live->factory, "k", 0, &error);
        if (broken != values[i].is_owner) {
            fail_msg("\"%s\": %s", values[i].value, error.text);
        }
        assert_int_equal(server_integer(&live->server, "EXISTS k"), !broken);
        if (!broken) {
            assert_int_equal(error.code, DLOCK_REFUSED);
            assert_non_null(strstr(error.text, "DEL"));
        }
        freeReplyObject(server_command(&live->server, "SET k %s PX 100000", values[i].value));
        assert_int_equal(dlock_break(live->factory, "k", 0, &error), values[i].is_owner);
        assert_int_equal(server_integer(&live->server, "EXISTS k"), !values[i].is_owner);
    }
    live_end(live);
}

/* ---------------------------------------------------------------------------------------- slips */

TEST(what_was_hardly_meant_is_named, LIVE)
{
    struct live *live = live_of(state);
    dlock_options seconds = {.expiry_ms = 600};   /* they were meant */
    dlock_lock lock = DLOCK_INIT;
    dlock_lock other = DLOCK_INIT;
    assert_yes(dlock_acquire(live->factory, &lock, "k", &seconds), &lock);
    pause_ms(630);
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    assert_non_null(strstr(dlock_why(&lock)->text, "its lease of 600 ms had expired."));
    assert_yes(dlock_acquire(live->factory, &lock, "k", &once), &lock);
    dlock_options delay = {.retry_delay_ms = 100};
    assert_no(dlock_acquire(live->factory, &other, "k", &delay), &other, DLOCK_BUSY);
    assert_non_null(strstr(dlock_why(&other)->text, "wait_ms or retry_count"));
    dlock_options twice = {.retry_count = 1, .retry_delay_ms = 1};
    assert_no(dlock_acquire(live->factory, &other, "k", &twice), &other, DLOCK_BUSY);
    assert_null(strstr(dlock_why(&other)->text, "one attempt"));
    assert_yes(dlock_release(&lock), &lock);
    live_end(live);
}

/* Whatever the stack held before. */
TEST(a_handle_that_was_never_initialised_is_named)
{
    for (int byte = 1; byte < 256; byte++) {
        dlock_lock lock;
        memset(&lock, byte, sizeof lock);
        assert_int_equal(dlock_why(&lock)->code, DLOCK_ARGUMENT);
        assert_non_null(strstr(dlock_why(&lock)->text, "DLOCK_INIT"));
        assert_false(dlock_is_acquired(&lock));
        assert_false(dlock_release(&lock));
    }
}

int main(void)
{
    return run_side_by_side(3);
}
