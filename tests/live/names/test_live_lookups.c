/* The threads that look up host names, and names that move to real servers. The resolver is a fake,
 * in which every name is 127.0.0.1. A name moves by getting another port. */
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

static atomic_int hangs;       /* lookups wait while this is set */
static atomic_int takes_ms;    /* or for this long */
static atomic_int lookups;
static atomic_int unmasked;    /* lookups that a signal could have interrupted */
static atomic_int started;     /* threads */
static atomic_int threadless;
static atomic_int moved_to;    /* the port of every answer; 0 = the one that was asked for */

static int fake_getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
                            struct addrinfo **list)
{
    sigset_t mask;
    if (strstr(host, ".test") != NULL) {
        (void)pthread_sigmask(SIG_BLOCK, NULL, &mask);
        unmasked += !sigismember(&mask, SIGTERM);
        lookups++;
        (void)poll(NULL, 0, takes_ms);
        while (hangs) {
            (void)poll(NULL, 0, 1);
        }
    }

    char port[16];
    (void)snprintf(port, sizeof port, "%d", moved_to);
    return getaddrinfo("127.0.0.1", moved_to != 0 ? port : service, hints, list);
}

static int fake_pthread_create(pthread_t *thread, const pthread_attr_t *attributes,
                               void *(*run)(void *), void *argument)
{
    started++;
    return threadless ? EAGAIN : pthread_create(thread, attributes, run, argument);
}

#define getaddrinfo fake_getaddrinfo
#define pthread_create fake_pthread_create
#define DLOCK_IMPLEMENTATION   /* its own copy, because it replaces functions of the system */
#include "tests/harness/library.h"

#include "tests/harness/servers/fleet.h"

static const dlock_options named = {.expiry_ms = AMPLE_MS};   /* it starts no renewal thread */
static struct fleet fleet;
static dlock_lock lock;
static struct guest guest;

static struct live *begin(void **state, const char *host)
{
    struct live *live = live_of(state);
    char url[64];
    hangs = takes_ms = lookups = unmasked = started = threadless = moved_to = 0;
    server_stop(&live->server);
    server_start(&live->server, true, NULL);
    (void)snprintf(url, sizeof url, "redis://%s:%d", host, live->server.port);
    live_reopen(live, url, patient_config());
    return live;
}

/* The watchdog ends this wait. */
static void await_threads(int count)
{
    while (threads() > count) {
        pause_ms(1);
    }
}

/* A daemon may close its standard input, call dlock, and expect open() to return 0. */
TEST(a_routine_lookup_leaves_a_closed_descriptor_free, LIVE_CLOSED)
{
    struct live *live = begin(state, "db.test");
    assert_true(dlock_acquire(live->factory, &lock, "k", &named));
    pause_ms(DLOCKI_LOOKUP_AGAIN_MS);

    int input = dup(STDIN_FILENO);
    int before = lookups;
    takes_ms = DLOCKI_LOOKUP_END_MS / 5;
    (void)close(STDIN_FILENO);
    int64_t began = dlocki_now(NULL);
    bool released = dlock_release(&lock);
    bool has_waited_in_full = dlocki_now(NULL) - began >= DLOCKI_LOOKUP_END_MS;
    while (lookups == before) {   /* the watchdog ends this wait */
        pause_ms(1);
    }
    bool is_free = fcntl(STDIN_FILENO, F_GETFD) < 0;

    live_reopen(live, live->server.url, patient_config());
    (void)dup2(input, STDIN_FILENO);
    (void)close(input);
    assert_true(released);
    assert_true(is_free || has_waited_in_full);
}

TEST(numeric_addresses_and_sockets_start_no_thread, LIVE_CLOSED)
{
    for (int i = 0; i < 3; i++) {
        struct live *live = begin(state, i == 0 ? "127.0.0.1" : "[::1]");
        if (i == 2) {
            live_reopen(live, live->server.url, patient_config());
        }
        assert_yes(dlock_acquire(live->factory, &lock, "k", &named), &lock);
        assert_int_equal(started, 0);
        live_end(live);
    }
}

TEST(without_a_thread_the_lookup_blocks, LIVE_CLOSED)
{
    struct live *live = begin(state, "db.test");
    threadless = 1;
    assert_yes(dlock_acquire(live->factory, &lock, "k", &named), &lock);
    assert_int_equal(unmasked, 1);
}

