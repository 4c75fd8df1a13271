/* Handles in several threads and processes: during a close, a move, reclaiming and fork(). */
#include "tests/harness/library.h"

#include <pthread.h>
#include <sched.h>

enum { THREADS = 4, ROUNDS = 10, PAUSE_MS = 50 };

static const dlock_options long_lease = {.expiry_ms = 600000};

/* A thread that keeps asking about one handle. */
struct asker {
    pthread_t thread;
    dlock_lock lock;
    bool (*is_right)(struct asker *asker);
    uint64_t fence;
    bool ended;
    bool wrong;
    atomic_bool asked;
    atomic_bool stops;
};

static void *ask(void *argument)
{
    struct asker *asker = argument;
    for (unsigned i = 1; !asker->stops; i++) {
        asker->wrong = !asker->is_right(asker) || asker->wrong;
        atomic_store_explicit(&asker->asked, true, memory_order_relaxed);
        if (i % 256 == 0) {
            sched_yield();
        }
    }
    return NULL;
}

static void asker_start(struct asker *asker, bool (*is_right)(struct asker *asker))
{
    asker->is_right = is_right;
    asker->fence = dlock_fence(&asker->lock);
    assert_int_equal(pthread_create(&asker->thread, NULL, ask, asker), 0);
    while (!asker->asked) {
        pause_ms(1);
    }
}

static void asker_stop(struct asker *asker)
{
    asker->stops = true;
    assert_int_equal(pthread_join(asker->thread, NULL), 0);
    assert_false(asker->wrong);
}

static void read_lock(dlock_factory *factory, dlock_lock *lock)
{
    dlock_options options = long_lease;
    options.holders = DLOCK_SHARED;
    assert_yes(dlock_acquire(factory, lock, "k", &options), lock);
}

static bool never_comes_back(struct asker *asker)
{
    bool ended = asker->ended;
    asker->ended = !dlock_is_acquired(&asker->lock);
    return dlock_why(&asker->lock) != NULL && (asker->ended || !ended);
}

static bool extends_until_the_close(struct asker *asker)
{
    return dlock_extend(&asker->lock, 0) ? !asker->ended : never_comes_back(asker);
}

TEST(threads_use_their_handles_during_and_after_the_close, LIVE_PATIENT)
{
    static struct asker askers[THREADS];
    struct live *live = live_of(state);
    for (int round = 0; round < ROUNDS; round++) {
        memset(askers, 0, sizeof askers);
        for (int i = 0; i < THREADS; i++) {
            read_lock(live->factory, &askers[i].lock);
            asker_start(&askers[i], i % 2 == 0 ? never_comes_back : extends_until_the_close);
        }
        live_reopen(live, live->server.url, patient_config());
        assert_gone(&live->server, "k");
        for (int i = 0; i < THREADS; i++) {
            read_lock(live->factory, &(dlock_lock)DLOCK_INIT);
            asker_stop(&askers[i]);
            assert_false(dlock_is_acquired(&askers[i].lock));
        }
    }
}

static atomic_bool has_returned;

static void *close_factory(void *live)
{
    live_end(live);
    has_returned = true;
    return NULL;
}

TEST(the_close_waits_for_a_thread_that_reads_a_record, LIVE_PATIENT)
{
    dlock_lock lock = DLOCK_INIT;
    dlocki_visit visit;
    pthread_t thread;
    has_returned = false;
    read_lock(live_of(state)->factory, &lock);
    assert_int_equal(dlocki_visit_begin(&lock, &visit), DLOCKI_NAMES_RECORD);
    assert_int_equal(pthread_create(&thread, NULL, close_factory, live_of(state)), 0);
    while (names_an_open_factory(&lock)) {
        pause_ms(1);
    }
    pause_ms(PAUSE_MS);
    bool waited = !has_returned;
    dlocki_gate_leave(visit.gate);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_true(waited);
}

/* On a busy machine a short lease can end before its reply arrives. */
static void acquire_briefly(dlock_factory *factory, dlock_lock *lock, dlock_options options)
{
    for (options.expiry_ms = 20; !dlock_acquire(factory, lock, "brief", &options);) {
        options.expiry_ms += 10;
    }
}

static bool keeps_its_fence(struct asker *asker)
{
    return dlock_fence(&asker->lock) == asker->fence && never_comes_back(asker);
}

