/* Keeps fork() and the lookup of a name apart. glibc's resolver takes locks that fork() does not
 * reset, so a child that is forked during a lookup can hang in its own first getaddrinfo.
 *
 * Each side waits for the other, but only for a limited time. The handlers take no lock, so a
 * callback or a signal handler may fork. Each copy of dlock has its own, until its dlclose(). */
#pragma once
#include "base/config.h"
#include "base/threads.h"
#include "base/numbers.h"
#include "base/system.h"

#if defined(__GLIBC__) && !defined(DLOCK_NO_THREADS)
/* One word counts both, so a fork and a lookup that begin together cannot miss each other. */
#define DLOCKI_ONE_LOOKUP INT64_C(1)
#define DLOCKI_ONE_FORK (INT64_C(1) << 32)

typedef struct dlocki_fork_table {
    int64_t running;           /* atomic, like the times: a sum of forks and lookups */
    int64_t lookup_began_at;   /* the latest one */
    int64_t lookup_ended_at;
} dlocki_fork_table;

static dlocki_fork_table dlocki_forks;

/* `kind` is DLOCKI_ONE_LOOKUP or DLOCKI_ONE_FORK. */
static bool dlocki_is_among_running(int64_t running, int64_t kind)
{
    return running / kind % DLOCKI_ONE_FORK != 0;
}

static bool dlocki_is_running(int64_t kind)
{
    return dlocki_is_among_running(dlocki_load_instant(&dlocki_forks.running), kind);
}

/* If a signal handler has forked in between, the child has nothing to subtract. */
static void dlocki_running_end(int64_t kind)
{
    int64_t running = dlocki_load_instant(&dlocki_forks.running);
    while (dlocki_is_among_running(running, kind) &&
           !DLOCKI_SWAP(&dlocki_forks.running, &running, running - kind)) {
    }
}

/* A nap for fork() and dlclose(), which are no cancellation points, and keep errno. */
static void dlocki_nap_unnoticed(void)
{
    const int kept = errno;
    int cancel_state;

    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    dlocki_nap();
    (void)pthread_setcancelstate(cancel_state, &cancel_state);
    errno = kept;
}

/* A lookup's thread takes one of the resolver's locks again when it exits. */
static bool dlocki_resolver_is_busy(void)
{
    if (dlocki_is_running(DLOCKI_ONE_LOOKUP)) {
        return true;
    }

    const int64_t ended_at = dlocki_load_instant(&dlocki_forks.lookup_ended_at);
    return dlocki_now(NULL) - ended_at < DLOCKI_LOOKUP_EXIT_MS;
}

/* An older lookup is waiting for a name server, and holds no lock meanwhile. */
static void dlocki_fork_prepare(void)
{
    dlocki_add_wide(&dlocki_forks.running, DLOCKI_ONE_FORK);

    const int64_t began_at = dlocki_load_instant(&dlocki_forks.lookup_began_at);
    const int64_t until = dlocki_plus(began_at, DLOCKI_LOOKUP_FORK_MS);
    while (dlocki_resolver_is_busy() && dlocki_now(NULL) < until) {
        dlocki_nap_unnoticed();
    }
}

static void dlocki_fork_parent(void)
{
    dlocki_running_end(DLOCKI_ONE_FORK);
}

static void dlocki_fork_child(void)
{
    dlocki_store_instant(&dlocki_forks.running, 0);
}

/* pthread_atfork() registers handlers under the key of their module, and dlclose() removes them by
 * that key. Both rely on the compiler's start files, which a module that is linked with plain ld
 * lacks. So dlock calls the two functions of glibc itself, with its own key. */
int dlocki_handlers_add(void (*prepare)(void), void (*parent)(void), void (*child)(void),
                        void *key) __asm__("__register_atfork");
void dlocki_handlers_remove(void *key) __asm__("__cxa_finalize");

/* At the first lookup it would be too late: a fork that has begun runs no new handler. */
static DLOCKI_ATTRIBUTE((constructor)) void dlocki_forks_watch(void)
{
    (void)dlocki_handlers_add(dlocki_fork_prepare, dlocki_fork_parent, dlocki_fork_child,
                              &dlocki_forks);
}

/* dlclose() must not unmap a handler in which another thread naps. */
static DLOCKI_ATTRIBUTE((destructor)) void dlocki_forks_await(void)
{
    for (int ms = 0; ms < DLOCKI_FORK_WAIT_MS && dlocki_is_running(DLOCKI_ONE_FORK); ms++) {
        dlocki_nap_unnoticed();
    }
    dlocki_handlers_remove(&dlocki_forks);
}

/* For a numeric address getaddrinfo takes none of the resolver's locks. */
static bool dlocki_needs_resolver(const char *host)
{
    struct in6_addr address;
    return inet_pton(AF_INET, host, &address) != 1 && inet_pton(AF_INET6, host, &address) != 1;
}

/* The limit is for another library's fork handler that waits for a thread which is in dlock. */
static bool dlocki_resolver_enter(const char *host)
{
    if (!dlocki_needs_resolver(host)) {
        return false;
    }

    const int64_t until = dlocki_plus(dlocki_now(NULL), DLOCKI_FORK_WAIT_MS);
    for (;;) {
        const int64_t now = dlocki_now(NULL);
        int64_t running = dlocki_load_instant(&dlocki_forks.running);
        if (dlocki_is_among_running(running, DLOCKI_ONE_FORK) && now < until) {
            dlocki_nap();
            continue;
        }

        dlocki_store_instant(&dlocki_forks.lookup_began_at, now);
        if (DLOCKI_SWAP(&dlocki_forks.running, &running, running + DLOCKI_ONE_LOOKUP)) {
            return true;
        }
    }
}

/* Takes the result of dlocki_resolver_enter. Preserves errno. */
static void dlocki_resolver_leave(bool has_entered)
{
    if (!has_entered) {
        return;
    }

    const int kept = errno;
    dlocki_store_instant(&dlocki_forks.lookup_ended_at, dlocki_now(NULL));
    dlocki_running_end(DLOCKI_ONE_LOOKUP);
    errno = kept;
}
#else
#define dlocki_resolver_enter(host) false
#define dlocki_resolver_leave(has_entered) ((void)(has_entered))
#endif