TEST(a_loop_runs_during_a_lookup_which_leaves_no_thread, LIVE_CLOSED)
{
    struct live *live = begin(state, "db.test");
    hangs = 1;
    assert_true(guest_start(&guest, live->factory, "k", NULL));
    assert_false(guests_until(&guest, 1, 1, 20));
    int during = threads();
    hangs = 0;
    assert_true(guests_until(&guest, 1, 1, 30000) && guest.answer);
    assert_int_equal(unmasked, 0);
    await_threads(during - 1);
}

TEST(the_renewer_reconnects_when_a_slow_lookup_ends, LIVE_YOUNG_CLOSED)
{
    static const dlock_options renewed = {.auto_renew = true};
    struct live *live = begin(state, "db.test");
    assert_yes(dlock_acquire(live->factory, &lock, "k", &renewed), &lock);
    while (stats_of(live->factory).connects < 2) {
        pause_ms(1);
    }
    hangs = 1;
    server_restart(&live->server, true, NULL);
    await(&lookups, 3);
    pause_ms(2 * DLOCKI_LOOKUP_SLOW_MS);
    assert_int_equal(stats_of(live->factory).connects, 2);

    hangs = 0;
    while (stats_of(live->factory).connects < 3) {
        pause_ms(1);
    }
    assert_yes(dlock_extend(&lock, 0), &lock);
}

static int closes(void *factory)
{
    dlock_close(factory);
    _exit(0);
}

TEST(neither_parent_nor_child_waits_for_a_lookup_to_close, LIVE_CLOSED)
{
    struct live *live = begin(state, "db.test");
    int before = descriptors();
    hangs = 1;
    assert_true(guest_start(&guest, live->factory, "k", NULL));
    await(&lookups, 1);
    assert_int_equal(descriptors(), before);
    assert_int_equal(child_wait(child_start(closes, live->factory)), 0);
    live_end(live);
    assert_int_equal(guest.code, DLOCK_CANCELLED);
    int during = threads();
    hangs = 0;
    await_threads(during - 1);
}

/* Makes the next lookup due at once. No thread of the library uses this factory. */
static void name_move(dlock_factory *factory, int port)
{
    moved_to = port;
    factory->names.first->began_at -= DLOCKI_LOOKUP_AGAIN_MS;
    dlocki_names_remind(factory, 0);
}

static bool scout_has_failed(const dlock_factory *factory)
{
    dlocki_link *scout = factory->node.scout;
    return scout != NULL && dlocki_scout_of(scout)->why.code != DLOCK_OK;
}

/* The extends drive the lookup and the scout. The watchdog ends this wait. */
static void holder_stays(dlock_factory *factory, const struct member *wrong, const char *reason)
{
    name_move(factory, wrong->port);
    while (!scout_has_failed(factory)) {
        assert_yes(dlock_extend(&lock, 0), &lock);
        pause_ms(1);
    }

    dlock_error *why = &dlocki_scout_of(factory->node.scout)->why;
    if (strstr(why->text, reason) == NULL) {
        fail_msg("the scout says: %s", why->text);
    }
    dlocki_say_ok(why);

    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_int_equal(stats_of(factory).disconnects, 0);
}

static int fleet_teardown(void **state)
{
    int result = live_closing_teardown(state);
    fleet_close(&fleet);
    return result;
}

TEST(a_holder_follows_its_name_only_to_another_master, live_setup, fleet_teardown)
{
    static const dlock_options lasting = {.expiry_ms = AMPLE_MS};
    static const struct fleet_plan calm = {.down_after_ms = AMPLE_MS};
    if (!fleet_open(&fleet, &calm)) {
        fail_msg("%s", fleet.why);
    }

    struct live *live = begin(state, "db.test");
    assert_yes(dlock_acquire(live->factory, &lock, "k", &lasting), &lock);
    holder_stays(live->factory, &fleet.members[1], "is a replica");
    holder_stays(live->factory, &fleet.members[FLEET_SERVERS], "is a sentinel");

    name_move(live->factory, fleet.members[0].port);
    while (dlock_extend(&lock, 0)) {   /* the watchdog ends this wait */
        pause_ms(1);
    }
    assert_int_equal(dlock_why(&lock)->code, DLOCK_LOST);
    assert_int_equal(server_integer(&live->server, "EXISTS k"), 1);
}

int main(void)
{
    return run_suite();
}
