/* The library on Windows, against a real server: live.exe URL CASE. tests/windows/wine.sh
 * runs it under Wine. Each case must also leave no socket, memory or use of Winsock behind. */
#include "dlock.h"
#ifdef _WINDOWS_
#error "the public part of dlock.h includes windows.h"
#endif

#include "tests/windows/strict.h"

#define DLOCK_ASSERT(condition) ((condition) ? (void)0 : (puts(#condition), exit(1)))
#define DLOCK_MALLOC(size) (puts("config.alloc was not used"), exit(1), malloc(size))
#define DLOCK_FREE(memory) free(memory)
#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#define CHECK(condition) check(condition, __LINE__, #condition)

enum { AMPLE_MS = 60000, THREADS = 6, TURNS = 20 };

static const dlock_options patient = {.wait_ms = AMPLE_MS};
static const char *url;
static dlock_factory *factory;
static dlock_factory *rival;
static dlock_lock lock;
static dlock_lock other;
static volatile LONG blocks;
static volatile LONG count;

static void check(bool condition, int line, const char *text)
{
    if (!condition) {
        printf("line %d: %s; %s\n", line, text, dlock_why(&lock)->text);
        exit(1);
    }
}

static void *counted_alloc(size_t size, void *user)
{
    (void)user;
    InterlockedIncrement(&blocks);
    return malloc(size);
}

static void counted_free(void *memory, void *user)
{
    (void)user;
    InterlockedDecrement(&blocks);
    free(memory);
}

static dlock_factory *open_factory(void)
{
    const dlock_config config = {.connect_timeout_ms = 20000,
                                 .command_timeout_ms = 20000,
                                 .alloc = counted_alloc,
                                 .free = counted_free};
    dlock_error error;
    dlock_factory *opened = dlock_open(url, &config, &error);
    check(opened != NULL, __LINE__, error.text);
    return opened;
}

static int64_t waiters_of(const char *key)
{
    dlock_info info = DLOCK_INIT;
    (void)dlock_inspect(rival, key, 0, &info, NULL);
    return info.waiters;
}

static void once(void)
{
#ifdef DLOCK_NO_THREADS
    const dlock_options *how = &(dlock_options){.expiry_ms = AMPLE_MS};
    CHECK(!dlock_acquire(factory, &lock, "once", NULL));
    CHECK(strstr(dlock_why(&lock)->text, "expiry_ms") != NULL);
#else
    const dlock_options *how = NULL;
#endif
    CHECK(dlock_acquire(factory, &lock, "once", how) && dlock_fence(&lock) > UINT32_MAX);
    CHECK(!dlock_acquire(rival, &other, "once", how) && dlock_why(&other)->code == DLOCK_BUSY);
    CHECK(dlock_release(&lock));
}

/* A Linux process holds the lock, and another one queues while this process holds it. */
static void between(void)
{
    CHECK(dlock_acquire(factory, &lock, "shared", &patient));
    printf("fence %llu\n", (unsigned long long)dlock_fence(&lock));
    while (waiters_of("shared") == 0) {
        Sleep(10);
    }
    CHECK(dlock_release(&lock));
}

static void refused(void)
{
    LONG hurried = strict.hurried;
    CHECK(!dlock_acquire(factory, &lock, "k", NULL));
    CHECK(dlock_why(&lock)->os_errno == ECONNREFUSED && strict.hurried > hurried);
}

static void on_done(dlock_lock *which, bool answer, void *user)
{
    (void)which;
    (void)user;
    InterlockedExchangeAdd(&count, answer);
}

#ifdef DLOCK_NO_THREADS
static void loop(void)
{
    CHECK(dlock_fd(factory) == -1 && errno == ENOSYS);
    CHECK(dlock_acquire_start(factory, &lock, "loop", NULL, on_done, NULL));
    while (dlock_is_pending(&lock)) {
        dlock_process(factory);
        Sleep(1);
    }
    CHECK(count == 1 && dlock_release(&lock));
}
#else
/* Calls dlock_process only when the socket is readable. Returns the number of calls. */
static int loop_for(int span_ms, LONG wanted)
{
    int wakes = 0;
    for (ULONGLONG end = GetTickCount64() + span_ms; GetTickCount64() < end && count != wanted;) {
        WSAPOLLFD watched = {(SOCKET)dlock_fd(factory), POLLIN, 0};
        if (WSAPoll(&watched, 1, 50) > 0) {
            dlock_process(factory);
            wakes++;
        }
    }
    return wakes;
}

