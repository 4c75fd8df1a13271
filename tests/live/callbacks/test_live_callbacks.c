/* Callbacks among real threads and signals: where they run, with which signal mask, and which calls
 * wait for them. */
#define _GNU_SOURCE
#include "tests/harness/library.h"

#include <pthread.h>
#include <signal.h>
#include <unistd.h>

/* A callback stays this long, so that a call that does not wait for it is noticed. */
enum { SLOW_MS = 100 };

static struct scene {
    struct live *live;
    dlock_factory *other;
    dlock_lock lock;
    dlock_lock moved;
    int way;
    pthread_t home;
    atomic_int entered;
    atomic_int left;
    atomic_int astray;
    atomic_int handled;
} it;

static void begin(void **state, const dlock_config *config)
{
    live_reopen(live_of(state), live_of(state)->server.url, config);
    dlock_close(it.other);
    memset(&it, 0, sizeof it);
    it.live = live_of(state);
    it.other = open_factory(it.live->server.url, patient_config());
}

static void end(void)
{
    live_end(it.live);
    dlock_close(it.other);
    it.other = NULL;
}

/* A short lease makes the renewer notice the loss soon. */
static void acquire_and_lose(void (*on_lost)(dlock_lock *, void *))
{
    const dlock_options options = {
        .expiry_ms = 3 * SHORT_MS, .wait_ms = AMPLE_MS, .auto_renew = true, .on_lost = on_lost};
    assert_yes(dlock_acquire(it.live->factory, &it.lock, "k", &options), &it.lock);
    server_do(&it.live->server, "DEL k");
}

/* ------------------------------------------------------------------------------------ one home */

static void note_thread(void)
{
    if (atomic_fetch_add(&it.entered, 1) == 0) {
        it.home = pthread_self();
    }
    atomic_fetch_add(&it.astray, pthread_equal(it.home, pthread_self()) == 0);
}

static void note_event(const dlock_event *event, void *user)
{
    (void)user;
    note_thread();
    atomic_fetch_add(&it.handled, event->kind == DLOCK_EVENT_RELEASED);
}

static void note_loss(dlock_lock *lock, void *user)
{
    (void)lock;
    (void)user;
    note_thread();
    atomic_store(&it.left, 1);
}

TEST(only_the_callback_thread_runs_on_lost_and_on_event, LIVE_CLOSED)
{
    dlock_config config = *patient_config();
    dlock_lock lock = DLOCK_INIT;
    config.on_event = note_event;
    begin(state, &config);
    acquire_and_lose(note_loss);
    (void)loop_until(it.live->factory, &it.left, 1);
    for (int i = 0; i < 20; i++) {
        assert_yes(dlock_acquire(it.live->factory, &lock, "other", NULL), &lock);
        assert_yes(i % 2 == 0 ? dlock_release(&lock) : loop_release(it.live->factory, &lock),
                   &lock);
    }
    assert_yes(dlock_acquire(it.live->factory, &lock, "released by the close", NULL), &lock);
    end();
    assert_int_equal(atomic_load(&it.handled), 21);
    assert_int_equal(atomic_load(&it.astray), 0);
    assert_false(pthread_equal(it.home, pthread_self()));
}

static void wait_for_the_test(dlock_lock *lock, void *user)
{
    (void)lock;
    (void)user;
    atomic_store(&it.entered, 1);
    await(&it.handled, 1);
}

/* The program's loop may have to look at a flag that on_lost sets. */
TEST(a_loop_is_woken_when_the_callback_thread_has_run, LIVE_CLOSED)
{
    begin(state, patient_config());
    acquire_and_lose(wait_for_the_test);
    await(&it.entered, 1);
    (void)loop_for(it.live->factory, SLOW_MS);
    atomic_store(&it.handled, 1);
    assert_true(loop_readable(it.live->factory, stretched(5000)));
    end();
}

/* ------------------------------------------------------------------------------------- signals */

static void count_signal(int number)
{
    (void)number;
    atomic_fetch_add(&it.handled, 1);
}

static void block(int number)
{
    sigset_t one;
    (void)sigemptyset(&one);
    (void)sigaddset(&one, number);
    assert_int_equal(pthread_sigmask(SIG_BLOCK, &one, NULL), 0);
}

/* The tests block SIGUSR2, and leave SIGUSR1 open. */
static void check_mask(void)
{
    sigset_t mask;
    (void)pthread_sigmask(SIG_BLOCK, NULL, &mask);
    atomic_fetch_add(&it.astray, sigismember(&mask, SIGUSR1) || !sigismember(&mask, SIGUSR2));
}

