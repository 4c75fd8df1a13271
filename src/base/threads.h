/* The mutex, semaphores and atomics.
 * Callers sleep on semaphores: unlike a condition variable, a semaphore needs no mutex, and may be
 * destroyed as soon as the wait returns. */
#pragma once
#include "base/config.h"

/* dlock's own threads block all signals, except while they run the program's code. */
#if defined(DLOCK_NO_THREADS) || defined(_WIN32)
typedef int dlocki_signals;
#define dlocki_signals_read(mask) ((void)(mask))
#define dlocki_signals_block(kept) ((void)0)
#define dlocki_signals_restore(mask) ((void)(mask))
#else
typedef sigset_t dlocki_signals;
#define dlocki_signals_read(mask) (void)pthread_sigmask(SIG_BLOCK, NULL, mask)

static void dlocki_signals_block(dlocki_signals *kept)
{
    sigset_t all;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, kept);
}

/* Sets `mask` in a thread that blocks all signals, but unblocks none that is pending: the program
 * may have blocked it since `mask` was read. POSIX has neither a union of sets nor a highest signal
 * number, but on every system a set has a bit for each signal. */
static void dlocki_signals_restore(const dlocki_signals *mask)
{
    sigset_t blocked;
    memset(&blocked, 0, sizeof blocked);
    (void)sigpending(&blocked);

    for (size_t i = 0; i < sizeof blocked; i++) {
        ((unsigned char *)&blocked)[i] |= ((const unsigned char *)mask)[i];
    }
    (void)pthread_sigmask(SIG_SETMASK, &blocked, NULL);
}
#endif

#ifdef DLOCK_NO_THREADS
typedef int dlocki_mutex;
typedef int dlocki_condition;
#define dlocki_mutex_open(mutex) ((void)(mutex))
#define dlocki_mutex_close(mutex) ((void)(mutex))
#define dlocki_mutex_lock(mutex) ((void)(mutex))
#define dlocki_mutex_unlock(mutex) ((void)(mutex))
#define dlocki_condition_open(condition) (*(condition) = 0)
#define dlocki_condition_close(condition) ((void)(condition))
#define dlocki_condition_wait(condition, mutex) ((void)(condition), (void)(mutex))
#define dlocki_condition_signal(condition) ((void)(condition))
#define dlocki_condition_wake_all(condition) ((void)(condition))
typedef int dlocki_thread;
#define dlocki_thread_self() 0
#define dlocki_thread_is_self(thread) ((void)(thread), true)
#define dlocki_thread_detach(thread) ((void)(thread))
#define dlocki_thread_join(thread) ((void)(thread))
#else
#ifdef _WIN32
#include "windows/threads.h"
#else
typedef pthread_mutex_t dlocki_mutex;
typedef pthread_cond_t dlocki_condition;
#define dlocki_mutex_open(mutex) (void)pthread_mutex_init(mutex, NULL)
#define dlocki_mutex_close(mutex) (void)pthread_mutex_destroy(mutex)
#define dlocki_mutex_lock(mutex) (void)pthread_mutex_lock(mutex)
#define dlocki_mutex_unlock(mutex) (void)pthread_mutex_unlock(mutex)
#define dlocki_condition_open(condition) (void)pthread_cond_init(condition, NULL)
#define dlocki_condition_close(condition) (void)pthread_cond_destroy(condition)
#define dlocki_condition_wait(condition, mutex) (void)pthread_cond_wait(condition, mutex)
#define dlocki_condition_signal(condition) (void)pthread_cond_signal(condition)
#define dlocki_condition_wake_all(condition) (void)pthread_cond_broadcast(condition)
typedef pthread_t dlocki_thread;
#define dlocki_thread_self() pthread_self()
#define dlocki_thread_is_self(thread) (pthread_equal(thread, pthread_self()) != 0)
#define dlocki_thread_detach(thread) (void)pthread_detach(thread)
#define dlocki_thread_join(thread) (void)pthread_join(thread, NULL)

/* The new thread blocks all signals, so that they go to the program's own threads. */
static int dlocki_thread_open(void *argument, dlocki_thread *thread, void *(*run)(void *))
{
    sigset_t kept;
    int failed;
    dlocki_signals_block(&kept);
    failed = pthread_create(thread, NULL, run, argument);
    (void)pthread_sigmask(SIG_SETMASK, &kept, NULL);
    return failed;
}
#endif
#endif

#if defined(DLOCKI_BSD) || defined(_WIN32) || defined(DLOCK_NO_THREADS)   /* macOS lacks sem_init */
typedef struct dlocki_semaphore {
    dlocki_mutex mutex;
    dlocki_condition changed;
    bool posted;
} dlocki_semaphore;

static void dlocki_semaphore_open(dlocki_semaphore *semaphore)
{
    dlocki_mutex_open(&semaphore->mutex);
    dlocki_condition_open(&semaphore->changed);
    semaphore->posted = false;
}

static void dlocki_semaphore_close(dlocki_semaphore *semaphore)
{
    dlocki_condition_close(&semaphore->changed);
    dlocki_mutex_close(&semaphore->mutex);
}

static void dlocki_semaphore_wait(dlocki_semaphore *semaphore)
{
    dlocki_mutex_lock(&semaphore->mutex);
    while (!semaphore->posted) {
        dlocki_condition_wait(&semaphore->changed, &semaphore->mutex);
    }
    dlocki_mutex_unlock(&semaphore->mutex);
}

static void dlocki_semaphore_post(dlocki_semaphore *semaphore)
{
    dlocki_mutex_lock(&semaphore->mutex);
    semaphore->posted = true;
    dlocki_condition_signal(&semaphore->changed);
    dlocki_mutex_unlock(&semaphore->mutex);
}
#else
typedef sem_t dlocki_semaphore;
#define dlocki_semaphore_open(semaphore) (void)sem_init(semaphore, 0, 0)
#define dlocki_semaphore_close(semaphore) (void)sem_destroy(semaphore)
#define dlocki_semaphore_wait(semaphore) \
    do { \
    } while (sem_wait(semaphore) != 0)   /* EINTR */
#define dlocki_semaphore_post(semaphore) (void)sem_post(semaphore)
#endif

#ifdef DLOCKI_MSVC
#include "windows/msvc.h"
#else
/* For an int, an int64_t or a pointer. A swap that fails stores the current value in *from. */
#define DLOCKI_LOAD(type, at) __atomic_load_n(at, __ATOMIC_ACQUIRE)
#define DLOCKI_STORE(at, to) __atomic_store_n(at, to, __ATOMIC_RELEASE)
#define DLOCKI_EXCHANGE(at, to) __atomic_exchange_n(at, to, __ATOMIC_ACQ_REL)
#define DLOCKI_SWAP(at, from, to) \
    __atomic_compare_exchange_n(at, from, to, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE)
#define dlocki_add_wide(at, step) (void)__atomic_add_fetch(at, step, __ATOMIC_ACQ_REL)

/* Keeps writes in order for a child that is forked between them. */
#define dlocki_fork_fence() __atomic_signal_fence(__ATOMIC_SEQ_CST)
#endif

#define dlocki_load(from) DLOCKI_LOAD(int, from)
#define dlocki_store(to, value) DLOCKI_STORE(to, value)

/* For times that other threads read without the mutex. */
#define dlocki_load_instant(from) DLOCKI_LOAD(int64_t, from)
#define dlocki_store_instant(to, value) DLOCKI_STORE(to, value)

/* Compare-and-swap. */
static bool dlocki_swap(int *value, int from, int to)
{
    return DLOCKI_SWAP(value, &from, to);
}