TEST(a_thread_sees_its_fence_while_the_record_is_reclaimed, LIVE_PATIENT)
{
    dlock_factory *factory = live_of(state)->factory;
    FRESH(struct asker, asker);
    records_exhaust(factory);
    acquire_briefly(factory, &asker.lock, long_lease);
    asker_start(&asker, keeps_its_fence);
    while (has_record(&asker.lock)) {
        pause_ms(5);
        read_lock(factory, &(dlock_lock)DLOCK_INIT);
    }
    asker_stop(&asker);
}

static bool has_no_more_than_its_lease(struct asker *asker)
{
    return dlock_remaining_ms(&asker->lock) <= long_lease.expiry_ms;
}

/* This one is for ThreadSanitizer. */
TEST(a_thread_may_ask_a_handle_during_a_move, LIVE_PATIENT)
{
    dlock_lock other = DLOCK_INIT;
    FRESH(struct asker, asker);
    read_lock(live_of(state)->factory, &asker.lock);
    asker_start(&asker, has_no_more_than_its_lease);
    for (int i = 0; i < ROUNDS; i++) {
        assert_true(dlock_move(&other, &asker.lock));
        pause_ms(1);
        assert_true(dlock_move(&asker.lock, &other));
    }
    asker_stop(&asker);
}

static atomic_int losses;

static void move_and_linger(dlock_lock *lock, void *to)
{
    while (!dlock_move(to, lock)) {   /* the acquire may not have returned yet */
        pause_ms(1);
    }
    losses++;
    pause_ms(PAUSE_MS);
    has_returned = true;
}

TEST(a_move_waits_for_on_lost, LIVE_PATIENT)
{
    dlock_lock first = DLOCK_INIT;
    dlock_lock from = DLOCK_INIT;
    const dlock_options options = {
        .auto_renew = true, .max_hold_ms = 1, .on_lost = move_and_linger, .user = &from};
    dlock_lock to = DLOCK_INIT;
    has_returned = false;
    acquire_briefly(live_of(state)->factory, &first, options);
    await(&losses, 1);
    assert_true(dlock_move(&to, &from) && has_returned);
    assert_code(&to, DLOCK_LOST);
}

static dlock_lock inherited;

static int reopen_in_child(void *argument)
{
    struct live *live = argument;
    dlock_lock copy = inherited;
    child_check(!dlock_is_acquired(&copy) && dlock_fence(&copy) == 0);
    child_check(!dlock_release(&copy) && strstr(dlock_why(&copy)->text, "fork()") != NULL);
    bool visited = copy._gate->state != copy._epoch;
    dlock_close(live->factory);
    dlock_factory *own = dlock_open(live->server.url, patient_config(), NULL);
    child_check(!visited || own->life != copy._gate->life);   /* its close would hang */
    child_check(dlock_acquire(own, &copy, "child", &long_lease));
    child_check(!dlock_is_acquired(&inherited) && !dlock_release(&inherited));
    dlock_close(own);
    return 0;
}

/* A visitor at the time of the fork never leaves in the child. */
TEST(a_child_closes_and_opens_whatever_other_threads_were_doing, LIVE_PATIENT)
{
    struct live *live = live_of(state);
    dlocki_visit visit;
    FRESH(struct asker, asker);
    read_lock(live->factory, &inherited);
    assert_int_equal(dlocki_visit_begin(&inherited, &visit), DLOCKI_NAMES_RECORD);
    pid_t child = child_start(reopen_in_child, live);
    dlocki_gate_leave(visit.gate);
    assert_int_equal(child_wait(child), 0);
    asker.lock = inherited;
    asker_start(&asker, keeps_its_fence);
    for (int i = 0; i < ROUNDS; i++) {
        assert_int_equal(child_wait(child_start(reopen_in_child, live)), 0);
    }
    asker_stop(&asker);
    assert_yes(dlock_release(&inherited), &inherited);
}

static void *open_many(void *factories)
{
    for (int i = 0; i < ROUNDS; i++) {
        dlock_close(dlock_open(MISSING_SOCKET_URL, NULL, NULL));
        ((dlock_factory **)factories)[i] = dlock_open(MISSING_SOCKET_URL, NULL, NULL);
    }
    return NULL;
}

TEST(factories_that_open_at_once_get_a_life_each)
{
    dlock_factory *factories[THREADS][ROUNDS];
    pthread_t threads[THREADS];
    for (int i = 0; i < THREADS; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, open_many, factories[i]), 0);
    }
    for (int i = 0; i < THREADS; i++) {
        assert_int_equal(pthread_join(threads[i], NULL), 0);
        for (int j = 0; j < ROUNDS; j++) {
            assert_ptr_equal(factories[i][j]->life->factory, factories[i][j]);
            dlock_close(factories[i][j]);
        }
    }
}

int main(void)
{
    return run_suite();
}