static void raise_in_on_lost(dlock_lock *lock, void *user)
{
    (void)lock;
    (void)user;
    check_mask();
    (void)raise(SIGUSR1);
    atomic_fetch_add(&it.left, 1);
}

static void check_in_login(char *username, char *password, size_t size, void *user)
{
    (void)size;
    (void)user;
    username[0] = password[0] = '\0';
    check_mask();
    atomic_fetch_add(&it.entered, 1);
}

/* The renewer reconnects, and so runs `login`. */
static void cause_login(void)
{
    const int logins = atomic_load(&it.entered);
    while (atomic_load(&it.entered) == logins) {
        server_do(&it.live->server, "CLIENT KILL TYPE pubsub");
        pause_ms(10);
    }
}

TEST(the_programs_code_has_the_programs_signal_mask, LIVE_CLOSED)
{
    dlock_config config = *patient_config();
    const dlock_options renewed = {.expiry_ms = AMPLE_MS, .auto_renew = true};
    config.login = check_in_login;
    begin(state, &config);
    (void)signal(SIGUSR1, count_signal);
    block(SIGUSR2);
    assert_yes(dlock_acquire(it.live->factory, &it.moved, "kept", &renewed), &it.moved);
    acquire_and_lose(raise_in_on_lost);
    await(&it.left, 1);
    await(&it.handled, 1);
    cause_login();
    end();
    assert_int_equal(atomic_load(&it.astray), 0);
}

/* The callback thread has started before the program blocks SIGTERM for sigwait(). */
TEST(a_signal_that_waits_for_sigwait_is_not_taken, LIVE_CLOSED)
{
    const dlock_options renewed = {.expiry_ms = AMPLE_MS, .auto_renew = true, .on_lost = note_loss};
    sigset_t pending;
    begin(state, patient_config());
    assert_yes(dlock_acquire(it.live->factory, &it.moved, "kept", &renewed), &it.moved);
    (void)signal(SIGUSR2, SIG_DFL);
    block(SIGUSR2);
    assert_int_equal(kill(getpid(), SIGUSR2), 0);
    acquire_and_lose(note_loss);
    await(&it.left, 1);
    assert_true(sigpending(&pending) == 0 && sigismember(&pending, SIGUSR2));
    end();
}

static atomic_int blocks_sigwinch;

static void note_sigwinch_in_login(char *username, char *password, size_t size, void *user)
{
    sigset_t mask;
    (void)pthread_sigmask(SIG_BLOCK, NULL, &mask);
    atomic_store(&blocks_sigwinch, sigismember(&mask, SIGWINCH));
    check_in_login(username, password, size, user);
}

/* Once unblocked, SIGWINCH would be discarded, and the handler of SIGUSR1 would run. */
TEST(login_blocks_a_signal_just_while_it_is_pending, LIVE_CLOSED)
{
    dlock_config config = *patient_config();
    const dlock_options renewed = {.expiry_ms = AMPLE_MS, .auto_renew = true};
    sigset_t usual;
    config.login = note_sigwinch_in_login;
    begin(state, &config);
    (void)signal(SIGUSR1, count_signal);
    (void)pthread_sigmask(SIG_BLOCK, NULL, &usual);
    assert_yes(dlock_acquire(it.live->factory, &it.lock, "k", &renewed), &it.lock);
    loop_until_subscribed(it.live);

    block(SIGWINCH);
    block(SIGUSR1);
    assert_true(kill(getpid(), SIGWINCH) == 0 && kill(getpid(), SIGUSR1) == 0);
    cause_login();
    assert_int_equal(atomic_load(&blocks_sigwinch), 1);
    assert_int_equal(atomic_load(&it.handled), 0);

    (void)pthread_sigmask(SIG_SETMASK, &usual, NULL);
    await(&it.handled, 1);
    cause_login();   /* this one may have begun earlier */
    cause_login();
    assert_int_equal(atomic_load(&blocks_sigwinch), 0);
    end();
}

static volatile sig_atomic_t forked = -1;

static void fork_in_handler(int number)
{
    (void)number;
    forked = fork();
}

static int wait_and_be_forked(void *url)
{
    const dlock_options waits = {.wait_ms = AMPLE_MS};
    dlock_factory *factory = dlock_open((const char *)url, patient_config(), NULL);
    dlock_lock lock = DLOCK_INIT;
    (void)signal(SIGUSR1, fork_in_handler);
    const bool answer = dlock_acquire(factory, &lock, "k", &waits);
    if (forked == 0) {
        child_check(!answer && dlock_why(&lock)->code == DLOCK_ARGUMENT);
    } else {
        child_check(answer && child_wait(forked) == 0);
    }
    dlock_close(factory);
    return 0;
}