/* A hand-off needs the socket's members, and a time-out needs its timer. Neither may spin. */
static void loop(void)
{
    CHECK(dlock_fd(rival) >= 0 && dlock_acquire(rival, &other, "loop", NULL));
    CHECK(dlock_acquire_start(factory, &lock, "loop", &(dlock_options){.wait_ms = 300}, on_done,
                              NULL));
    while (dlock_is_pending(&lock)) {
        CHECK(loop_for(100, -1) < 100);
    }
    CHECK(dlock_acquire_start(factory, &lock, "loop", &patient, on_done, NULL));
    while (waiters_of("loop") == 0) {
        (void)loop_for(100, -1);
    }
    CHECK(loop_for(500, -1) < 20 && count == 0 && dlock_release(&other));
    CHECK(loop_for(AMPLE_MS, 1) < 100 && count == 1 && dlock_release(&lock));
}

static void run_threads(LPTHREAD_START_ROUTINE run, int number, void (*meanwhile)(void))
{
    HANDLE threads[THREADS];
    for (int i = 0; i < number; i++) {
        threads[i] = CreateThread(NULL, 0, run, NULL, 0, NULL);
    }
    while (WaitForMultipleObjects(number, threads, TRUE, 100) == WAIT_TIMEOUT) {
        if (meanwhile != NULL) {
            meanwhile();
        }
    }
}

static DWORD WINAPI add(void *user)
{
    const dlock_options renewed = {.wait_ms = AMPLE_MS, .auto_renew = true};
    (void)user;
    for (int i = 0; i < TURNS; i++) {
        dlock_lock own = DLOCK_INIT;
        bool acquired = dlock_acquire(i % 2 == 0 ? factory : rival, &own, "threads", &renewed);
        check(acquired, __LINE__, dlock_why(&own)->text);
        LONG seen = count;
        Sleep(1);
        count = seen + 1;
        (void)dlock_release(&own);   /* it may fail if its connection is killed */
    }
    return 0;
}

static void threads(void)
{
    run_threads(add, THREADS, NULL);
    CHECK(count == THREADS * TURNS);
}

static void process(void)
{
    dlock_process(factory);
}

/* The script kills the connections meanwhile, so sockets are closed while other threads poll. */
static void killed(void)
{
    dlock_stats stats;
    CHECK(dlock_fd(factory) >= 0);
    do {
        count = 0;
        run_threads(add, THREADS, process);
        CHECK(count == THREADS * TURNS);
        dlock_stats_get(factory, &stats);
    } while (stats.connects < 10);
}

static void on_lost(dlock_lock *which, void *user)
{
    (void)which;
    (void)user;
    InterlockedIncrement(&count);
}

static void renew(void)
{
    const dlock_options renewed = {.expiry_ms = 4000, .auto_renew = true, .on_lost = on_lost};
    CHECK(dlock_acquire(factory, &lock, "renew", &renewed));
    Sleep(4500);
    CHECK(dlock_is_acquired(&lock) && !dlock_acquire(rival, &other, "renew", NULL));
    CHECK(dlock_break(rival, "renew", 0, NULL));
    while (count == 0) {
        Sleep(10);
    }
    CHECK(!dlock_is_acquired(&lock));
}

static dlock_token token;

static DWORD WINAPI wait_forever(void *user)
{
    (void)user;
    const dlock_options options = {.wait_ms = DLOCK_FOREVER, .cancel_token = &token};
    CHECK(!dlock_acquire(factory, &lock, "cancel", &options));
    return 0;
}

static void cancel_if_queued(void)
{
    if (waiters_of("cancel") > 0) {
        dlock_token_cancel(&token);
    }
}

/* The waiter's next check is in DLOCKI_LOOK_MS, but no single wait may be that long. */
static void cancel(void)
{
    CHECK(dlock_acquire(rival, &other, "cancel", NULL));
    run_threads(wait_forever, 1, cancel_if_queued);
    CHECK(dlock_why(&lock)->code == DLOCK_CANCELLED && strict.longest_wait_ms <= 1000);
}

/* Returns from main while all of the factory's threads run. */
static void leave(void)
{
    CHECK(dlock_fd(factory) >= 0);
    CHECK(dlock_acquire(
        factory, &lock, "leave",
        &(dlock_options){
            .expiry_ms = 3000, .wait_ms = AMPLE_MS, .auto_renew = true, .on_lost = on_lost}));
    exit(0);
}
#endif

static const struct {
    const char *name;
    void (*run)(void);
} cases[] = {
    {"once", once},       {"between", between}, {"refused", refused}, {"loop", loop},
#ifndef DLOCK_NO_THREADS
    {"threads", threads}, {"killed", killed},   {"renew", renew},     {"cancel", cancel},
    {"leave", leave},
#endif
};

int main(int argc, char **argv)
{
    for (size_t i = 0; argc == 3 && i < sizeof cases / sizeof *cases; i++) {
        if (strcmp(argv[2], cases[i].name) == 0) {
            url = argv[1];
            factory = open_factory();
            rival = open_factory();
            cases[i].run();
            dlock_close(factory);
            dlock_close(rival);
            CHECK(blocks == 0 && strict.sockets == 0 && strict.startups == 0);
            return 0;
        }
    }
    puts("usage: live.exe URL CASE");
    return 2;
}
