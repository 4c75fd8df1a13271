/* A fork and the lookup of a name do not overlap. The resolver is a fake that holds a mutex, as
 * glibc's does. The clock is virtual, and moves only when the main thread naps. */
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <time.h>

static pthread_t main_thread;
static pthread_mutex_t resolver = PTHREAD_MUTEX_INITIALIZER;
static atomic_llong clock_ms;
static atomic_llong hangs_until;   /* a lookup ends at this time */
static atomic_int entered;         /* lookups */
static atomic_int left;
static atomic_int other_naps;      /* of other threads */
static void (*in_lookup)(void);
static void (*in_fork)(void);      /* runs after dlock's own handler */
static void (*in_nap)(void);

static int fake_clock_gettime(clockid_t clock, struct timespec *at)
{
    const long long now = clock_ms;
    (void)clock;
    at->tv_sec = (time_t)(now / 1000);
    at->tv_nsec = (long)(now % 1000 * 1000000);
    return 0;
}

static int fake_poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    if (!pthread_equal(pthread_self(), main_thread)) {
        other_naps++;
        return poll(fds, count, timeout_ms);
    }

    clock_ms += timeout_ms;
    if (in_nap != NULL) {
        in_nap();
    }
    errno = EINTR;
    return -1;
}

static int fake_getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
                            struct addrinfo **list)
{
    if (host[0] == '1') {
        return getaddrinfo(host, service, hints, list);
    }

    (void)pthread_mutex_lock(&resolver);
    entered++;
    if (in_lookup != NULL) {
        in_lookup();
    }
    while (clock_ms < hangs_until) {
        (void)poll(NULL, 0, 1);
    }
    (void)pthread_mutex_unlock(&resolver);
    return EAI_AGAIN;
}

#define clock_gettime fake_clock_gettime
#define poll fake_poll
#define getaddrinfo fake_getaddrinfo
#define DLOCK_IMPLEMENTATION   /* its own copy, because it replaces functions of the system */
#include "tests/harness/library.h"
#undef poll

enum { FORK_MS = 100, EXIT_MS = 2, PATIENCE_MS = 1000, QUICK_MS = 20, AGES = 1000000 };

static void *lookup;

static void fork_begins(void)
{
    if (in_fork != NULL) {
        in_fork();
    }
}

/* The handler that is registered first runs last. */
__attribute__((constructor(101))) static void watch_forks(void)
{
    (void)pthread_atfork(fork_begins, NULL, NULL);
}

static int setup(void **state)
{
    (void)state;
    watchdog(60);
    main_thread = pthread_self();
    clock_ms += 2 * AGES;
    hangs_until = 0;
    entered = left = other_naps = 0;
    in_lookup = in_fork = in_nap = NULL;
    return 0;
}

static void resolve(const char *host)
{
    dlocki_address address;
    (void)dlocki_system.resolve(NULL, host, 1, &address, 1);
}

static void begin_lookup(void)
{
    lookup = dlocki_system.lookup_begin(NULL, "db.test", 1);
}

static void end_lookup(void)
{
    dlocki_found found;
    hangs_until = 0;
    while (lookup != NULL && !dlocki_system.lookup_collect(NULL, lookup, &found)) {
        (void)poll(NULL, 0, 1);
    }

    if (lookup != NULL) {
        dlocki_system.lookup_drop(NULL, lookup, false);
    }
    lookup = NULL;
}

static int teardown(void **state)
{
    (void)state;
    end_lookup();
    (void)pthread_mutex_lock(&resolver);   /* a blocking lookup ends, too */
    (void)pthread_mutex_unlock(&resolver);
    return 0;
}

#define FORKS setup, teardown

static void await_lookup(void)
{
    while (entered == 0) {
        (void)poll(NULL, 0, 1);
    }
}

/* Forks, and returns how long that took. `body` must return 0 in the child. */
static long long fork_ms(int (*body)(void *))
{
    const long long began = clock_ms;
    const pid_t child = child_start(body, NULL);
    const long long took = clock_ms - began;

    assert_int_equal(child_wait(child), 0);
    return took;
}

static int does_nothing(void *unused)
{
    (void)unused;
    _exit(0);
}

static int finds_resolver_free(void *unused)
{
    (void)unused;
    _exit(pthread_mutex_trylock(&resolver) != 0);
}

/* For a child: neither its lookup nor, a moment later, its fork has anything to wait for. */
static int waits_for_nothing(void *unused)
{
    (void)unused;
    in_lookup = in_fork = NULL;
    hangs_until = 0;
    (void)pthread_mutex_init(&resolver, NULL);

    const long long began = clock_ms;
    resolve("db.test");
    clock_ms += EXIT_MS;
    (void)child_wait(child_start(does_nothing, NULL));
    _exit(clock_ms != began + EXIT_MS);
}