/* True while the process is blocked in the kernel. */
static bool sleeps(pid_t pid)
{
    char text[256] = "";
    (void)snprintf(text, sizeof text, "/proc/%d/stat", (int)pid);
    FILE *file = fopen(text, "r");
    assert_non_null(file);
    assert_non_null(fgets(text, sizeof text, file));
    (void)fclose(file);
    return strstr(text, ") S ") != NULL;
}

TEST(a_child_that_a_signal_handler_forks_leaves_the_wait, LIVE_CLOSED)
{
    begin(state, patient_config());
    /* Under TSan, the child of a process with a renewal thread could not start its own. */
    assert_yes(dlock_acquire(it.other, &it.lock, "k", &(dlock_options){.expiry_ms = AMPLE_MS}),
               &it.lock);
    const pid_t pid = child_start(wait_and_be_forked, it.live->server.url);
    server_soon(&it.live->server, "ZCARD {k}:queue", 1);
    do {
        pause_ms(SLOW_MS);
    } while (!sleeps(pid));
    assert_int_equal(kill(pid, SIGUSR1), 0);
    pause_ms(SLOW_MS);
    assert_yes(dlock_release(&it.lock), &it.lock);
    assert_int_equal(child_wait(pid), 0);
    end();
}

/* ---------------------------------------------------------------------- waiting for a callback */

enum { RELEASES, FORGETS, ABANDONS, MOVES, ACQUIRES_ELSEWHERE, IS_IN_A_CALL, WAYS };

static void stay(void)
{
    atomic_store(&it.entered, 1);
    pause_ms(SLOW_MS);
    atomic_store(&it.left, 1);
}

static void use_the_handle(dlock_lock *lock, void *user)
{
    (void)user;
    if (it.way == FORGETS) {
        dlock_forget(lock);
    } else if (it.way == ABANDONS) {
        dlock_abandon(lock);
    } else if (it.way == MOVES) {
        (void)dlock_move(&it.moved, lock);
    } else {
        (void)dlock_release(lock);
    }
    if (it.way == ACQUIRES_ELSEWHERE) {
        (void)dlock_acquire(it.other, lock, "spare", NULL);
    } else if (it.way == IS_IN_A_CALL) {
        atomic_store(&it.entered, 1);
        (void)dlock_acquire(it.live->factory, lock, "busy", &(dlock_options){.wait_ms = SLOW_MS});
    }
    stay();
}

TEST(a_call_waits_for_on_lost_whatever_that_does, LIVE_CLOSED)
{
    for (int round = 0; round < 2 * WAYS; round++) {
        begin(state, patient_config());
        it.way = round / 2;
        server_do(&it.live->server, "SET busy theirs");
        acquire_and_lose(use_the_handle);
        await(&it.entered, 1);
        while (it.way == IS_IN_A_CALL && !dlock_is_pending(&it.lock) &&
               atomic_load(&it.left) == 0) {
            pause_ms(1);
        }
        if (round % 2 == 0) {
            assert_int_equal(dlock_release(&it.lock), it.way == ACQUIRES_ELSEWHERE);
        } else {
            dlock_abandon(&it.lock);
        }
        assert_int_equal(atomic_load(&it.left), 1);
        server_soon(&it.live->server, "EXISTS spare", 0);
    }
    end();
}

static void acquire_again(dlock_lock *lock, void *user)
{
    (void)user;
    atomic_store(&it.entered, 1);
    pause_ms(SLOW_MS);
    (void)dlock_release(lock);
    (void)dlock_acquire(it.other, lock, "again", &(dlock_options){.wait_ms = DLOCK_FOREVER});
    atomic_store(&it.left, 1);
}

TEST(on_lost_can_use_its_handle_while_a_call_waits, LIVE_CLOSED)
{
    begin(state, patient_config());
    acquire_and_lose(acquire_again);
    await(&it.entered, 1);
    assert_yes(dlock_extend(&it.lock, 0), &it.lock);
    assert_held(&it.live->server, &it.lock, "again");
    end();
}

TEST(dropping_a_handle_cancels_the_acquire_of_its_on_lost, LIVE_CLOSED)
{
    for (int ends_scope = 0; ends_scope < 2; ends_scope++) {
        begin(state, patient_config());
        server_do(&it.live->server, "SET again theirs");
        acquire_and_lose(acquire_again);
        await(&it.entered, 1);
        (ends_scope == 1 ? dlocki_scope_end : dlock_abandon)(&it.lock);
        assert_int_equal(atomic_load(&it.left), 1);
    }
    end();
}

