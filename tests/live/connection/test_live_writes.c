/* Threads on one factory share their writes, and none of them depends on another to run. */
#define _GNU_SOURCE
#include "tests/harness/library.h"

#include <pthread.h>
#include <semaphore.h>

enum { THREADS = 64, PAIRS = 100 };

struct worker {
    pthread_t thread;
    dlock_factory *factory;
    char key[16];
    int pairs_left;
};

static void *pairs_make(void *argument)
{
    static const dlock_options for_ever = {.wait_ms = DLOCK_FOREVER};
    struct worker *worker = (struct worker *)argument;

    dlock_lock lock = DLOCK_INIT;
    while (worker->pairs_left > 0 &&
           dlock_acquire(worker->factory, &lock, worker->key, &for_ever) && dlock_release(&lock)) {
        worker->pairs_left--;
    }
    return NULL;
}

static void worker_start(struct worker *worker, dlock_factory *factory, int key, int pairs)
{
    worker->factory = factory;
    worker->pairs_left = pairs;
    (void)snprintf(worker->key, sizeof worker->key, "k%d", key);
    assert_int_equal(pthread_create(&worker->thread, NULL, pairs_make, worker), 0);
}

static void worker_join(struct worker *worker)
{
    assert_int_equal(pthread_join(worker->thread, NULL), 0);
    assert_int_equal(worker->pairs_left, 0);
}

/* Each thread has its own key, from k2 on. */
static void workers_run(dlock_factory *factory)
{
    struct worker workers[THREADS];
    for (int i = 0; i < THREADS; i++) {
        worker_start(&workers[i], factory, 2 + i, PAIRS);
    }
    for (int i = 0; i < THREADS; i++) {
        worker_join(&workers[i]);
    }
}

static int writes;   /* protected by the factory's mutex */

static long counting_send(void *context, int fd, const void *bytes, size_t count)
{
    writes++;
    return (dlocki_system.send)(context, fd, bytes, count);
}

/* A pair has two commands. */
TEST(many_threads_need_fewer_writes_than_commands, LIVE)
{
    dlocki_kernel kernel = dlocki_system;
    kernel.send = counting_send;
    dlock_factory *factory = dlocki_open_in(&kernel, NULL, live_of(state)->server.url, NULL, NULL);
    assert_non_null(factory);

    workers_run(factory);
    dlock_close(factory);
    assert_in_range(writes, 1, THREADS * PAIRS * 19 / 10);
    live_end(live_of(state));
}

static sem_t has_stalled;
static sem_t may_go_on;

static void stall(int number)
{
    (void)number;
    (void)sem_post(&has_stalled);
    while (sem_wait(&may_go_on) != 0) {
    }
}

static bool has_sleeper(dlock_factory *factory)
{
    dlocki_factory_lock(factory);
    const bool has_one = factory->crew.asleep.first != NULL;
    dlocki_factory_unlock(factory);
    return has_one;
}

/* The first waiter polls for all. The second one sleeps, and is granted its lock while stalled. */
TEST(a_thread_in_a_signal_handler_holds_up_no_other, LIVE)
{
    struct live *live = live_of(state);
    const struct sigaction action = {.sa_handler = stall};
    assert_int_equal(sem_init(&has_stalled, 0, 0) | sem_init(&may_go_on, 0, 0), 0);
    assert_int_equal(sigaction(SIGUSR1, &action, NULL), 0);

    const dlock_options long_lease = {.expiry_ms = 600000};
    dlock_lock held[2] = {DLOCK_INIT, DLOCK_INIT};
    struct worker waiters[2];
    assert_yes(dlock_acquire(live->factory, &held[0], "k0", &long_lease), &held[0]);
    assert_yes(dlock_acquire(live->factory, &held[1], "k1", &long_lease), &held[1]);
    worker_start(&waiters[0], live->factory, 0, 1);
    server_soon(&live->server, "ZCARD {k0}:queue", 1);
    worker_start(&waiters[1], live->factory, 1, 1);
    server_soon(&live->server, "ZCARD {k1}:queue", 1);
    assert_true(has_sleeper(live->factory));   /* so it does not have the mutex */

    assert_int_equal(pthread_kill(waiters[1].thread, SIGUSR1), 0);
    assert_int_equal(sem_wait(&has_stalled), 0);
    assert_yes(dlock_release(&held[1]), &held[1]);
    workers_run(live->factory);

    assert_int_equal(sem_post(&may_go_on), 0);
    assert_yes(dlock_release(&held[0]), &held[0]);
    worker_join(&waiters[0]);
    worker_join(&waiters[1]);
    live_end(live);
}

int main(void)
{
    return run_side_by_side(1);
}