/* ------------------------------------------------------------------------------- a fork waits */

static void let_lookup_end(void)
{
    if (clock_ms >= hangs_until) {
        end_lookup();
    }
}

TEST(a_fork_waits_for_a_lookup_and_for_its_thread_to_exit, FORKS)
{
    hangs_until = clock_ms + QUICK_MS;
    begin_lookup();
    await_lookup();

    in_nap = let_lookup_end;
    assert_int_equal(fork_ms(finds_resolver_free), QUICK_MS + EXIT_MS);
    assert_int_equal(fork_ms(finds_resolver_free), 0);
}

static void *resolve_name(void *unused)
{
    resolve("db.test");
    left++;
    return unused;
}

static void let_blocking_lookup_end(void)
{
    while (clock_ms >= hangs_until && left == 0) {
        (void)poll(NULL, 0, 1);
    }
}

/* The renewal thread makes such a lookup if it cannot start another thread. */
TEST(a_fork_waits_for_a_blocking_lookup, FORKS)
{
    pthread_t renewer;
    hangs_until = clock_ms + QUICK_MS;
    assert_int_equal(pthread_create(&renewer, NULL, resolve_name, NULL), 0);
    assert_int_equal(pthread_detach(renewer), 0);
    await_lookup();

    in_nap = let_blocking_lookup_end;
    assert_int_equal(fork_ms(finds_resolver_free), QUICK_MS + EXIT_MS);
}

TEST(a_lookup_that_hangs_delays_only_one_fork, FORKS)
{
    hangs_until = clock_ms + AGES;
    begin_lookup();
    await_lookup();

    assert_int_equal(fork_ms(waits_for_nothing), FORK_MS);
    assert_int_equal(fork_ms(waits_for_nothing), 0);
}

static int errno_in_fork;
static int cancel_state_in_nap;

static void note_errno(void)
{
    errno_in_fork = errno;
}

static void note_cancel_state(void)
{
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state_in_nap);
    (void)pthread_setcancelstate(cancel_state_in_nap, NULL);
}

TEST(a_fork_that_waits_keeps_errno_and_cannot_be_cancelled, FORKS)
{
    resolve("db.test");
    in_fork = note_errno;
    in_nap = note_cancel_state;
    cancel_state_in_nap = PTHREAD_CANCEL_ENABLE;

    assert_int_equal(fork_ms(does_nothing), EXIT_MS);
    assert_int_not_equal(errno_in_fork, EINTR);
    assert_int_equal(cancel_state_in_nap, PTHREAD_CANCEL_DISABLE);

    note_cancel_state();
    assert_int_equal(cancel_state_in_nap, PTHREAD_CANCEL_ENABLE);
}

static pid_t forked;

static void fork_here(void)
{
    forked = fork();
}

/* As a signal handler may. The child returns into the lookup. */
TEST(a_thread_may_fork_during_its_own_lookup, FORKS)
{
    const long long began = clock_ms;
    in_lookup = fork_here;
    resolve("db.test");
    if (forked == 0) {
        (void)waits_for_nothing(NULL);
    }

    assert_int_equal(child_wait(forked), 0);
    assert_int_equal(clock_ms - began, FORK_MS);
}

/* ----------------------------------------------------------------------------- a lookup waits */

static void begin_lookup_and_let_it_run(void)
{
    begin_lookup();
    while (entered == 0 && other_naps == 0) {
        (void)poll(NULL, 0, 1);
    }
}

TEST(even_the_first_lookup_waits_for_a_fork, FORKS)
{
    hangs_until = clock_ms + AGES;
    in_fork = begin_lookup_and_let_it_run;
    assert_int_equal(fork_ms(finds_resolver_free), 0);

    await_lookup();
}

static void resolve_name_here(void)
{
    resolve("db.test");
}

/* Another library's fork handler may wait for a thread that is in dlock. */
TEST(a_lookup_does_not_wait_for_a_fork_for_ever, FORKS)
{
    in_fork = resolve_name_here;
    assert_int_equal(fork_ms(does_nothing), PATIENCE_MS);
    assert_int_equal(entered, 1);
}

static void resolve_address_here(void)
{
    resolve("127.0.0.1");
}

TEST(a_numeric_address_and_a_fork_ignore_each_other, FORKS)
{
    resolve("127.0.0.1");
    in_fork = resolve_address_here;
    assert_int_equal(fork_ms(does_nothing), 0);
}

int main(void)
{
    return run_suite();
}