/* If the lock is busy, it moves on to another factory first. */
static void stay_in_done(dlock_lock *lock, bool answer, void *user)
{
    (void)user;
    if (!answer) {
        (void)dlock_acquire(it.other, lock, "spare", NULL);
    }
    stay();
}

static void *turn_until_left(void *unused)
{
    while (atomic_load(&it.left) == 0) {
        (void)loop_turn(it.live->factory, 10);
    }
    return unused;
}

TEST(abandon_waits_for_a_done_in_another_thread, LIVE_CLOSED)
{
    for (int is_busy = 0; is_busy < 2; is_busy++) {
        pthread_t loop;
        begin(state, patient_config());
        server_do(&it.live->server, is_busy == 1 ? "SET k theirs" : "DEL k");
        assert_true(dlock_acquire_start(it.live->factory, &it.lock, "k", NULL, stay_in_done, NULL));
        assert_int_equal(pthread_create(&loop, NULL, turn_until_left, NULL), 0);
        await(&it.entered, 1);
        dlock_abandon(&it.lock);
        assert_int_equal(atomic_load(&it.left), 1);
        assert_int_equal(pthread_join(loop, NULL), 0);
        server_soon(&it.live->server, "EXISTS k", is_busy);
    }
    end();
}

static void abandon_in_on_lost(dlock_lock *lock, void *user)
{
    (void)user;
    dlock_abandon(lock);
    atomic_store(&it.entered, 1);
}

static void work_in_done(dlock_lock *lock, bool answer, void *user)
{
    (void)answer;
    (void)user;
    server_do(&it.live->server, "DEL k");
    await(&it.entered, 1);
    (void)dlock_release(lock);
    atomic_store(&it.left, 1);
}

TEST(on_lost_may_abandon_a_lock_while_its_done_works, LIVE_CLOSED)
{
    dlock_options options = {.expiry_ms = AMPLE_MS, .auto_renew = true};
    options.on_lost = abandon_in_on_lost;
    begin(state, patient_config());
    assert_yes(dlock_acquire(it.live->factory, &it.moved, "starts the threads", &options),
               &it.moved);
    options.expiry_ms = 3 * SHORT_MS;
    assert_true(dlock_acquire_start(it.live->factory, &it.lock, "k", &options, work_in_done, NULL));
    (void)loop_until(it.live->factory, &it.left, 1);
    end();
}

/* --------------------------------------------------------------------------------------- close */

static void work_until_lost(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)answer;
    (void)user;
    atomic_store(&it.handled, 1);
    await(&it.left, 1);
}

static void close_in_on_lost(dlock_lock *lock, void *user)
{
    (void)lock;
    (void)user;
    dlock_close(it.live->factory);
}

/* A close stops the renewals, and waits for a `done` that works until its lock is lost. */
TEST(on_lost_runs_while_a_close_waits, LIVE_CLOSED)
{
    const dlock_options options = {
        .expiry_ms = 6 * SHORT_MS, .auto_renew = true, .on_lost = note_loss};
    const dlock_options closes = {
        .expiry_ms = AMPLE_MS, .auto_renew = true, .on_lost = close_in_on_lost};
    for (int in_callback = 0; in_callback < 2; in_callback++) {
        pthread_t loop;
        begin(state, patient_config());
        assert_yes(dlock_acquire(it.live->factory, &it.moved, "first", &closes), &it.moved);
        loop_until_subscribed(it.live);
        assert_true(
            dlock_acquire_start(it.live->factory, &it.lock, "k", &options, work_until_lost, NULL));
        assert_int_equal(pthread_create(&loop, NULL, turn_until_left, NULL), 0);
        await(&it.handled, 1);
        if (in_callback == 1) {
            assert_true(dlock_break(it.other, "first", 0, NULL));
        } else {
            dlock_close(it.live->factory);
        }
        assert_int_equal(pthread_join(loop, NULL), 0);
        it.live->factory = NULL;
    }
    end();
}

static bool close_in_each(const dlock_listing *listing, void *user)
{
    (void)listing;
    (void)user;
    dlock_close(it.live->factory);
    return dlock_inspect(it.live->factory, "k", 0, NULL, NULL);   /* it is still open */
}

TEST(a_listing_finishes_the_close_that_its_callback_asks_for, LIVE_CLOSED)
{
    begin(state, patient_config());
    assert_yes(dlock_acquire(it.live->factory, &it.lock, "k", NULL), &it.lock);
    (void)dlock_list(it.live->factory, NULL, close_in_each, NULL, NULL);
    it.live->factory = NULL;
    assert_gone(&it.live->server, "k");
    end();
}

int main(void)
{
    return run_side_by_side(4);
}
